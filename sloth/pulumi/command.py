"""Runs the Pulumi CLI in such a way that Ctrl-C does not break running operations.

On Ctrl-C, the SDK's own runner is killed along with its output reader, and leaves locks and half-recorded resources. Here the CLI
runs in its own session, so the CLI does not receive the terminal's signal. `interrupt` stops the CLI instead. After one call, the
CLI finishes the running operations, saves the state and releases the lock. After a second call, the CLI stops immediately (Pulumi
CLI: pkg/backend/display, cancellation by SIGINT).
"""

from __future__ import annotations

import codecs
import math
import os
import selectors
import signal
import subprocess
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

from sloth import tracing
from sloth.errors import Interrupted
from sloth.pulumi.grpc_unix_sockets import substitute_socket_addresses

if TYPE_CHECKING:
    from pulumi.automation import CommandResult

Say = Callable[[str], object]
_MAX_STDERR_LINES = 4000  # lines of stderr that are kept for errors
_PIPE_DRAIN_SECONDS = 10.0  # seconds for what is still in the pipes after the CLI's end
_POLL_SECONDS = 0.2  # seconds until it is looked whether the CLI ended while somebody else holds its pipes
_CHUNK = 65536  # bytes at a time: what a pipe holds


class Command:
    """Replaces the automation API's `PulumiCommand`."""

    def __init__(self, path: str, version: str, environment: Mapping[str, str]) -> None:
        from semver import VersionInfo

        self.command = path
        self.version = VersionInfo.parse(version.removeprefix("v"))
        self._environment = dict(environment)
        self._running: set[subprocess.Popen[bytes]] = set()
        self._lock = threading.RLock()  # a signal's handler may need it in the thread that has it
        self.signals = 0

    def run(
        self,
        args: list[str],
        cwd: str,
        additional_env: Mapping[str, str],
        on_output: Say | None = None,
        on_error: Say | None = None,
    ) -> CommandResult:
        """Run to the end and return the result. Raises pulumi.automation.CommandError if the CLI fails, and Interrupted
        instead of starting after `interrupt` was called.
        """
        from pulumi.automation import CommandResult
        from pulumi.automation.errors import create_command_error

        _exempt_loopback_from_proxy()
        words = [self.command, "--non-interactive", *substitute_socket_addresses(args)]
        # Ctrl-C is raised in the main thread: begun in another one, the process is known to whoever ends it, whenever that comes.
        with tracing.span(" ".join(["pulumi", *args[:1]])), ThreadPoolExecutor(1) as pool:
            begun = pool.submit(self._begun, words, cwd, {**self._environment, **additional_env})
            try:
                process = begun.result()
                out, err = _read_output(process, on_output, on_error)
            except BaseException:  # a second Ctrl-C in a thread that waits itself: a question, which changes nothing
                if begun.exception() is None:
                    _kill_process(begun.result())
                raise
            finally:
                if begun.exception() is None:
                    with self._lock:
                        self._running.discard(begun.result())
        result = CommandResult(stderr=err, stdout=out, code=process.returncode)
        if process.returncode != 0:
            raise create_command_error(result)
        return result

    def _begun(self, words: list[str], cwd: str, environment: Mapping[str, str]) -> subprocess.Popen[bytes]:
        """Start and register the process atomically, so that `interrupt` and `end` find it."""
        with self._lock:
            if self.signals:
                raise Interrupted(
                    "run/interrupted", "interrupted: no further changes were started at the clouds", hint="sloth up"
                )
            process = subprocess.Popen(
                words,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                cwd=cwd,
                env=build_environment(environment),
                start_new_session=True,
            )
            self._running.add(process)
            if self.signals:  # a signal's handler came amid the start, in this thread; never two, which would mean "at once"
                process.send_signal(signal.SIGINT)
        return process

    def interrupt(self) -> None:
        """Signal every running CLI: the first time to stop gracefully, the second time at once."""
        with self._lock:
            self.signals += 1
            for process in self._running:
                process.send_signal(signal.SIGINT)

    def end(self, patience: float) -> None:
        """Interrupt all running Pulumi processes, and kill any process that still runs after `patience` seconds."""
        with self._lock:
            running = list(self._running)
        if not running:
            return
        self.interrupt()
        deadline = time.monotonic() + patience
        while any(process.poll() is None for process in running) and time.monotonic() < deadline:
            time.sleep(0.05)
        for process in running:
            if process.poll() is None:
                process.kill()


