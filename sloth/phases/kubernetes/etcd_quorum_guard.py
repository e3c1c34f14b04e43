"""Implements the quorum guard, which checks and reports etcd's quorum and saves a snapshot before a member leaves.

Every phase that removes a member permanently calls `guard_and_snapshot`, and every phase that stops a member temporarily calls
`guard_temporary_stop`.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Any

from sloth.contracts.lifecycle import HasEtcd
from sloth.etcd.connection_settings import EtcdAccess, map_member_addresses
from sloth.etcd.member_and_snapshot_steps import query_members, remove_member, snapshot
from sloth.etcd.parse_member_list import Member, find_member
from sloth.etcd.quorum import Verdict, build_quorum_error, check_removal, check_temporary_stop, count_voters
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Script, run_step, script_from_steps
from sloth.model.overridable_refusal import Waiver
from sloth.model.phase_and_request_types import Each, PhaseRequest, Say
from sloth.model.progress_event_types import Activity

Guard = Generator[PhaseRequest, Any, Sequence[Member]]
MIN_REDUNDANT_MEMBERS = 3  # the minimum number of voting members with which etcd tolerates one being down
SNAPSHOT_REASON = "before-removal"  # part of the snapshot names


def guard_and_snapshot(distribution: object, server: Node, names: Sequence[str], cluster: Cluster) -> Guard:
    """Check that these nodes can leave permanently in this order, and return their etcd members, if any.

    Reports the quorum, and saves a snapshot on `server` if a voting member leaves. Raises KubernetesError `etcd/quorum`.
    """
    if not isinstance(distribution, HasEtcd):
        return ()
    leaving = yield from guard_removal(distribution, server, names, cluster)
    if any(not member.learner for member in leaving):
        yield _build_snapshot_request(distribution.etcd_access(), server)
    return leaving


def guard_removal(distribution: HasEtcd, server: Node, names: Sequence[str], cluster: Cluster) -> Guard:
    """Check the quorum for removing these nodes, without a snapshot or any change. Raises KubernetesError `etcd/quorum`."""
    members, leaving = yield from read_etcd_members(distribution.etcd_access(), server, names, cluster)
    if leaving:
        yield from _enforce_verdict(check_removal(members, leaving), names, members)
    return leaving


def guard_temporary_stop(
    distribution: object, server: Node, names: Sequence[str], cluster: Cluster, *, accept: bool = False, hint: str = ""
) -> Guard:
    """Check that these nodes can all be down temporarily at the same time. Raises KubernetesError `etcd/quorum`.

    With `accept`, a refusal becomes a warning. `hint` is the command that proceeds anyway.
    """
    if not isinstance(distribution, HasEtcd):
        return ()
    members, stopping = yield from read_etcd_members(distribution.etcd_access(), server, names, cluster)
    if stopping:
        verdict = check_temporary_stop(members, stopping)
        is_only_small = count_voters(members).voting < MIN_REDUNDANT_MEMBERS and all(member.healthy for member in members)
        # Prompt only if all members are healthy. If a member has failed, only `--accept-outage` overrides the refusal.
        if is_only_small and not (verdict.allowed or accept):
            question = f"The API is down until {', '.join(names)} is back. Continue?"
            if cluster.ask_waiver(Waiver("--accept-outage", question)):
                return stopping
        yield from _enforce_verdict(verdict, names, members, accept=accept, hint=hint)
    return stopping


def guard_restart(
    distribution: object, cluster: Cluster, server: Node, stopping: Node | None, *, then: str
) -> Generator[PhaseRequest, Any, None]:
    """Report the quorum, and raise `etcd/quorum` unless etcd keeps its quorum while the node `stopping` restarts.

    If `stopping` is None, the current quorum is checked. With one or two voting members, every other voting member must be
    healthy, and the API is down during the restart. No data is at risk, because the member returns with all its data. `then` is
    the command to run once the other members are back.
    """
    if not isinstance(distribution, HasEtcd):
        return
    access = distribution.etcd_access()
    answers = yield Each(title="list etcd members", scripts={server.name: query_members(access, server, cluster)})
    members: list[Member] = answers[server.name]
    leaving = find_member(members, [access.peer(stopping.mesh_address)]) if stopping else None
    verdict = check_temporary_stop(members, [leaving] if leaving else [])
    count = count_voters(members)
    spare = count.voting >= MIN_REDUNDANT_MEMBERS
    others = [each for each in members if not each.learner and each is not leaving]
    if not (verdict.allowed if spare else all(each.healthy for each in others)):
        name = stopping.name if stopping else server.name
        what = "the other control-plane nodes" if spare else "all of them"
        raise build_quorum_error(verdict, [name], members, hint=f"bring {what} back first with `sloth recover`; then {then}")
    if stopping:
        outage = f"etcd: {count}; the API is down while {stopping.name} restarts"
        yield Say(text=Activity(f"etcd: {verdict.text}") if spare else outage)


def find_other_server(node: Node, cluster: Cluster) -> Node:
    """Return another working control-plane node, or the node itself if there is none."""
    others = [each for each in cluster.control_plane if each.name != node.name]
    working = [each for each in others if cluster.fact(each.name).get("kube.state") == "joined"]
    return working[0] if working else node


def remove_abandoned_members(
    distribution: object, server: Node, node: Node, cluster: Cluster
) -> Generator[PhaseRequest, Any, None]:
    """Make sure that `node` can join etcd, by removing the members that earlier, interrupted joins left behind.

    Two kinds of members are removed:

    - The learners (non-voting members) of other nodes. etcd allows only one learner at a time (“Learner”, design of etcd 3.4),
      so an abandoned learner would block every later join.
    - An unresponsive member at the address of `node`, if `node` has no Kubernetes data. A host without data must not take over
      an existing membership.

    If `node` has both a voting member and data from an unfinished join, that member is not removed here. The join removes the
    member if it does not work, subject to etcd's own quorum check, so this function only reports the quorum.
    """
    if not isinstance(distribution, HasEtcd):
        return
    access = distribution.etcd_access()
    found = yield Each(title="find abandoned members", scripts={server.name: query_members(access, server, cluster)})
    members: list[Member] = found[server.name]
    bare = cluster.fact(node.name).get("kube.state", "none") == "none"
    own = find_member(members, [access.peer(node.mesh_address)])
    if own and not own.learner and not bare:
        yield from _enforce_verdict(check_removal(members, [own]), [node.name], members, accept=True)
    for member in _list_abandoned_members(members, access.peer(node.mesh_address), bare=bare):
        yield from _enforce_verdict(check_removal(members, [member]), [member.label], members)
        if not member.learner:
            yield _build_snapshot_request(access, server)
        others = [address for address in map_member_addresses(cluster) if access.peer(address) not in member.peers]
        script = script_from_steps(remove_member(access, member, others))
        yield Each(title=f"remove {member.label}, left by an interrupted join", scripts={server.name: script})
        members = [each for each in members if each is not member]


def _list_abandoned_members(members: Sequence[Member], own: str, *, bare: bool) -> list[Member]:
    # Keep the node's own member if it responds, because its join started or finished after the node was inspected.
    return [member for member in members if (bare and not member.answers if own in member.peers else member.learner)]


def read_etcd_members(
    access: EtcdAccess, server: Node, names: Sequence[str], cluster: Cluster
) -> Generator[PhaseRequest, Any, tuple[list[Member], list[Member]]]:
    """Return all etcd members, and the members that belong to the named nodes."""
    answers = yield Each(title="count etcd members", scripts={server.name: query_members(access, server, cluster)})
    members: list[Member] = answers[server.name]
    leases = (*cluster.plan.leases, *cluster.plan.remove, *cluster.record.leases)
    known = {name: [access.peer(lease.mesh_address) for lease in leases if lease.name == name] for name in names}
    return members, [member for name in names if (member := find_member(members, known[name]))]


def _enforce_verdict(
    verdict: Verdict, names: Sequence[str], members: Sequence[Member], *, accept: bool = False, hint: str = ""
) -> Generator[PhaseRequest, Any, None]:
    waived = ", but overridden" if accept and not verdict.allowed else ""
    yield Say(text=Activity(f"etcd: {verdict.text}{waived}"), warning=not verdict.allowed)
    if not verdict.allowed and not accept:
        raise build_quorum_error(verdict, names, members, hint=hint)


def save_snapshot(access: EtcdAccess, server: Node, why: str) -> Generator[PhaseRequest, Any, None]:
    """Save an etcd snapshot on the control-plane node, and report its path. `why` becomes part of the snapshot's name."""
    answers = yield Each(
        title=f"save an etcd snapshot on {server.name}",
        scripts={server.name: _run_snapshot_step(snapshot(access, server.mesh_address, why))},
    )
    yield Say(text=f"etcd snapshot: {server.name}:{answers[server.name]}")


def _run_snapshot_step(step: Do) -> Script[str]:
    return (yield from run_step(step)).out


def _build_snapshot_request(access: EtcdAccess, server: Node) -> Each:
    script = script_from_steps(snapshot(access, server.mesh_address, SNAPSHOT_REASON))
    return Each(title=f"save an etcd snapshot on {server.name}", scripts={server.name: script})
