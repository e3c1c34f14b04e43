"""Finds the invited hosts that have connected, and closes their invitations once they are in the mesh.

An invitation lets a host without a reachable address connect to an existing node, which is called the entry node. The entry node
decides who has used an invitation, and the state decides which invitations are valid. Only `nodes invite` opens an invitation, so
replacing the entry node cannot revive a used one. See docs/decisions/0065-invitations.md.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Generator, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from sloth.errors import ConnectError, is_silence, raise_all
from sloth.mesh.invitations.entry_node_steps import (
    Call,
    EntryInvitations,
    close_invitation_step,
    parse_invitations,
    read_invitations_step,
)
from sloth.mesh.invitations.invited_host_script import end_adoption_wait
from sloth.mesh.invitations.invited_host_ssh_access import find_invitation, list_hosts
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.host_invitation import Invitation, State
from sloth.model.node import Lease, Node
from sloth.model.node_step_types import Script, run_step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.hosts.uninstall import clean_removed_host
from sloth.phases.injected_tools import Tools
from sloth.phases.log_in_and_rotate_host_keys import Connect

_CLOCK_SLACK = 120  # in seconds; colleagues' clocks differ, and the entry node starts counting slightly later


@dataclass(frozen=True)
class ReadInvitationCalls:
    """A phase that pins the host keys of the invited hosts that have connected, so that `Connect` can reach them.

    Hosts that have not connected count as unreachable. With `ends_cluster`, they are dropped instead, because the cluster has
    installed nothing on them.
    """

    tools: Tools
    ends_cluster: bool = False
    follows_spec: bool = True  # false for a repair, whose spec may be older than an invitation
    title: str = "Invitations"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Read and process the invitations. No node is contacted if the cluster has no invitations."""
        if cluster.record.invitations:
            cluster = yield from Connect(self.tools.login_for, rotate=False).run(cluster)
            offers = yield from read_entry_node_invitations({each.entry for each in cluster.record.invitations}, cluster)
            for invitation in cluster.record.invitations:
                cluster = yield from self._update_invitation(invitation, offers.get(invitation.entry), cluster)
            cluster = yield from close_finished_invitations(cluster, offers)
        absent = {
            node.name: _build_not_connected_error(node, cluster.record)
            for node in cluster.nodes
            if _has_no_route(node, cluster.record)
        }
        if self.ends_cluster:
            return replace(cluster, nodes=tuple(node for node in cluster.nodes if node.name not in absent))
        return cluster.with_silent(absent)

    def _update_invitation(self, invitation: Invitation, offers: EntryInvitations | None, cluster: Cluster) -> PhaseRun:
        """Update an invitation in the state from the entry node's data. `offers` is None if the entry node is unreachable."""
        name = invitation.node
        if invitation.state == "adopted":  # `CloseInvitations` finishes this invitation
            return cluster
        if reason := _explain_invalid_invitation(invitation, offers, cluster):
            if not invitation.is_closed and self._is_host_staying(name, cluster):
                yield Say(text=f"{name}: its invitation {reason}", warning=True)
            if offers and offers.has(invitation):
                return (yield from set_invitation_state(cluster, invitation, "cancelled"))
            return (yield from _forget_invitations(cluster, [invitation]))
        if offers and invitation.state == "open" and (call := offers.calls.get(invitation.number)):
            cluster = yield from _pin_host_key(cluster, invitation, call)
        elif self._is_host_staying(name, cluster) and (text := _describe_pending_invitation(invitation, offers, cluster.record)):
            yield Say(text=text, warning=True)
        current = find_invitation(cluster.record, name)
        if current is None or current.key != invitation.key or self._is_host_staying(name, cluster):
            return cluster
        if current.state == "called" and any(lease.name == name for lease in cluster.record.leases):
            return cluster  # the host is cleaned through its tunnel, along with the other hosts
        if current.state == "called":
            yield from clean_removed_host(self.tools.distribution, self.tools.login_for, _build_placeholder_lease(name), cluster)
        return (yield from set_invitation_state(cluster, current, "removed"))

    def _is_host_staying(self, name: str, cluster: Cluster) -> bool:
        return not self.ends_cluster and (not self.follows_spec or name in list_hosts(cluster.spec))


