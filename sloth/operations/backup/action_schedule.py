"""Implements `sloth backup schedule`."""

from __future__ import annotations

import json

from sloth.backup.catalogue import mark_mounted, place_of, policy_for_nodes, upload_settings
from sloth.backup.protection import enable_versioning
from sloth.backup.record import with_place
from sloth.backup.selection import scheduled_volumes
from sloth.contracts.saves import require_backups
from sloth.managed.refusals import NO_BACKUP, refuse_managed
from sloth.model.command_needs import Command, Gate, Kind
from sloth.model.options import Options, Outcome
from sloth.operations.backup.flow import schedule
from sloth.operations.backup.phase_schedule import ReadTimers
from sloth.runtime.context import run_context
from sloth.runtime.silent_ending import name_silent
from sloth.runtime.spec import known_spec, state_address
from sloth.runtime.sync.older_spec import refuse_outdated, select_below, with_edits

_SCHEDULE = Command("backup", Gate(Kind.NOTHING), on_managed=NO_BACKUP, writes_backups=True)


def print_policy(options: Options) -> Outcome:
    """Return the bucket access policy for the key that nodes use. Raises SlothError."""
    spec = known_spec(options).spec
    refuse_managed(spec, NO_BACKUP)
    policy = policy_for_nodes(spec)
    return Outcome("BackupPolicy", data={"cluster": spec.name, "policy": policy}, text=json.dumps(policy, indent=2))


def turn_on_versioning(options: Options) -> Outcome:
    """Enable versioning, so that the bucket keeps the files that nodes overwrite. Raises SlothError."""
    spec = known_spec(options).spec
    refuse_managed(spec, NO_BACKUP)
    location = place_of(options, spec)
    enable_versioning(location, state_address(options, spec.name))
    lines = [
        f"versioning is on for the whole bucket of {location.address}; `sloth status` knows after the next scheduled backup",
        "deleted and overwritten files take space until a lifecycle rule of the bucket lets their versions expire",
    ]
    return Outcome("BackupVersioning", data={"cluster": spec.name, "place": location.address}, text="\n".join(lines))


def schedule_backups(options: Options) -> Outcome:
    """Install the backup timers and report their status. Raises SlothError."""
    loaded = known_spec(options)
    spec = loaded.spec
    phase = ReadTimers()
    with run_context(options, loaded, _SCHEDULE) as context:
        scope = select_below("spec.backup")
        refuse_outdated(context, scope)
        location = place_of(options, spec)
        if spec.backup.schedule:  # what `up` only warns of is an error here
            require_backups(context.tools.distribution)
        if spec.backup.schedule and spec.backup.to:
            mark_mounted(location, spec.name, context.record)
            upload_settings(spec)
        cluster = context.run(schedule(context.tools, phase), context.cluster(as_recorded=True))
        updated = with_place(context.record, location.address) if spec.backup.schedule and spec.backup.to else context.record
        context.save(with_edits(context, updated, scope, loaded.raw))
    data = {
        "cluster": spec.name,
        "schedule": spec.backup.schedule,
        "volumes": scheduled_volumes(spec.backup) is not None,
        "nodes": [{"node": name, **seen} for name, seen in phase.seen.items()],
    }

    def show(chosen: Options) -> None:
        from sloth.operations.backup.table import timers

        timers(data, chosen)

    return name_silent(Outcome("BackupSchedule", data=data, show=show), cluster)
