"""Reconciles RBAC objects: adds what a manifest grants, and keeps the cluster's extra grants unless asked to remove them.

The rules are those of k8s.io/component-helpers, auth/rbac/reconciliation and auth/rbac/validation.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import product

from sloth.kube.wire import Object

GROUP = "rbac.authorization.k8s.io"


def reconcile_role(live: Object, wanted: Object, *, remove_extra: bool) -> Object:
    """The role with the wanted rules and aggregation selectors."""
    new = _merge_metadata(live, wanted)
    old_rules, rules = live.get("rules") or [], wanted.get("rules") or []
    missing, extra = _find_ungranted_permissions(old_rules, rules), _find_ungranted_permissions(rules, old_rules)
    if wanted.get("aggregationRule") and not rules:
        extra = []  # a controller writes the rules of an aggregated role
    if remove_extra and (missing or extra):
        new["rules"] = rules
    elif missing:
        new["rules"] = [*old_rules, *missing]
    if not wanted.get("aggregationRule"):
        new.pop("aggregationRule", None)
        return new
    selectors = [(each.get("aggregationRule") or {}).get("clusterRoleSelectors") or [] for each in (live, wanted)]
    return {**new, "aggregationRule": {"clusterRoleSelectors": _merge_lists(*selectors, remove_extra=remove_extra)}}


def reconcile_binding(live: Object, wanted: Object, *, remove_extra: bool) -> Object:
    """Return the binding with the wanted subjects, or `wanted` itself if it refers to another role."""
    role = {"apiGroup": GROUP, **{key: value for key, value in (wanted.get("roleRef") or {}).items() if value}}
    if live.get("roleRef") != role:
        return wanted
    old = live.get("subjects") or []
    subjects = _merge_lists(
        old, [_add_subject_defaults(each) for each in wanted.get("subjects") or ()], remove_extra=remove_extra
    )
    return {**_merge_metadata(live, wanted), **({"subjects": subjects} if subjects != old else {})}


def _add_subject_defaults(subject: Object) -> Object:
    """Return the subject with its defaults, as the server stores it."""
    group = {} if subject.get("kind") == "ServiceAccount" else {"apiGroup": GROUP}
    return {**group, **{key: value for key, value in subject.items() if value}}


def _merge_lists(old: list[Object], wanted: list[Object], *, remove_extra: bool) -> list[Object]:
    missing = [each for each in wanted if each not in old]
    return wanted if remove_extra and (missing or any(each not in wanted for each in old)) else [*old, *missing]


def _merge_metadata(live: Object, wanted: Object) -> Object:
    """Return `live` with the labels and annotations of both objects. The values in the cluster take precedence."""
    meta = dict(live["metadata"])
    for field in ("labels", "annotations"):
        if wanted["metadata"].get(field):
            meta[field] = {**wanted["metadata"][field], **(meta.get(field) or {})}
    return {**live, "metadata": meta}


def _find_ungranted_permissions(owned: Sequence[Object], rules: Sequence[Object]) -> list[Object]:
    """The single permissions of `rules` that no rule of `owned` grants."""
    return [
        single
        for rule in rules
        for single in _split_into_permissions(rule)
        if not any(_grants_permission(each, single) for each in owned)
    ]


def _split_into_permissions(rule: Object) -> Iterator[Object]:
    verbs = rule.get("verbs") or ()
    for group, resource, verb in product(rule.get("apiGroups") or (), rule.get("resources") or (), verbs):
        single = {"apiGroups": [group], "resources": [resource], "verbs": [verb]}
        names = rule.get("resourceNames")
        yield from [{**single, "resourceNames": [name]} for name in names] if names else [single]
    for url, verb in product(rule.get("nonResourceURLs") or (), verbs):
        yield {"nonResourceURLs": [url], "verbs": [verb]}


def _grants_permission(rule: Object, single: Object) -> bool:
    def grants(field: str, *more: str) -> bool:
        return not {single[field][0], "*", *more}.isdisjoint(rule.get(field) or ())

    if not grants("verbs"):
        return False
    if "nonResourceURLs" in single:
        [url] = single["nonResourceURLs"]
        return any(
            each == url or (each.endswith("*") and url.startswith(each.rstrip("*"))) for each in rule.get("nonResourceURLs") or ()
        )
    _, slash, subresource = single["resources"][0].partition("/")
    names = rule.get("resourceNames")
    named = not names or ("resourceNames" in single and single["resourceNames"][0] in names)
    return named and grants("apiGroups") and grants("resources", *([f"*/{subresource}"] if slash else []))
