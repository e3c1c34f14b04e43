"""Runs child processes that end with this process, even when this process is killed."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import subprocess
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from sloth.model.text_formatting import make_printable

# The shell's input is a pipe from us, which closes however we end. `kill 0` is the shell's own session: the child's children too.
_SUPERVISOR_SCRIPT = (
    'exec 3<&0; "$@" </dev/null 3<&- & child=$!; (read _ <&3; kill $child; sleep 30; kill -9 0) & wait $child; kill -9 0'
)
_LONGEST_LINE = 2**16


class ChildProcess:
    """A running program whose output goes to `say`. `tail` holds the last lines of that output."""

    def __init__(self, process: asyncio.subprocess.Process, say: Callable[[str], None]) -> None:
        self.tail: deque[str] = deque(maxlen=20)
        self.is_quiet = False
        self._process = process
        self.ended = asyncio.create_task(self._relay_output(say))

    @classmethod
    async def start(
        cls, command: Sequence[str | Path], say: Callable[[str], None], folder: Path, env: Mapping[str, str] | None = None
    ) -> ChildProcess:
        """Start a command in its own session, so that Ctrl-C reaches only this process."""
        spawn = asyncio.create_subprocess_exec(
            *("/bin/sh", "-c", _SUPERVISOR_SCRIPT, "sloth", *command),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            cwd=folder,
            env=env,
            start_new_session=True,
            limit=_LONGEST_LINE,
        )
        # Cancelled before it has connected the pipes, asyncio kills only the shell, and waits for ever for them to close.
        starting = asyncio.create_task(spawn)
        try:
            return cls(await asyncio.shield(starting), say)
        except asyncio.CancelledError:
            await cls(await starting, say).stop(1)
            raise

    def terminate(self) -> None:
        """Make the supervising shell send SIGTERM to the program."""
        if self._process.stdin:
            self._process.stdin.close()

    async def stop(self, seconds: float) -> None:
        """Terminate the program, and kill it if it has not ended after `seconds`."""
        self.terminate()
        await asyncio.wait([self.ended], timeout=seconds)
        if self._process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
        await asyncio.wait([self.ended], timeout=seconds)

    async def _relay_output(self, say: Callable[[str], None]) -> None:
        while self._process.stdout and not self._process.stdout.at_eof():
            try:
                line = format_log_line((await self._process.stdout.readline()).decode(errors="replace").rstrip())
            except ValueError:
                line = f"(a line of more than {_LONGEST_LINE} bytes)"
            if line and not self.is_quiet:
                self.tail.append(line)
                with suppress(OSError):  # whoever read our output has left; the child must not block on its own
                    say(line)
        self.terminate()
        await self._process.wait()


def format_log_line(line: str) -> str:
    """Format a JSON line of Envoy's access log or of a service's log as readable text. Other lines are unchanged."""
    try:
        fields = json.loads(line)
        if "flags" in fields:
            line = f"{fields['method']} {fields['path']}  {fields['status']}  {fields['ms']} ms"
        elif fields["logger"] == "sloth.micro" and fields["level"] == "info":
            return ""  # starts and stops
        else:
            said = make_printable(f"{fields['level']}: {fields['message']}")
            line = "\n".join(filter(None, (said, fields.get("exception"))))
    except (ValueError, TypeError, KeyError, RecursionError):
        pass
    return make_printable(line, lines=True)
