"""Implements `sloth backup show`."""

from __future__ import annotations

import time
from functools import partial

from sloth.backup.catalogue import find_backup
from sloth.managed.unsupported_commands import NO_BACKUP, refuse_managed
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.operations.backup.print_command_output import print_backup_details
from sloth.runtime.fetch_state import fetch_if_missing
from sloth.runtime.load_spec_and_state import load_selected_spec, state_of
from sloth.runtime.open_backup_location import open_location


def show_backup(options: Options, name: str) -> Outcome:
    """Describe the named backup, or the newest backup, regardless of the backup's status. Raises SlothError."""
    loaded = load_selected_spec(options)
    spec = loaded.spec
    refuse_managed(spec, NO_BACKUP)
    location = open_location(options, loaded)
    fetch_if_missing(options, spec.name)
    record = state_of(options, spec.name).load() or Record(cluster=spec.name)
    row = find_backup(location, spec.name, record, name)
    copies = [stored.as_dict() for stored in row.copies]
    data = {"cluster": spec.name, "place": location.address, **row.as_dict(time.time()), "copies": copies}
    return Outcome("BackupDetails", data=data, show=partial(print_backup_details, data))
