"""Implements `sloth nodes update` for a managed service at which the cluster's owner must roll out new node images."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.errors import KubernetesError, UsageError
from sloth.managed.cluster_phases import current_layout
from sloth.managed.predict_outages import list_upgrade_steps
from sloth.managed.reconcile_pools import warn_of_drain
from sloth.managed.unsupported_commands import NO_NODE_UPDATE, refuse_managed
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Outcome
from sloth.model.finding import Finding
from sloth.model.phase_and_request_types import AtService, PhaseRun, Say
from sloth.model.progress_event_types import Activity
from sloth.model.severity import Severity
from sloth.model.text_formatting import pluralize
from sloth.operations.nodes.update.options_and_node_selection import Request
from sloth.operations.upgrade.managed_actions import inspect_managed_cluster
from sloth.operations.upgrade.managed_cluster_steps import Look, apply_upgrade_step, list_outdated_pools
from sloth.phases.nodes.predict_workload_outages import PredictOutages
from sloth.phases.nodes.rolling.build_preflight_findings import build_blocker, finding_to_json
from sloth.runtime.confirmation import confirm
from sloth.runtime.predict_workload_outages import announce_outages
from sloth.runtime.run_context import RunContext


@dataclass
class FindNewerImages:
    """Ask the service which of `pools`, or of all pools if none is named, have a newer image. Changes nothing."""

    pools: Sequence[str]
    newer: Mapping[str, str] = field(default_factory=dict)  # pool at the cloud -> image
    title: str = "Find newer images"

    def run(self, cluster: Cluster) -> PhaseRun:
        names = [pool.name for pool in current_layout(cluster).staying if not self.pools or pool.pool in self.pools]
        self.newer = yield AtService(lambda service: service.find_newer_images(names))
        return cluster


@dataclass(frozen=True)
class RollPools:
    """Roll out the new images, one pool at a time.

    The cloud tracks the progress, so repeating the command continues the update.
    """

    images: Mapping[str, str]
    title: str = "Update pools"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield from warn_of_drain(cluster, [member for member in cluster.members if member.group in self.images])
        layout = current_layout(cluster)
        for pool in layout.pools:
            if image := self.images.get(pool.name):
                yield Say(text=Activity(f"pool {pool.name} to the image {image}"))
                after = layout.with_pool(replace(pool, upgrading=True, image=image))
                cluster = yield from apply_upgrade_step(cluster, after, again="sloth nodes update")
        return cluster


def update_pools(context: RunContext, request: Request, *, yes: bool) -> Outcome:
    """Replace the nodes of pools that have an old image. Raises SlothError."""
    if request.names or request.role == "control-plane" or request.resume or request.batch or request.canary is not None:
        refuse_managed(context.loaded.spec, NO_NODE_UPDATE)
    cluster, inspection = inspect_managed_cluster(context)
    name, found = cluster.spec.name, FindNewerImages(request.pools)
    if unknown := sorted(set(request.pools) - {pool.name for pool in cluster.spec.pools}):
        raise UsageError("usage/unknown-pool", f"{name} has no pool {', '.join(unknown)}", hint="sloth nodes list")
    context.run([found], cluster)
    data: dict[str, Any] = {"cluster": name, "nodes": [], "order": [], "findings": [], "changed": [], "rebooted": []}
    data["images"] = dict(found.newer)
    if not found.newer:
        return Outcome("NodesUpdate", data=data, text=f"{name}: the pools have the newest images")
    blockers = _list_blockers(cluster, inspection)
    prediction = PredictOutages(list_upgrade_steps(cluster.members, found.newer))
    context.attempt([prediction], cluster)
    data["order"] = [[member.name for member in cluster.members if member.group == pool] for pool in found.newer]
    data |= {"findings": [finding_to_json(each) for each in blockers], "outage": prediction.outages.as_dict()}
    lines = [f"pool {pool} gets new nodes with the image {image}" for pool, image in found.newer.items()]
    if request.dry_run:
        text = "\n".join([*lines, *(f"blocked: {each.summary}" for each in blockers), prediction.outages.text]).rstrip()
        return Outcome("NodesUpdate", data=data, text=text, exit=KubernetesError.exit if blockers else 0)
    if blockers:
        detail = "\n".join(each.summary for each in blockers[1:])
        raise KubernetesError(
            "update/blocked", f"no pool was updated: {blockers[0].summary}", detail=detail, hint=blockers[0].hint
        )
    preface = announce_outages(context, prediction.outages, asks=not yes)
    if not yes:
        confirm(
            context.options.user, "\n".join([*lines, f"{preface}Drain and delete the old nodes, with the data on their disks?"])
        )
    context.run([RollPools(found.newer)], cluster)
    data["changed"] = sorted(found.newer)
    return Outcome(
        "NodesUpdate", data=data, text=f"{name}: {pluralize(len(found.newer), 'pool')} updated ({context.elapsed:.1f} s)"
    )


def _list_blockers(cluster: Cluster, inspection: Look) -> list[Finding]:
    layout = current_layout(cluster)
    if cluster.record.upgrade or list_outdated_pools(layout, layout.version):
        return [build_blocker("nodes", "an upgrade of Kubernetes is not finished", "sloth upgrade plan")]
    return [each for each in inspection.findings(cluster, cluster.version) if each.severity == Severity.CRITICAL]
