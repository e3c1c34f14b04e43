"""Probes a cluster's health on behalf of a server that polls repeatedly."""

from __future__ import annotations

from dataclasses import replace

from sloth.health import measure_latency_and_usage
from sloth.health.machine_readable_result import Probe, build_probe_result
from sloth.health.rule_input_types import View
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options
from sloth.phases.mesh.check_etcd_latency import get_node_location
from sloth.runtime.applied_spec import find_spec_with_dropped_hosts
from sloth.runtime.gather_health_facts import probe_cluster_health
from sloth.runtime.run_context import run_context


def read_health_view(
    options: Options, more: str = "", *, api: bool = True, patience: float | None = None
) -> tuple[View, Cluster]:
    """Probe the cluster, without lock or log. `more` is shell text that prints further facts. Raises SlothError."""
    options = replace(options, log_file=False)
    with run_context(
        options, find_spec_with_dropped_hosts(options), Command("health", READING), lock=False, quiet=True
    ) as context:
        return probe_cluster_health(context, more=more, quick=True, api=api, patience=patience)


def probe_cluster(options: Options) -> Probe:
    """Probe the cluster and summarize its health, without lock or log. Hints do not name the cluster yet. Raises SlothError."""
    view, cluster = read_health_view(options, more=measure_latency_and_usage.PROBE)
    regions = {
        lease.name: str(view.record.placements(lease.provider).get(lease.name, {}).get("location", "")) for lease in view.leases
    }
    regions |= {node.name: get_node_location(node)[1] for node in cluster.nodes}
    return build_probe_result(view, regions)
