"""Declares the requirements that several backup commands share."""

from sloth.managed.unsupported_commands import NO_BACKUP
from sloth.model.command_preconditions import ALL_SECRETS, INDEPENDENT, Command, Gate, UnfinishedWork

READ_BACKUP = Command("backup", INDEPENDENT, on_managed=NO_BACKUP)
CREATE_BACKUP = Command(
    "backup", Gate(UnfinishedWork.TOKENS, needs_checked_import=False), on_managed=NO_BACKUP, writes_backups=True
)
RESTORE = Command(
    "restore",
    INDEPENDENT,
    on_managed=NO_BACKUP,
    lifecycle="restores",
    artifacts="fetched",
    secrets=ALL_SECRETS,
    applies_nodes=True,
    needs_provider=True,
)
