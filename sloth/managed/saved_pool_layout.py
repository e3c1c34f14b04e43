"""Defines the recorded layout of a managed cluster, and derives the plan for the cloud from it. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

import msgspec

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.managed_service_plugin_base import Managed
from sloth.errors import ConfigError, InternalError
from sloth.files.msgspec_thread_safety import prepare
from sloth.model.kubernetes_version_rules import parse_version_numbers
from sloth.model.managed_cluster_types import GROUP_LABEL, POOL_LABEL, ManagedPlan, NodePool, SeenCluster
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec, PoolSpec


@dataclass(frozen=True, kw_only=True)
class Layout:
    """The versions, access and pools of a managed cluster.

    Saved before anything is created or deleted, so that the next run can continue an interrupted run.
    """

    version: str  # minor of the control plane
    addons_version: str
    created: str = ""
    maintains_itself: bool = False  # as in ManagedPlan
    creator: str = ""
    account: str = ""
    region: str = ""
    access: tuple[str, ...] = ()  # CIDRs
    pools: tuple[NodePool, ...] = ()
    leaving: tuple[str, ...] = ()  # pools whose deletion was confirmed
    rotated: NodePool | None = None  # what the inner pool becomes when it is drained
    images: dict[str, str] = field(default_factory=dict)  # of addons: reference -> digest
    deleting: bool = False  # `down` has deleted what Kubernetes made

    @property
    def staying(self) -> tuple[NodePool, ...]:
        return tuple(pool for pool in self.pools if pool.name not in self.leaving)

    def with_pool(self, changed: NodePool) -> Layout:
        return replace(self, pools=tuple(changed if pool.name == changed.name else pool for pool in self.pools))

    def into(self, record: Record) -> Record:
        """Return a copy of `record` that contains this layout."""
        plain = msgspec.json.decode(msgspec.json.encode(self))
        return replace(record, managed=plain, kubernetes_version=minor_to_full_version(self.version))


def read_layout(record: Record) -> Layout:
    """Return the recorded layout, or an empty layout if the cluster does not exist."""
    return msgspec.convert(record.managed, prepare(Layout)) if record.managed else Layout(version="", addons_version="")


def find_service_and_cloud(spec: ClusterSpec) -> tuple[Managed, Cloud]:
    """The service of a managed spec, and its cloud."""
    service = registry.managed(spec.kubernetes.distribution)
    cloud = registry.provider(service.provider) if service else None
    if service is None or not isinstance(cloud, Cloud):
        raise InternalError("plugin/no-machines", f"{spec.kubernetes.distribution} has no cloud", hint="report it to its author")
    return service, cloud


def parse_minor_version(version: str) -> str:
    """Return the minor version, such as `1.36`, from any cloud's version string, or "" if there is none."""
    found = re.search(r"\d+\.\d+", version)
    return found[0] if found else ""


def minor_to_full_version(minor: str) -> str:
    """Expand a minor version to the form `v1.36.0`, which the rest of sloth compares. The cloud chooses the real patch."""
    return f"v{minor}.0"


def find_newest_minor(*versions: str) -> str:
    """Return the highest minor version among `versions`."""
    return max(map(parse_minor_version, versions), key=parse_version_numbers)


def region_of(cloud: Cloud, spec: ClusterSpec) -> str:
    return cloud.home(spec) or cloud.region(next(iter(cloud.places(spec)), ""))


def adopt_cloud_versions(layout: Layout, seen: SeenCluster | None, *, upgrading: bool) -> Layout:
    """Update the layout to the versions that the cloud has moved to by itself.

    A lower version would cause a rollback or a replacement.
    """
    if seen is None:
        return layout
    runs = {pool.name: pool.version for pool in seen.pools}
    version = parse_minor_version(seen.version) or layout.version
    pools = tuple(replace(pool, version=parse_minor_version(runs.get(pool.name, "")) or pool.version) for pool in layout.pools)
    return replace(layout, version=version, addons_version=layout.addons_version if upgrading else version, pools=pools)


