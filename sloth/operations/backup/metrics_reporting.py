"""Reports how a backup ended to the sources of metrics: this machine's operation log, and the control-plane nodes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace

from sloth.backup.catalogue import catalogue
from sloth.backup.integrity import Row, list_intact_volume_backups
from sloth.backup.location import BackupLocation
from sloth.backup.scripts import BASES, JUDGED
from sloth.engine.operation_log import Recorder
from sloth.engine.phase_runner import KILLED
from sloth.errors import ManyErrors, SlothError, flat
from sloth.health.install_node_metrics_timer import ADDON
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Do, Put, Step, script_from_steps
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.discovery import connect_phases
from sloth.phases.unreachable import run_on_reachable_nodes
from sloth.runtime.run_context import RunContext


class _SingleRunLog:
    """A wrapper of the operation log that keeps each list of phases from beginning or ending a run."""

    def __init__(self, journal: Recorder) -> None:
        self.before = journal.before
        self.after = journal.after

    def begin(self, verb: str) -> None:
        """Do nothing, because the run has already begun."""

    def finish(self, outcome: str) -> None:
        """Do nothing, because the run continues."""


@contextmanager
def log_as_one_run(context: RunContext) -> Iterator[list[SlothError]]:
    """Log the block as one run, including the transfers between phases. Yields a list for failures that are not raised."""
    journal = context.adapters.journal
    failures: list[SlothError] = []
    outcome = KILLED
    journal.begin(context.adapters.verb)
    context.adapters = replace(context.adapters, journal=_SingleRunLog(journal))
    try:
        yield failures
        outcome = failures[0].code if failures else "ok"
    except (SlothError, ManyErrors) as error:
        outcome = flat([error])[0].code
        raise
    finally:
        context.adapters = replace(context.adapters, journal=journal)
        journal.finish(outcome)


def send_backup_status(context: RunContext, location: BackupLocation, unreachable: Mapping[str, Exception] | None = None) -> None:
    """Send the status of the backups to nodes that report to the addon `monitoring`: they cannot read the backup location."""
    if ADDON not in context.record.addons:
        return
    try:
        text = format_backup_status(catalogue(location, context.loaded.spec.name, context.record))
        cluster = context.cluster(as_recorded=True).with_silent(unreachable or {})
        context.attempt([*connect_phases(context.tools), _RunOnControlPlane(Put(path=JUDGED, content=text, mode=0o600))], cluster)
    except (SlothError, ManyErrors) as error:
        context.warn(f"the metrics of nodes may not show the state of this backup: {flat([error])[0].summary}")


def force_full_backups(context: RunContext) -> None:
    """Make the next volume backups full backups. Nodes cannot see that an existing full backup is damaged."""
    forget = _RunOnControlPlane(Do(title="forget the previous full backups", run=f"rm -f {BASES}"), "Request new full backups")
    try:
        context.attempt([*connect_phases(context.tools), forget], context.cluster(as_recorded=True))
    except (SlothError, ManyErrors) as error:
        context.warn(f"scheduled backups may still name a damaged full backup ({flat([error])[0].summary}): sloth backup create")


def format_backup_status(rows: Sequence[Row]) -> str:
    """Return lines of `good|bad SUBJECT UNIX-SECONDS`. The subject is a PersistentVolume, or `/` for a backup as a whole."""
    rows = [row for row in rows if not row.superseded]
    newest = {stored.copy.volume: stored.copy.taken for stored in reversed(list_intact_volume_backups(rows))}
    newest["/"] = next((row.taken for row in rows if row.state == "whole"), 0)
    lines = [f"good {subject} {taken}" for subject, taken in newest.items()]
    lines += [f"bad / {row.taken}" for row in rows if row.state != "whole"]
    lines += [f"bad {stored.copy.volume} {stored.copy.taken}" for row in rows for stored in row.copies if stored.problem]
    return "\n".join(lines) + "\n"


@dataclass(frozen=True)
class _RunOnControlPlane:
    step: Step
    title: str = "Update the metrics of nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        cluster, _ = yield from run_on_reachable_nodes(
            cluster, self.title, {node.name: script_from_steps(self.step) for node in cluster.control_plane}
        )
        return cluster