def _exempt_loopback_from_proxy() -> None:
    """Exempt loopback from gRPC's proxy. The SDK's calls to Pulumi carry plaintext secrets and would go to `http_proxy`."""
    # gRPC reads `no_proxy` only without its own variable (grpc/grpc, doc/core/default_http_proxy_mapper.md).
    own, common = "no_grpc_proxy", "no_proxy"
    exempt = os.environ.get(own, os.environ.get(common, "")).split(",")
    wanted = ",".join(filter(None, dict.fromkeys([*exempt, "127.0.0.1", "localhost"])))
    if os.environ.get(own) != wanted:  # gRPC's threads may be reading the environment
        os.environ[own] = wanted


def build_environment(given: Mapping[str, str]) -> dict[str, str]:
    """Return this process's environment with the `given` variables added.

    A given variable that is empty is removed, because some tools mistake it for a profile without a name.
    """
    # Plugins would send spans of their own, which nobody masks.
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("OTEL_", "TRACEPARENT", "TRACESTATE"))}
    whole = {**inherited, **given, "PULUMI_AUTOMATION_API": "true"}
    return {name: value for name, value in whole.items() if value or name not in given or name.startswith("PULUMI_")}


def _kill_process(process: subprocess.Popen[bytes]) -> None:
    process.kill()
    process.wait()
    for pipe in (process.stdout, process.stderr):
        if pipe is not None:
            pipe.close()


def _read_output(process: subprocess.Popen[bytes], on_output: Say | None, on_error: Say | None) -> tuple[str, str]:
    """Read both streams to the end, because a full pipe would block the CLI.

    The caller's thread reads both, so that an interrupt leaves no reader behind.
    """
    assert process.stdout is not None and process.stderr is not None  # noqa: S101  both were asked for
    # All of stdout: an exported state is 50 lines for each server.
    out, err = _LineBuffer(on_output, 0), _LineBuffer(on_error, _MAX_STDERR_LINES)
    with process.stdout, process.stderr, selectors.DefaultSelector() as ready:
        ready.register(process.stdout, selectors.EVENT_READ, out)
        ready.register(process.stderr, selectors.EVENT_READ, err)
        until = math.inf
        while ready.get_map() and time.monotonic() < until:
            for key, _ in ready.select(_POLL_SECONDS):
                chunk = os.read(key.fd, _CHUNK)
                key.data.take(chunk)
                if not chunk:
                    ready.unregister(key.fileobj)
            if until == math.inf and process.poll() is not None:
                until = time.monotonic() + _PIPE_DRAIN_SECONDS  # a grandchild may hold the pipes open
    process.wait()
    return out.text, err.text


class _LineBuffer:
    """Reports each line of a stream as soon as the line is complete. Keeps the last `most` lines, or all lines if `most` is 0."""

    def __init__(self, say: Say | None, most: int) -> None:
        self._decoder = codecs.getincrementaldecoder("utf-8")(errors="replace")
        self._say = say or (lambda line: None)
        self._kept: deque[str] = deque(maxlen=most or None)
        self._rest = ""

    @property
    def text(self) -> str:
        return "\n".join(self._kept)

    def take(self, chunk: bytes) -> None:
        """Process new data; empty data means the end of the stream."""
        *lines, self._rest = (self._rest + self._decoder.decode(chunk, final=not chunk)).split("\n")
        if not chunk and self._rest:
            lines.append(self._rest)
        for line in map(str.rstrip, lines):
            self._say(line)
            self._kept.append(line)
