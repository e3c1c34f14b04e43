"""Shows errors to the user."""

from __future__ import annotations

import sys

from sloth.errors import InternalError, Interrupted, ManyErrors, SlothError
from sloth.model.options import Options


def report(error: BaseException, options: Options, *, brief: str = "") -> int:
    """Print an error in the selected format, and return its exit code. In text output, `brief` replaces the full error."""
    from contextlib import nullcontext

    from sloth.terminal.actions_view import annotate, no_commands, on_actions

    failure = as_failure(error)
    actions = options.log_format == "text" and on_actions(sys.stderr)
    if options.output == "json":
        from sloth.terminal.json_view import envelope

        sys.stdout.write(envelope("Error", error=failure) + "\n")
    elif brief:
        sys.stderr.write(f"{brief}\n")
    else:
        from sloth.terminal.error_panel import show

        if isinstance(error, KeyboardInterrupt) and sys.stderr.isatty():
            sys.stderr.write("\r")  # over the terminal's own `^C`
        with no_commands(sys.stderr) if actions else nullcontext():
            show(failure, options, log_path=getattr(error, "log_path", ""), debug=options.debug)
    if actions:
        annotate(failure, sys.stderr)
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
        from sloth.files.os_refusals import refusal
        from sloth.files.paths import cache_dir, data_dir

        refused = refusal(error, (data_dir(), cache_dir()))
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
