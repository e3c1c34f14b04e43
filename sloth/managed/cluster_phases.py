"""Defines the phases that call the managed service: find the cluster, decide its pools, apply them, and delete the cluster."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Generator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from sloth.clouds.availability_errors import location_errors, quota_errors, size_errors, size_unavailable_error
from sloth.clouds.capacity_refusals import Choice, NoCapacity, refused_choices
from sloth.clouds.choose_size_location_image import catalogue_request
from sloth.clouds.enforce_deletion_protection import refuse_protected_resources
from sloth.clouds.match_pool_to_catalogue import PoolRequest, is_offered
from sloth.errors import ConfigError, CredentialsError, MachinesError, StateError
from sloth.managed.pool_changes import plan_pool_changes
from sloth.managed.pool_cost_report import announce_bill, announce_fallback_sizes
from sloth.managed.predict_outages import predict_layout_outages
from sloth.managed.saved_pool_layout import (
    Layout,
    adopt_cloud_versions,
    build_managed_plan,
    build_node_pool,
    find_newest_minor,
    find_service_and_cloud,
    minor_to_full_version,
    parse_minor_version,
    read_layout,
    region_of,
)
from sloth.model.addon_plan import AddonLosses
from sloth.model.cloud_plugin_types import Catalogue
from sloth.model.cloud_resource_ownership import describe_resource
from sloth.model.cluster_id import ensure_cluster_identity, get_cluster_id
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.managed_cluster_types import NodePool, Seen
from sloth.model.phase_and_request_types import AtService, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.predicted_outage_types import Outages
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.phases.machines.no_capacity_fallback import (
    advise_new_plan,
    forget_refusals,
    report_exhausted_choices,
    save_refused_choices,
)

# Gets the nodes that go and the losses of addons. Raises to refuse, and returns the run's `shown_losses`.
Agree = Callable[[Sequence[str], AddonLosses], frozenset[str] | None]


@dataclass(frozen=True)
class FindCluster:
    """A phase that queries the cloud once for the cluster. Changes nothing."""

    title: str = "Find the cluster"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Query the cloud. Raises ConfigError or CredentialsError if the region or the account is not the cluster's."""
        layout, (_, cloud) = read_layout(cluster.record), find_service_and_cloud(cluster.spec)
        if layout.region not in ("", region := region_of(cloud, cluster.spec)):
            own = any("location" in pool.options for pool in cluster.spec.pools)
            field = "spec.pools[].location" if own else f"spec.providers.{cloud.name}.location"
            summary = (
                f"{field} is in {region}, but {cluster.spec.name} is in {layout.region} and cannot move; nothing was changed"
            )
            raise ConfigError("plan/field-fixed", summary, where=field, hint=f"use locations in {layout.region} again")
        seen: Seen = yield AtService(lambda service: service.survey())
        if layout.account and seen.account and not cloud.same_account(layout.account, seen.account):
            raise CredentialsError(
                "cloud/other-account",
                f"{cloud.name}: these credentials belong to {seen.account}, but the cluster is in {layout.account}",
                where=f"spec.providers.{cloud.name}",
                hint=cloud.advise_login(cluster.spec, layout.account),
            )
        version = parse_minor_version(seen.cluster.version) if seen.cluster else ""
        return replace(cluster, seen=seen, version=minor_to_full_version(version) if version else cluster.version)


def current_layout(cluster: Cluster) -> Layout:
    """Return the recorded layout, updated with the versions that the cloud reports."""
    return adopt_cloud_versions(read_layout(cluster.record), cluster.seen.cluster, upgrading=bool(cluster.record.upgrade))


def require_recorded_cluster(cluster: Cluster) -> None:
    """Refuse a cluster that the record does not know, or a recorded cluster that is gone.

    A recorded cluster is never created again. Raises StateError or MachinesError.
    """
    name, title = cluster.spec.name, find_service_and_cloud(cluster.spec)[0].title
    namesakes = [describe_resource(item, title) for item in cluster.seen.namesakes]
    if namesakes or (cluster.seen.cluster and not cluster.record.managed):
        raise StateError(
            "managed/exists",
            f"{title} has a cluster {name} already, but there is no state of it here; nothing was changed",
            detail="\n".join(["sloth adopts no cluster; operators share the state with --state", *namesakes]),
            hint="set --state to the location of its state, or choose another metadata.name",
        )
    if cluster.record.kubeconfig and not cluster.seen.cluster:
        raise MachinesError(
            "managed/gone",
            f"{title} no longer has the cluster {name}; nothing was changed",
            detail="after the rest of it is deleted, `sloth up` creates a new, empty one",
            hint="sloth down",
        )


