"""Prints an error: its summary, details and location, then the next command on its own line, ready to copy."""

from __future__ import annotations

import traceback
from collections.abc import Iterable, Sequence

from rich.console import Console
from rich.text import Text

from sloth.add_options_to_hints import add_program_path
from sloth.errors import CONSENT_CODES, ConfigError, ManyErrors, SlothError
from sloth.model.common_command_options import Options
from sloth.model.redaction import redact
from sloth.model.text_formatting import make_printable
from sloth.terminal.console import make_stderr_console
from sloth.terminal.json_view import list_individual_errors
from sloth.terminal.merge_similar_node_lines import MANY
from sloth.terminal.word_wrap import print_sentences

_EVIDENCE = 20  # lines of a failure that stands alone
_EVIDENCE_EACH = 4  # lines of each failure in a group
_IN_FULL = 3  # failures of a group that are shown; the others are named
_NAMED = 8  # of those that differ in nothing but the node


def print_error(error: SlothError | ManyErrors, options: Options, *, log_path: str = "", debug: bool = False) -> None:
    """Print the error on stderr."""
    render_error(error, make_stderr_console(options), log_path=log_path, debug=debug)


def render_error(error: SlothError | ManyErrors, console: Console, *, log_path: str = "", debug: bool = False) -> None:
    """Print the error on this console. With `debug`, nothing is shortened and the traceback is added."""
    if isinstance(error, ConfigError) and error.problems:
        _print_spec_problems(error, console)
    else:
        for group in _group_by_code(list_individual_errors(error)):
            _print_error_group(group, console, debug=debug)
    if debug:
        _print_unwrapped(console, Text(redact("".join(traceback.format_exception(error))).rstrip(), style="dim"))
    if log_path and (debug or not _is_stopped_by_person(list_individual_errors(error), console)):
        _print_unwrapped(console, Text.assemble(("full log: ", "dim"), log_path))


def _is_stopped_by_person(errors: Iterable[SlothError], console: Console) -> bool:
    """Return whether the user at the terminal interrupted or declined the command, so that nothing needs explaining."""
    return console.is_terminal and all(error.code in ("run/interrupted", "usage/not-confirmed") for error in errors)


def _group_by_code(errors: Iterable[SlothError]) -> list[list[SlothError]]:
    groups: dict[str, list[SlothError]] = {}
    for error in errors:
        groups.setdefault(error.code, []).append(error)
    return list(groups.values())


def _print_error_group(group: Sequence[SlothError], console: Console, *, debug: bool) -> None:
    limit = _EVIDENCE if len(group) == 1 else _EVIDENCE_EACH
    alike = len({error.detail for error in group}) == 1  # one cause on many nodes: its evidence once
    shown = group if debug else group[: _NAMED if alike else _IN_FULL]
    body = Text("\n").join(_format_summary(error) if alike else _format_error(error, None if debug else limit) for error in shown)
    if alike:
        body.append_text(_format_detail(group[0].detail, None if debug or group[0].code in CONSENT_CODES else _EVIDENCE))
    if len(group) > len(shown):
        names = [error.where or error.summary for error in group[len(shown) :]]
        others = ", ".join(names if len(names) <= MANY else [*names[:MANY], "…"])
        body.append(f"\nand {len(group) - len(shown)} more: {others}")
    code = group[0].code
    if console.is_terminal:
        for line in Text.assemble(("error: ", "bold red"), body).split():  # the code is in its last line
            is_evidence = line.plain.startswith(" ")
            (_print_unwrapped if is_evidence else print_sentences)(console, _sanitize_text(line))
    else:
        _print_unwrapped(console, Text(f"error {code}"))
        _print_unwrapped(console, body)
    for hint in dict.fromkeys(error.hint for error in shown):
        _print_unwrapped(console, Text.assemble(("next: ", "bold green"), add_program_path(hint)))
    if not _is_stopped_by_person(group, console):
        _print_unwrapped(console, Text.assemble(("more: ", "dim"), (add_program_path(f"sloth explain {code}"), "dim")))


def _format_error(error: SlothError, limit: int | None) -> Text:
    return _format_summary(error).append_text(_format_detail(error.detail, limit))


def _format_summary(error: SlothError) -> Text:
    where = f"\n  at {error.where}" if error.where and error.where not in error.summary else ""
    return Text.assemble((error.summary, "bold"), (where, "cyan"))


def _format_detail(detail: str, limit: int | None) -> Text:
    body = Text()
    lines = detail.strip("\n").splitlines()
    kept = lines if limit is None else lines[-limit:]
    if len(kept) < len(lines):
        body.append(f"\n  … {len(lines) - len(kept)} lines more in the log", style="dim")
    for line in kept:
        body.append(f"\n  {line}", style="dim")
    return body


def _print_spec_problems(error: ConfigError, console: Console) -> None:
    _print_unwrapped(console, Text(error.summary, style="bold red"))
    for problem in error.problems:
        where = (f"{problem.where}: " if problem.where else "", "cyan")
        print_sentences(console, _sanitize_text(Text.assemble(where, problem.summary, (f"  [{problem.code}]", "dim"))))
        for line in problem.detail.strip().splitlines():
            _print_unwrapped(console, Text(f"    {line}", style="dim"))
        _print_unwrapped(console, Text(f"    next: {add_program_path(problem.hint)}", style="dim"))


def _print_unwrapped(console: Console, text: Text) -> None:
    """Print a line without wrapping, so that it can be copied."""
    console.print(_sanitize_text(text), soft_wrap=True)


def _sanitize_text(text: Text) -> Text:
    """Make output of clusters, nodes and clouds safe for the terminal."""
    text.plain = make_printable(text.plain, lines=True)
    return text
