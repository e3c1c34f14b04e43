"""Reads a password from the terminal, in any thread."""

from __future__ import annotations

import os
import signal
import termios

_INTERRUPT, _END, _ERASE_LINE = b"\x03", b"\x04", b"\x15"
_ERASE = (b"\x7f", b"\x08")


def read_password(question: str, terminal: int) -> str:
    """Read a line without echo from the file descriptor `terminal`. Return "" after Ctrl-D or Ctrl-C.

    `getpass` is unsuitable: Ctrl-C reaches only the main thread, and would leave the reading thread waiting with the echo off.
    """
    before = termios.tcgetattr(terminal)
    hidden = termios.tcgetattr(terminal)
    hidden[3] &= ~(termios.ECHO | termios.ICANON | termios.ISIG)
    hidden[6][termios.VMIN], hidden[6][termios.VTIME] = 1, 0
    termios.tcsetattr(terminal, termios.TCSAFLUSH, hidden)
    shown = terminal if not os.isatty(2) else 2
    try:
        os.write(shown, f"{question} ".encode())
        text, last = _read_line(terminal)
        os.write(shown, b"\r\n")
    finally:
        termios.tcsetattr(terminal, termios.TCSADRAIN, before)
    if last == _INTERRUPT:
        os.kill(os.getpid(), signal.SIGINT)
    return text if last in (b"\r", b"\n") else ""


def _read_line(terminal: int) -> tuple[str, bytes]:
    """Return the text and the key that ended it."""
    typed = b""
    while (key := os.read(terminal, 1)) not in (b"\r", b"\n", b"", _INTERRUPT, _END):
        if key in _ERASE:
            typed = os.fsencode(os.fsdecode(typed)[:-1])
        elif key == _ERASE_LINE:
            typed = b""
        else:
            typed += key
    return os.fsdecode(typed), key