@dataclass(frozen=True)
class DecideLayout:
    """A phase that computes the cluster's next pool layout, validates it with the cloud, asks for confirmation and saves it."""

    make_seed: Callable[[], Secret]
    to_replace: Collection[str] = ()
    agree: Agree = lambda nodes, addons: None  # called before anything is saved
    foresee: Callable[[Outages], None] = lambda outages: None  # called before `agree`, if nodes go
    title: str = "Check sizes and versions"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Decide and save the layout. Raises ConfigError, UsageError, StateError or MachinesError."""
        require_recorded_cluster(cluster)
        spec, seen, layout = cluster.spec, cluster.seen, current_layout(cluster)
        service, cloud = find_service_and_cloud(spec)
        if problems := service.check_change(cloud, spec, seen.cluster):
            raise problems[0]
        if seen.cluster is None:
            asked, now = parse_minor_version(spec.kubernetes.version), time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            layout = replace(layout, version=asked, addons_version=asked, creator=seen.caller, created=layout.created or now)
            layout = replace(layout, maintains_itself=True)
        else:
            yield from _check_spec_version(cluster, layout.version)
        changes = plan_pool_changes(spec, layout, seen.cluster, self.to_replace)
        layout = changes.layout
        yield from _refuse_protected_pools(cluster, [*layout.leaving, *changes.losing])
        if changes.new or _relies_on_external_firewall(spec):  # the offer comes with a check of the network
            layout = yield from _assign_available_sizes(cluster, layout, changes.new)
        for name in list_unrecorded_pools(cluster, layout):
            yield Say(text=f"node pool {name} is not in the spec, and sloth leaves it until `down`", warning=True)
        access = yield AtService(lambda at: at.access())
        region = region_of(cloud, spec)
        layout = replace(layout, access=tuple(access), account=seen.account or layout.account, region=region, deleting=False)
        if changes.losses or layout.leaving or layout.rotated:
            self.foresee((yield from predict_layout_outages(cluster, layout)))
        new = [pool for pool in layout.pools if pool.name in changes.new]
        first_sizes = {pool.name: cloud.choices(spec, spec.pool(pool.pool), "size")[0] for pool in new}
        yield from announce_fallback_sizes(new, first_sizes)
        bill = yield from announce_bill(cluster, layout)
        shown = self.agree(changes.losses, cluster.compared.losses if cluster.compared else {})
        known = ensure_cluster_identity(cluster.record, self.make_seed)
        known = replace(known, mesh_seed=known.mesh_seed or self.make_seed())
        yield UpdateRecord(change=lambda _: layout.into(known))
        return replace(cluster, version=minor_to_full_version(layout.version), shown_losses=shown, bill=bill)


def _refuse_protected_pools(cluster: Cluster, pools: Collection[str]) -> Generator[PhaseRequest, Any, None]:
    """Refuse to take nodes from pools that the cloud protects. EKS's protection of a cluster does not cover its pools."""
    service, _ = find_service_and_cloud(cluster.spec)
    resources = cluster.seen.resources
    going = [item for item in resources if item.token == service.pool_type and item.name in pools]
    if service.inner_pool in pools:
        going += [item for item in resources if item.token == service.cluster_type]
    if going:
        protected = yield AtService(lambda at: at.select_protected(going))
        refuse_protected_resources(protected, "pools cannot lose nodes")


def _relies_on_external_firewall(spec: ClusterSpec) -> bool:
    """Return whether only rules that sloth does not manage protect the nodes from other machines in the network."""
    service, cloud = find_service_and_cloud(spec)
    return not service.closes_nodes and bool(cloud.options(spec).get("existing"))


def list_unrecorded_pools(cluster: Cluster, layout: Layout) -> list[str]:
    """Return the names of the cloud's pools that the record does not know."""
    known = {pool.name for pool in layout.pools}
    return [pool.name for pool in cluster.seen.cluster.pools if pool.name not in known] if cluster.seen.cluster else []


def _check_spec_version(cluster: Cluster, runs: str) -> Generator[PhaseRequest, Any, None]:
    asked, name = parse_minor_version(cluster.spec.kubernetes.version), cluster.spec.name
    if cluster.record.upgrade:
        yield Say(text="an upgrade is not finished: sloth upgrade apply --resume", warning=True)
    elif find_newest_minor(asked, runs) != runs:
        raise ConfigError(
            "upgrade/spec-version",
            f"the spec has Kubernetes {asked}, but {name} runs {runs}; sloth up does not change versions: nothing was changed",
            where="spec.kubernetes.version",
            hint="sloth upgrade plan",
        )
    elif asked != runs:
        yield Say(text=f'{name} runs Kubernetes {runs}, and stays there: set spec.kubernetes.version to "{runs}"', warning=True)


def _assign_available_sizes(cluster: Cluster, layout: Layout, new: Sequence[str]) -> Generator[PhaseRequest, Any, Layout]:
    """Return the layout with an available size for each new pool. Raises ConfigError."""
    spec, (service, cloud) = cluster.spec, find_service_and_cloud(cluster.spec)
    wanted = replace(catalogue_request(cloud, spec), images=())
    catalogue, versions = yield AtService(lambda at: at.offer(wanted))
    if cluster.seen.cluster is None and layout.version not in versions:
        raise ConfigError(
            "config/unknown-version",
            f"{service.title} does not offer Kubernetes {layout.version} in {region_of(cloud, spec)}",
            detail=f"on offer: {', '.join(versions)}",
            where="spec.kubernetes.version",
            hint=f'set spec.kubernetes.version to "{find_newest_minor(*versions, "")}"',
        )
    refused = refused_choices(cluster.record, cloud.name)
    sized = [_choose_pool_size(spec, pool, catalogue, refused) for pool in layout.pools if pool.name in new]
    nodes = {f"{pool.pool}-{number}": pool.size for pool in sized for number in range(pool.count)}
    if faults := quota_errors(cloud.name, catalogue, nodes, {pool.name: pool for pool in spec.pools}):
        raise faults[0]
    for pool in sized:
        layout = layout.with_pool(pool)
    return layout


