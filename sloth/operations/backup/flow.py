"""The flows of `sloth backup`: create, verify, schedule."""

from __future__ import annotations

from sloth.model.phase_and_request_types import Phase
from sloth.operations.backup.phase_create import CreatedBackup, MakeBackup
from sloth.operations.backup.phase_prevent_etcd_downgrade import CheckSnapshotVersion
from sloth.operations.backup.phase_read_timer_status import ReadTimers
from sloth.operations.backup.phase_verify import DecryptedBackup, Verify
from sloth.phases.backup.schedule import BackupKeys, BackupSchedule, MakeKeys
from sloth.phases.discovery import find_server_phases
from sloth.phases.injected_tools import Tools


def create_phases(tools: Tools, make_keys: MakeKeys, made: CreatedBackup) -> list[Phase]:
    """The phases of a backup without volumes. Only control-plane nodes are used."""
    return [*find_server_phases(tools), BackupKeys(make_keys), MakeBackup(tools.distribution, made)]


def verify_phases(tools: Tools, backup: DecryptedBackup) -> list[Phase]:
    """The phases of `backup verify`."""
    check_version = CheckSnapshotVersion(tools.distribution, backup.manifest)
    return [*find_server_phases(tools), check_version, Verify(tools.distribution, backup)]


def schedule_phases(tools: Tools, timers: ReadTimers) -> list[Phase]:
    """The phases of `backup schedule`."""
    return [*find_server_phases(tools), BackupSchedule(tools.distribution, tools.backup_sending, uninspected=True), timers]
