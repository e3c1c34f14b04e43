"""Decides when a run can continue without its unreachable nodes, and which changes must wait for those nodes.

See docs/decisions/0062-silent-nodes.md for the reasons.
"""

from __future__ import annotations

from collections.abc import Generator, Mapping
from dataclasses import replace
from typing import Any, NoReturn

from sloth.contracts.lifecycle import HasEtcd
from sloth.errors import ConnectError, MachinesError, ManyErrors, SlothError, flat, is_silence, raise_all
from sloth.etcd.member_and_snapshot_steps import query_members
from sloth.etcd.quorum import Tally, count_voters
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.missed_changes import is_excluded_from_mesh
from sloth.model.node import Node
from sloth.model.node_step_types import Script
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun

NEW_SETTINGS = "the restart of the control plane with new settings"
NEW_VIRTUAL_IP = "the change of the virtual IP"
_TITLE = "nodes are unreachable"


def run_on_reachable_nodes(
    cluster: Cluster, title: str, scripts: Mapping[str, Script[Any]]
) -> Generator[PhaseRequest, Any, tuple[Cluster, dict[str, Any]]]:
    """Run scripts like `Each`, but mark the nodes that do not respond as unreachable instead of failing.

    Returns the updated cluster and the results of the other nodes. Every other failure is raised.
    """
    asked = {name: script for name, script in scripts.items() if cluster.answers(name)}
    answers = yield Each(title=title, scripts=asked, gather=True)
    failures = {name: answer for name, answer in answers.items() if isinstance(answer, Exception)}
    if not all(map(is_silence, failures.values())):
        raise_all(title, list(failures.values()))
    results = {name: answer for name, answer in answers.items() if name not in failures}
    return cluster.with_silent(failures), results


def continue_without_unreachable(distribution: object, cluster: Cluster) -> PhaseRun:
    """Return the cluster with which the run continues, or raise the unreachable nodes' errors if continuing is unsafe."""
    if not cluster.silent:
        return cluster
    if not _has_control_plane(cluster):
        raise_all(_TITLE, list(cluster.silent.values()))
    if cluster.silent_servers:
        yield from _require_quorum(distribution, cluster)
    return _without_unjoinable_nodes(cluster)


def build_stopped_error(name: str, start_hint: str = "") -> MachinesError | ConnectError:
    """Build the error for a node that its provider reports as stopped."""
    if start_hint:
        return MachinesError("cloud/switched-off", f"{name}: switched off", where=name, hint=start_hint)
    return ConnectError("connect/unreachable", f"{name}: its machine does not run", where=name, hint="sloth up")


def mark_stopped_unreachable(cluster: Cluster) -> Cluster:
    """Mark the stopped nodes that `Survey` omitted as unreachable."""
    running = {node.name for node in cluster.nodes}
    stopped = [lease.name for lease in cluster.record.leases if lease.name in cluster.stopped - running]
    return cluster.with_silent({name: build_stopped_error(name) for name in stopped})


def raise_unreachable_errors(cluster: Cluster, reason: str, hint: str = "") -> NoReturn:
    """Raise the errors of the unreachable nodes, along with the reason why the command needs those nodes."""
    errors = flat(list(cluster.silent.values()))
    for error in errors:
        error.detail = f"{error.detail}\n{reason}".strip()
        error.hint = hint or error.hint
    raise errors[0] if len(errors) == 1 else ManyErrors(_TITLE, errors)


def postpone_until_servers_return(cluster: Cluster, what: str) -> Cluster:
    """Record that a cluster-wide change is postponed until the unreachable control-plane nodes are back."""
    return cluster.with_waiting(what, cluster.silent_servers)


def is_change_postponed(cluster: Cluster, what: str) -> bool:
    """Return whether an earlier phase has postponed this change."""
    return any(what in changes for changes in cluster.waiting.values())


def _is_member(node: Node, cluster: Cluster) -> bool:
    return cluster.record.node(node.name).joined


def _has_control_plane(cluster: Cluster) -> bool:
    """Return whether a joined control-plane node is reachable. In a new cluster, all control-plane nodes must be reachable."""
    if cluster.record.founded:
        return any(_is_member(node, cluster) for node in cluster.answering_control_plane)
    return cluster.answering_control_plane == cluster.control_plane


def _require_quorum(distribution: object, cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
    """Refuse to continue if etcd has no quorum.

    If too few members respond to sloth, etcd itself is asked, because it may reach a node that this machine cannot.
    """
    record = cluster.record
    voters = [lease for lease in record.leases if lease.role == "control-plane" and record.node(lease.name).joined]
    members = [node for node in cluster.answering_control_plane if cluster.fact(node.name).get("kube.state") == "joined"]
    healthy = [node for node in members if cluster.fact(node.name).get("kube.etcd") != "down"]
    count = Tally(voting=len(voters), healthy=len(healthy))
    if not count.has_quorum and healthy and isinstance(distribution, HasEtcd):
        server = healthy[0]
        script = query_members(distribution.etcd_access(), server, cluster)
        answers = yield Each(title="count etcd members", scripts={server.name: script}, gather=True)
        if not isinstance(answers[server.name], (SlothError, ManyErrors)):
            count = count_voters(answers[server.name])
    if not count.has_quorum:
        raise_unreachable_errors(cluster, f"etcd has no quorum ({count.members}), so no node was changed", "sloth recover")


def _without_unjoinable_nodes(cluster: Cluster) -> Cluster:
    """Exclude the new nodes that cannot join in this run. They keep their addresses, and the next run joins them."""
    absent = {name for name in cluster.silent if not cluster.record.node(name).was_reached}
    absent |= {name for name in cluster.silent if is_excluded_from_mesh(cluster.record, name)}
    unjoined = [name for name in cluster.silent if not cluster.record.node(name).joined]
    cluster = cluster.with_waiting("its join", [name for name in unjoined if not is_excluded_from_mesh(cluster.record, name)])
    # etcd refuses to add a member while another member is unreachable (`mayAddMember` in server/etcdserver/server.go of etcd
    # 3.6).
    for node in cluster.answering_control_plane if cluster.silent_servers else ():
        if not _is_member(node, cluster) and cluster.fact(node.name).get("kube.state", "none") == "none":
            cluster = postpone_until_servers_return(cluster, f"the join of {node.name}")
            absent.add(node.name)
    if not absent:
        return cluster
    nodes = tuple(node for node in cluster.nodes if node.name not in absent)
    return replace(cluster, nodes=nodes, facts={name: fact for name, fact in cluster.facts.items() if name not in absent})
