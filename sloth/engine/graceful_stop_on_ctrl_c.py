"""Implements graceful stopping. The first Ctrl-C sets a flag, which is checked before any new work starts."""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

from sloth.errors import Interrupted
from sloth.model.cli_command_catalogue import get_command_for_verb

_SIGNALS = (signal.SIGINT, signal.SIGTERM)


class Stop:
    """A cancellation token that is shared by all threads of a run."""

    def __init__(self, verb: str = "up") -> None:
        """Create the token. `verb` is the command that resumes the run after an interruption."""
        self.verb = verb
        self._event = threading.Event()
        self.insisted = False  # set by the second Ctrl-C, after which even the current work is abandoned

    @property
    def requested(self) -> bool:
        return self._event.is_set()

    def request(self) -> None:
        """Request a stop, so that the current work finishes and no new work starts."""
        self._event.set()

    def wait(self, seconds: float) -> None:
        """Sleep for `seconds`, but return immediately if a stop is requested."""
        self._event.wait(seconds)

    def error(self, detail: str = "") -> Interrupted:
        """Build the error that reports the interruption."""
        error = Interrupted(
            "run/interrupted",
            "interrupted after the current steps",
            detail=detail,
            hint=get_command_for_verb(self.verb),
        )
        error.is_insisted = self.insisted
        return error

    def check(self) -> None:
        """Raise Interrupted if a stop was requested."""
        if self.requested:
            raise self.error()

    @contextmanager
    def handle_signals(self, say: Callable[[], None]) -> Iterator[None]:
        """Handle SIGINT and SIGTERM for the duration of the block.

        The first signal requests a stop and calls `say`, and the second raises KeyboardInterrupt. Does nothing outside the main
        thread, because only the main thread can set signal handlers.
        """
        if threading.current_thread() is not threading.main_thread():
            yield
            return

        def heard(_number: int, _frame: FrameType | None) -> None:
            if self.requested:
                self.insisted = True
                raise KeyboardInterrupt
            self.request()
            say()

        before = {number: signal.signal(number, heard) for number in _SIGNALS}
        try:
            yield
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)
