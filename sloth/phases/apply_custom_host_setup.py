"""Applies the host setup from `spec.host` and `pools[].host`.

New hosts are set up in parallel, before Kubernetes is installed. Nodes that have already joined are changed late in the run and
one at a time, so that a bad entry stops at the first node and never prevents a damaged cluster from being repaired.
"""

from __future__ import annotations

from collections.abc import Collection, Generator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from sloth.addon_manager.select_and_order_addons import chosen
from sloth.errors import raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.host_files_and_commands_spec import STAMP, UNFINISHED
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Do, Script, Step, run_step, run_steps, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.predicted_outage_types import list_rolling_steps
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.custom.save_values_for_autoscaler import read_recorded_value
from sloth.node_setup.custom.setup_entries import Entry, list_entries, list_packages
from sloth.node_setup.custom.undo_log import ASK_NOTES, Note, install_script_steps, parse_notes
from sloth.node_setup.prepare_operating_system import WATCHES_SYSCTL, raise_inotify_limit_step
from sloth.node_setup.track_and_undo_host_changes import list_written_paths
from sloth.phases.completion_marker import FOLDER, digest_steps, with_stamp
from sloth.phases.find_control_plane_node import require_working_server
from sloth.phases.hosts.install_cloud_packet_filter import install_filters
from sloth.phases.hosts.preflight import build_preflight_query, check_new_host
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.etcd_quorum_guard import guard_restart
from sloth.phases.nodes.predict_workload_outages import PredictOutages
from sloth.phases.nodes.reboot import Reboot, reboot_new_host

# Marks the host setup as unfinished. Other completion markers are removed while their work runs, but this one must remain,
# because it also shows that the host has setup entries to undo.
_BEGIN = Do(title=f"begin {STAMP}", run=f"mkdir -p -m 0700 {FOLDER} && echo {UNFINISHED} >{FOLDER}/{STAMP}")


@dataclass(frozen=True)
class SetupComparison:
    """The differences between a host and its setup in the spec."""

    due: Sequence[Entry]
    stale: Sequence[Note]  # the records of entries that are no longer in the spec

    @property
    def titles(self) -> list[str]:
        return [*(note.undo_title for note in self.stale), *(entry.title for entry in self.due)]


