"""Rules for the Kubernetes version, labels, taints and the artifact mirror."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from sloth import registry
from sloth.config.format_validation_errors import Finding, find_similar_word, format_choices
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path, format_path
from sloth.model import kubernetes_version_rules

# Syntax: kubernetes.io/docs/concepts/overview/working-with-objects/labels
_WORD = r"[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
_PREFIX = r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"
_KEY = re.compile(rf"(?=.{{1,317}}\Z)({_PREFIX}/)?{_WORD}\Z")
_VALUE = re.compile(rf"({_WORD})?\Z")
_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_MINORS_AHEAD = 3  # a year of releases; a minor without a patch beyond that is more likely a typo

OWN_LABELS = ("kubernetes.io/arch", "kubernetes.io/hostname", "kubernetes.io/os", "node-role.kubernetes.io/control-plane")


def check_version(context: RuleContext) -> Iterator[Finding]:
    """The distribution must be able to install the version."""
    kubernetes = context.spec.kubernetes
    if kubernetes.distribution not in registry.names("distributions"):
        return
    distribution = registry.distribution(kubernetes.distribution)
    known = [item.removeprefix("v") for item in distribution.versions()]
    minors = list(dict.fromkeys(".".join(item.split(".")[:2]) for item in known))
    numbers = [item.partition("+")[0] for item in known]  # of `1.36.2+k3s1`: its newest build is meant
    if kubernetes.version in (*known, *minors, *numbers) or distribution.release(kubernetes.version):
        return
    ahead = (
        kubernetes_version_rules.parse_version_numbers(kubernetes.version)[1]
        - kubernetes_version_rules.parse_version_numbers(known[0])[1]
    )
    if ahead <= _MINORS_AHEAD and distribution.release(f"{kubernetes.version}.0"):
        return
    meant = _suggest_version(kubernetes.version, known, minors)
    any_patch = distribution.release(known[0])
    exact = f"any exact release, such as `{known[0]}`" if any_patch else f"an exact one ({format_choices(known[:8])})"
    yield context.find(
        "config/version",
        ("spec", "kubernetes", "version"),
        f"{kubernetes.distribution} {kubernetes.version} is not known to this sloth",
        f'write "{meant}"',
        rule=f"a minor version ({format_choices(minors)}) or {exact}",
        value=kubernetes.version,
        depends=(("spec", "kubernetes", "distribution"),),
    )


def _suggest_version(asked: str, known: Sequence[str], minors: Sequence[str]) -> str:
    """Return the known version that is most similar to `asked`: a minor version if `asked` is minor, otherwise an exact one."""
    number = ".".join(asked.split(".")[:2])
    near = find_similar_word(number, minors) or minors[0]
    if asked == number:
        return near
    there = [item for item in known if item.startswith(f"{near}.")]
    return (find_similar_word(asked, there) if near == number else "") or there[0]


def check_labels(context: RuleContext) -> Iterator[Finding]:
    """Check keys and values of labels."""
    yield from _check_label_map(context, ("metadata", "labels"), context.spec.labels)
    for index, pool in enumerate(context.spec.pools):
        yield from _check_label_map(context, context.pool_path(index, "labels"), pool.labels)


def _check_label_map(context: RuleContext, path: Path, given: Mapping[str, str]) -> Iterator[Finding]:
    for key, value in given.items():
        at = (*path, key)
        if not _KEY.match(key):
            yield context.find(
                "config/label",
                at,
                f"`{key}` is not a label key",
                "use at most 63 letters, digits, `-`, `_` and `.`",
                value=key,
                key=True,
                rule=(
                    "an optional DNS name and `/`, then at most 63 letters, digits, `-`, `_`, `.`, starting and ending with a "
                    "letter or digit"
                ),
            )
        elif key in OWN_LABELS or key.split("/")[0] == "sloth.dev":
            yield context.find(
                "config/reserved",
                at,
                f"Kubernetes or sloth sets the label `{key}`",
                f"remove `{key}`",
                value=key,
                key=True,
                rule=f"not one of {format_choices([*OWN_LABELS, 'sloth.dev/…'])}",
            )
        elif not _VALUE.match(value):
            yield context.find(
                "config/label",
                at,
                f"`{format_path(at)}` is not a label value",
                "use at most 63 letters, digits, `-`, `_` and `.`",
                value=value,
                rule="empty, or at most 63 letters, digits, `-`, `_`, `.`, starting and ending with a letter or digit",
            )


def check_taints(context: RuleContext) -> Iterator[Finding]:
    """Check taints: `key=value:Effect` or `key:Effect`, each key and effect once."""
    for index, pool in enumerate(context.spec.pools):
        seen: set[tuple[str, str]] = set()
        for number, taint in enumerate(pool.taints):
            path = context.pool_path(index, "taints", number)
            pair, _, effect = taint.rpartition(":")
            key, _, value = pair.partition("=")
            if not _KEY.match(key) or not _VALUE.match(value) or effect not in _EFFECTS:
                meant = find_similar_word(effect, _EFFECTS) if _KEY.match(key) and _VALUE.match(value) else ""
                hint = f"did you mean `{pair}:{meant}`?" if meant else "write `dedicated=db:NoSchedule`"
                yield context.find(
                    "config/taint",
                    path,
                    f"`{taint}` is not a taint",
                    hint,
                    value=taint,
                    rule=f"`key=value:Effect` or `key:Effect`; effects are {format_choices(_EFFECTS)}",
                )
            elif (key, effect) in seen:
                yield context.find(
                    "config/duplicate",
                    path,
                    f"duplicate taint `{key}` with effect {effect}",
                    "remove one of them",
                    value=taint,
                    rule="one value per key and effect",
                )
            seen.add((key, effect))


def check_artifact_mirror(context: RuleContext) -> Iterator[Finding]:
    """`source: mirror` needs a mirror."""
    path: Path = ("spec", "artifacts")
    if context.spec.artifacts.source == "mirror" and not context.spec.artifacts.mirror:
        yield context.find(
            "config/missing",
            (*path, "source"),
            "`spec.artifacts.mirror` is missing",
            "add `mirror: https://mirror.example.com`, or a directory",
            rule="`source: mirror` needs `mirror`",
            value="mirror",
            depends=((*path, "mirror"),),
        )


RULES: tuple[Rule, ...] = (check_version, check_labels, check_taints, check_artifact_mirror)