def _choose_pool_size(spec: ClusterSpec, pool: NodePool, catalogue: Catalogue, refused: Collection[Choice]) -> NodePool:
    """Return the pool with the first size that all its locations offer.

    A size that the cloud refused earlier is chosen only if no other is left. Raises ConfigError.
    """
    _, cloud = find_service_and_cloud(spec)
    request = PoolRequest.of(cloud, spec, spec.pool(pool.pool))
    sizes = [size for size in request.sizes if catalogue.sizes is None or size in catalogue.sizes]
    if faults := [*location_errors(request, catalogue), *([] if sizes else size_errors(request, catalogue))]:
        raise faults[0]
    lacking = {size: [location for location in pool.locations if not is_offered(catalogue, size, location)] for size in sizes}
    offered = [size for size in sizes if not lacking[size]]
    if not offered:
        raise size_unavailable_error(request, catalogue, sizes, lacking[sizes[0]])
    size = next((size for size in offered if _pool_to_choice(replace(pool, size=size)) not in refused), offered[0])
    return replace(build_node_pool(cloud, spec, request.pool, name=pool.name, version=pool.version, size=size), count=pool.count)


@dataclass(frozen=True)
class BuildCluster:
    """A phase that applies the network, control plane and pools. Pools that are being removed stay until they are drained."""

    title: str = "Cluster and pools"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Apply the layout, with the next size of a new pool for which the cloud has no capacity."""
        while True:  # each round uses up a size
            try:
                cluster = yield from apply_layout(cluster, read_layout(cluster.record))
                return (yield from forget_refusals(cluster, [find_service_and_cloud(cluster.spec)[1].name]))
            except NoCapacity as refusal:
                cluster = yield from _switch_to_next_sizes(cluster, refusal)


def _switch_to_next_sizes(cluster: Cluster, refusal: NoCapacity) -> PhaseRun:
    """Save other sizes for the refused pools. Raises `refusal` unless another attempt can and may follow."""
    layout = read_layout(cluster.record)
    before = {pool.name: pool for pool in layout.pools if pool.name in refusal.refused}
    refused = refused_choices(cluster.record, refusal.provider) | set(map(_pool_to_choice, before.values()))
    cluster = yield from save_refused_choices(cluster, refusal.provider, refused)
    cluster = replace(cluster, seen=(yield AtService(lambda service: service.survey())))
    layout = yield from _assign_available_sizes(cluster, layout, list(before))
    after = [pool for pool in layout.pools if pool.name in before]
    if stuck := [pool.name for pool in after if _pool_to_choice(pool) in refused]:
        yield from report_exhausted_choices(cluster, refusal, stuck)
        raise refusal
    if cluster.as_planned:
        advise_new_plan(refusal)
        raise refusal
    yield from announce_fallback_sizes(after, {name: pool.size for name, pool in before.items()})
    return replace(cluster, record=(yield UpdateRecord(change=layout.into)))


def _pool_to_choice(pool: NodePool) -> Choice:
    return Choice(pool.pool, pool.size, " and ".join(pool.locations))


def apply_layout(cluster: Cluster, layout: Layout, going: Collection[str] = ()) -> PhaseRun:
    """Run Pulumi once, then save the layout. Only the pools in `going` may be deleted. Raises MachinesError."""
    plan = build_managed_plan(cluster.spec, layout, cluster.seen.cluster, cluster_id=get_cluster_id(cluster.record))
    changed = yield AtService(lambda service: service.apply(plan, going), changes=True)
    settled = replace(layout, pools=tuple(replace(pool, upgrading=False, image="") for pool in layout.pools))
    record = yield UpdateRecord(change=settled.into)
    seen = yield AtService(lambda service: service.survey())
    return replace(cluster, record=record, seen=seen, changed=cluster.changed | frozenset(changed))


@dataclass(frozen=True)
class DeleteCluster:
    """A phase that deletes the pools, the control plane, their leftover resources and the network.

    Afterwards the cloud must report no resources.
    """

    keep: Collection[str] = ()  # ids of disks that their reclaim policy keeps
    title: str = "Delete the cluster"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Delete the cluster's resources. Raises MachinesError, which lists the resources that remain."""
        if cluster.record.managed:
            yield UpdateRecord(change=replace(read_layout(cluster.record), deleting=True).into)
        if left := (yield AtService(lambda service: service.destroy(self.keep))):
            summary = f"could not delete {len(left)} of {cluster.spec.name}'s resources"
            raise MachinesError("machines/left-over", summary, detail="\n".join(left), hint="sloth down")
        yield UpdateRecord(change=lambda record: replace(record, managed=None, kubeconfig=None))
        return cluster
