"""`sloth nodes list`."""

from __future__ import annotations

from typing import Any

import typer

from sloth.model.options import Options, Outcome
from sloth.operations.nodes import command_add_remove, command_exec, command_maintenance
from sloth.runtime.command import verb


def register(group: typer.Typer) -> None:

    @verb(group, "list")
    def list_(options: Options) -> Outcome:
        """List the nodes with role, provider, addresses and machine. Asks the providers, not the nodes."""
        return list_nodes(options)

    for module in (command_add_remove, command_maintenance, command_exec):
        module.register(group)


def list_nodes(options: Options) -> Outcome:
    """Run the command. Raises SlothError."""
    from sloth.phases.survey import Survey
    from sloth.runtime.context import run_context
    from sloth.runtime.spec import known_spec

    with run_context(options, known_spec(options), "nodes", lock=False) as context:
        cluster = context.run([Survey()], context.cluster(as_recorded=True))
    machines = {node.name: node.machine for node in cluster.nodes}
    rows: list[dict[str, Any]] = [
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
    data = {"cluster": cluster.spec.name, "nodes": rows}
    return Outcome("Nodes", data=data, show=lambda chosen: _show(data, chosen))


def _show(data: dict[str, Any], options: Options) -> None:
    from sloth.terminal.tables import nodes

    nodes(data, options)
