"""Finds the keys and the route with which sloth logs in to a host that has used an invitation. Pure functions."""

from __future__ import annotations

from dataclasses import replace

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.host_invitation import Invitation
from sloth.model.node import Login, Node
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec, HostSpec


def list_hosts(spec: ClusterSpec) -> dict[str, HostSpec]:
    """Map the names of the nodes on existing hosts to those hosts."""
    return {f"{pool.name}-{host.name}": host for pool in spec.pools for host in pool.hosts}


def find_invitation(record: Record, node: str) -> Invitation | None:
    """Return the node's open invitation, or None. A node has at most one open invitation."""
    return next((each for each in record.invitations if each.node == node and not each.is_closed), None)


def has_never_connected(record: Record, node: str) -> bool:
    """Return whether the node is a host without an address that has never used an invitation and was never reached."""
    known = record.node(node)
    return known.host.get("address") == "" and not known.invited_key and not known.was_reached


def with_invited_keys(login: Login, record: Record, spec: ClusterSpec) -> Login:
    """Add the cluster's SSH key, which the invitation authorized. Trust only the spec's host key, or else the pinned key."""
    known = record.node(login.node)
    pinned = known.invited_key
    if not pinned:
        return login
    host = list_hosts(spec).get(login.node)
    named = host.host_key if host else known.host.get("hostKey")
    if known.is_key_unconfirmed and not named:
        login = replace(login, unconfirmed_key=pinned, is_stranger=not known.was_reached)
    return replace(login, first_key=record.ssh_key_for(login.node), host_keys=(named or pinned,), host_authorities=())


def find_route_to_waiting_host(cluster: Cluster, name: str) -> tuple[Node, str] | None:
    """Return the entry node of a host that waits for its adoption, and the host's address there."""
    invitation = find_invitation(cluster.record, name)
    if invitation is None or invitation.state != "called":
        return None
    return next(((node, invitation.waiting_address) for node in cluster.nodes if node.name == invitation.entry), None)
