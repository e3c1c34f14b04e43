"""Provides the cluster facts that cloud addons need: `PROVIDER-ccm` for load balancers, `PROVIDER-csi` for volumes."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from sloth import registry
from sloth.addon_manager.definition import load_addon_for_spec
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import NO_BALANCERS_LABEL, Machine
from sloth.model.spec import AddonSpec, ClusterSpec, PoolSpec

BALANCERS, VOLUMES = "ccm", "csi"
ROLE_POOL = "pool"  # value of such an addon: its controller runs in this pool, and uses the nodes' role in place of a key


def get_addon_provider(addon_spec: AddonSpec, *kinds: str) -> str:
    """Return the provider of a cloud addon (`PROVIDER-ccm` or `PROVIDER-csi`), or "" for any other addon."""
    name, _, kind = addon_spec.name.rpartition("-")
    return (
        name
        if kind in (kinds or (BALANCERS, VOLUMES)) and not addon_spec.external and name in registry.names("providers")
        else ""
    )


def list_providers_with_addon(spec: ClusterSpec, kind: str) -> list[str]:
    return [name for addon_spec in spec.addons if addon_spec.enabled and (name := get_addon_provider(addon_spec, kind))]


def is_lookup_by_node_name(provider: str) -> bool:
    """Return whether the cloud's controller manager looks up a machine by the name of its node."""
    cloud = registry.provider(provider)
    return isinstance(cloud, Cloud) and cloud.kubernetes.get("findsBy") == "name"


def list_node_named_pools(spec: ClusterSpec) -> list[PoolSpec]:
    """Return the pools whose machines are named after their nodes, for a controller that looks up machines by name.

    The pool name's prefix keeps the machines apart from those of other clusters.
    """
    clouds = [name for name in list_providers_with_addon(spec, BALANCERS) if is_lookup_by_node_name(name)]
    return [pool for pool in spec.pools if pool.provider in clouds and pool.name.startswith(f"{spec.name}-")]


def get_balancer_exclusion_labels(spec: ClusterSpec, provider: str, machine: Machine) -> dict[str, str]:
    """Return the label that excludes a node from load balancers if the controller would not find the node's machine.

    Some controllers fail on such a node.
    """
    clouds = list_providers_with_addon(spec, BALANCERS)
    found = provider in clouds and (not is_lookup_by_node_name(provider) or machine.provider_id.endswith(f"/{machine.name}"))
    return {NO_BALANCERS_LABEL: ""} if clouds and not found else {}


def ingress_annotations(spec: ClusterSpec) -> dict[str, str]:
    """Return the annotations that the cloud with the cluster's load balancers needs on the ingress controller's Service."""
    service = registry.managed(spec.kubernetes.distribution)
    plugins = map(registry.provider, [service.provider] if service else list_providers_with_addon(spec, BALANCERS))
    words = " ".join(cloud.kubernetes.get("ingressAnnotations", "") for cloud in plugins if isinstance(cloud, Cloud))
    return dict(word.split("=", 1) for word in words.split())


def derive_values(provider: str, cluster: Cluster | None = None) -> dict[str, str]:
    """Extract the addon values that the nodes' provider ids contain. Each value is "" until a node exists."""
    cloud = registry.provider(provider)
    pattern = re.compile(cloud.kubernetes.get("idValues", "") if isinstance(cloud, Cloud) else "")
    for node in cluster.nodes if cluster else ():
        if found := pattern.match(node.machine.provider_id):
            return found.groupdict()
    return dict.fromkeys(pattern.groupindex, "")