def build_node_pool(cloud: Cloud, spec: ClusterSpec, pool: PoolSpec, *, name: str, version: str, size: str = "") -> NodePool:
    """Build the node pool that the spec describes. `size` is used only if it is among the pool's choices."""
    sizes, options = cloud.choices(spec, pool, "size"), cloud.options(spec)
    size = size if size in sizes else sizes[0]
    return NodePool(
        name=name,
        pool=pool.name,
        size=size,
        locations=tuple(sorted(cloud.choices(spec, pool, "location"))),
        count=pool.count,
        most=pool.autoscale.max if pool.autoscale else None,
        version=version,
        architecture=cloud.architecture(spec, replace(pool, options={"size": size})),
        disk=int(pool.options.get("disk") or options.get("disk") or options.get("diskSize") or 0),
        spot=bool(pool.options.get("spot")),
        public=pool.options.get("public") is not False,
        labels={**pool.labels, POOL_LABEL: pool.name, GROUP_LABEL: name},
        taints=pool.taints,
        node_role=cloud.node_role(pool),
        security_groups=tuple(sorted({*options.get("securityGroups", ()), *pool.options.get("securityGroups", ())})),
    )


def next_pool_name(service: Managed, pool: str, taken: Sequence[str]) -> str:
    """The pool's name with the next free generation digit. Raises ConfigError."""
    if pool == service.inner_pool:
        return pool
    names = [f"{pool}{digit}" for digit in range(1, 10)]
    start = max((names.index(name) + 1 for name in taken if name in names), default=0)
    for name in (*names[start:], *names[:start]):
        if name not in taken:
            return name
    raise ConfigError("managed/pool-fixed", f"all generations of pool {pool} exist", hint="sloth up")


def build_managed_plan(
    spec: ClusterSpec, layout: Layout, seen: SeenCluster | None = None, *, cluster_id: str = ""
) -> ManagedPlan:
    """Build the plan of everything that the managed service declares at the cloud. Raises ConfigError."""
    if not layout.access:  # `validate` refuses it, but a recorded spec is not checked again
        raise ConfigError(
            "config/managed",
            "spec.access.api is empty, which some services take for everybody",
            where="spec.access.api",
            hint="list networks in spec.access.api",
        )
    _, cloud = find_service_and_cloud(spec)
    settings = spec.kubernetes.options
    return ManagedPlan(
        cluster=spec.name,
        cluster_id=cluster_id if cloud.reads_id else "",
        network=cloud.cidr(spec),
        options=cloud.options(spec),
        servers=(),
        locations=tuple(sorted({location for pool in layout.pools for location in pool.locations})),
        access_api=layout.access,
        labels=spec.labels,
        private=any(not pool.public for pool in layout.pools),
        roles={pool.pool: pool.node_role for pool in layout.pools if pool.node_role},
        version=layout.version,
        addons_version=layout.addons_version,
        running=seen.version if seen else "",
        pools=layout.pools,
        counts={pool.name: pool.count for pool in seen.pools} if seen else {},
        pods=spec.network.pods,
        services=spec.network.services,
        admins=tuple(dict.fromkeys(filter(None, (layout.creator, *settings.get("admins", ()))))),
        settings=settings,
        observed=seen.settings if seen else {},
        created=layout.created,
        maintains_itself=layout.maintains_itself,
        maintenance=spec.maintenance,
    )


def build_initial_layout(spec: ClusterSpec, access: Sequence[str], created: str) -> Layout:
    """Return the layout of a new cluster, with the first size of each pool. Sends no request to the cloud."""
    service, cloud = find_service_and_cloud(spec)
    version = parse_minor_version(spec.kubernetes.version)
    pools = [
        build_node_pool(cloud, spec, pool, name=next_pool_name(service, pool.name, ()), version=version) for pool in spec.pools
    ]
    return Layout(
        version=version, addons_version=version, created=created, access=tuple(access), pools=tuple(pools), maintains_itself=True
    )


def describe_pool(pool: NodePool) -> str:
    """Describe a pool, for example as `3 x m7i.large in eu-central-1a`."""
    count = f"{pool.count} to {pool.most}" if pool.most else str(pool.count)
    return f"{count} x {pool.size}{' (spot)' if pool.spot else ''} in {', '.join(pool.locations)}"


def changed_fields(before: object, now: object, path: str = "") -> list[str]:
    """Paths at which two spec documents differ."""
    if isinstance(before, Mapping) and isinstance(now, Mapping):
        below = (changed_fields(before.get(key), now.get(key), f"{path}.{key}".lstrip(".")) for key in {**before, **now})
        return [each for found in below for each in found]
    return [] if before == now else [path]
