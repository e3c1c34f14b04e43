"""The work of `sloth backup schedule`."""

from __future__ import annotations

from sloth.backup.catalogue import mark_mounted, place_of, upload_settings
from sloth.backup.keys import make_keys
from sloth.backup.record import with_place, with_scheduled
from sloth.model.calendar import calendar
from sloth.model.options import Options, Outcome
from sloth.operations.backup.flow import schedule
from sloth.operations.backup.phase_schedule import Schedule
from sloth.runtime.context import run_context
from sloth.runtime.spec import known_spec


def schedule_backups(options: Options) -> Outcome:
    """Install the backup timers and report their status. Raises SlothError."""
    loaded = known_spec(options)
    spec = loaded.spec
    wanted = calendar(spec.backup.schedule) if spec.backup.schedule else ""
    with run_context(options, loaded, "backup") as context:
        place = place_of(options, spec)
        if wanted:
            mark_mounted(place, spec.name, context.record)
        phase = Schedule(context.tools.distribution, wanted, upload_settings(spec) if wanted else None)
        context.run(schedule(context.tools, make_keys, phase), context.cluster(as_recorded=True))
        updated = with_scheduled(context.record, spec.backup.schedule, spec.backup.to)
        if wanted:
            updated = with_place(updated, place.address)
        if updated != context.record:
            context.record = context.adapters.state.save(updated)
    data = {
        "cluster": spec.name,
        "schedule": spec.backup.schedule,
        "nodes": [{"node": name, **seen} for name, seen in phase.seen.items()],
    }

    def show(chosen: Options) -> None:
        from sloth.operations.backup.table import timers

        timers(data, chosen)

    return Outcome("BackupSchedule", data=data, show=show)
