"""Checks the backup files that `sloth backup prune` relies on for damage.

Volume backups are checked on a node if a node can fetch them. Other files are checked locally.
"""

from __future__ import annotations

from sloth.backup import pruning
from sloth.backup.location import BackupLocation
from sloth.backup.rewrap_age_header import MAGIC
from sloth.config.load import Loaded
from sloth.errors import Interrupted, SlothError
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.operations.backup.drill.read_only_location import ReadOnlyLocation
from sloth.runtime.open_backup_files import open_volume_backup
from sloth.runtime.run_context import run_context
from sloth.runtime.volume_backups import require_backup_key, verify_on_node


def find_damage(options: Options, loaded: Loaded, location: BackupLocation, file: pruning.StoredFile, record: Record) -> str:
    """Return what is wrong with a file, or "". Takes no lock. Raises StateError, Interrupted."""
    copy = next((part for each in file.manifest.volumes for part in each.parts if part.file == file.name), None)
    if copy and copy.size > len(MAGIC) and record.leases and location.head(copy.file, len(MAGIC)) == MAGIC:
        try:
            with run_context(options, loaded, LOOKUP, lock=False, quiet=True) as context:
                # The caller notes damage, unless it is a dry run.
                archive = open_volume_backup(
                    context, ReadOnlyLocation(location), copy, require_backup_key(context, file.manifest)
                )
                if verify_on_node(context, archive):
                    return ""
        except Interrupted:
            raise
        except SlothError as error:
            if error.code == "backup/damaged":
                return error.summary
    return pruning.check_file_for_damage(location, file, record)
