"""The part of `sloth backup verify` that reads the WAL archives of databases."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial

from sloth.backup.integrity import StoredVolumeBackup
from sloth.backup.location import BackupLocation
from sloth.backup.state_entries import get_keyring
from sloth.backup.wal.parse_shipping_reports import READ_REPORTS, Report, parse_reports
from sloth.backup.wal.pruning import RECOVERY_WINDOW
from sloth.backup.wal.read_archive_batches import Batch
from sloth.backup.wal.recovery_target import read_signed_chain
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Ask, run_step
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.text_formatting import format_timestamp
from sloth.phases.discovery import connect_phases
from sloth.phases.unreachable import run_on_reachable_nodes
from sloth.runtime.run_context import RunContext
from sloth.runtime.transfer_progress import show_transfer

_READERS = 8


@dataclass
class _ReadReports:
    reports: dict[str, Report] = field(default_factory=dict)
    title: str = "Read the reports on WAL archives"

    def run(self, cluster: Cluster) -> PhaseRun:
        ask = Ask(title="read the reports on WAL archives", run=READ_REPORTS, check=False)
        scripts = {node.name: run_step(ask) for node in cluster.control_plane}
        cluster, responses = yield from run_on_reachable_nodes(cluster, self.title, scripts)
        self.reports = parse_reports((name, response.out) for name, response in responses.items())
        return cluster


def verify_wal(
    context: RunContext, location: BackupLocation, copies: Sequence[StoredVolumeBackup], *, are_newest: bool
) -> tuple[list[str], list[KubernetesError]]:
    """Check every WAL batch after the backups `copies`. Return a line per intact archive, and an error per damaged archive."""
    bases = [stored for stored in copies if stored.copy.log]
    if not bases:
        return [], []
    nodes = _ReadReports()
    context.run([*connect_phases(context.tools), nodes], context.cluster(as_recorded=True))
    lines, errors = [], []
    for base in bases:
        copy = base.copy
        chain = read_signed_chain(location, base, get_keyring(context.record))
        damaged = _find_damaged_batch(context, location, chain.batches, f"read the WAL of {copy.title}")
        is_cut = chain.has_gap or nodes.reports.get(copy.claim, Report()).is_ahead_of(copy.log, chain.last)
        is_pruned = not (are_newest or chain.batches) and copy.log_since <= time.time() - RECOVERY_WINDOW
        if damaged:
            problem = f"is damaged in its batch up to {format_timestamp(damaged.until)}"
        elif is_cut and not is_pruned:
            problem = f"lacks a valid batch after {format_timestamp(chain.until)}"
        else:
            lines.append(f"the WAL archive of {copy.title} is intact up to {format_timestamp(chain.until)}")
            continue
        summary = f"the WAL archive of {copy.title} {problem}"
        detail = "A restore cannot replay past that point. A new backup protects the present data."
        where = damaged.file if damaged else copy.log
        errors.append(KubernetesError("backup/damaged", summary, where=where, detail=detail, hint="sloth backup create"))
    return lines, errors


def _find_damaged_batch(context: RunContext, location: BackupLocation, batches: Sequence[Batch], title: str) -> Batch | None:
    done, total = 0, sum(batch.size for batch in batches)
    pool = ThreadPoolExecutor(_READERS)
    try:
        with show_transfer(context.adapters.emit, title) as report:
            for batch, digest in zip(batches, pool.map(partial(_hash_batch, location), batches), strict=True):
                if digest != batch.sha256:
                    return batch
                done += batch.size
                report(done, total)
    finally:
        pool.shutdown(cancel_futures=True)
    return None


def _hash_batch(location: BackupLocation, batch: Batch) -> str:
    digest = hashlib.sha256()
    for piece in location.pieces(batch.file):
        digest.update(piece)
    return digest.hexdigest()
