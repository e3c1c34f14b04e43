"""Implements `sloth nodes list`."""

from __future__ import annotations

from typing import Any

from sloth.managed.api_connection import ReachApi
from sloth.managed.list_and_drain_nodes import node_rows
from sloth.managed.reconcile_pools import ListMembers
from sloth.managed.saved_pool_layout import find_service_and_cloud
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.phases.find_machines import Survey
from sloth.runtime.applied_spec import find_spec_with_dropped_hosts
from sloth.runtime.run_context import RunContext, run_context


def list_nodes(options: Options) -> Outcome:
    """List the recorded nodes with the state of their machines. Raises SlothError."""
    with run_context(options, find_spec_with_dropped_hosts(options), Command("nodes", READING), lock=False) as context:
        data = {
            "cluster": context.record.cluster,
            "nodes": _list_managed_nodes(context) if context.is_managed else _list_machine_rows(context),
        }
    return Outcome("Nodes", data=data, show=lambda chosen: _print_nodes(data, chosen, context.record))


def _list_managed_nodes(context: RunContext) -> list[dict[str, Any]]:
    cluster = context.run([ReachApi(), ListMembers()], context.cluster())
    return node_rows(cluster.members, find_service_and_cloud(cluster.spec)[1].name)


def _list_machine_rows(context: RunContext) -> list[dict[str, Any]]:
    cluster = context.run([Survey()], context.cluster(as_recorded=True))
    machines = {node.name: node.machine for node in cluster.nodes}
    return [
        {
            "name": lease.name,
            "role": lease.role,
            "provider": lease.provider,
            "address": machines[lease.name].address if lease.name in machines else "",
            "port": machines[lease.name].port if lease.name in machines else 0,
            "mesh": lease.mesh_address,
            "pods": lease.pod_cidr,
            "machine": "running" if lease.name in machines else "stopped" if lease.name in cluster.stopped else "missing",
        }
        for lease in cluster.record.leases
    ]


def _print_nodes(data: dict[str, Any], options: Options, record: Record) -> None:
    from sloth.terminal.node_doctor_provider_tables import is_for_terminal, print_nodes_table, show_not_created

    if is_for_terminal(options):  # scripts keep the values that they know
        hosts = {lease.name for lease in record.leases if not lease.ordinal}  # no provider watches them
        rows = [{**x, "machine": "unchecked"} if x["name"] in hosts and x["machine"] == "running" else x for x in data["nodes"]]
        data = {**data, "nodes": rows}
    if record.is_created:
        print_nodes_table(data, options)
    else:
        show_not_created(data["cluster"], options)
