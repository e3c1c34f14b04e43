"""Shows errors to the user."""

from __future__ import annotations

import sys

from sloth.errors import InternalError, Interrupted, ManyErrors, SlothError
from sloth.model.common_command_options import Options


def report_error(error: BaseException, options: Options, *, brief: str = "") -> int:
    """Print an error in the selected format, and return its exit code. In text output, `brief` replaces the full error."""
    from contextlib import nullcontext

    from sloth.terminal.github_actions import is_github_actions, suspend_workflow_commands, write_error_annotations

    failure = as_failure(error)
    actions = options.log_format == "text" and is_github_actions(sys.stderr)
    if options.output == "json":
        from sloth.terminal.json_view import format_json_envelope

        sys.stdout.write(format_json_envelope("Error", error=failure) + "\n")
    elif brief:
        sys.stderr.write(f"{brief}\n")
    else:
        from sloth.terminal.error_panel import print_error

        if isinstance(error, KeyboardInterrupt) and sys.stderr.isatty():
            sys.stderr.write("\r")  # over the terminal's own `^C`
        with suspend_workflow_commands(sys.stderr) if actions else nullcontext():
            print_error(failure, options, log_path=getattr(error, "log_path", ""), debug=options.debug)
    if actions:
        write_error_annotations(failure, sys.stderr)
    return failure.exit


def as_failure(error: BaseException) -> SlothError | ManyErrors:
    """Convert an exception to a SlothError.

    Ctrl-C becomes Interrupted, known OS errors are explained, and the rest are defects.
    """
    if isinstance(error, (SlothError, ManyErrors)):
        return error
    if isinstance(error, KeyboardInterrupt):
        return Interrupted("run/interrupted", "stopped by Ctrl-C", hint="run the same command again to continue")
    if isinstance(error, OSError):
        from sloth.files.convert_os_errors import convert_os_error
        from sloth.files.data_and_cache_directories import cache_dir, data_dir

        refused = convert_os_error(error, (data_dir(), cache_dir()))
        if refused:
            return refused
    import traceback

    from sloth.model.redaction import redact  # slow to import

    return InternalError(
        "internal/defect",
        f"internal error: {type(error).__name__}: {redact(str(error))}",
        detail=redact("".join(traceback.format_exception(error)[-6:])),
        hint="run it again with --debug and report the log file",
    )
