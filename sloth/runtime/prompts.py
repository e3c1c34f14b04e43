"""The user of a command: progress on stderr, answers from stdin. Views are imported when a run needs them."""

from __future__ import annotations

import os
import sys
from contextlib import nullcontext
from dataclasses import replace
from typing import TYPE_CHECKING, Literal

from sloth.model.options import Options
from sloth.model.user import CONFIRMED, PROCESS, SHOWN_LOSSES, User, digest_question
from sloth.model.words import printable

if TYPE_CHECKING:
    from sloth.model.event import EventListener
    from sloth.terminal.rich_view import RichView


def say(text: str) -> None:
    """Print a line of progress to stderr."""
    sys.stderr.write(printable(text, lines=True) + "\n")


def with_terminal(options: Options) -> Options:
    """Return the options with the user of this process's standard streams, who then also answers for its logins."""
    if SHOWN_LOSSES in os.environ:
        options = replace(options, shown_losses=frozenset(os.environ[SHOWN_LOSSES].split()))
    PROCESS.user = TerminalUser(options)
    return replace(options, user=PROCESS.user)


class TerminalUser(User):
    """Sees stderr, and can answer if stdin is a terminal."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._warned: set[str] = set()
        self._view: RichView | None = None

    @property
    def can_answer(self) -> bool:
        return sys.stdin is not None and sys.stdin.isatty()

    def has_confirmed(self, question: str) -> bool:
        return digest_question(question) in os.environ.get(CONFIRMED, "").split()

    def make_listeners(self) -> list[EventListener]:
        """The view on stderr: JSON lines, a live display, plain lines, or groups in CI."""
        options = self._options
        if options.log_format == "json":
            from sloth.terminal.streams import JsonLines

            return [JsonLines(sys.stderr)]
        if sys.stderr.isatty() and not options.debug:
            from sloth.terminal.console import stderr
            from sloth.terminal.rich_view import RichView

            self._view = RichView(stderr(options))
            return [self._view]
        from sloth.terminal.actions_view import ActionsView, on_actions
        from sloth.terminal.streams import PlainView

        if on_actions(sys.stderr):
            return [ActionsView(sys.stderr, debug=options.debug)]
        return [PlainView(sys.stderr, debug=options.debug)]

    def notify(self, text: str) -> None:
        self._write("note", text)

    def warn(self, text: str) -> None:
        if text not in self._warned:
            self._warned.add(text)
            self._write("warning", text)

    def ask(self, question: str) -> bool:
        return self.ask_text(f"{question} [y/N]").lower() in {"y", "yes"}

    def ask_text(self, question: str) -> str:
        say(f"{question} ")
        return sys.stdin.readline().strip()

    def ask_secret(self, question: str) -> str:
        from sloth.terminal.hidden_input import read_hidden

        with self._view.paused() if self._view else nullcontext():
            return read_hidden(printable(question), sys.stdin.fileno())

    def _write(self, kind: Literal["note", "warning"], text: str) -> None:
        if self._options.log_format == "json":
            from sloth.model.event import Event
            from sloth.terminal.streams import JsonLines

            JsonLines(sys.stderr).take(Event(kind=kind, title=text))
        else:
            say(f"warning: {text}" if kind == "warning" else text)
