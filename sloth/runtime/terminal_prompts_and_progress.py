"""Interacts with the user: writes progress to stderr and reads answers from stdin. Views are imported only when needed."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import replace
from functools import cached_property
from threading import RLock, current_thread, main_thread
from typing import TYPE_CHECKING, Literal

from sloth.add_options_to_hints import add_environment_options
from sloth.model.common_command_options import Options
from sloth.model.text_formatting import make_printable
from sloth.model.user_interaction import CONFIRMED, PROCESS, SHOWN_LOSSES, User, digest_question

if TYPE_CHECKING:
    from rich.console import Console

    from sloth.model.progress_event_types import Event, EventListener
    from sloth.terminal.shared_progress_writer import Display
    from sloth.terminal.track_shown_messages import OutputHistory

_PROMPT_LOCK = RLock()


def say(text: str) -> None:
    """Print a permanent line to stderr."""
    _get_display().print(lambda: sys.stderr.write(make_printable(text, lines=True) + "\n"))


def fit_to_terminal(text: str) -> str:
    """Prepare text for stderr. If stderr is a terminal, wrap the text between words."""
    text = make_printable(text, lines=True)
    if not _is_on_terminal():
        return text
    from rich.text import Text

    from sloth.terminal.console import make_stderr_console
    from sloth.terminal.word_wrap import wrap_sentences

    return wrap_sentences(make_stderr_console(Options()), Text(text)).plain


def read_answer(prompt: str) -> str:
    """Write `prompt` to stderr, and return the input line with its newline. Later output always starts on a new line."""
    line = ""
    try:
        sys.stderr.write(prompt)
        sys.stderr.flush()
        line = sys.stdin.readline()
    finally:
        if not (prompt.endswith("\n") or line.endswith("\n")):  # Ctrl-D or Ctrl-C
            sys.stderr.write("\n")
    return line


def with_terminal_user(options: Options) -> Options:
    """Return the options with a user on this process's standard streams. That user also answers the process's login prompts."""
    if SHOWN_LOSSES in os.environ:
        options = replace(options, shown_losses=frozenset(os.environ[SHOWN_LOSSES].split()))
    PROCESS.user = TerminalUser(options)
    return replace(options, user=PROCESS.user)


class _WarningList:
    """Remembers the warnings of a command in their order, without repetitions."""

    def __init__(self) -> None:
        self.texts: dict[str, None] = {}

    def take(self, event: Event) -> None:
        from sloth.terminal.track_shown_messages import unify_warning

        if (unified := unify_warning(event)).kind == "warning":
            self.texts[str(unified.title)] = None

    def close(self) -> None:
        """Keep the list, because a command can have several runs."""


class _EnvHintListener:
    """A listener that adds the selected environment to the commands in notes and warnings, and forwards all events."""

    def __init__(self, listener: EventListener, options: Options) -> None:
        self._listener, self._options = listener, options

    def take(self, event: Event) -> None:
        is_advice = event.kind in ("note", "warning")
        self._listener.take(replace(event, title=add_environment_options(event.title, self._options)) if is_advice else event)

    def close(self) -> None:
        self._listener.close()


class TerminalUser(User):
    """A user who reads stderr, and who can answer questions if stdin is a terminal."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._warned: set[str] = set()
        self._warnings = _WarningList()
        self._confirmed: set[str] = set()
        self._told: OutputHistory | None = None
        self._has_ending = False

    @property
    def can_answer(self) -> bool:
        return sys.stdin is not None and sys.stdin.isatty()

    @property
    def is_terminal_only(self) -> bool:
        return all(stream and stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr))

    def has_confirmed(self, question: str) -> bool:
        return question in self._confirmed or digest_question(question) in os.environ.get(CONFIRMED, "").split()

    def remember_yes(self, question: str) -> None:
        self._confirmed.add(question)

    def make_listeners(self) -> list[EventListener]:
        listeners = [self._make_view(), self._warnings]
        return [_EnvHintListener(each, self._options) for each in listeners] if self._options.env else listeners

    def _make_view(self) -> EventListener:
        """Return the view on stderr: JSON lines, a live display, plain lines, or groups in CI."""
        options = self._options
        if options.log_format == "json":
            from sloth.terminal.plain_json_and_log_output import JsonLines

            return JsonLines(sys.stderr)
        if not (self._told or options.verbose or options.debug):
            from sloth.terminal.track_shown_messages import OutputHistory

            self._told = OutputHistory(has_ending=self._has_ending)
        if self._has_live_view:
            from sloth.terminal.live_view import RichView

            return RichView(self._console, self._told)
        from sloth.terminal.github_actions import ActionsView, is_github_actions
        from sloth.terminal.plain_json_and_log_output import PlainView

        view = ActionsView if is_github_actions(sys.stderr) else PlainView
        return view(sys.stderr, self._told, debug=options.debug)

    @property
    def _has_live_view(self) -> bool:
        return _is_on_terminal() and not self._options.debug

    @cached_property
    def _console(self) -> Console:
        """The console that all runs share, because only the console that draws the live display can print above it."""
        from sloth.terminal.console import make_stderr_console

        return make_stderr_console(self._options)

    def begin_command(self) -> None:
        self._has_ending = True
        if _is_on_terminal():
            _get_display().begin()

    def end_command(self, ending: str) -> None:
        try:
            _get_display().settle()
            self._print_postponed_warnings(ending)
        finally:  # also after one more Ctrl-C
            _get_display().end()

    def lend_terminal(self) -> AbstractContextManager[None]:
        return _get_display().paused() if _is_on_terminal() else nullcontext()

    def notify(self, text: str) -> None:
        self._write("note", text)

    def warn(self, text: str) -> None:
        text = add_environment_options(text, self._options)
        if text not in self._warned:
            self._warned.add(text)
            self._warnings.texts[text] = None
            self._write("warning", text)

    def list_warnings(self) -> list[str]:
        return list(self._warnings.texts)

    def ask(self, question: str) -> bool:
        return self.ask_text(f"{question} [y/N]").lower() in {"y", "yes"}

    def ask_text(self, question: str) -> str:
        with self._asking():
            _discard_typed_keys()
            return read_answer(fit_to_terminal(question) + (" " if _is_on_terminal() else " \n")).strip()

    def ask_secret(self, question: str) -> str:
        from sloth.terminal.hidden_input import read_password

        with _PROMPT_LOCK, _get_display().paused():
            return read_password(make_printable(question), sys.stdin.fileno())

    @contextmanager
    def _asking(self) -> Iterator[None]:
        """Flush all output that may affect the answer, then pause the display while the question is open."""
        with _PROMPT_LOCK:
            _get_display().settle()
            self._print_postponed_warnings("")
            with _get_display().paused(), _interrupt_on_ctrl_c():
                _get_display().print_held_lines()
                yield

    def _print_postponed_warnings(self, ending: str) -> None:
        """Print the postponed warnings, except those that the final output `ending` already contains."""
        if not (self._told and self._told.postponed):
            return
        from sloth.terminal.merge_similar_node_lines import group_similar_items, strip_names_and_numbers

        texts = [str(event.title) for event in self._told.release() if event.title not in ending]
        for first, *others in group_similar_items(texts, lambda text: strip_names_and_numbers(text, [text.partition(":")[0]])):
            self.warn(f"{first} (and {len(others)} more like it)" if others else first)

    def _write(self, kind: Literal["note", "warning"], text: str) -> None:
        _get_display().settle()
        if self._options.log_format == "json" or self._has_live_view:
            from sloth.model.progress_event_types import Event

            self._make_view().take(Event(kind=kind, title=text))
        else:
            say(f"warning: {text}" if kind == "warning" else text)


def _discard_typed_keys() -> None:
    """Discard pending input, so that keys typed during a long step do not answer a question that nobody has read."""
    with suppress(ImportError):  # on Windows
        import termios

        with suppress(termios.error, AttributeError, OSError, ValueError):  # stdin is closed, or no terminal
            termios.tcflush(sys.stdin.fileno(), termios.TCIFLUSH)


def _is_on_terminal() -> bool:
    """Return whether stderr is a terminal, also while rich has wrapped it."""
    return bool(sys.stderr and getattr(sys.stderr, "rich_proxied_file", sys.stderr).isatty())


@contextmanager
def _interrupt_on_ctrl_c() -> Iterator[None]:
    """Let the first Ctrl-C abort a question. A run's own handler would only note the signal and keep waiting for the answer."""
    import signal

    if current_thread() is not main_thread():
        yield
        return
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


def _get_display() -> Display:
    from sloth.terminal.shared_progress_writer import DISPLAY

    return DISPLAY
