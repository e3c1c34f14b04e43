"""Defines the settings that the addon `autoscaler` and `sloth autoscaler serve` share: the address and both certificates."""

from __future__ import annotations

import hashlib
import json
import re
from typing import Any

from sloth.model.autoscaler_server_placement import AUTOSCALER, list_server_placement_keys
from sloth.model.maintenance_settings import AUTOSCALER_ADDRESS
from sloth.model.secret import MASK
from sloth.model.spec import AddonSpec, ClusterSpec

SERVICE = "sloth.autoscaler.svc:8086"
_EVICTABLE = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"


def get_server_address(addon_spec: AddonSpec | None) -> str:
    """`HOST:PORT` at which cluster-autoscaler calls sloth."""
    if not (addon_spec and list_server_placement_keys(addon_spec)):
        return AUTOSCALER_ADDRESS
    return str(addon_spec.values.get("address") or SERVICE)


def get_ca_name(addon_spec: AddonSpec | None) -> str:
    """Return the name of the autoscaler's CA. Each `generation` has different keys."""
    return f"{AUTOSCALER} {addon_spec.values.get('generation', 1) if addon_spec else 1}"


def build_pool_facts(spec: ClusterSpec) -> dict[str, Any]:
    """Return the facts about the pools that the cluster-autoscaler pod needs."""
    shapes = [
        [spec.providers.get(pool.provider, {}).get("size"), pool.options, pool.labels, pool.taints, pool.autoscale.resources]
        for pool in spec.pools
        if pool.autoscale
    ]
    text = json.dumps([spec.labels, shapes], sort_keys=True, default=dict)
    taints = dict.fromkeys(taint for pool in spec.pools if pool.role == "control-plane" for taint in pool.taints)
    return {
        # It prefers its copy of a pool's last node to a new template, until it restarts.
        "autoscaler.pools": hashlib.sha256(text.encode()).hexdigest()[:12],
        "autoscaler.tolerations": [{"key": re.split("[=:]", taint)[0], "operator": "Exists"} for taint in taints],
    }


def build_connection_facts(addon_spec: AddonSpec, seed: str) -> dict[str, Any]:
    """Return the `${cluster.autoscaler.NAME}` values for the autoscaler's manifests, and nothing for other addons.

    Without the cluster's `seed`, the certificates and the key are masked.
    """
    if addon_spec.name != AUTOSCALER:
        return {}
    from sloth.certificates.derived_mtls import derive_tls_identity

    own = derive_tls_identity(seed, get_ca_name(addon_spec)) if seed else None
    is_on_node = get_server_address(addon_spec) == AUTOSCALER_ADDRESS
    return {
        "autoscaler.onNode": is_on_node,
        "autoscaler.podSecurity": "privileged" if is_on_node else "restricted",
        "autoscaler.address": get_server_address(addon_spec),
        "autoscaler.authority": own.authority if own else MASK,
        "autoscaler.certificate": own.certificate if own else MASK,
        "autoscaler.key": own.key.reveal() if own else MASK,
    }


def allow_eviction(item: dict[str, Any]) -> dict[str, Any]:
    """Mark a workload's `emptyDir` volumes as scratch space, so that cluster-autoscaler may remove the pod's node.

    Addons get this annotation only in clusters with an autoscaled pool, because adding the annotation restarts the pods.
    """
    template = item["spec"]["template"] if item["kind"] in ("Deployment", "StatefulSet") else {}
    names = [volume["name"] for volume in template.get("spec", {}).get("volumes") or () if "emptyDir" in volume]
    if not names:
        return item
    meta = template.get("metadata") or {}
    meta = {**meta, "annotations": {_EVICTABLE: ",".join(names), **(meta.get("annotations") or {})}}
    return {**item, "spec": {**item["spec"], "template": {**template, "metadata": meta}}}
