"""Turns the terminal's echo off while progress is drawn: an echoed key moves the cursor, and old rows would stay."""

from __future__ import annotations

import atexit
import os
import termios
from contextlib import suppress
from typing import IO

_LOCAL_MODES = 3  # index in the result of tcgetattr


def is_background_job(terminal: IO[str]) -> bool:
    """Return whether the terminal belongs to another job. Changing the terminal's modes would then stop this job."""
    try:
        return os.tcgetpgrp(terminal.fileno()) != os.getpgrp()
    except (OSError, ValueError):  # no job control
        return False


class Echo:
    """Switches the terminal's echo off and back on.

    Changes only that mode, and only if it was on, so that programs can share the terminal.
    """

    def __init__(self) -> None:
        self._muted: IO[str] | None = None
        atexit.register(self.restore)

    def mute(self, terminal: IO[str]) -> None:
        with suppress(OSError, ValueError, termios.error):
            modes = termios.tcgetattr(terminal)
            if modes[_LOCAL_MODES] & termios.ECHO:
                self._muted = terminal
                modes[_LOCAL_MODES] &= ~termios.ECHO
                termios.tcsetattr(terminal, termios.TCSANOW, modes)

    def restore(self) -> None:
        terminal = self._muted
        if terminal is None or is_background_job(terminal):
            return
        with suppress(OSError, ValueError, termios.error):  # it may have hung up
            modes = termios.tcgetattr(terminal)
            modes[_LOCAL_MODES] |= termios.ECHO
            termios.tcsetattr(terminal, termios.TCSANOW, modes)
        self._muted = None
