"""Phase: ask the control-plane nodes which backups they have uploaded."""

from __future__ import annotations

from dataclasses import dataclass, field

from sloth.backup.scripts import LIST_SENT
from sloth.backup.state_entries import get_installed_schedule
from sloth.config.load import Loaded
from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.model.node_step_types import Ask, run_step
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list
from sloth.phases.discovery import connect_phases
from sloth.phases.unreachable import run_on_reachable_nodes
from sloth.runtime.run_context import run_context


@dataclass
class UploadedBackups:
    """The backups that nodes report as uploaded, each as `NAME` or `NAME:DIGEST`."""

    words: list[str] = field(default_factory=list)
    problem: str = ""  # why there may be more


@dataclass(frozen=True)
class ListUploadedBackups:
    """A phase that collects the list of uploaded backups from each reachable control-plane node."""

    by_node: dict[str, list[str]] = field(default_factory=dict)
    title: str = "Read the lists of sent backups"

    def run(self, cluster: Cluster) -> PhaseRun:
        ask = Ask(title="list the sent backups", run=LIST_SENT)
        scripts = {node.name: run_step(ask) for node in cluster.control_plane}
        cluster, answers = yield from run_on_reachable_nodes(cluster, self.title, scripts)
        self.by_node.update({name: answer.out.split() for name, answer in answers.items()})
        return cluster


def ask_for_sent(options: Options, loaded: Loaded, record: Record) -> UploadedBackups:
    """Ask the nodes which backups they uploaded, if they use the spec's backup location. Takes no lock.

    Raises only Interrupted.
    """
    schedule, to = get_installed_schedule(record)
    servers = {lease.name for lease in record.leases if lease.role == "control-plane" and record.node(lease.name).joined}
    if not (schedule and to) or to != loaded.spec.backup.to or not servers:
        return UploadedBackups()
    phase = ListUploadedBackups()
    try:
        with run_context(options, loaded, LOOKUP, lock=False, quiet=True) as context:
            context.attempt([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        return UploadedBackups(problem=f"the nodes could not be asked which backups they have sent: {flat([error])[0].summary}")
    unreachable = sorted(servers - set(phase.by_node))
    problem = f"{format_short_list(unreachable)} could not be asked which backups were sent" if unreachable else ""
    return UploadedBackups([word for words in phase.by_node.values() for word in words], problem)
