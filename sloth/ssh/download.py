"""Streams a file of a node, or the output of a command there, to this machine."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING

from sloth.errors import StepError
from sloth.files.atomic_write import explain_write_errors
from sloth.model.node import Login
from sloth.model.timeout_factor import stretched
from sloth.ssh.connect import Connector as Connector  # noqa: PLC0414
from sloth.ssh.connect import ConnectTimeouts
from sloth.ssh.failures_to_errors import corrupted_data_error
from sloth.ssh.run_script_over_channel import PLAIN_PATH, run_script
from sloth.ssh.script_framing import Frame

if TYPE_CHECKING:
    from sloth.ssh.tuned_paramiko_transport import SshConnection

_IDLE_TIMEOUT = 3600.0  # without a byte
Report = Callable[[int], None]  # gets the bytes so far


@dataclass(frozen=True)
class SavedOutput:
    """A command's exit code and stderr, and the digest of its output, on which the node and this machine agree."""

    exit: int
    err: str
    sha256: str


def download_file(
    login: Login, path: str, target: Path, sha256: str, patience: ConnectTimeouts | None = None, *, report: Report | None = None
) -> None:
    """Copy `path` on the node to `target` (mode 0600). Raises ConnectError, StepError, and leaves no file then."""
    if PLAIN_PATH.fullmatch(path):  # as an argument, so that sudo's log says which file left the node
        done = save_output(login, 'cat -- "$1"', f"fetch {path}", target, patience, path=path, report=report)
    else:
        done = save_output(login, f"cat -- {quote(path)}", f"fetch {path}", target, patience, report=report)
    if done.exit or done.sha256 != sha256:
        target.unlink()
        raise StepError(
            "backup/fetch",
            f"{path} from {login.node} was damaged in transit or replaced meanwhile",
            detail=done.err or f"expected sha256 {sha256}\nfound    sha256 {done.sha256}",
            where=login.node,
            hint="run the same command again",
        )


def save_output(
    login: Login,
    command: str,
    doing: str,
    target: Path,
    patience: ConnectTimeouts | None = None,
    *,
    path: str = "",
    report: Report | None = None,
) -> SavedOutput:
    """Run a script as root, and save its output in `target` (mode 0600).

    Raises ConnectError or StepError; no file is left after a failure.
    """
    try:
        target.touch(mode=0o600)
        with explain_write_errors(target.parent), target.open("wb") as file:

            def write(piece: bytes) -> None:
                with explain_write_errors(target.parent):  # a bare OSError would pass for a lost connection
                    file.write(piece)
                if report:
                    report(file.tell())

            with _connect(login, patience) as wire:
                return _stream_output(wire, login, command, doing, write, path=path)
    except BaseException:
        with suppress(OSError):
            target.unlink()
        raise


@contextmanager
def _connect(login: Login, patience: ConnectTimeouts | None) -> Iterator[SshConnection]:
    connector = Connector(patience or ConnectTimeouts())
    wire = connector.connect(login)
    try:
        yield wire
    finally:
        wire.end()
        connector.release(login)


def _stream_output(
    wire: SshConnection, login: Login, command: str, doing: str, sink: Callable[[bytes], None], *, path: str = ""
) -> SavedOutput:
    digest = hashlib.sha256()

    def take(piece: bytes) -> None:
        digest.update(piece)
        sink(piece)

    frame = Frame(os.fsencode(command), take, digest=True)
    outcome = run_script(wire, login, frame, doing=doing, timeout=stretched(_IDLE_TIMEOUT), path=path)
    if outcome.sha256 != digest.hexdigest():
        raise corrupted_data_error(login, doing, sent=outcome.sha256, received=digest.hexdigest(), err=outcome.err)
    return SavedOutput(outcome.exit, outcome.err.decode(errors="replace").strip(), outcome.sha256)
