"""Progress and errors for GitHub Actions: a collapsible group per phase, annotations for errors.

The runner interprets lines that begin with `::` (or contain `##[`) as commands. Output of nodes and clouds must not be able to
issue them: such lines are broken up, and the output of other views is between `::stop-commands::` and its token. Source: GitHub's
documentation, "Workflow commands for GitHub Actions".
"""

from __future__ import annotations

import os
import re
import secrets
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import TextIO

from sloth.errors import ManyErrors, SlothError
from sloth.model.progress_event_types import Event
from sloth.model.redaction import redact
from sloth.terminal.json_view import list_individual_errors
from sloth.terminal.plain_json_and_log_output import PlainView
from sloth.terminal.progress_model import Phase
from sloth.terminal.track_shown_messages import OutputHistory

_SPEC_POSITION = re.compile(r"(?P<file>[^:]+\.ya?ml):(?P<line>\d+)(?::(?P<column>\d+))?")
_MAX_ANNOTATIONS = 10  # annotations of one step that GitHub shows


def is_github_actions(stream: TextIO, env: Mapping[str, str] | None = None) -> bool:
    """Whether a GitHub Actions runner reads this stream."""
    return (env if env is not None else os.environ).get("GITHUB_ACTIONS") == "true" and not stream.isatty()


class ActionsView(PlainView):
    """The plain view with a group per phase. Phases without work have none."""

    def __init__(self, stream: TextIO, told: OutputHistory | None = None, *, debug: bool = False) -> None:
        super().__init__(stream, told, debug=debug)
        self._open = ""  # title of the group that is open; the runner knows no groups in groups

    def _announce(self, phase: Phase) -> None:
        if self._open and self._open != phase.title:
            self._end()
        if not self._open:
            self._open = phase.title
            self._command(f"::group::{_escape_data(phase.title)}")

    def _finished(self, event: Event, phase: Phase) -> None:
        if self._open == phase.title:
            self._end()
        super()._finished(event, phase)

    def _say(self, event: Event) -> None:
        """Also write warnings as annotations, because a collapsed group would hide them."""
        super()._say(event)
        if event.kind == "warning":
            where = f"{event.node}: " if event.node else ""
            self._command(f"::warning title=sloth::{_escape_data(redact(where + event.title))}")

    def close(self) -> None:
        """Close the open group of an interrupted run."""
        super().close()
        self._end()

    def _end(self) -> None:
        if self._open:
            self._open = ""
            self._command("::endgroup::")

    def _command(self, text: str) -> None:
        super()._line(text)

    def _line(self, text: str) -> None:
        super()._line(escape_workflow_commands(text))


def escape_workflow_commands(text: str) -> str:
    """Remove everything that the runner would interpret as a command."""
    lines = text.replace("##[", "## [").splitlines()
    return "\n".join(re.sub(r"^(\s*):(?=:)", r"\1: ", line) for line in lines)


def write_error_annotations(error: SlothError | ManyErrors, stream: TextIO, env: Mapping[str, str] | None = None) -> None:
    """Print one `::error::` per error, at its place in the spec if it has one."""
    found = list_individual_errors(error)
    for each in found[:_MAX_ANNOTATIONS]:
        values = {"title": f"sloth {each.code}", **_parse_spec_position(each.where, env if env is not None else os.environ)}
        properties = ",".join(f"{key}={_escape_property(value)}" for key, value in values.items())
        stream.write(f"::error {properties}::{_escape_data(redact(_format_error_message(each)))}\n")
    stream.flush()


@contextmanager
def suspend_workflow_commands(stream: TextIO) -> Iterator[None]:
    """Disable workflow commands within the block."""
    token = secrets.token_hex(16)
    stream.write(f"::stop-commands::{token}\n")
    try:
        yield
    finally:
        stream.write(f"::{token}::\n")
        stream.flush()


def _format_error_message(error: SlothError) -> str:
    where = f" ({error.where})" if error.where and error.where not in error.summary else ""
    return f"{error.summary}{where}\nnext: {error.hint}"


def _parse_spec_position(where: str, env: Mapping[str, str]) -> dict[str, str]:
    """File, line and column for `sloth.yaml:12:5`, with the path relative to the checkout."""
    found = _SPEC_POSITION.match(where)
    if not found:
        return {}
    file = Path(found["file"]).absolute()
    root = Path(env.get("GITHUB_WORKSPACE") or Path.cwd()).absolute()
    name = file.relative_to(root) if file.is_relative_to(root) else file
    return {"file": str(name), "line": found["line"], **({"col": found["column"]} if found["column"] else {})}


def _escape_data(text: str) -> str:
    return text.replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")


def _escape_property(text: str) -> str:
    return _escape_data(text).replace(":", "%3A").replace(",", "%2C")
