"""Which nodes a pod or a volume may use: selectors, required affinity and taints.

The rules: kubernetes/component-helpers, scheduling/corev1/nodeaffinity; kubernetes/api, core/v1/toleration.go.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

Map = Mapping[str, Any]


def list_required_terms(pod_spec: Map) -> list[Map]:
    """Return the terms of a pod's required node affinity."""
    affinity = (pod_spec.get("affinity") or {}).get("nodeAffinity") or {}
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}
    return list(required.get("nodeSelectorTerms") or ())


def selects_node(pod_spec: Map, name: str, labels: Map) -> bool:
    """Return whether a pod's node selector and required affinity allow this node."""
    labelled = all(labels.get(key) == value for key, value in (pod_spec.get("nodeSelector") or {}).items())
    return labelled and matches_affinity_terms(list_required_terms(pod_spec), name, labels)


def matches_affinity_terms(terms: Iterable[Map], name: str, labels: Map) -> bool:
    """Return whether the node matches one of the affinity terms. Without terms any node matches; an empty term matches none."""
    results = [_meets_term(term, name, labels) for term in terms]
    return not results or any(results)


def _meets_term(term: Map, name: str, labels: Map) -> bool:
    results = [meets_requirement(requirement, labels) for requirement in term.get("matchExpressions") or ()]
    results += [meets_requirement(requirement, {"metadata.name": name}) for requirement in term.get("matchFields") or ()]
    return bool(results) and all(results)


def meets_requirement(requirement: Map, labels: Map) -> bool:
    """Tell whether labels meet one requirement of a node selector or a label selector."""
    key = requirement["key"]
    operator = requirement["operator"]
    values = requirement.get("values") or []
    if operator in ("Gt", "Lt"):
        try:
            difference = int(labels[key]) - int(values[0])
        except (LookupError, ValueError):
            return False
        return difference > 0 if operator == "Gt" else difference < 0
    listed = labels.get(key) in values
    return {"In": listed, "NotIn": not listed, "Exists": key in labels, "DoesNotExist": key not in labels}[operator]


def is_node_ready(node: Map) -> bool:
    """Return whether the node is Ready. A node without a Ready condition counts as Ready."""
    conditions = node.get("status", {}).get("conditions") or ()
    return all(condition["status"] == "True" for condition in conditions if condition["type"] == "Ready")


def list_untolerated_taints(pod_spec: Map, taints: Iterable[Map]) -> list[Map]:
    """Return the taints that keep this pod away."""
    tolerations = pod_spec.get("tolerations") or ()
    binding = (taint for taint in taints if taint.get("effect") != "PreferNoSchedule")
    return [taint for taint in binding if not any(_tolerates(toleration, taint) for toleration in tolerations)]


def _tolerates(toleration: Map, taint: Map) -> bool:
    if any(toleration.get(field) not in (None, "", taint.get(field)) for field in ("key", "effect")):
        return False
    return toleration.get("operator") == "Exists" or (toleration.get("value") or "") == (taint.get("value") or "")
