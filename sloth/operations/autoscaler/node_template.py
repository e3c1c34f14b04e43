"""Builds a template that describes a new node of a pool.

cluster-autoscaler needs the template for a pool that has no existing node to copy.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth import registry
from sloth.clouds.match_pool_to_catalogue import is_offered, look_up_size
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.kube.workloads.quantity import parse_quantity
from sloth.model.cloud_plugin_types import Catalogue, Size
from sloth.model.spec import ClusterSpec, PoolSpec
from sloth.node_setup.file_templates import merged
from sloth.node_setup.kubelet_defaults import choose_system_reserved
from sloth.node_setup.labels_taints_kubelet_config import parse_taint

# Estimates on the low side: with too much, a node is bought for a pod that does not fit on it.
_USABLE_MEMORY_SHARE = 0.92  # of the memory that a cloud sells; firmware and kernel take the rest
_EVICTION = 100 * 2**20  # the kubelet's default for memory.available
_DISK = "15Gi"


def build_node_template(
    spec: ClusterSpec, pool: PoolSpec, catalogue: Catalogue | None, *, reserves: bool = False
) -> dict[str, Any] | None:
    """Return the fields of a template `Node`, or None while CPUs or memory are unknown. `reserves`: `Record.reserves_memory`."""
    plugin = registry.provider(pool.provider)
    size, labels = _choose_size_and_labels(plugin, spec, pool, catalogue) if isinstance(plugin, Cloud) else (Size(name=""), {})
    kubelet = merged(spec.kubernetes.kubelet, pool.kubelet)
    if reserves:
        kubelet = merged(choose_system_reserved(spec, pool.role, size.memory, kubelet), kubelet)
    resources = _estimate_resources(size, kubelet)
    resources |= pool.autoscale.resources if pool.autoscale else {}
    if not resources.keys() >= {"cpu", "memory"}:
        return None
    name = f"{pool.name}-template"
    usual = {"kubernetes.io/os": "linux", "kubernetes.io/arch": size.architecture, "kubernetes.io/hostname": name}
    labels = {**usual, **spec.labels, **labels, **pool.labels, "sloth.dev/pool": pool.name}
    amounts = [{"key": key, "value": {"string": amount}} for key, amount in resources.items()]
    return {
        "metadata": {"name": name, "labels": [{"key": key, "value": value} for key, value in labels.items()]},
        "spec": {"taints": [parse_taint(each) for each in pool.taints]},
        "status": {"capacity": amounts, "allocatable": amounts, "conditions": [{"type": "Ready", "status": "True"}]},
    }


def _choose_size_and_labels(
    cloud: Cloud, spec: ClusterSpec, pool: PoolSpec, catalogue: Catalogue | None
) -> tuple[Size, dict[str, str]]:
    """Return the pool's first size, preferring an available size, and the labels that every new node will have.

    The zone labels are included only if the pool has exactly one zone.
    """
    locations = cloud.choices(spec, pool, "location")
    zones = cloud.kubernetes.get("locationLabels", "").split()
    labels = {"sloth.dev/provider": cloud.name, **(dict.fromkeys(zones, locations[0]) if len(locations) == 1 else {})}
    if catalogue is None:
        return Size(name=""), labels
    known = [name for name in cloud.choices(spec, pool, "size") if name in (catalogue.sizes or ())]
    # Without a template, cluster-autoscaler would never ask for a sold-out size, and nobody would learn why.
    known.sort(key=lambda name: not any(is_offered(catalogue, name, location) for location in locations))
    return look_up_size(catalogue, known[0]) if known else Size(name=""), labels


def _estimate_resources(size: Size, kubelet: Mapping[str, Any]) -> dict[str, str]:
    def left(name: str, whole: float) -> float:
        reserved = (kubelet.get(field, {}).get(name, "0") for field in ("kubeReserved", "systemReserved"))
        return max(0.0, whole - sum(float(parse_quantity(str(each))) for each in reserved))

    found = {"pods": str(kubelet.get("maxPods", 110)), "ephemeral-storage": _DISK}
    if size.cpus:
        found["cpu"] = f"{round(left('cpu', size.cpus) * 1000)}m"
    if size.memory:
        found["memory"] = f"{int(left('memory', size.memory * 2**20 * _USABLE_MEMORY_SHARE - _EVICTION)) // 2**20}Mi"
    return found
