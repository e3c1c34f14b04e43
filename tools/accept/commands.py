"""Runs sloth's commands, and decides which of them a signal may interrupt."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

from sloth.files.data_and_cache_directories import cache_dir, data_dir
from sloth.operations.support.redact import redact_text

_EVIDENCE_LINES = 20
_ATTEMPTS_PER_MINUTE = 12
_PAUSE = 5  # seconds between attempts


class Failed(Exception):
    """A command or a check failed. The message is the evidence."""


class Stopped(Exception):
    """A signal ended the checks."""


def say(text: str) -> None:
    """Print progress without secrets."""
    # Ctrl-C also ends a `tee` that reads this, and the cluster must be deleted all the same.
    with suppress(OSError):
        print(redact_text(text), file=sys.stderr, flush=True)


def retry(attempt: Callable[[], str], minutes: int = 5) -> str:
    """Repeat an attempt that fails, with pauses that add up to `minutes`. Raises Failed, Stopped."""
    for _ in range(minutes * _ATTEMPTS_PER_MINUTE - 1):
        try:
            return attempt()
        except Failed:
            time.sleep(_PAUSE)
    return attempt()


class Sloth:
    """The `sloth` command, for the cluster whose spec is in `folder`."""

    def __init__(self, program: Sequence[str], folder: Path, cluster: str) -> None:
        self.program = program
        self.folder = folder
        self.cluster = cluster
        self.deleting = False
        self._stopped = False
        self._process: subprocess.Popen[str] | None = None

    def run(self, *words: str, check: bool = True) -> Any:
        """Run a command and return the `data` of its JSON output. Raises Failed, Stopped."""
        output = self._execute([*words, "--output", "json"], check=check)
        return json.loads(output)["data"]

    def kube(self, verb: str, *words: str) -> str:
        """Run a verb of `sloth kube` and return its output. Raises Failed, Stopped."""
        # Without --cluster, the verb could reach the current context of the user's kubeconfig.
        return self._execute(["kube", verb, "--cluster", self.cluster, *words])

    @contextmanager
    def catch_signals(self) -> Iterator[None]:
        """Make Ctrl-C, SIGTERM and a closed terminal end the checks, but not the deletion."""
        numbers = [signal.SIGINT, signal.SIGTERM]
        if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:  # as under nohup
            numbers.append(signal.SIGHUP)
        previous = {number: signal.signal(number, self._interrupt) for number in numbers}
        try:
            yield
        finally:
            for number, handler in previous.items():
                signal.signal(number, handler)

    def _interrupt(self, *_: object) -> None:
        if self.deleting:
            return
        self._stopped = True
        if self._process:
            self._process.send_signal(signal.SIGINT)

    def raise_if_stopped(self) -> None:
        """Raise Stopped after a signal, except during the deletion."""
        if self._stopped and not self.deleting:
            raise Stopped

    def _execute(self, words: Sequence[str], *, check: bool = True) -> str:
        self.raise_if_stopped()
        environment = dict(os.environ)
        environment.pop("SLOTH_ALL_IS_GONE", None)  # the user said that of another cluster
        # The command runs in another folder, where relative paths would mean other places.
        environment["SLOTH_DATA_DIR"] = str(data_dir())
        environment["SLOTH_CACHE_DIR"] = str(cache_dir())
        log = []
        with TemporaryFile("w+", encoding="utf-8", errors="replace") as stdout:
            with subprocess.Popen(
                [*self.program, *words],
                cwd=self.folder,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=stdout,
                stderr=subprocess.PIPE,
                encoding="utf-8",
                errors="replace",
                start_new_session=True,  # so that the terminal's Ctrl-C does not reach `down`
            ) as process:
                self._process = process
                if self._stopped:  # the signal came while the process was starting
                    self._interrupt()
                for line in process.stderr or ():
                    log.append(line)
                    say(f"    {line.rstrip()}")
            stdout.seek(0)
            output = stdout.read()
        self.raise_if_stopped()
        if check and process.returncode:
            evidence = _describe_errors(output, "".join(log))
            raise Failed(f"sloth {' '.join(words)}: exit code {process.returncode}\n{evidence}")
        return output


def _describe_errors(output: str, log: str) -> str:
    """Return the errors of the JSON output, or else the end of the log."""
    with suppress(ValueError, LookupError, TypeError):
        errors = json.loads(output)["errors"]
        if errors:
            return "\n".join("{code}: {summary}\n{detail}\nhint: {hint}".format_map(error) for error in errors)
    # Redacted before it is cut: a private key is recognised by its first line.
    return "\n".join(redact_text(log).splitlines()[-_EVIDENCE_LINES:])
