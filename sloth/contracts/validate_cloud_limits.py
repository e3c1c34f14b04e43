"""Describes a cloud's documented limits and validates a spec against them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from sloth.errors import ConfigError
from sloth.model.cloud_plugin_types import CloudPlan
from sloth.model.spec import AccessSpec, ClusterSpec, PoolSpec


@dataclass(frozen=True, kw_only=True)
class Limits:
    """The hard limits that apply to every account at a cloud. Quotas that can be raised do not belong here."""

    min_volume: int = 1  # GiB
    max_volume: int | None = None  # GiB
    max_firewall_sources: int | None = None  # the total number of CIDRs across all rules
    max_servers: int | None = None  # in one private network
    # The types of load balancers, starting with the default type, and the number of targets that each type supports
    balancer_targets: tuple[tuple[str, int], ...] = ()


def check_volumes(limits: Limits, pools: Sequence[PoolSpec]) -> Iterator[ConfigError]:
    """Yield an error for each volume that is too small or too large."""
    for pool in pools:
        where = f"spec.pools[{pool.name}].volumes"
        for volume in pool.options.get("volumes") or ():
            size = int(str(volume["size"]).removesuffix("Gi"))
            subject = f"volume {volume['name']} of pool {pool.name}"
            if size < limits.min_volume:
                summary = f"{subject} is smaller than {pool.provider} allows"
                yield ConfigError("cloud/small-volume", summary, where=where, hint=f"size: {limits.min_volume}Gi")
            if limits.max_volume is not None and size > limits.max_volume:
                summary = f"{subject} is larger than {pool.provider} allows"
                yield ConfigError("cloud/limit", summary, where=where, hint=f"size: {limits.max_volume}Gi")


def describe_excess_servers(limits: Limits, spec: ClusterSpec, cloud: str) -> str:
    """Return a warning if the pools can grow beyond the capacity of the cluster's private network, or else ""."""
    count = sum(pool.most for pool in spec.pools if pool.provider == cloud)
    if limits.max_servers is None or count <= limits.max_servers:
        return ""
    advice = "lower `count` or `autoscale.max`, and use larger servers"
    return f"{cloud}: the pools can have {count} servers, but a network holds only {limits.max_servers}; {advice}"


def describe_excess_targets(limits: Limits, spec: ClusterSpec, cloud: str) -> str:
    """Return a warning if the load balancer of an ingress controller cannot have all nodes as targets, or else ""."""
    if not limits.balancer_targets:
        return ""
    has_workers = any(pool.role == "worker" and pool.most for pool in spec.pools)
    pools = [pool for pool in spec.pools if pool.provider == cloud]
    count = sum(pool.most for pool in pools if pool.role == "worker" or pool.schedulable or not has_workers)
    # Users select the load balancer type in an addon patch, which sets a Service annotation or a variable of the cloud controller
    # manager.
    patches = str([entry.patches for entry in spec.addons])
    named = [each for each in limits.balancer_targets if each[0] in patches]
    kind, most = named[-1] if named else limits.balancer_targets[0]
    if count <= most:
        return ""
    larger = next((name for name, targets in limits.balancer_targets if targets >= count), "")
    advice = f"; select the type {larger} with a patch of the Service" if larger else ""
    return f"{cloud}: a load balancer of type {kind} takes {most} targets, so {count - most} nodes would get no requests{advice}"


def check_firewall(limits: Limits, cloud: str, access: AccessSpec) -> Iterator[ConfigError]:
    """Yield an error if the firewall rules for `spec.access` would have more source CIDRs than the cloud allows."""
    plan = CloudPlan(
        cluster="", network="", options={}, servers=(), access_ssh=access.ssh, access_api=access.api, open_ports=access.ports
    )
    count = sum(len(rule.sources) for rule in plan.firewall_rules())
    if limits.max_firewall_sources is not None and count > limits.max_firewall_sources:
        yield ConfigError(
            "cloud/limit",
            f"{cloud}: the firewall would have {count} sources, and {limits.max_firewall_sources} are allowed",
            detail="each network counts once for each port, and so do those of the mesh and of ICMP",
            where="spec.access",
            hint="use fewer, larger networks in spec.access",
        )
