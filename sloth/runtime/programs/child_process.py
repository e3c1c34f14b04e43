"""Runs a program as a child process that shares sloth's streams, receives its signals and determines its exit code."""

from __future__ import annotations

import os
import shlex
import signal
import subprocess
from collections.abc import Mapping, Sequence

from sloth.errors import UsageError

_KEYBOARD_SIGNALS = (signal.SIGINT, signal.SIGQUIT)
_FORWARDED = (*_KEYBOARD_SIGNALS, signal.SIGTERM, signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2)


def run_child(command: Sequence[str], environment: Mapping[str, str]) -> int:
    """Run `command`, and return its exit code as a shell would.

    sloth survives signals, because helm needs the cluster to roll back.
    """
    child: subprocess.Popen[bytes] | None = None
    early: list[int] = []

    def forward(number: int, _frame: object) -> None:
        if child is None:
            early.append(number)
        elif number not in _KEYBOARD_SIGNALS or not _is_in_foreground():  # else the terminal has sent it to both
            child.send_signal(number)

    handled = [number for number in _FORWARDED if signal.getsignal(number) is not signal.SIG_IGN]  # as under nohup
    previous = {number: signal.signal(number, forward) for number in handled}
    try:
        child = _start_process(command, environment)
        for pending in early:
            child.send_signal(pending)
        code = child.wait()
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)
    return code if code >= 0 else 128 - code


def _start_process(command: Sequence[str], environment: Mapping[str, str]) -> subprocess.Popen[bytes]:
    try:
        return subprocess.Popen(command, env=environment, close_fds=False)  # the shell's `<(…)` is an inherited descriptor
    except OSError as error:
        name = shlex.quote(command[0])
        raise UsageError("kube/cannot-run", f"cannot run {name}: {error.strerror}", hint=f"command -v {name}") from error


def _is_in_foreground() -> bool:
    try:
        with open("/dev/tty", "rb", buffering=0) as terminal:
            return os.tcgetpgrp(terminal.fileno()) == os.getpgrp()
    except OSError:
        return False