def build_cloud_facts(addon_spec: AddonSpec, cluster: Cluster | None = None, cluster_name: str = "") -> Mapping[str, Any]:
    """Return the values of `${cluster.cloud.NAME}` in manifests. Without `cluster`, use the cloud's example settings."""
    name = get_addon_provider(addon_spec)
    cloud = registry.provider(name) if name else None
    if not isinstance(cloud, Cloud):
        return {}
    used = [str(each["location"]) for each in cluster.record.placements(name).values()] if cluster else []
    locations = [*(cloud.places(cluster.spec) if cluster else ()), *used] or [cloud.example["location"]]
    networks = [node.machine.network for node in cluster.nodes if node.lease.provider == name] if cluster else []
    own = cloud.addon_facts(cluster.spec if cluster else ClusterSpec(name=cluster_name, pools=()), addon_spec.values)
    derived = {key: addon_spec.values.get(key) or value for key, value in derive_values(name, cluster).items()}
    is_existing = bool(cluster and cloud.options(cluster.spec).get("existing"))
    return {
        **{f"cloud.{key}": value for key, value in {**own, **derived}.items()},
        "cloud.keyless": bool(addon_spec.values.get(ROLE_POOL)),
        "cloud.keyed": not addon_spec.values.get(ROLE_POOL),
        "cloud.podSecurity": "privileged" if addon_spec.values.get(ROLE_POOL) else "restricted",  # for the host's network
        "cloud.tolerations": _build_tolerations(addon_spec, cluster),
        "cloud.ownNetwork": not is_existing,
        "cloud.existingNetwork": is_existing,
        "cloud.location": locations[0],
        "cloud.locations": sorted(set(locations)),
        "cloud.region": cloud.region(locations[0]),
        "cloud.network": next(filter(None, networks), "").partition("/")[2],
    }


def _build_tolerations(addon_spec: AddonSpec, cluster: Cluster | None) -> list[dict[str, str]]:
    """Return the tolerations that let a controller run on control-plane nodes and in the pool whose role it uses."""
    pools = [pool for pool in cluster.spec.pools if pool.name == addon_spec.values.get(ROLE_POOL)] if cluster else []
    taints = ["node-role.kubernetes.io/control-plane:NoSchedule", *(taint for pool in pools for taint in pool.taints)]
    parts = [taint.rpartition(":") for taint in taints]
    return [{"key": pair.partition("=")[0], "operator": "Exists", "effect": effect} for pair, _, effect in parts]


def managed_region(spec: ClusterSpec) -> str:
    """Return the region of a managed cluster; "" for any other."""
    service = registry.managed(spec.kubernetes.distribution)
    cloud = registry.provider(service.provider) if service else None
    return cloud.home(spec) if isinstance(cloud, Cloud) else ""


def list_default_storage_addons(spec: ClusterSpec) -> list[AddonSpec]:
    """Return the addons whose StorageClass is the default in a cluster with cloud storage.

    The spec's choice takes precedence; otherwise the first cloud's addon is the default. A storage addon that does not offer the
    value `default` always marks its StorageClass as the default.
    """
    if not list_providers_with_addon(spec, VOLUMES):
        return []
    storage = [addon_spec for addon_spec in spec.addons if addon_spec.enabled and _is_storage(addon_spec)]
    explicit = [
        addon_spec
        for addon_spec in storage
        if addon_spec.values.get("default", "default" not in load_addon_for_spec(addon_spec).defaults())
    ]
    return (
        explicit
        or [addon_spec for addon_spec in storage if get_addon_provider(addon_spec) and "default" not in addon_spec.values][:1]
    )


def with_single_default_class(addon_spec: AddonSpec, spec: ClusterSpec) -> AddonSpec:
    """Return the addon's spec, with `default: false` if another addon provides the default StorageClass."""
    others = list_default_storage_addons(spec)
    return (
        replace(addon_spec, values={**addon_spec.values, "default": False})
        if others and addon_spec not in others and _is_storage(addon_spec)
        else addon_spec
    )


def _is_storage(addon_spec: AddonSpec) -> bool:
    return bool(get_addon_provider(addon_spec, VOLUMES)) or "storage" in load_addon_for_spec(addon_spec).provides
