"""Runs sloth's command line for hosts that are only namespaces: `up` has only the phases that need no Kubernetes."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from sloth.cli.entry import run
from sloth.cluster import up_phases
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Result, Step
from sloth.model.phase_and_request_types import Phase, PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases import gather_node_facts
from sloth.phases.hosts.preflight import Verdict
from sloth.phases.injected_tools import Tools
from sloth.runtime import fetch_node_artifacts
from sloth.ssh.step_batch_session import SshSession
from sloth.state.file_store import StateFile

# Besides the first ones, which lead up to the inspection.
_KEPT = ("Dns", "RemoveNodes", "Mesh", "SetUpLinksAndClients", "CloseInvitations")
KILLED = 137
_list_all_phases = up_phases.list_up_phases


@dataclass(frozen=True)
class NoteMembers:
    """Stands for the phases of Kubernetes: the record takes the inspected nodes for members."""

    title: str = "Note members"

    def run(self, cluster: Cluster) -> PhaseRun:
        changes = {name: {"joined": True} for name in cluster.facts}
        return replace(cluster, record=(yield UpdateRecord(change=lambda record: record.with_nodes(changes))))


def list_phases(tools: Tools) -> list[Phase]:
    kept = {*_KEPT, *(type(phase).__name__ for phase in up_phases.machine_phases(tools))}
    phases = [phase for phase in _list_all_phases(tools) if type(phase).__name__ in kept]
    return phases if os.environ.get("LAB_WITHOUT_MEMBERS") else [*phases, NoteMembers()]


def die_after_new_change(noted: Path) -> None:
    """End the process, as a kill does, after the first change of the record or a node that the file has not noted yet."""
    save, run_batch = StateFile.save, SshSession.run

    def note(change: object) -> None:
        line = f"{change}\n"
        with noted.open("a+") as file:
            file.seek(0)
            if line in file:
                return
            file.write(line)
        os._exit(KILLED)

    def saving(state: StateFile, record: Record) -> Record:
        saved = save(state, record)
        note((saved.invitations, [(name, node.mesh_public_key, node.joined) for name, node in saved.nodes.items()]))
        return saved

    def running(session: SshSession, steps: Sequence[Step]) -> Sequence[Result]:
        results = run_batch(session, steps)
        if any(result.changed for result in results):
            note((session._login.node, steps[-1].title))
        return results

    StateFile.save, SshSession.run = saving, running


if __name__ == "__main__":
    if noted := os.environ.get("LAB_KILLS"):
        die_after_new_change(Path(noted))
    up_phases.list_up_phases = list_phases
    gather_node_facts.check_new_host = lambda *_: Verdict()  # it wants systemd, cgroups and disks
    fetch_node_artifacts.prepare_deliveries = lambda *_, **__: {}
    run()
