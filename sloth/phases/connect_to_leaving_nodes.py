"""Finds the nodes that are being removed from the cluster, and logs in to these nodes.

Such nodes are not in the run's list of nodes, and their hosts may no longer be in the spec.
"""

from __future__ import annotations

from collections.abc import Collection, Generator, Sequence
from contextlib import suppress
from typing import Any

from sloth.errors import SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Machine, Node
from sloth.model.phase_and_request_types import PhaseRequest, SurveyMachines, UseLogins
from sloth.model.saved_cluster_state import Record
from sloth.phases.build_ssh_logins import LoginFor
from sloth.phases.hosts.uninstall import build_leaving_login, recall_machine
from sloth.phases.machines.create import build_node


def find_running_nodes(leases: Sequence[Lease], cluster: Cluster) -> Generator[PhaseRequest, Any, list[Node]]:
    """Return the given nodes whose machines are running."""
    machines: dict[str, Machine] = {}
    for provider in dict.fromkeys(lease.provider for lease in leases):
        machines |= {machine.name: machine for machine in (yield SurveyMachines(provider=provider))}
    for lease in leases:
        is_listed = lease.name in machines and not _is_name_reassigned(machines[lease.name], cluster.record)
        if not is_listed and cluster.record.node(lease.name).host:  # the provider lists only the hosts in the spec
            machines[lease.name] = recall_machine(lease, cluster.record)
    running = [lease for lease in leases if lease.name in machines and machines[lease.name].running]
    return [build_node(lease, machines[lease.name], cluster.spec) for lease in running]


def connect_to_leaving_nodes(
    names: Collection[str], login_for: LoginFor, cluster: Cluster
) -> Generator[PhaseRequest, Any, dict[str, Node]]:
    """Set up logins for the given nodes whose machines are running, and return those nodes by name."""
    nodes = {
        node.name: node for node in cluster.nodes if node.name in names and not _is_name_reassigned(node.machine, cluster.record)
    }
    others = [lease for lease in cluster.record.leases if lease.name in names and lease.name not in nodes]
    logins = []
    for node in (yield from find_running_nodes(others, cluster)):
        with suppress(SlothError):  # the host's key may have been removed from the spec along with the host
            logins.append(build_leaving_login(login_for, node, cluster))
            nodes[node.name] = node
    yield UseLogins(logins=tuple(logins))
    return nodes


def _is_name_reassigned(machine: Machine, record: Record) -> bool:
    """Return whether the spec has reassigned the name of a leaving host to a different host."""
    known = record.node(machine.name).host
    return bool(known) and (known["address"], known["port"]) != (machine.address, machine.port)
