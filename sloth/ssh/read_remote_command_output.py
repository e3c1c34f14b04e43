"""Reads the output of many commands on a node over one connection, and reconnects after an interruption."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.errors import SlothError
from sloth.model.node import Login
from sloth.model.timeout_factor import stretched
from sloth.net.retry_node_transfer import Reconnect
from sloth.ssh import download
from sloth.ssh.connect import ConnectTimeouts
from sloth.ssh.failures_to_errors import corrupted_data_error
from sloth.ssh.run_script_over_channel import run_script
from sloth.ssh.script_framing import Frame

if TYPE_CHECKING:
    from sloth.ssh.tuned_paramiko_transport import SshConnection

_IDLE_TIMEOUT = 300.0  # seconds


@dataclass(frozen=True)
class Output:
    """How a command ended, and what it printed."""

    exit: int
    out: bytes
    err: str


class Reader:
    """Runs scripts as root. Each must be safe to repeat, and its output must fit in memory."""

    def __init__(self, login: Login, doing: str) -> None:
        self._login = login
        self._doing = doing
        self._connector = download.Connector(ConnectTimeouts())
        self._wire: SshConnection | None = None

    def read(self, script: str, path: str) -> Output:
        """Run the script with `path` as its `$1`. After an interruption, wait, reconnect and run the script again."""
        reconnect = Reconnect()
        while True:
            try:
                return self.read_once(script, path)
            except SlothError as error:
                self.close()
                reconnect.wait_or_raise(error)

    def read_once(self, script: str, path: str) -> Output:
        """Run the script with `path` as its `$1`. Raises ConnectError, StepError."""
        self._wire = self._wire or self._connector.connect(self._login)
        pieces: list[bytes] = []
        frame = Frame(script.encode(), pieces.append, digest=True)
        outcome = run_script(self._wire, self._login, frame, doing=self._doing, timeout=stretched(_IDLE_TIMEOUT), path=path)
        out = b"".join(pieces)
        digest = hashlib.sha256(out).hexdigest()
        if outcome.sha256 != digest:
            raise corrupted_data_error(self._login, self._doing, sent=outcome.sha256, received=digest, err=outcome.err)
        return Output(outcome.exit, out, outcome.err.decode(errors="replace").strip())

    def close(self) -> None:
        """End the connection. The next script makes a new one."""
        if self._wire:
            self._wire.end()
            self._connector.release(self._login)
        self._wire = None
