"""Adds ResourceQuotas for pods of the critical priority classes.

Outside kube-system, GKE allows such pods only in a namespace that has such a quota.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from sloth.addon_manager.render_manifest_templates import with_addon_labels

_CRITICAL = ["system-cluster-critical", "system-node-critical"]


def with_critical_quotas(objects: Sequence[dict[str, Any]], addon: str) -> list[dict[str, Any]]:
    """Return the objects plus a quota without a real limit for each namespace with critical pods.

    See "Resource Quotas" on kubernetes.io.
    """
    spaces = {each["metadata"].get("namespace") for each in objects if _get_priority_class(each) in _CRITICAL} - {
        "kube-system",
        None,
    }
    scope = {"matchExpressions": [{"operator": "In", "scopeName": "PriorityClass", "values": _CRITICAL}]}
    quotas = [
        {
            "apiVersion": "v1",
            "kind": "ResourceQuota",
            "metadata": {"name": f"{addon}-critical-pods", "namespace": namespace},
            "spec": {"hard": {"pods": "1G"}, "scopeSelector": scope},
        }
        for namespace in sorted(spaces)
    ]
    return [*objects, *(with_addon_labels(each, addon) for each in quotas)]


def _get_priority_class(item: dict[str, Any]) -> object:
    template = (item.get("spec") or {}).get("template") if item["kind"] in ("Deployment", "DaemonSet", "StatefulSet") else None
    return ((template or {}).get("spec") or {}).get("priorityClassName")
