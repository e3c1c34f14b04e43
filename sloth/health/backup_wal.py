"""Health rules for the WAL archives of databases. They report the writes that would be lost if all nodes were lost now."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from sloth.backup.integrity import list_intact_volume_backups
from sloth.backup.remove_systemd_timer import WAL_UNIT
from sloth.backup.state_entries import get_installed_schedule, get_last_result
from sloth.backup.wal.parse_shipping_reports import READ_REPORTS, Report, parse_reports
from sloth.health.backups import AREA, list_included_pvcs
from sloth.health.finding_constructors import BACK_UP, healthy, warning
from sloth.health.lost_local_volume_checks import read_pvcs
from sloth.health.nodes import read_kube_nodes
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.text_formatting import format_age, format_timestamp

PROBE = f'echo "backup.logs=$({READ_REPORTS})"\n'
_MAX_LAG = 180  # seconds


@dataclass(frozen=True)
class _Database:
    claim: str
    report: Report
    base: VolumeCopy | None  # its newest good backup
    is_location_read: bool
    now: float
    gap: int | None = None  # Unix seconds at which a missing batch ends its WAL archive
    needs_archive: bool = False  # a schedule exists, and the database has had three minutes to store its WAL
    down_since: int = 0  # Unix seconds by which its node had stopped responding; 0 while the node runs

    @property
    def has_full_backup(self) -> bool:
        """Whether the WAL archive has a full backup. If the backup location was not read, the node's report decides."""
        if not self.is_location_read:
            return self.report.archive != "-" and (self.report.state != "shipped" or self.report.need == "-")
        return self.base is not None and self.base.log == self.report.archive

    @property
    def stored_until(self) -> int:
        """Unix seconds up to which the backup location has every write; 0 if that is not known."""
        stored = max(self.base.taken if self.base else 0, self.report.safe if self.has_full_backup else 0)
        return stored if self.gap is None else self.gap

    @property
    def is_down(self) -> bool:
        """Whether the database's node has stopped. If WAL was stored after that time, the database has outlived its kubelet."""
        return self.down_since > max(self.stored_until, self.report.safe)

    @property
    def loss(self) -> int | None:
        """Seconds of writes that a restore would lack; None if that is not known."""
        end = self.down_since if self.is_down else int(self.now)
        return max(0, end - self.stored_until) if self.stored_until else None

    @property
    def is_current(self) -> bool:
        report = self.report
        if self.gap is not None:
            return False
        if report.state == "stopped":
            return self.now - report.time <= _MAX_LAG and report.need != "dropped"
        is_kept = report.state != "none" and (report.state == "shipped" or report.need != "dropped")
        return is_kept and self.has_full_backup and self.now - report.safe <= _MAX_LAG

    def describe_loss(self) -> str:
        if self.report.state == "stopped" and self.is_current:
            return "the database is not running"
        if self.loss is None:
            return "no backup has this database" if self.is_location_read else "what a restore would lose is unknown"
        loss = f"a restore would lose up to {format_age(self.loss)} of writes"
        return f"{loss}, from before its node was found down at {format_timestamp(self.down_since)}" if self.is_down else loss


def describe_database_losses(view: View) -> list[dict[str, Any]]:
    """List for `status` what each database would lose. `loss` is in seconds."""
    return [{"claim": each.claim, "loss": each.loss, "summary": each.describe_loss()} for each in _list_databases(view)]


def check_wal_archives(view: View) -> Iterator[Finding]:
    """Warn for each database whose WAL was dropped, or has not reached the backup location for three minutes."""
    return (_check_database(database) for database in _list_databases(view) if not _is_only_at_risk(database))


def check_missing_wal_archives(view: View) -> Iterator[Finding]:
    """Report as a risk each database that may lack a WAL archive: it is new or just restored, or no schedule exists."""
    return (_check_database(database) for database in _list_databases(view) if _is_only_at_risk(database))


def _is_only_at_risk(database: _Database) -> bool:
    return not database.needs_archive and _check_database(database).code == "backup-log-unused"


def _check_database(database: _Database) -> Finding:
    claim, report, loss = database.claim, database.report, database.describe_loss()
    if database.is_current:
        return healthy(AREA, claim, loss)
    if database.gap is not None:
        return warning(AREA, claim, f"its WAL archive lacks a batch: {loss}", BACK_UP, code="backup-log-behind")
    if report.need == "dropped":
        summary = f"its WAL was dropped at its limit, and a new base backup is due: {loss}"
        return warning(AREA, claim, summary, "sloth explain backup-log-dropped", code="backup-log-dropped")
    is_silent = bool(report.node) and database.now - report.time > _MAX_LAG
    if is_silent or report.state == "failed" or (report.state == "shipped" and database.has_full_backup):
        cause = report.problem if report.problem and not is_silent else "it is late"
        hint = "sloth recover" if database.is_down else f"sloth ssh {report.node} -- journalctl -u {WAL_UNIT} -n 50"
        return warning(AREA, claim, f"its WAL is not stored ({cause}): {loss}", hint, code="backup-log-behind")
    if report.need == "off" or not report.node:
        return warning(
            AREA, claim, f"sloth does not archive its WAL: {loss}", "sloth explain backup-log-unused", code="backup-log-unused"
        )
    return warning(AREA, claim, f"its WAL waits for a base backup: {loss}", BACK_UP, code="backup-log-unused")


def _list_databases(view: View) -> list[_Database]:
    reports = parse_reports(view.spoken("backup.logs"))
    copies = {stored.copy.volume: stored.copy for stored in reversed(list_intact_volume_backups(view.backups.rows))}
    created = {claim.volume.claim: claim.volume.created for claim in read_pvcs(view) or () if claim.is_database}
    has_schedule = bool(get_installed_schedule(view.record)[1])  # the control plane keeps no WAL
    down = _find_down_times(view)
    restored = get_last_result(view.record, "restored")
    databases = []
    for claim, volume in list_included_pvcs(view, view.spec.backup).items():
        base, report = copies.get(volume), reports.get(claim, Report())
        if not (claim in reports or (base and base.log) or (has_schedule and claim in created)):
            continue
        chain = view.backups.wal_chains.get(volume)
        gap = chain.until if base and chain and (chain.has_gap or report.is_ahead_of(base.log, chain.last)) else None
        born = datetime.fromisoformat(created[claim]).timestamp() if created.get(claim) else 0
        needs_archive = has_schedule and view.cluster_now - max(report.safe, born, restored.at if restored else 0) > _MAX_LAG
        is_read = bool(view.backups.address)
        databases.append(_Database(claim, report, base, is_read, view.cluster_now, gap, needs_archive, down.get(claim, 0)))
    return databases


def _find_down_times(view: View) -> dict[str, int]:
    """Map the PVCs on nodes that neither Kubernetes nor sloth can reach to the time at which Kubernetes noticed that."""
    unreachable = {name: node.silent_since for name, node in read_kube_nodes(view).items() if node.silent_since}
    times = {
        name: int(datetime.fromisoformat(since).timestamp()) for name, since in unreachable.items() if not view.answered(name)
    }
    local = [claim.volume for claim in read_pvcs(view) or () if len(claim.volume.nodes) == 1] if times else []
    return {volume.claim: times.get(volume.nodes[0], 0) for volume in local}
