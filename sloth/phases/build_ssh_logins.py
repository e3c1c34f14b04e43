"""Builds the SSH logins for a cluster's nodes, including each node's host keys and the relays through which it is reached."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property

from sloth.errors import SlothError
from sloth.mesh.invitations.invited_host_ssh_access import find_route_to_waiting_host
from sloth.mesh.routes import is_private
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.maintenance_settings import MAINTENANCE_SSH_PORT, get_local_node_name
from sloth.model.node import Login, Node
from sloth.model.normalize_host_addresses import normalize_address
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.phases.plan_node_changes import is_node_in_spec

LoginFor = Callable[[Node, Record], Login]
MAX_RELAYS = 6  # per node, regardless of the cluster's size


def accepted_host_keys(known: NodeRecord) -> tuple[str, ...]:
    """Return a node's saved host keys, including the one-time key until the host's own keys are confirmed."""
    return (*known.host_keys, *((known.boot_public_key,) if known.boot_public_key else ()))


def recall_host_keys(login: Login, name: str, record: Record) -> tuple[str, ...]:
    """Return the SSH host keys to accept for a host that has left the spec, including the key that the spec used to give.

    The login's own keys are not enough, because known_hosts may be outdated, or may describe a different machine on port 22 of
    the same address.
    """
    known = record.node(name).host
    if not known["hostKey"]:
        return login.host_keys
    has_twin = any(other != name and node.host.get("address") == known["address"] for other, node in record.nodes.items())
    return (known["hostKey"],) if has_twin else (*login.host_keys, known["hostKey"])


class Logins:
    """Builds logins for a snapshot of a cluster. All logins share the same few relays, which are chosen once."""

    def __init__(self, cluster: Cluster, login_for: LoginFor) -> None:
        self._cluster = cluster
        self._login_for = login_for

    def build(self, node: Node) -> Login:
        """Build the node's login with all its routes. Raises SlothError."""
        login = self.build_direct(node)
        twins = [other for other in self._hosts_by_endpoint.get(_get_ssh_endpoint(node), ()) if other.name != node.name]
        if twins:
            login = replace(login, twin_keys=tuple(key for twin in self._build_direct_logins(twins) for key in twin.host_keys))
        return self.add_relays(login, node)

    def build_direct(self, node: Node) -> Login:
        """Build the login to the node's own address. Raises SlothError."""
        record = self._cluster.record
        if _uses_maintenance_login(node, record):
            keys = tuple(filter(None, [record.node(node.name).round_host_key]))
            return Login(
                node=node.name, address=node.mesh_address, port=MAINTENANCE_SSH_PORT, host_keys=keys, key=record.round_key
            )
        login = self._login_for(node, record)
        if record.node(node.name).host and not is_node_in_spec(self._cluster.spec, node.lease):
            login = replace(login, host_keys=recall_host_keys(login, node.name, record))
        return replace(login, host_keys=accepted_host_keys(record.node(node.name)) or login.host_keys)

    def add_relays(self, login: Login, node: Node) -> Login:
        """Add routes through other nodes to the login, if the node is in the mesh or has connected with an invitation."""
        if _uses_maintenance_login(node, self._cluster.record):
            return login
        if waiting := find_route_to_waiting_host(self._cluster, node.name):
            entry, address = waiting
            return replace(login, mesh_address=address, relays=(self.build_direct(entry),))
        relays = tuple(relay for relay in self._relays if relay.node != node.name)[:MAX_RELAYS]
        if not relays or not self._is_in_mesh(node):
            return login
        return replace(login, mesh_address=node.mesh_address, relays=relays)

    @cached_property
    def _relays(self) -> list[Login]:
        callable_nodes = [node for node in self._cluster.nodes if node.machine.address and self._is_in_mesh(node)]
        # One extra relay is needed because a node cannot be its own relay.
        return self._build_direct_logins(_rank_relays(callable_nodes, self._cluster)[: MAX_RELAYS + 1])

    @cached_property
    def _hosts_by_endpoint(self) -> dict[tuple[str, int], list[Node]]:
        found: dict[tuple[str, int], list[Node]] = {}
        for node in self._cluster.nodes:
            if node.machine.existing and node.machine.address:
                found.setdefault(_get_ssh_endpoint(node), []).append(node)
        return found

    def _build_direct_logins(self, nodes: Sequence[Node]) -> list[Login]:
        logins = []
        for node in nodes:
            with suppress(SlothError):  # one host's bad settings must not block access to the other hosts
                logins.append(self.build_direct(node))
        return logins

    def _is_in_mesh(self, node: Node) -> bool:
        known = self._cluster.record.node(node.name)
        is_new_machine = bool(known.boot_public_key) and not node.machine.existing
        return known.was_reached and not is_new_machine


def _uses_maintenance_login(node: Node, record: Record) -> bool:
    """Return whether sloth is running on a node and should use the maintenance login for `node`.

    That login does not work for a machine that sloth has just created, because the machine is not in the mesh yet.
    """
    return bool(get_local_node_name() and record.round_key and (record.node(node.name).round_host_key or node.machine.existing))


def _rank_relays(nodes: Sequence[Node], cluster: Cluster) -> list[Node]:
    """Rank the relay candidates: the mesh's relays first, then one node from each other site, and then the rest.

    Each site is represented because this machine may be able to reach only one of them.
    """
    record = cluster.record
    # Removing a relay would cut the sessions that pass through it.
    unfit = {*cluster.silent, *(lease.name for lease in cluster.plan.remove)}
    ordered = sorted(nodes, key=lambda node: (node.name not in record.mesh_relays, not node.is_control_plane))
    leaders = {_get_site_key(node): node.name for node in reversed(ordered)}
    first = {*record.mesh_relays, *leaders.values()}
    return sorted(ordered, key=lambda node: (node.name in unfit, node.name not in first))


def _get_ssh_endpoint(node: Node) -> tuple[str, int]:
    return normalize_address(node.machine.address), node.machine.port


def _get_site_key(node: Node) -> tuple[str, str, str]:
    machine = node.machine
    subnet = machine.address.rpartition(".")[0] if is_private(machine.address) else ""
    return node.lease.provider, machine.network, subnet
