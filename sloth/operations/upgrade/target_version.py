"""Selects the target of an upgrade from the command line, an unfinished upgrade, or the spec."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.errors import UsageError
from sloth.model.kubernetes_version_rules import (
    check_upgrade_step,
    format_minor_version,
    list_upgrade_targets,
    matches_requested_version,
    minor,
    parse_version,
    sort_newest_first,
)


def choose_target_version(*, running: str, spec: str, to: str, under_way: str, known: Sequence[str], resume: bool = False) -> str:
    """The exact version, `running` if there is nothing to do, or "" if there is no target.

    `running`: exact, as recorded. `spec`, `to`: a minor or an exact version (`to` may be empty). `under_way`: exact or empty.
    Raises UsageError for versions that are unknown or not reachable in one step.
    """
    if resume and not under_way:
        raise UsageError(
            "upgrade/nothing-to-resume",
            f"no unfinished upgrade: all nodes run {running}",
            hint="sloth upgrade plan",
        )
    asked = to or (under_way if under_way else "" if matches_requested_version(spec, running) else spec)
    if not asked:
        return ""
    if under_way and matches_requested_version(asked, under_way):  # a patch may have been released since
        asked = under_way
    found = _resolve_exact_version(asked, running, known)
    # A later patch can take over: it is the way out if the first target turns out to be faulty.
    if under_way and (minor(found) != minor(under_way) or parse_version(found) < parse_version(under_way)):
        raise UsageError(
            "upgrade/another-under-way",
            f"the upgrade to {under_way} is not finished; {found} must wait",
            hint="sloth upgrade apply --resume",
        )
    check_version_step(running, found, known)
    return found


def _resolve_exact_version(asked: str, running: str, known: Sequence[str]) -> str:
    near = ", ".join(list_upgrade_targets(running, known)) or "none"
    matching = sort_newest_first(version for version in (*known, running) if matches_requested_version(asked, version))
    if matching:
        return matching[0]
    raise UsageError(
        "upgrade/unknown-version",
        f"Kubernetes {asked} is unknown to this sloth",
        detail=f"known: {', '.join(sort_newest_first(known))}; reachable from {running}: {near}",
        hint="sloth upgrade plan",
    )


def propose_target_version(running: str, known: Sequence[str]) -> str:
    """Default target of `plan`: the newest reachable version, or `running`."""
    return max([running, *list_upgrade_targets(running, known)], key=parse_version)


_ONE_AT_A_TIME = "upgrade one minor at a time: sloth upgrade apply --to "


def check_version_step(running: str, target: str, known: Sequence[str]) -> None:
    """Raise UsageError `upgrade/downgrade` or `upgrade/skipped-minor` for an impossible step."""
    problem = check_upgrade_step(running, target)
    if not problem:
        return
    if parse_version(target) < parse_version(running):
        raise UsageError(
            "upgrade/downgrade",
            problem,
            detail="the older version may not be able to read etcd's data and the stored objects",
            hint=f'set spec.kubernetes.version to "{format_minor_version(running)}"',
        )
    between = [version for version in list_upgrade_targets(running, known) if minor(version) != minor(running)]
    raise UsageError(
        "upgrade/skipped-minor",
        problem,
        detail=f"known and reachable in one step: {', '.join(list_upgrade_targets(running, known)) or 'none'}",
        hint=f"{_ONE_AT_A_TIME}{format_minor_version(between[0])}"
        if between
        else "a newer sloth may know the version in between",
    )
