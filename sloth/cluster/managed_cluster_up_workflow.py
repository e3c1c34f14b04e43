"""Defines the workflow of `sloth up` for a managed cluster, and builds the output of `up` and `plan` for such a cluster."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from sloth.cluster.data_loss_consent import Consent, confirm_data_loss
from sloth.cluster.predict_volume_loss import Loss
from sloth.cluster.upgrade_state_schema import list_schema_phases
from sloth.managed.api_connection import ReachApi
from sloth.managed.cluster_phases import Agree, BuildCluster, DecideLayout, FindCluster
from sloth.managed.encrypt_default_storage_class import EncryptDefaultClass
from sloth.managed.pin_addon_images import PinImages
from sloth.managed.reconcile_pools import ReconcilePools
from sloth.managed.saved_pool_layout import describe_pool, find_service_and_cloud, parse_minor_version, read_layout
from sloth.managed.support_period_and_fee import find_support
from sloth.model.addon_plan import AddonLosses
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.managed_cluster_types import POOL
from sloth.model.phase_and_request_types import Phase, PhaseRun, UpdateRecord
from sloth.model.up_plan import ManagedPlan, UpPlan
from sloth.phases.addons.apply import addon_phases
from sloth.phases.addons.losses import ListAddonLosses
from sloth.runtime.check_addon_files import require_addon_paths
from sloth.runtime.confirmation import make_confirm
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.run_context import RunContext


def list_managed_up_phases(
    context: RunContext, to_replace: Collection[str], agree: Agree, *listing: Phase, raises_schema: bool = False
) -> list[Phase]:
    """List the phases of `up` in order. Before any change, `agree` is called with the node removals and the addons' losses."""
    tools = context.tools
    return [
        FindCluster(),
        *listing,
        DecideLayout(tools.make_seed, to_replace, agree, partial(setattr, context, "outages")),
        *(list_schema_phases(context.record) if raises_schema else []),
        _SaveSpec(context),
        BuildCluster(),
        ReachApi(building=True),
        ReconcilePools(),
        EncryptDefaultClass(),
        context.pin_images,
        *addon_phases(tools.seal, tools.fetcher),
    ]


class _SaveSpec:
    """A phase that saves the spec in the state for as long as the managed cluster does not exist.

    `down --cluster` needs the saved spec to clean up after an interrupted creation.
    """

    title = "Save the spec"

    def __init__(self, context: RunContext) -> None:
        self._document = dict(context.loaded.raw)

    def run(self, cluster: Cluster) -> PhaseRun:
        if cluster.seen.cluster is None:
            yield UpdateRecord(change=lambda record: replace(record, document=self._document))
        return cluster


def run_managed_up(
    context: RunContext,
    to_replace: Collection[str],
    consent: Consent,
    *,
    as_planned: bool = False,
    raises_schema: bool = False,
) -> tuple[dict[str, Any], list[dict[str, str]], Mapping[str, Exception]]:
    """Run the workflow. Return the result data, a table row for each node, and the errors of addons. Raises SlothError."""

    def agree(losses: Sequence[str], addons: AddonLosses) -> frozenset[str] | None:
        if not (existed or losses):  # a new cluster has no data yet
            return context.options.shown_losses
        question = "\n".join([*losses, "Continue?"]) if losses else ""
        return confirm_data_loss(
            context, Loss(addons=addons), question, yes=consent.yes, allowed=allowed, outages=context.outages
        )

    allowed = consent.allows_data_loss
    existed = context.record.kubeconfig is not None
    if not existed:
        require_addon_paths(context.loaded)  # check before creating a cluster that costs money
    confirm_addons = make_confirm(context.options.user, yes=consent.yes) if consent.covers_addons else None
    cluster = replace(context.cluster(), lose_volumes=allowed, confirm=confirm_addons)
    listing = [ListAddonLosses(context.fetcher, reach=(ReachApi(), PinImages()))] if consent.covers_addons else []
    workflow = list_managed_up_phases(context, to_replace, agree, *listing, raises_schema=raises_schema)
    cluster = context.run(workflow, replace(cluster, as_planned=as_planned))
    end_dry_run(context.options)
    context.remember_document()
    seen, provider = cluster.seen.cluster, find_service_and_cloud(cluster.spec)[1].name
    addons = [each for each in cluster.addon_plans.values() if each.changes]
    support = find_support(cluster.spec, parse_minor_version(cluster.version))
    if support.is_ending:
        context.warn(support.term)
    data = {
        "cluster": cluster.spec.name,
        "changed": sorted(cluster.changed),
        "changed_addons": [each.name for each in addons if existed],
        "addons": [each.as_result() for each in addons],
        "nodes": [member.name for member in cluster.members if member.ready],
        "kubernetes": seen.version if seen else support.version,
        "api": seen.server if seen else "",
        "round_trips": {},
        "seconds": round(context.elapsed, 1),
    }
    rows = [{"node": x.name, "role": "worker", "provider": provider, "address": x.address} for x in cluster.members if x.ready]
    return data, rows, cluster.broken_addons


def with_managed_details(plan: UpPlan, before: Cluster, after: Cluster, losses: Sequence[str]) -> UpPlan:
    """Add the pool sizes, the node removals, the control plane's fee and the end of support to a plan."""
    pools = {pool.name: pool for each in (before, after) for pool in read_layout(each.record).pools}
    rows = [
        replace(row, detail=describe_pool(pools[row.name])) if row.kind == POOL and row.name in pools else row
        for row in plan.machines
    ]
    count = Counter[str](row.action for row in rows if row.kind == POOL)
    others = Counter[str](row.action for row in rows if row.kind != POOL)
    summary = replace(plan.summary, pools=dict(sorted(count.items())), resources=dict(sorted(others.items())))
    support = find_support(after.spec, parse_minor_version(after.version))
    figures = support.as_dict()
    notes = figures.pop("notes")
    managed = ManagedPlan(losses=losses, notes=notes, support=figures, is_support_ending=support.is_ending)
    return replace(plan, kubernetes=support.version, machines=rows, summary=summary, managed=managed, bill=after.bill)


def collect_plan_facts(cluster: Cluster) -> dict[str, dict[str, dict[str, Any]]]:
    """Return the facts that a saved plan depends on, which are the versions of the control plane and the pools."""
    seen = cluster.seen.cluster
    found = {cluster.spec.name: {"id": seen.version, "running": seen.working}} if seen else {}
    found |= {pool.name: {"id": pool.version, "running": True} for pool in (seen.pools if seen else ())}
    return {find_service_and_cloud(cluster.spec)[1].name: found}
