"""Makes a draft spec valid by removing the values that the spec's own validation rejects.

The importers therefore need not repeat the validation rules.
"""

from __future__ import annotations

import os
from typing import Any

from sloth.config.make_mount_paths_absolute import make_host_paths_absolute
from sloth.config.validate_spec import check_spec
from sloth.config.yaml_tree_with_positions import Mark, Path, Tree
from sloth.errors import ConfigError, SlothError
from sloth.operations.importing.common_kubernetes_settings import fit_version_to_addons
from sloth.operations.importing.draft_spec import Draft, SpecLocation

_FILE = "the new spec"
# The kubelet judges each by the other (k8s.io/kubernetes, pkg/kubelet/apis/config/validation and pkg/kubelet/eviction).
_KUBELET_PAIRS = (
    ("evictionSoft", "evictionSoftGracePeriod"),
    ("imageGCHighThresholdPercent", "imageGCLowThresholdPercent"),
    ("imageMinimumGCAge", "imageMaximumGCAge"),
    ("shutdownGracePeriod", "shutdownGracePeriodCriticalPods"),
    ("memoryManagerPolicy", "reservedMemory"),
)


def make_draft_valid(draft: Draft) -> dict[str, Any]:
    """Remove the values that validation rejects, and return the spec.

    Raises ConfigError if no cluster, or only a less restricted cluster, is left.
    """
    if not any(location[:2] == ("spec", "pools") for location in draft.entries):
        raise ConfigError("import/impossible", "the file has no node with a role that sloth knows", hint="sloth init --help")
    fit_version_to_addons(draft)
    reasons: list[str] = []
    while True:
        _remove_unpaired_settings(draft)
        document, places = draft.build()
        problems = _validate_document(document, places)
        if not problems:
            return document
        reasons += [f"{problem.summary} ({problem.hint})" for _, problem in problems]
        culprits = {
            culprit: problem for location, problem in problems if (culprit := _find_entry_to_remove(draft, location, problem))
        }
        if not culprits:
            raise ConfigError(
                "import/impossible",
                f"no valid spec can describe this cluster: {problems[0][1].summary}",
                detail="\n".join(dict.fromkeys(reasons)),
                hint="sloth init --help",
            )
        for culprit, problem in culprits.items():
            if culprit in draft.entries:
                draft.remove(culprit, problem.summary)


def _remove_unpaired_settings(draft: Draft) -> None:
    """Remove each kubelet setting whose paired setting was rejected.

    With the default for that pair, the kubelet may not start.
    """
    for location in list(draft.entries):
        if "kubelet" not in location:
            continue
        partners = [name for pair in _KUBELET_PAIRS if location[-1] in pair for name in pair if name != location[-1]]
        if refused := [name for name in partners if (*location[:-1], name) in draft.refused]:
            draft.remove(location, f"it needs `{refused[0]}`, which is not carried over")


def _validate_document(document: dict[str, Any], places: dict[Path, SpecLocation]) -> list[tuple[SpecLocation, SlothError]]:
    marked: dict[str, SpecLocation] = {}

    def mark_up(value: Any, path: Path, location: SpecLocation) -> Tree:
        """Give each value its own line number, because validation errors name lines and not paths."""
        location = places.get(path, location)
        mark = Mark(_FILE, len(marked) + 1, 1)
        marked[str(mark)] = location
        if isinstance(value, dict):
            value = {key: mark_up(inner, (*path, key), location) for key, inner in value.items()}
        elif isinstance(value, list):
            value = [mark_up(inner, (*path, index), location) for index, inner in enumerate(value)]
        return Tree(value=value, mark=mark, key=mark)

    try:
        check_spec(make_host_paths_absolute(mark_up(document, (), ()), os.getcwd()), [_FILE])
    except ConfigError as error:
        return [(marked.get(problem.where, ()), problem) for problem in error.problems or [error]]
    return []


def _is_cause_of_problem(draft: Draft, location: SpecLocation, problem: SlothError) -> bool:
    """Return whether removing this entry makes the problem disappear. Some rules name only the list that holds the entry."""
    trial = Draft([])
    trial.entries = dict(draft.entries)
    trial.remove(location, "")
    return all(other.summary != problem.summary for _, other in _validate_document(*trial.build()))


def _find_entry_to_remove(draft: Draft, location: SpecLocation, problem: SlothError) -> SpecLocation | None:
    """Choose the entry to remove: the entry at the problem's location, else the cause below it, else the nearest entry above."""
    if location in ((), ("spec",), ("spec", "pools")):
        return None
    below = [other for other in reversed(draft.entries) if other[: len(location)] == location]
    is_exact = location in draft.entries and draft.entries[location].value != []
    causes = (other for other in below if not draft.entries[other].restricts and _is_cause_of_problem(draft, other, problem))
    nearest = location if is_exact or not below else next(causes, below[0])
    # A restriction goes only with what it restricts.
    for candidate in (nearest[:length] for length in range(len(nearest), 0, -1)):
        entry = draft.entries.get(candidate)
        if entry and (not entry.restricts or entry.fallback is not None):
            return candidate
    return None