@dataclass(frozen=True)
class SetUpNewHosts:
    """A phase that sets up the hosts that have not joined yet, except for the commands that run after joining."""

    tools: Tools
    recorded: bool = False  # whether secret references resolve to the values that the last `up` saved
    title: str = "Set up new hosts"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Set up the new hosts, rebooting them where an entry requires it. Raises SlothError."""
        nodes = [node for node in cluster.nodes if has_setup(node, cluster) and not _is_member(node, cluster)]
        if not nodes:
            return cluster
        entries = {node.name: list_setup_entries(node, cluster, recorded=self.recorded) for node in nodes}
        waiting = [name for name in entries if any(entry.after_join for entry in entries[name])]
        cluster = yield from _mark_setup_pending(
            cluster, [name for name in waiting if not cluster.record.node(name).joined], is_pending=True
        )
        early = {name: [entry for entry in entries[name] if not entry.after_join] for name in entries}
        yield from install_filters(nodes, cluster)  # packages and commands may open ports
        yield from _begin_setup(nodes, entries, cluster)
        rests = yield Each(title=self.title, scripts={name: _apply_until_reboot(early[name]) for name in early})
        for name in early:
            while rests[name]:
                cluster = yield from reboot_new_host(cluster.node(name), cluster, self.tools.login_for)
                rests |= yield Each(title=self.title, scripts={name: _resume_after_reboot(rests[name])})
        rebooting = [node for node in nodes if cluster.spec.host_setup(node.lease.pool).reboots]
        yield Each(title="check the kernel", scripts={node.name: _check_kernel(node, cluster) for node in rebooting})
        return replace(cluster, changed=cluster.changed | set(entries), new_hosts=frozenset(entries))


@dataclass(frozen=True)
class SetUpMembers:
    """A phase that runs the final commands on nodes that have just joined, and updates the other nodes to match the spec."""

    tools: Tools
    recorded: bool = False  # whether secret references resolve to the values that the last `up` saved
    title: str = "Host set-up"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Finish the new nodes in parallel, and then update the other nodes one at a time. Raises SlothError."""
        nodes = [node for node in (*cluster.workers, *cluster.control_plane) if has_setup(node, cluster)]
        if not nodes:
            return cluster
        entries = {node.name: list_setup_entries(node, cluster, recorded=self.recorded) for node in nodes}
        members = [node.name for node in nodes if node.name not in cluster.new_hosts]
        cluster = yield from self._finish_new_nodes({name: entries[name] for name in entries if name not in members}, cluster)
        comparisons = yield Each(
            title="compare the host set-up", scripts={name: compare_host_setup(entries[name]) for name in members}
        )
        rebooting = [[name] for name in members if any(entry.after_reboot for entry in comparisons[name].due)]
        yield from PredictOutages(list_rolling_steps(rebooting), warns=True).run(cluster)
        for name in members:
            if comparisons[name].titles and (awaited := _find_blocking_nodes(cluster.node(name), cluster)):
                cluster = cluster.with_waiting(f"the host set-up of {name}", awaited)
                continue
            if comparisons[name].titles or not _has_completion_marker(cluster.fact(name), entries[name]):
                cluster = yield from self._update_node_setup(cluster.node(name), entries[name], cluster)
            cluster = yield from _mark_setup_pending(cluster, [name], is_pending=False)
            cluster = yield from _mark_setup_begun(cluster, name, is_begun=False)
        return cluster

    def _finish_new_nodes(self, entries: dict[str, list[Entry]], cluster: Cluster) -> PhaseRun:
        scripts = {}
        for name, own in entries.items():
            steps = [step for entry in own if entry.after_join for step in entry.steps]
            scripts[name] = script_from_steps([*steps, _build_completion_marker_step(own)])
        answers = yield Each(title=self.title, scripts=scripts, gather=True)
        failures = {name: answer for name, answer in answers.items() if isinstance(answer, Exception)}
        cluster = yield from _mark_setup_pending(cluster, answers.keys() - failures.keys(), is_pending=False)
        raise_all("commands failed after the join", list(failures.values()))
        return cluster

    def _update_node_setup(self, node: Node, entries: list[Entry], cluster: Cluster) -> PhaseRun:
        name = node.name
        cluster = yield from _mark_setup_begun(cluster, name, is_begun=True)
        yield from _begin_setup([node], {name: entries}, cluster)
        rests = yield Each(title=self.title, scripts={name: _apply_until_reboot(entries)})
        while rests[name]:
            cluster = yield from self._reboot(node, cluster)
            rests = yield Each(title=self.title, scripts={name: _resume_after_reboot(rests[name])})
        yield Each(title=self.title, scripts={name: script_from_steps(_build_completion_marker_step(entries))})
        return replace(cluster, changed=cluster.changed | {name})

    def _reboot(self, node: Node, cluster: Cluster) -> PhaseRun:
        """Reboot a joined node.

        With fewer than three control-plane nodes, an API outage is accepted, but the other etcd members must be healthy.
        """
        distribution = self.tools.distribution
        if node.is_control_plane:
            yield from guard_restart(
                distribution, cluster, require_working_server(cluster, avoid=(node.name,)), node, then="sloth up"
            )
        has_no_spare = len(cluster.control_plane) < 3
        return (yield from Reboot(distribution, self.tools.login_for, (node.name,), accept_outage=has_no_spare).run(cluster))


def has_setup(node: Node, cluster: Cluster) -> bool:
    """Return whether the node has a host setup, from this spec or an earlier one, that this run may change."""
    fact = cluster.fact(node.name)
    has_begun = bool(fact.get(f"stamp.{STAMP}")) or cluster.record.node(node.name).setup_pending
    may_touch = cluster.answers(node.name) and not fact.is_untouched
    return may_touch and (has_begun or not cluster.spec.host_setup(node.lease.pool).is_empty)


def list_setup_entries(node: Node, cluster: Cluster, *, recorded: bool = False) -> list[Entry]:
    """List the entries of a node's host setup. Raises CredentialsError."""
    setup = cluster.spec.host_setup(node.lease.pool)
    if recorded:
        return list_entries(setup, node, partial(read_recorded_value, cluster.record))
    return list_entries(setup, node, lambda reference: reference.value)


def compare_host_setup(entries: Sequence[Entry]) -> Script[SetupComparison]:
    """Find the setup entries that a host lacks, and the applied entries that are no longer in the spec.

    The host itself is queried, in one round trip, because a completion marker cannot reflect a removed package or the result of
    `unless`.
    """
    questions = [
        Ask(title=f"compare: {entry.title}", run=f"{{ {entry.holds}; }} >/dev/null 2>&1", check=False) for entry in entries
    ]
    notes, *answers = yield from run_steps([ASK_NOTES, *questions])
    due = [entry for entry, answer in zip(entries, answers, strict=True) if not answer.ok]
    return SetupComparison(due, _find_stale_entries(notes.out, entries))


def _find_stale_entries(notes: str, entries: Sequence[Entry]) -> list[Note]:
    wanted = {note.id for entry in entries for note in entry.notes}
    return [note for note in parse_notes(notes) if note.id not in wanted]


