"""Runs the `docker` command with argument lists, and translates its errors."""

from __future__ import annotations

import logging
import os
import shlex
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import IO, Any

from sloth.api import MachinesError, hardware, stretched

log = logging.getLogger(__name__)

# What the client says, the slug for it, and what to do. First match wins.
_CAUSES = (
    ("permission denied", "local/engine-denied", "this user has no access to the Docker engine"),
    ("cannot connect to the docker daemon", "local/engine-down", "the Docker engine is not running"),
    ("failed to connect to the docker api", "local/engine-down", "the Docker engine is not running"),
    ("error during connect", "local/engine-down", "the Docker engine is not running"),
    ("is the docker daemon running", "local/engine-down", "the Docker engine is not running"),
)


@dataclass(frozen=True)
class Docker:
    """Runs `docker` subcommands. Pass secrets through `stdin`, never as arguments.

    Each subcommand runs in its own session, so that Ctrl-C reaches only sloth, which lets the current step finish.
    """

    program: str = "docker"

    def call(self, *args: str, stdin: bytes | IO[bytes] | None = None, timeout: float = 120.0) -> str:
        """Run a subcommand and return its standard output. Raises MachinesError, also after `timeout` seconds."""
        done = self.attempt(*args, stdin=stdin, timeout=timeout)
        if done.returncode != 0:
            raise failure(args, done.stderr.decode(errors="replace"))
        return done.stdout.decode(errors="replace").strip()

    def attempt(
        self, *args: str, stdin: bytes | IO[bytes] | None = None, timeout: float = 120.0
    ) -> subprocess.CompletedProcess[bytes]:
        """Run a subcommand that may fail. Raises MachinesError if it cannot be run or times out."""
        feed: dict[str, Any] = {"input": stdin} if isinstance(stdin, bytes) else {"stdin": stdin or subprocess.DEVNULL}
        log.debug("docker %s", shlex.join(args))
        try:
            return subprocess.run(
                [self.program, *args],
                capture_output=True,
                check=False,
                timeout=stretched(timeout),
                start_new_session=True,
                env=_env_without_default_platform(),
                **feed,
            )
        except FileNotFoundError:
            raise _docker_missing_error() from None
        except subprocess.TimeoutExpired:
            raise MachinesError(
                "local/docker-timeout",
                f"`docker {args[0]}` timed out after {stretched(timeout):.0f} s",
                detail=shlex.join(["docker", *args]),
                hint="docker info",
            ) from None

    @contextmanager
    def open(self, *args: str, stdout: int = subprocess.DEVNULL) -> Iterator[subprocess.Popen[bytes]]:
        """Start a subcommand with a pipe to its stdin; closes the pipe and waits at the end."""
        log.debug("docker %s", shlex.join(args))
        try:
            process = subprocess.Popen(
                [self.program, *args],
                stdin=subprocess.PIPE,
                stdout=stdout,
                stderr=subprocess.PIPE,
                start_new_session=True,
                env=_env_without_default_platform(),
            )
        except FileNotFoundError:
            raise _docker_missing_error() from None
        try:
            yield process
        finally:
            _close_process(process)

    def architecture(self) -> str:
        """Return Docker's architecture, which differs from sloth's under emulation. Without Docker, return this machine's."""
        with suppress(MachinesError):
            return hardware(self.call("version", "--format", "{{.Server.Arch}}", timeout=15))
        return hardware(os.uname().machine)

    def rows(self, *args: str, **fields: str) -> list[Mapping[str, Any]]:
        """Run a listing subcommand, and return its rows. `fields` maps each field name to a Go template expression."""
        import json

        template = "{" + ",".join(f'"{name}":{{{{json {expression}}}}}' for name, expression in fields.items()) + "}"
        return [json.loads(line) for line in self.call(*args, "--format", template).splitlines()]


def failure(args: tuple[str, ...], stderr: str, summary: str = "") -> MachinesError:
    """Return the error for a Docker subcommand that failed with the output `stderr`."""
    text = stderr.strip()
    for words, code, cause in _CAUSES:
        if words in text.lower():
            return MachinesError(code, cause, detail=text, hint="sloth doctor --fix")
    return MachinesError(
        "local/docker-failed",
        summary or f"`docker {args[0]}` failed",
        detail=f"{shlex.join(['docker', *args])}\n{text}",
        hint="docker info",
    )


def _env_without_default_platform() -> dict[str, str]:
    """Return the environment without DOCKER_DEFAULT_PLATFORM, which is often set on Apple silicon.

    Nodes must use Docker's native platform.
    """
    return {name: value for name, value in os.environ.items() if name != "DOCKER_DEFAULT_PLATFORM"}


def _docker_missing_error() -> MachinesError:
    return MachinesError("local/docker-missing", "the `docker` command is not installed", hint="sloth doctor --fix")


def _close_process(process: subprocess.Popen[bytes]) -> None:
    """Close the process's stdin, wait up to 20 s for the process to exit, and then kill it."""
    if process.stdin and not process.stdin.closed:
        try:
            process.stdin.close()
        except BrokenPipeError:
            log.debug("docker had closed its stdin already")
    try:
        process.wait(20)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
    for stream in (process.stdout, process.stderr):
        if stream:
            stream.close()
