"""Rules for pools: size of the control plane, existing hosts."""

from __future__ import annotations

from collections.abc import Iterator

from sloth import registry
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path, PositionIndex
from sloth.contracts.read_and_check_cloud_settings import CloudSpec
from sloth.model.spec import ClusterSpec

HOSTS_PROVIDER = "ssh"  # the provider of existing hosts
# etcd: an even member adds no tolerance, more than 7 slow every write (etcd.io FAQ)
CONTROL_PLANE_SIZES = (1, 3, 5, 7)


def check_control_plane_size(context: RuleContext) -> Iterator[Finding]:
    """The control plane must have 1, 3, 5 or 7 nodes."""
    pools = [(index, pool) for index, pool in enumerate(context.spec.pools) if pool.role == "control-plane"]
    total = sum(pool.count for _, pool in pools)
    if total in CONTROL_PLANE_SIZES:
        return
    everything = ("spec", "pools")
    rule = "1, 3, 5 or 7 control-plane nodes in all pools together: an even number survives no more failures than one node fewer"
    if total == 0:
        yield context.find(
            "config/no-control-plane",
            everything,
            "there is no control-plane node",
            "give one pool `role: control-plane` and `count: 1` or `count: 3`",
            rule=rule,
            depends=context.sizes(),
            key=True,
        )
        return
    nearest = min(CONTROL_PLANE_SIZES, key=lambda size: (abs(size - total), -size))
    yield context.find(
        "config/control-plane-count",
        context.pool_path(pools[-1][0], "hosts" if pools[-1][1].hosts else "count"),
        f"there are {total} control-plane nodes",
        f"change the number to {nearest}",
        rule=rule,
        value=total,
        depends=context.sizes(),
    )


def check_existing_hosts(context: RuleContext) -> Iterator[Finding]:
    """Check that a pool has `hosts` exactly if its provider is `ssh`, and that `count` matches the number of hosts."""
    for index, pool in enumerate(context.spec.pools):
        path = context.pool_path(index)
        around = ((*path, "provider"), (*path, "hosts"))
        if pool.hosts and pool.provider != HOSTS_PROVIDER:
            yield context.find(
                "config/hosts",
                (*path, "hosts"),
                f"pool `{pool.name}` lists hosts, but its provider `{pool.provider}` creates machines",
                f"add `provider: {HOSTS_PROVIDER}` to the pool",
                rule=f"`hosts` is for provider `{HOSTS_PROVIDER}`",
                depends=around,
                key=True,
            )
        elif pool.provider == HOSTS_PROVIDER and not pool.hosts:
            yield context.find(
                "config/hosts",
                path,
                f"pool `{pool.name}` has provider `{HOSTS_PROVIDER}`, but no hosts",
                "add `hosts:` with `- {name: rack1, address: 203.0.113.10}`, or remove the pool",
                rule=f"provider `{HOSTS_PROVIDER}` needs `hosts`",
                depends=around,
            )
        elif pool.hosts and pool.count != len(pool.hosts):
            yield context.find(
                "config/hosts",
                (*path, "count"),
                f"pool `{pool.name}` lists {len(pool.hosts)} hosts, but its count is {pool.count}",
                "remove `count`",
                rule="`count` of existing hosts follows from `hosts`",
                value=pool.count,
                depends=around,
            )


def check_schedulable(context: RuleContext) -> Iterator[Finding]:
    """Refuse `schedulable` on a worker pool, because workers accept pods regardless of this field."""
    for index, pool in enumerate(context.effective.get("spec", {}).get("pools", ())):
        if "schedulable" in pool and pool["role"] == "worker":
            yield context.find(
                "config/schedulable",
                context.pool_path(index, "schedulable"),
                f"`schedulable` has no effect on the worker pool `{pool['name']}`",
                "remove `schedulable`; `taints` keep pods away from workers",
                rule="`schedulable` is for control-plane pools",
                depends=(context.pool_path(index, "role"),),
            )


def warn_of_missing_providers(spec: ClusterSpec, defaulted: frozenset[Path], places: PositionIndex) -> Iterator[str]:
    """Warn of each pool without `provider` in a spec that has a cloud."""
    clouds = [name for name in spec.providers if isinstance(registry.provider(name), CloudSpec)]
    for index, pool in enumerate(spec.pools):
        path = ("spec", "pools", index)
        if clouds and (*path, "provider") in defaulted:
            yield (
                f"{places.of(path)}: pool `{pool.name}` has no provider, so its nodes are containers on this machine: "
                f"add `provider: {clouds[0]}`, or `provider: {pool.provider}`"
            )


RULES: tuple[Rule, ...] = (check_control_plane_size, check_existing_hosts, check_schedulable)