@dataclass(frozen=True)
class CloseInvitations:
    """A phase that closes the invitations of hosts that are now in the mesh or have been removed.

    It runs last in `up`, because the SSH sessions to newly added hosts still use the invitations' tunnels.
    """

    title: str = "Close invitations"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Close the invitations. The state is updated first, so that later runs reach the hosts through the mesh."""
        if not cluster.record.invitations:
            return cluster
        answering = {node.name for node in cluster.answering}
        known = cluster.record.nodes  # excludes the nodes that this run has removed
        for invitation in cluster.record.invitations:
            if invitation.state == "called" and invitation.node in answering and known[invitation.node].was_reached:
                cluster = yield from set_invitation_state(cluster, invitation, "adopted")
                host = known[invitation.node]
                text = f"{invitation.node} is the host with the SSH host key {host.invited_key}"
                yield Say(text=text, warning=host.is_key_unconfirmed)
            elif not invitation.is_closed and invitation.node not in known:
                cluster = yield from set_invitation_state(cluster, invitation, "removed")
        adopted = [each for each in cluster.record.invitations if each.state == "adopted"]
        yield Each(
            title=self.title,
            scripts={each.node: script_from_steps(end_adoption_wait()) for each in adopted if each.node in answering},
        )
        done = [each for each in adopted if each.node in answering or each.node not in known]
        return (yield from close_finished_invitations(cluster, answering, adopted=done))


def read_entry_node_invitations(
    names: Collection[str], cluster: Cluster
) -> Generator[PhaseRequest, Any, dict[str, EntryInvitations]]:
    """Read the invitations on these nodes. Unreachable nodes are omitted, and other failures are raised."""
    scripts = {node.name: _query_invitations() for node in cluster.answering if node.name in names}
    answers: Mapping[str, Any] = yield Each(title="read the invitations", scripts=scripts, gather=True)
    raise_all(
        "cannot read the invitations", [each for each in answers.values() if isinstance(each, Exception) and not is_silence(each)]
    )
    return {name: answer for name, answer in answers.items() if isinstance(answer, EntryInvitations)}


def _query_invitations() -> Script[EntryInvitations]:
    return parse_invitations((yield from run_step(read_invitations_step())).out)


def set_invitation_state(cluster: Cluster, invitation: Invitation, state: State) -> PhaseRun:
    def change(record: Record) -> Record:
        changed = tuple(replace(each, state=state) if each.key == invitation.key else each for each in record.invitations)
        return replace(record, invitations=changed)

    return replace(cluster, record=(yield UpdateRecord(change=change)))


def close_finished_invitations(cluster: Cluster, answering: Collection[str], adopted: Collection[Invitation] = ()) -> PhaseRun:
    """Close finished invitations on the reachable entry nodes, and drop them from the state.

    An invitation is finished if it was cancelled, its host was removed, or it is listed in `adopted`.
    """
    closed = [each for each in cluster.record.invitations if each in adopted or each.state in ("cancelled", "removed")]
    told = [each for each in closed if each.entry in answering]
    if told:
        entries = dict.fromkeys(each.entry for each in told)
        scripts = {
            entry: script_from_steps([close_invitation_step(each) for each in told if each.entry == entry]) for entry in entries
        }
        yield Each(title="close invitations", scripts=scripts)
    nodes = {lease.name for lease in cluster.record.leases}
    return (yield from _forget_invitations(cluster, [*told, *(each for each in closed if each.entry not in nodes)]))


def _forget_invitations(cluster: Cluster, invitations: Iterable[Invitation]) -> PhaseRun:
    """Remove the invitations from the state, together with the invited hosts that never became nodes."""
    gone = {each.key: each.node for each in invitations}
    if not gone:
        return cluster

    def change(record: Record) -> Record:
        record = replace(record, invitations=tuple(each for each in record.invitations if each.key not in gone))
        needed = {*(lease.name for lease in record.leases), *(each.node for each in record.invitations)}
        for name in set(gone.values()) - needed:
            record = record.without_node(name)
        return record

    return replace(cluster, record=(yield UpdateRecord(change=change)))


def _explain_invalid_invitation(invitation: Invitation, offers: EntryInvitations | None, cluster: Cluster) -> str:
    """Return the reason why no host can use the invitation or keep waiting on it, or "" if the invitation is still valid."""
    entry = invitation.entry
    if cluster.record.node(entry).mesh_public_key != invitation.entry_key:
        return f"is void: {entry}, which was to take the call, has left or has a new key"
    if invitation.state == "open" and invitation.login_key != cluster.record.ssh_public_key.strip():
        return "is void: the cluster has a new SSH key"
    if offers and not offers.has(invitation):
        has_expired = invitation.state == "open" and time.time() + _CLOCK_SLACK >= invitation.expires
        return f"expired at {invitation.until}" if has_expired else f"is void: {entry} does not have it"
    if offers and invitation.state == "open":  # check the expiry here too, in case the entry node's clock has stopped
        call = offers.calls.get(invitation.number)
        first_use = time.time() - (call.age if call else 0)
        if first_use > invitation.expires + _CLOCK_SLACK:
            return f"expired at {invitation.until}" + (f", before the call from {call.origin}, which is refused" if call else "")
    return ""


def _describe_pending_invitation(invitation: Invitation, offers: EntryInvitations | None, record: Record) -> str:
    """Return a message for the user about an invitation that this run leaves unchanged, or "" if there is nothing to report."""
    name, entry = invitation.node, invitation.entry
    if offers and offers.is_bypassed:
        return f"{entry} shuts {name} out while Cilium routes with eBPF there; `sloth up` brings back the spec's routing"
    if offers and invitation.state == "open" and invitation.number in offers.paused:
        return f"{name}: its invitation rests since {entry} has restarted, until NTP sets that clock; or invite it again"
    known = record.node(name)
    if invitation.state == "called" and known.is_key_unconfirmed:
        return f"{name} has called with the SSH host key {known.invited_key}"
    return ""


def _pin_host_key(cluster: Cluster, invitation: Invitation, call: Call) -> PhaseRun:
    """Save the SSH host key that an invited host reported, or cancel the invitation if a different key is expected.

    The SSH login later proves that the host really has the key.
    """
    name = invitation.node
    said = f"{name} has called from {call.origin} with the SSH host key {call.fingerprint}"
    expected = invitation.fingerprints
    if expected and call.fingerprint not in expected:
        yield Say(text=f"{said}, but its key is {expected[0]}: the call is refused", warning=True)
        return (yield from set_invitation_state(cluster, invitation, "cancelled"))
    yield Say(text=said, warning=not expected)  # if nothing vouches for the key, use a warning, which no output mode hides

    def change(record: Record) -> Record:
        called = tuple(replace(each, state="called") if each == invitation else each for each in record.invitations)
        known = record.node(name)
        # Connecting a second time does not confirm the key.
        is_unconfirmed = not expected or (known.was_reached and known.is_key_unconfirmed)
        # The invitation script has authorized the cluster's current SSH key.
        record = record.with_node(name, invited_key=call.fingerprint, is_key_unconfirmed=is_unconfirmed, ssh_key=None)
        return replace(record, invitations=called)

    return replace(cluster, record=(yield UpdateRecord(change=change)))


def _build_placeholder_lease(name: str) -> Lease:
    """Return a placeholder address allocation for cleaning a host that never received one."""
    return Lease(name=name, pool="", role="worker", provider="ssh", mesh_address="", pod_cidr="")


def _has_no_route(node: Node, record: Record) -> bool:
    if not node.machine.existing or node.machine.address or record.node(node.name).was_reached:
        return False
    invitation = find_invitation(record, node.name)
    return invitation is None or invitation.state != "called"


def _build_not_connected_error(node: Node, record: Record) -> ConnectError:
    name, invitation = node.name, find_invitation(record, node.name)
    invite = f"sloth nodes invite {name}"
    if invitation is None:
        summary = f"{name} has no address, and no invitation"
        return ConnectError("connect/not-called", summary, detail="or give it an `address` in the spec", where=name, hint=invite)
    return ConnectError(
        "connect/not-called",
        f"{name} has not run its invitation, which is valid until {invitation.until}",
        detail=f"run there: sudo sh {name}.join.sh\nif that file is lost: {invite}",
        where=name,
        hint="sloth up",
    )
