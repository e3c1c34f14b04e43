"""Runs one command, prints the command's outcome or failure, and returns the exit code."""

from __future__ import annotations

import io
import sys
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import replace

from sloth import tracing
from sloth.model.common_command_options import Options, Outcome

SIGPIPE_EXIT_CODE = 141  # as of a program that SIGPIPE ended
# Kinds of outcomes whose text is sentences. Any other may be a document or a script, which a line break would damage.
_PROSE_OUTCOME_KINDS = frozenset({
    "AddonRemoved", "AddonRolledBack", "AddonsApplied", "Backup", "BackupDrill", "BackupPrune", "BackupRestore",
    "BackupVerified", "BackupVersioning", "Down", "DryRun", "ImagesLoaded", "Maintenance", "Mirror", "NamespaceRestore",
    "NodesUpdate", "NodesUpdateAbort", "Offboarded", "Recovery", "Rotated", "Started", "StateExport", "StateImport",
    "StateRefresh", "StateRollback", "Stopped", "SupportFile", "Unlock", "Up", "Upgrade", "Validation",
    "VolumesReset", "VolumesRestore",
})  # fmt: skip


def configure_streams() -> None:
    """Replace characters that the terminal cannot show. Files and pipes get UTF-8 in any locale."""
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="replace", encoding=None if stream.isatty() else "utf-8")


def execute(options: Options, work: Callable[[], Outcome], name: str = "") -> int:
    """Run a command, print its outcome or error, and return the exit code (docs/reference/exit-codes.md).

    `name` names the trace. It consists of the command's words after `sloth`, without arguments.
    """
    try:
        with tracing.trace_command(name, options.user.warn) if name else nullcontext():
            outcome = _run_with_progress(options, work)
            tracing.annotate({"process.exit.code": outcome.exit})
            if outcome.failure:
                from sloth.errors import flat

                tracing.mark_failed(flat([outcome.failure])[0].code)
    except (Exception, KeyboardInterrupt) as error:
        if isinstance(error, BrokenPipeError) and _is_stdout_reader_gone():
            return SIGPIPE_EXIT_CODE
        from sloth.runtime.show_errors import report_error

        _complete_hints(error, options)
        code = report_error(error, options)
        if isinstance(error, OSError):
            _discard_stdout()  # perhaps it was stdout that took nothing, and what is left for it would fail again at the end
        return code
    if outcome.failure:
        _complete_hints(outcome.failure, options)
    try:
        show_outcome(options, outcome)
        sys.stdout.flush()
    except OSError as error:
        return handle_stdout_error(error, options)
    return outcome.exit


def _run_with_progress(options: Options, work: Callable[[], Outcome]) -> Outcome:
    options.user.begin_command()
    try:
        outcome = work()
    except BaseException as error:
        options.user.end_command(_summarize_failure(error) if options.output == "text" else "")
        raise
    ending = "\n".join([outcome.text, _summarize_failure(outcome.failure) if outcome.failure else ""])
    options.user.end_command(ending if options.output == "text" else "")
    return outcome


def _summarize_failure(failure: BaseException) -> str:
    from sloth.errors import flat

    return "\n".join(f"{error.summary}\n{error.detail}" for error in flat([failure]))


def _complete_hints(error: BaseException, options: Options) -> None:
    """Add options such as `-f` or `--cluster` to the errors' hints, so that the hinted commands can be run as shown."""
    from sloth.add_options_to_hints import add_environment_options, add_selection_options, build_resume_command
    from sloth.errors import Interrupted, flat

    for each in flat([error]):
        again = build_resume_command(options) if isinstance(each, Interrupted) and not each.keeps_hint else ""
        each.hint = again or add_environment_options(add_selection_options(each.hint, options), options)


def handle_stdout_error(error: OSError, options: Options) -> int:
    """Handle a failed write to stdout: its reader ended, which is fine, or the disk is full. Returns the exit code."""
    if isinstance(error, BrokenPipeError) and _is_stdout_reader_gone():
        return SIGPIPE_EXIT_CODE
    from sloth.errors import MachinesError
    from sloth.runtime.show_errors import report_error

    _discard_stdout()
    failure = MachinesError("host/output", f"cannot write the output: {error.strerror}", hint="df -h .")
    return report_error(failure, replace(options, output="text"))


def _is_stdout_reader_gone() -> bool:
    """Whether stdout's reader has ended, such as `head`. Remaining output is then dropped silently."""
    import select

    out = sys.stdout.fileno()
    ends = select.poll()
    ends.register(out, 0)
    if not any(event & select.POLLERR for _, event in ends.poll(0)):
        return False
    _discard_stdout()
    return True


def _discard_stdout() -> None:
    """Discard remaining output, or Python would complain at exit."""
    import os

    nowhere = os.open(os.devnull, os.O_WRONLY)
    os.dup2(nowhere, sys.stdout.fileno())
    os.close(nowhere)


def show_outcome(options: Options, outcome: Outcome) -> None:
    """Print an outcome in the selected format. An outcome without a kind has already been printed."""
    if not outcome.kind:
        return
    if options.output == "json":
        from sloth.terminal.json_view import format_json_envelope

        text = format_json_envelope(outcome.kind, data=outcome.data, warnings=outcome.warnings, error=outcome.failure)
        sys.stdout.write(text + "\n")
        return
    if outcome.show:
        outcome.show(options)
    elif outcome.text:
        text = outcome.text.rstrip("\n")
        if "next: " in text:
            from sloth.add_options_to_hints import complete_next_lines

            text = complete_next_lines(text, options)
        if outcome.kind in _PROSE_OUTCOME_KINDS and sys.stdout.isatty():
            from sloth.terminal.console import stdout
            from sloth.terminal.word_wrap import print_sentences

            print_sentences(stdout(options), text)
        else:
            sys.stdout.write(text + "\n")
    if outcome.reports_failure:
        from sloth.runtime.show_errors import report_error

        sys.stdout.flush()  # in a log of both streams, the failure comes last too
        brief = outcome.brief_failure(options) if outcome.brief_failure and not options.verbose else ""
        report_error(outcome.failure, options, brief=brief)
