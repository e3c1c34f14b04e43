"""Downloads a file from a node. Streams it to disk and keeps it only if its digest matches."""

from __future__ import annotations

import hashlib
from contextlib import suppress
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Any, BinaryIO

from sloth.errors import ConnectError, StepError
from sloth.model.limits import stretched
from sloth.model.node import Login
from sloth.ssh.connect import Connector, Patience
from sloth.ssh.errors import flooded, lost, overdue
from sloth.ssh.session import Exchange, Flood, Lost, Outcome, Overdue

if TYPE_CHECKING:
    from sloth.ssh.transport import Wire

_SECONDS = 3600.0
_CHUNK = 32 * 1024  # bytes
_SAID = 1 << 16  # bytes of the last words on stderr


class _Download(Exchange):
    """Writes output to a file instead of keeping it in memory."""

    def __init__(self, wire: Wire, sink: BinaryIO) -> None:
        super().__init__(wire, timeout=stretched(_SECONDS), limit=_SAID)
        self._sink = sink
        self.digest = hashlib.sha256()

    def _drain(self, channel: Any) -> None:
        while channel.recv_ready():
            data = channel.recv(_CHUNK)
            self.digest.update(data)
            self._sink.write(data)
        super()._drain(channel)


def fetch(login: Login, path: str, target: Path, sha256: str, patience: Patience | None = None) -> None:
    """Copy `path` on the node to `target` (mode 0600). Raises ConnectError, StepError, and leaves no file then."""
    connector = Connector(patience or Patience())
    wire = connector.connect(login)
    try:
        target.touch(mode=0o600)
        with target.open("wb") as sink:
            download = _Download(wire, sink)
            outcome = _run(download, login, path)
        found = download.digest.hexdigest()
        if outcome.exit or found != sha256:
            said = outcome.err.decode(errors="replace").strip() or f"expected sha256 {sha256}\nfound    sha256 {found}"
            raise StepError(
                "backup/fetch",
                f"{path} from {login.node} was damaged in transit or replaced meanwhile",
                detail=said,
                where=login.node,
                hint="run the same command again",
            )
    except BaseException:
        with suppress(OSError):
            target.unlink()
        raise
    finally:
        wire.end()
        connector.release(login)


def _run(download: _Download, login: Login, path: str) -> Outcome:
    doing = f"fetch {path}"
    try:
        return download.run(f"{'sudo -n ' if login.sudo else ''}cat -- {quote(path)}", iter(()))
    except Lost as cause:
        raise lost(login, doing, str(cause), download.err) from cause
    except Overdue as cause:
        raise overdue(login, doing, _SECONDS, download.err) from cause
    except Flood as cause:
        error: ConnectError | StepError = flooded(login, doing, _SAID)
        raise error from cause
