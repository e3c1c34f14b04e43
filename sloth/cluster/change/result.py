"""Collects the results of a change as structured data."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.cluster.lost_volumes import LostVolumeReport
from sloth.config.diff_against_applied_spec import list_edited_settings
from sloth.errors import SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.saved_cluster_state import Record
from sloth.runtime.predict_workload_outages import describe_outage
from sloth.runtime.run_context import RunContext
from sloth.runtime.update_kubeconfig_address import KubeconfigUpdate


@dataclass(frozen=True, kw_only=True)
class SiteAddress:
    """A site's URL and the result of a test request to that URL."""

    name: str
    url: str
    status: int | None
    summary: str
    records: Sequence[str]  # DNS records to create
    problems: Sequence[str]
    resolved: Sequence[str] = ()  # the addresses of its first domain


@dataclass(frozen=True, kw_only=True)
class Result:
    """The result of a completed run."""

    data: dict[str, Any]  # the JSON output
    nodes: Sequence[dict[str, str]]  # a table row for each node
    cluster: Cluster
    is_new: bool = False  # whether the run created the cluster
    added: Sequence[str] = ()
    removed: Sequence[str] = ()
    edits: Sequence[str] = ()  # the paths at which the run changed the stored spec
    has_moved_state: bool = False
    has_raised_schema: bool = False
    volumes: LostVolumeReport = field(default_factory=LostVolumeReport)
    kubeconfig: KubeconfigUpdate = field(default_factory=KubeconfigUpdate)
    sites: Sequence[SiteAddress] = ()
    balancer: Sequence[str] = ()  # addresses of the ingress controller's load balancer
    dependencies: Mapping[str, str] = field(default_factory=dict)  # one line for each application
    site_errors: Sequence[SlothError] = ()  # of the load balancer and the sites

    @property
    def errors(self) -> list[SlothError]:
        """List the errors of the addons, sites and volumes that the run changed but that do not work."""
        return [*flat(list(self.cluster.broken_addons.values())), *self.site_errors, *self.volumes.errors]


def collect_result(context: RunContext, before: Record, runs: Sequence[Cluster], volumes: LostVolumeReport) -> Result:
    """Combine the results of all batches."""
    moves = tuple(move for run in runs for move in run.moved_volumes)
    cluster = replace(runs[-1], record=context.record, moved_volumes=moves)
    rows = [
        {"node": x.name, "role": x.role, "provider": x.lease.provider, "address": x.machine.address, "mesh": x.mesh_address}
        for x in cluster.nodes
    ]
    data = _build_json_output(context, runs, before)
    if moves:
        data["moved_volumes"] = [move.as_dict() for move in moves]
    names = [lease.name for lease in context.record.leases]
    return Result(
        data=data,
        nodes=rows,
        cluster=cluster,
        volumes=volumes,
        is_new=bool(context.record.founded) and not before.founded,
        added=[name for name in names if context.record.node(name).joined and not before.node(name).joined],
        removed=[lease.name for lease in before.leases if lease.name not in names],
        edits=list_edited_settings(before.document, context.record.document),
        has_raised_schema=context.record.schema > before.schema,
    )


def _build_json_output(context: RunContext, runs: Sequence[Cluster], before: Record) -> dict[str, Any]:
    """Build the JSON output of a finished command."""
    cluster = runs[-1]
    addons = list({each.name: each for run in runs for each in run.addon_plans.values() if each.changes}.values())
    return {
        "cluster": cluster.spec.name,
        "changed": sorted({name for run in runs for name in run.changed}),
        # In a new cluster everything is new, which the changed nodes already show.
        "changed_addons": [each.name for each in addons if before.founded],
        "changed_names": sorted({name for run in runs for name in run.changed_names}),
        "changed_clouds": _changed_clouds(context, cluster),
        "addons": [each.as_result() for each in addons],
        "nodes": [node.name for node in cluster.nodes],
        "kubernetes": cluster.version,
        "api": f"https://{cluster.endpoint}",
        **describe_outage(context),
        "round_trips": context.transport.round_trips,
        "seconds": round(context.elapsed, 1),
    }


def _changed_clouds(context: RunContext, cluster: Cluster) -> list[str]:
    """List the nodes' clouds at which this run changed resources."""
    providers = sorted({lease.provider for lease in cluster.plan.leases})
    earlier = context.changed_providers
    return [name for name in providers if name in earlier or getattr(context.machines(name), "has_changed", False)]
