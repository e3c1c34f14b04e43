"""Reads the journal of a node's kubelet, container runtime or kernel over SSH."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Literal

from sloth.assistant.probing.outcome import build_probe_error
from sloth.assistant.step_progress_and_timeouts import read_machines_with_timeout
from sloth.fleet.request_scope import Scope
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options
from sloth.model.node_step_types import Ask, Script, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.redaction import redact

Unit = Literal["kubelet", "runtime", "kernel"]
_LINES = 300
# K3s and RKE2 start the kubelet and the runtime from a unit of their own.
_BUNDLED = "-u k3s -u k3s-agent -u rke2-server -u rke2-agent"
_MATCHES = {"kubelet": f"-u kubelet {_BUNDLED}", "runtime": f"-u containerd -u sloth-containerd {_BUNDLED}", "kernel": "-k"}
# Their child processes log into files (docs.rke2.io, "Logging"). The journal has only what the supervisor says.
_DATA = "/var/lib/rancher"
_FILES = {"kubelet": "agent/logs/kubelet.log", "runtime": "agent/containerd/containerd.log"}


def build_journal_command(unit: Unit, data: str = _DATA) -> str:
    """Return the command that prints the end of the journal, and of the unit's own log file if it has one."""
    command = f"journalctl {_MATCHES[unit]} -n {_LINES} -o short-iso --no-hostname --no-pager -q"
    if unit in _FILES:
        command += f' && for log in {data}/*/{_FILES[unit]}; do [ ! -f "$log" ] || tail -n {_LINES} "$log"; done'
    return command


@dataclass(frozen=True)
class _ReadJournal:
    node: str
    unit: Unit
    lines: list[str] = field(default_factory=list)
    title: str = "Read the journal"

    def run(self, cluster: Cluster) -> PhaseRun:
        if self.node not in [each.name for each in cluster.nodes]:
            raise build_probe_error("the cluster has no running machine of that name", "sloth status")
        yield Each(title=self.title, scripts={self.node: self._ask()})
        return cluster

    def _ask(self) -> Script[None]:
        result = yield from run_step(Ask(title="read the journal", run=build_journal_command(self.unit), timeout=30))
        if not result.ok:
            raise build_probe_error(f"journalctl failed on {self.node}", "sloth health")
        self.lines.extend(redact(result.out).splitlines())


async def read_journal(scope: Scope, node: str, unit: Unit = "kubelet") -> list[str]:
    """Return the last lines, redacted. Raises SlothError."""
    if not scope.reaches_nodes:
        raise build_probe_error("a journal is read over SSH, and you have no access to these machines")
    phase = _ReadJournal(node, unit)
    await read_machines_with_timeout(lambda: _run_journal_phase(replace(scope.options, log_file=False), phase))
    return phase.lines


def _run_journal_phase(options: Options, phase: _ReadJournal) -> None:
    # These load the SSH library, which most questions do without.
    from sloth.phases.discovery import connect_phases
    from sloth.runtime.load_spec_and_state import load_selected_spec
    from sloth.runtime.run_context import run_context

    with run_context(options, load_selected_spec(options), Command("health", READING), lock=False, quiet=True) as context:
        context.run([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
