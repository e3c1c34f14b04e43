"""Stops and starts all machines of a cluster. Neither command applies changes of the spec; only `sloth up` does."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth import registry
from sloth.config.load import load_recorded_spec
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.provider import Stops
from sloth.errors import UsageError
from sloth.managed.unsupported_commands import NO_START, NO_STOP
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import INDEPENDENT, RECOVERING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.phase_and_request_types import Phase, PhaseRun
from sloth.model.text_formatting import pluralize
from sloth.phases.find_control_plane_node import require_running, require_working_server
from sloth.phases.find_machines import Survey
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.await_ready import ClusterServices
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.runtime.fetch_node_artifacts import with_default_addons
from sloth.runtime.find_version_lock_file import spec_folder
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.skipped_nodes import with_unreachable_nodes

_STOP = Command("stop", INDEPENDENT, on_managed=NO_STOP)
_START = Command("start", replace(RECOVERING, needs_control_plane=False), on_managed=NO_START)


def stop_cluster(options: Options) -> Outcome:
    """Run `sloth stop`. Raises SlothError."""
    with run_context(options, load_selected_spec(options), _STOP) as context:
        stopped = [name for machines in _require_stoppable_machines(context, "stop") for name in machines.stop_all()]
        name = context.record.cluster
    state = f"{pluralize(len(stopped), 'node')} stopped" if stopped else "already stopped"
    return Outcome("Stopped", data={"cluster": name, "stopped": stopped}, text=f"{name}: {state}\nnext: sloth start")


def start_cluster(options: Options) -> Outcome:
    """Run `sloth start`. Raises SlothError."""
    with run_context(options, load_selected_spec(options), _START) as context:
        if context.record.document:
            applied = load_recorded_spec(context.record.nodes_document, spec_folder(context.loaded))
            context.loaded = with_default_addons(applied, context.record)
        started = [name for machines in _require_stoppable_machines(context, "start") for name in machines.start_all()]
        fresh = frozenset(started)
        cluster = context.run(
            _list_start_phases(context.tools), replace(context.cluster(as_recorded=True), fresh=fresh, changed=fresh)
        )
        seconds = round(context.elapsed, 1)
    name, nodes = cluster.spec.name, [node.name for node in cluster.nodes]
    news = f"started: {', '.join(started)}" if started else "already running"
    data = {"cluster": name, "started": started, "nodes": nodes, "seconds": seconds}
    text = f"{name}: {pluralize(len(cluster.answering), 'node')} Ready; {news} ({seconds} s)"
    return with_unreachable_nodes(Outcome("Started", data=data, text=text), cluster)


def _list_start_phases(tools: Tools) -> list[Phase]:
    return [
        Survey(),
        _RequireJoinedNodes(),
        Connect(tools.login_for, rotate=False),
        Inspect(tools.distribution, skips_silent=True),
        _RequireControlPlaneNode(),
        ClusterServices(tools.distribution),
    ]


@dataclass(frozen=True)
class _RequireJoinedNodes:
    """Phase that fails if a node's machine is gone or the node never joined, because waiting for such a node is useless."""

    title: str = "Check the nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        names = [lease.name for lease in cluster.record.leases]
        require_running(cluster, names)
        if unfinished := [name for name in names if not cluster.record.node(name).joined]:
            raise UsageError("usage/not-running", f"{', '.join(unfinished)} never joined the cluster", hint="sloth up")
        return cluster
        yield  # makes this a generator, as phases are


@dataclass(frozen=True)
class _RequireControlPlaneNode:
    """Phase that fails if no control-plane node is available, because `ClusterServices` would then wait for nothing."""

    title: str = "Find a control-plane node"

    def run(self, cluster: Cluster) -> PhaseRun:
        require_working_server(cluster)
        return cluster
        yield


def _require_stoppable_machines(context: RunContext, verb: str) -> list[Stops]:
    """Return the machines of all providers.

    Raises UsageError unless all can be stopped, since half a cluster would lose quorum.
    """
    record = context.record
    if not record.leases:
        raise UsageError("usage/not-running", f"{record.cluster} has no nodes", hint="sloth up")
    found: list[Stops] = []
    for provider in dict.fromkeys(lease.provider for lease in record.leases):
        # A cloud's machines would need its credentials only to say that they cannot.
        machines = None if isinstance(registry.provider(provider), Cloud) else context.machines(provider)
        if not isinstance(machines, Stops):
            raise UsageError(
                "usage/cannot-stop",
                f"provider {provider} cannot {verb} its machines; nothing was changed",
                detail="`stop` and `start` are for clusters whose nodes are all local",
                hint="sloth up"
                if verb == "start"
                else "switch the machines off where they run, or delete them with `sloth down`",
            )
        found.append(machines)
    return found
