"""Reads the user's permissions in a namespace (SelfSubjectRulesReview; kubernetes.io, API reference, authorization.k8s.io/v1)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True, slots=True)
class Permission:
    """The verbs that are allowed on kinds (`deployments.apps`, `pods/log`), optionally only for certain names, or on paths."""

    verbs: tuple[str, ...]
    kinds: tuple[str, ...] = ()
    names: tuple[str, ...] = ()
    paths: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Rights:
    """A user's permissions. Some authorizers cannot list permissions; `incomplete` then says why the list may be partial."""

    rights: tuple[Permission, ...]
    incomplete: str = ""


def parse_permissions(status: Mapping[str, Any]) -> Rights:
    """Parse the status of a SelfSubjectRulesReview."""
    found = [_parse_resource_rule(rule) for rule in status.get("resourceRules") or ()]
    found += [
        Permission(tuple(rule.get("verbs") or ()), paths=tuple(rule.get("nonResourceURLs") or ()))
        for rule in status.get("nonResourceRules") or ()
    ]
    why = str(status.get("evaluationError") or "an authorizer of the cluster cannot list what it allows")
    return Rights(tuple(dict.fromkeys(found)), why if status.get("incomplete") else "")


def _parse_resource_rule(rule: Mapping[str, Any]) -> Permission:
    kinds = tuple(
        f"{kind}.{group}" if group else kind for group in rule.get("apiGroups") or ("",) for kind in rule.get("resources") or ()
    )
    return Permission(tuple(rule.get("verbs") or ()), kinds, tuple(rule.get("resourceNames") or ()))


def build_permission_rows(found: Iterable[Permission]) -> list[list[str]]:
    """Return the table RESOURCE, NAMES, VERBS. Rules for the same resource and names share a row, and paths come last."""
    merged: dict[tuple[bool, str, tuple[str, ...]], dict[str, None]] = {}
    for each in found:
        for is_path, words in ((False, each.kinds), (True, each.paths)):
            for word in words:
                merged.setdefault((is_path, word, each.names), {}).update(dict.fromkeys(each.verbs))
    lines = [[word, ",".join(names), _format_verbs(list(verbs))] for (_, word, names), verbs in sorted(merged.items())]
    return [["RESOURCE", "NAMES", "VERBS"], *lines]


def _format_verbs(verbs: Sequence[str]) -> str:
    return "*" if "*" in verbs else ",".join(verbs)
