"""Phase: cancel a host's earlier invitation, and open a new invitation on the node to which the host will connect."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass, replace

from sloth.errors import ConnectError, UsageError
from sloth.mesh.export_cluster_for_linking import external_endpoint
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.mesh.invitations.entry_node_steps import EntryInvitations, open_invitation_steps
from sloth.mesh.invitations.invited_host_ssh_access import find_invitation
from sloth.mesh.routes import host_of, is_private, is_public
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.host_invitation import NUMBERS, Invitation
from sloth.model.node import Node
from sloth.model.node_step_types import script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.admit_invited_hosts import close_finished_invitations, read_entry_node_invitations, set_invitation_state
from sloth.phases.hosts.uninstall import record_host_logins
from sloth.phases.injected_tools import Tools
from sloth.phases.machines.outdated_ssh_key_guard import ensure_current_ssh_key, refuse_replaced_key

_MAX_CANDIDATES = 3  # nodes that could take the call


@dataclass(frozen=True, kw_only=True)
class Invite:
    """Open an invitation for a node, and save the invitation in the state."""

    tools: Tools
    node: Node
    key: str  # public half of the one-time key
    fingerprints: tuple[str, ...]
    seconds: float
    via: str = ""
    title: str = "Invite"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Open the invitation. Raises SlothError before any change if no node can accept the host's connection."""
        name = self.node.name
        candidates = _list_entry_candidates(cluster, name, self.via)
        earlier = find_invitation(cluster.record, name)
        offers = yield from read_entry_node_invitations(
            [*(node.name for node in candidates), *([earlier.entry] if earlier else [])], cluster
        )
        entry = _choose_entry_node(candidates, offers)
        if cluster.record.node(name).was_reached:  # for a member, an invitation is the way back in
            yield from refuse_replaced_key(cluster, self.tools.login_for)
        else:
            record = yield from ensure_current_ssh_key(cluster, (), self.tools.make_key, self.tools.login_for)
            cluster = replace(cluster, record=record)
        if earlier:
            cluster = yield from set_invitation_state(cluster, earlier, "cancelled")
            later = "" if earlier.entry in offers else f"; {earlier.entry} is unreachable, and the next `sloth up` tells it"
            yield Say(text=f"the earlier invitation of {name} is cancelled{later}", warning=bool(later))
        cluster = yield from close_finished_invitations(cluster, offers)
        taken = {*offers[entry.name].keys, *(each.number for each in cluster.record.invitations)}
        seconds = round(self.seconds)
        invitation = Invitation(
            node=name,
            entry=entry.name,
            entry_key=cluster.record.node(entry.name).mesh_public_key,
            login_key=cluster.record.ssh_public_key.strip(),
            number=_find_free_invitation_number(taken, entry.name),
            key=self.key,
            expires=int(time.time()) + seconds,
            fingerprints=self.fingerprints,
        )
        # Recorded first: an invitation that only the entry node has could not be cancelled.
        cluster = replace(cluster, record=(yield UpdateRecord(change=lambda record: _with_invitation(record, invitation))))
        cluster = replace(cluster, record=(yield from record_host_logins(replace(cluster, nodes=(self.node,)))).record)
        steps = open_invitation_steps(
            invitation, entry, layout_of(cluster.record), seconds=seconds, entry_now=offers[entry.name].now
        )
        yield Each(title=self.title, scripts={entry.name: script_from_steps(steps)})
        return cluster


def find_endpoint(node: Node, cluster: Cluster) -> str:
    """Return the `HOST:PORT` at which an invited host connects to `node`, or "" if there is none."""
    return external_endpoint(node.machine, cluster.spec.mesh.port)


def _list_entry_candidates(cluster: Cluster, invited: str, via: str) -> list[Node]:
    """List the nodes that can accept the host's connection, best first.

    A node with a private address counts only if `via` names it.
    """
    members = [node for node in cluster.nodes if node.name != invited and cluster.record.node(node.name).mesh_public_key]
    hosts = {node.name: host_of(endpoint) for node in members if (endpoint := find_endpoint(node, cluster))}
    if via and via not in hosts:
        detail = f"these have one: {', '.join(hosts) or 'none'}"
        summary = f"{via} is no running node with an address that {invited} could call"
        raise UsageError("invite/no-entry", summary, detail=detail, hint="sloth nodes list")
    if via:
        return [cluster.node(via)]
    public = [cluster.node(name) for name, host in hosts.items() if not is_private(host)]
    if not public:
        advice = [f"if {invited} reaches {name} at {host}: use --via {name}" for name, host in list(hosts.items())[:1]]
        raise UsageError(
            "invite/no-entry",
            f"{cluster.spec.name} has no running node with a public address that {invited} could call",
            detail="\n".join(["nothing was changed", *advice]),
            hint=f"add a public node, or forward UDP port {cluster.spec.mesh.port} to a host and name it in its `endpoints`",
        )
    return sorted(public, key=lambda node: (not is_public(hosts[node.name]), not node.is_control_plane))[:_MAX_CANDIDATES]


def _choose_entry_node(candidates: list[Node], offers: Mapping[str, EntryInvitations]) -> Node:
    entry = next((node for node in candidates if node.name in offers), None)
    if entry is None:
        summary = f"no node that could take the call responds: {', '.join(node.name for node in candidates)}"
        raise ConnectError("invite/no-entry", summary, detail="nothing was changed", hint="sloth status")
    if offers[entry.name].is_outdated:
        summary = f"an earlier sloth has set up the links and clients of {entry.name}, so it cannot take the call yet"
        raise UsageError("invite/no-entry", summary, detail="nothing was changed", hint="sloth up")
    if offers[entry.name].is_bypassed:
        summary = f"Cilium routes with eBPF on {entry.name}, though the spec does not ask for it: that bypasses the packet filter"
        raise UsageError("invite/no-entry", summary, detail="nothing was changed", hint="sloth up")
    return entry


def _find_free_invitation_number(taken: set[int], entry: str) -> int:
    number = next((each for each in NUMBERS if each not in taken), 0)
    if not number:
        summary = f"{entry} has {len(NUMBERS)} invitations that have not expired, and room for no more"
        raise UsageError("invite/no-entry", summary, hint="name another node with --via")
    return number


def _with_invitation(record: Record, invitation: Invitation) -> Record:
    """Return the state with the invitation added.

    If sloth has never reached the host, the host's stored key is dropped, because the key may belong to a stranger.
    """
    if not record.node(invitation.node).was_reached:
        record = record.with_node(invitation.node, invited_key="", ssh_key=None)
    until = max(record.invited_until, invitation.expires)
    return replace(record, invitations=(*record.invitations, invitation), invited_until=until)
