"""Implements `sloth volumes list` and `sloth volumes reset`."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from dataclasses import replace

from sloth.errors import Interrupted
from sloth.managed.unsupported_commands import NO_VOLUMES
from sloth.model.command_preconditions import READING, RECOVERING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.volume_data_location import VolumeView, suggest_recovery_command
from sloth.operations.volumes.phase_reset_volumes import ResetVolumes
from sloth.phases import discovery
from sloth.runtime.applied_spec import find_spec_with_dropped_hosts
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import run_context
from sloth.runtime.volume_inventory import inspect_volumes, search_volume_backups

_MARKED = ("lost", "waiting")
_LIST = Command("volumes", READING, on_managed=NO_VOLUMES)
_RESET = Command("volumes-reset", RECOVERING, on_managed=NO_VOLUMES)


def show_volumes(options: Options) -> Outcome:
    """List the local volumes and stray folders, each with where its data is. Raises SlothError."""
    with run_context(options, find_spec_with_dropped_hosts(options), _LIST, lock=False) as context:
        found = inspect_volumes(context)
    name = context.record.cluster
    data = {
        "cluster": name,
        "volumes": [view.as_dict() for view in found.views if not view.volume.is_stray],
        "stray_folders": [view.as_dict() for view in found.views if view.volume.is_stray],
    }
    lines = [_describe_volume(view) for view in found.views] or [f"{name}: no local volumes"]
    warnings = tuple(f"{node}: its disk could not be checked" for node in found.silent)
    lines += warnings
    if data["stray_folders"]:
        lines.append("to use a stray directory, fill in `sloth volumes adopt NODE:PATH NAMESPACE/NAME`")
    if hint := suggest_recovery_command(view for view in found.views if view.state in _MARKED or view.backup_with_missed_data):
        lines.append(f"next: {hint}")
    return Outcome("Volumes", data=data, text="\n".join(lines), warnings=warnings)


def _describe_volume(view: VolumeView) -> str:
    mark = view.state.upper() if view.state in _MARKED else ""
    missed = view.backup_with_missed_data if view.state != "empty" else ""
    earlier = f"; backup {missed} has the data of its earlier volume" if missed else ""
    return ": ".join(filter(None, (mark, str(view.volume), view.details))) + earlier


def reset_volumes(options: Options, names: Sequence[str], *, lose_volumes: bool = False) -> Outcome:
    """Run `volumes reset`. Raises SlothError."""
    done: dict[str, str] = {}
    names = list(dict.fromkeys(names))
    with run_context(options, load_selected_spec(options), _RESET) as context:
        backups = search_volume_backups(context)
        views = inspect_volumes(context, backups.copies).views
        announce = options.dry_run.add if options.dry_run else options.user.notify
        reset = ResetVolumes(views, context.tools.kept_volumes, names, lose_volumes, done.update, announce, bool(options.dry_run))
        reset = replace(reset, find_doubt=backups.find_doubt)
        try:
            cluster = context.run([*discovery.connect_phases(context.tools), reset], context.cluster(as_recorded=True))
        except Interrupted as error:
            left = [name for name in names if name not in done]
            error.hint = shlex.join(["sloth", "volumes", "reset", *left, *(["--allow-data-loss"] if lose_volumes else [])])
            raise
        end_dry_run(options)
    data = {"cluster": cluster.spec.name, "reset": names, "notes": list(done.values())}
    return Outcome("VolumesReset", data=data, text="\n".join([*done.values(), "next: sloth health"]))