def _find_blocking_nodes(node: Node, cluster: Cluster) -> list[str]:
    """List the unreachable nodes that must return before this node's setup can change.

    A node that became unreachable during its own setup may have been cut off by the change. Repeating that change on the control
    plane could lose the quorum.
    """
    suspects = [name for name in cluster.silent_members if cluster.record.node(name).setup_begun]
    return [*suspects, *(cluster.silent_servers if node.is_control_plane else ())]


def _mark_setup_begun(cluster: Cluster, name: str, *, is_begun: bool) -> PhaseRun:
    if cluster.record.node(name).setup_begun == is_begun:
        return cluster
    return replace(cluster, record=(yield UpdateRecord(change=lambda record: record.with_node(name, setup_begun=is_begun))))


def _is_member(node: Node, cluster: Cluster) -> bool:
    """Return whether the node has joined. A damaged node counts, as it may still run etcd or pods and needs a guarded reboot."""
    state = cluster.fact(node.name).get("kube.state", "none")
    return state == "joined" or (state != "none" and cluster.record.node(node.name).joined)


def _begin_setup(nodes: Sequence[Node], entries: dict[str, list[Entry]], cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
    scripts = {node.name: _undo_stale_entries(node, entries[node.name], cluster) for node in nodes}
    remarks = yield Each(title="begin the host set-up", scripts=scripts)
    for name, lines in remarks.items():
        for line in lines:
            yield Say(text=f"{name}: {line}", warning=True)


def _undo_stale_entries(node: Node, entries: Sequence[Entry], cluster: Cluster) -> Script[list[str]]:
    """Undo the entries that are no longer in the spec, and return a message for each item that remains on the host."""
    notes, *_ = yield from run_steps([ASK_NOTES, _BEGIN, *install_script_steps()])
    stale = _find_stale_entries(notes.out, entries)
    if not stale:
        return []
    packages = list_packages(cluster.spec.host_setup(node.lease.pool))
    for choice in chosen(cluster.spec, cluster.version):
        packages += choice.addon.host["packages"].values() if choice.addon.host else ()
    steps: list[Step] = [note.undo(packages) for note in stale]
    if any(note.name == WATCHES_SYSCTL for note in stale):  # the host's own value may be too low for a kubelet
        steps.append(raise_inotify_limit_step())
    results = yield from run_steps(steps)
    return [line for result in results for line in result.out.splitlines()]


def _apply_until_reboot(entries: Sequence[Entry]) -> Script[Sequence[Entry]]:
    """Apply entries until one requires a reboot, and return that entry and the entries after it."""
    steps: list[Step] = []
    for index, entry in enumerate(entries):
        steps += entry.steps
        if entry.after_reboot:
            results = yield from run_steps(steps)
            if results[-1].changed:
                return entries[index:]
            steps = list(entry.after_reboot)
    yield from script_from_steps(steps)
    return []


def _resume_after_reboot(rest: Sequence[Entry]) -> Script[Sequence[Entry]]:
    """Continue to apply the setup entries after a reboot."""
    yield list(rest[0].after_reboot)
    return (yield from _apply_until_reboot(rest[1:]))


def _has_completion_marker(facts: Facts, entries: Sequence[Entry]) -> bool:
    """Return whether the node's completion marker matches these setup entries."""
    return facts.stamped(STAMP, digest_steps([])) if entries else not facts.get(f"stamp.{STAMP}")


def _build_completion_marker_step(entries: Sequence[Entry]) -> Step:
    if not entries:
        return Do(title=f"stamp {STAMP}", run=f"rm -f {FOLDER}/{STAMP}")
    return with_stamp(STAMP, [], list_written_paths(step for entry in entries for step in entry.steps))[-1]


def _check_kernel(node: Node, cluster: Cluster) -> Script[None]:
    """Run the kernel checks that the inspection postponed until after the reboot."""
    question = f'echo "kernel=$(uname -r)"; (\n{build_preflight_query(node, cluster)}\n) 2>/dev/null; true'
    answer = yield from run_step(Ask(title="inspect the kernel", run=question))
    if not answer.predicted:
        facts = Facts(values={**cluster.fact(node.name).values, **Facts.parse(answer.out).values})
        raise_all(f"{node.name} does not meet the requirements", check_new_host(node, facts, cluster, is_set_up=True).problems)


def _mark_setup_pending(cluster: Cluster, names: Collection[str], *, is_pending: bool) -> PhaseRun:
    differing = [name for name in names if cluster.record.node(name).setup_pending != is_pending]
    if not differing:
        return cluster

    def change(record: Record) -> Record:
        for name in differing:
            record = record.with_node(name, setup_pending=is_pending)
        return record

    return replace(cluster, record=(yield UpdateRecord(change=change)))
