"""Sends the events of a run to its log and to its user."""

from __future__ import annotations

from contextlib import ExitStack
from typing import TYPE_CHECKING

from sloth.engine.event_bus import EventBus
from sloth.model.cli_command_catalogue import get_command_for_verb
from sloth.model.common_command_options import Options
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.rotate_run_logs import rotate_logs
from sloth.runtime.write_audit_log import CommandEntry, is_in_logged_command
from sloth.terminal.upload_progress import OnlyUploads

if TYPE_CHECKING:
    from sloth.terminal.plain_json_and_log_output import LogFile


def open_event_bus(
    stack: ExitStack, options: Options, cluster: str, verb: str, *, changes: bool, quiet: bool
) -> tuple[LogFile | None, EventBus]:
    from sloth.terminal.plain_json_and_log_output import LogFile

    name = options.log_name or verb
    log = LogFile(rotate_logs(data_root(options), cluster, name, changes=changes)) if options.log_file else None
    views = [OnlyUploads(options.user.make_listeners)] if quiet else options.user.make_listeners()
    if changes and not is_in_logged_command():  # a run of maintenance, of the autoscaler, or of a program
        views = [
            *views,
            stack.enter_context(CommandEntry(options, get_command_for_verb(verb).removeprefix("sloth "), cluster).ending()),
        ]
    return log, stack.enter_context(EventBus([*([log] if log else []), *views]))
