"""Implements `sloth backup schedule`."""

from __future__ import annotations

import json

from sloth.backup.catalogue import build_node_key_policy, build_upload_settings, mark_location_if_mounted, open_backup_location
from sloth.backup.check_bucket_delete_protection import enable_versioning
from sloth.backup.state_entries import with_backup_location
from sloth.backup.volume_selection import get_scheduled_selection
from sloth.contracts.distribution_backup_protocol import require_backups
from sloth.managed.unsupported_commands import NO_BACKUP, refuse_managed
from sloth.model.command_preconditions import Command, Gate, UnfinishedWork
from sloth.model.common_command_options import Options, Outcome
from sloth.operations.backup.flow import schedule_phases
from sloth.operations.backup.phase_read_timer_status import ReadTimers
from sloth.runtime.load_spec_and_state import load_selected_spec, state_address
from sloth.runtime.run_context import run_context
from sloth.runtime.skipped_nodes import with_unreachable_nodes
from sloth.runtime.state_sync.refuse_outdated_spec import make_prefix_scope, refuse_outdated_spec, with_applied_edits

_SCHEDULE = Command("backup", Gate(UnfinishedWork.NOTHING), on_managed=NO_BACKUP, writes_backups=True)


def show_bucket_policy(options: Options) -> Outcome:
    """Return the bucket access policy for the key that nodes use. Raises SlothError."""
    spec = load_selected_spec(options).spec
    refuse_managed(spec, NO_BACKUP)
    policy = build_node_key_policy(spec)
    return Outcome("BackupPolicy", data={"cluster": spec.name, "policy": policy}, text=json.dumps(policy, indent=2))


def turn_on_versioning(options: Options) -> Outcome:
    """Enable versioning, so that the bucket keeps the files that nodes overwrite. Raises SlothError."""
    spec = load_selected_spec(options).spec
    refuse_managed(spec, NO_BACKUP)
    location = open_backup_location(options, spec)
    enable_versioning(location, state_address(options, spec.name))
    lines = [
        f"versioning is on for the whole bucket of {location.address}; `sloth status` knows after the next scheduled backup",
        "deleted and overwritten files take space until a lifecycle rule of the bucket lets their versions expire",
    ]
    return Outcome("BackupVersioning", data={"cluster": spec.name, "place": location.address}, text="\n".join(lines))


def schedule_backups(options: Options) -> Outcome:
    """Install the backup timers and report their status. Raises SlothError."""
    loaded = load_selected_spec(options)
    spec = loaded.spec
    phase = ReadTimers()
    with run_context(options, loaded, _SCHEDULE) as context:
        scope = make_prefix_scope("spec.backup")
        refuse_outdated_spec(context, scope)
        location = open_backup_location(options, spec)
        if spec.backup.schedule:  # what `up` only warns of is an error here
            require_backups(context.tools.distribution)
        if spec.backup.schedule and spec.backup.to:
            mark_location_if_mounted(location, spec.name, context.record)
            build_upload_settings(spec)
        cluster = context.run(schedule_phases(context.tools, phase), context.cluster(as_recorded=True))
        updated = (
            with_backup_location(context.record, location.address) if spec.backup.schedule and spec.backup.to else context.record
        )
        context.save(with_applied_edits(context, updated, scope, loaded.raw))
    data = {
        "cluster": spec.name,
        "schedule": spec.backup.schedule,
        "volumes": get_scheduled_selection(spec.backup) is not None,
        "nodes": [{"node": name, **seen} for name, seen in phase.seen.items()],
    }

    def show(chosen: Options) -> None:
        from sloth.operations.backup.print_command_output import print_timers

        print_timers(data, chosen)

    return with_unreachable_nodes(Outcome("BackupSchedule", data=data, show=show), cluster)
