"""Determines where sloth's server for cluster-autoscaler runs, and protects nodes and Jobs from a scale-down."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth.model.spec import AddonSpec, ClusterSpec

SERVE = "autoscaler serve"  # its command, in goals
AUTOSCALER = "autoscaler"  # the addon, and the verb of the server's runs
SCALE_DOWN_DISABLED = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
KEEP_REASON_ANNOTATION = "sloth.dev/kept"  # the reason; it also tells sloth's annotation from a user's
_SAFE_TO_EVICT = "cluster-autoscaler.kubernetes.io/safe-to-evict"


def find_autoscaler_spec(spec: ClusterSpec) -> AddonSpec | None:
    """Return the autoscaler addon's entry in the spec, whether it is enabled or not, or None."""
    return next((addon_spec for addon_spec in spec.addons if addon_spec.name == AUTOSCALER), None)


def list_server_placement_keys(addon_spec: AddonSpec | None) -> set[str]:
    """Return the names of the addon's values that move sloth's autoscaler server into a pod or onto another machine."""
    return {name for name in ("address", "image", "environment") if addon_spec and addon_spec.values.get(name)}


def is_autoscaler_served_on_nodes(spec: ClusterSpec) -> bool:
    """Return whether the control-plane nodes serve cluster-autoscaler. A managed cluster has no such nodes."""
    entry = find_autoscaler_spec(spec)
    if entry and (not entry.enabled or entry.external or entry.use or list_server_placement_keys(entry)):
        return False
    return any(pool.autoscale for pool in spec.pools) and any(pool.role == "control-plane" for pool in spec.pools)


def has_sloth_on_nodes(spec: ClusterSpec) -> bool:
    """Return whether the control-plane nodes get sloth, and a login to all nodes."""
    return spec.has_rounds or is_autoscaler_served_on_nodes(spec)


def forbid_eviction(template: Mapping[str, Any]) -> dict[str, Any]:
    """Return the pod template of a Job, annotated so that cluster-autoscaler keeps the pod's node until the pod has ended."""
    meta = template.get("metadata") or {}
    annotations = {_SAFE_TO_EVICT: "false", **(meta.get("annotations") or {})}
    return {**template, "metadata": {**meta, "annotations": annotations}}
