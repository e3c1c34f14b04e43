"""Runs a ProxyCommand, whose standard streams take the place of a TCP connection."""

from __future__ import annotations

import os
import socket
import subprocess
import tempfile
from contextlib import ExitStack, suppress

from sloth.model.user_interaction import PROCESS

_TERMINATE_TIMEOUT = 2.0  # seconds
_TAIL = 2000  # bytes of its stderr that go into an error


class ProxySocket(socket.socket):
    """Our end of the command's streams. Closing it ends the command."""

    def __init__(self, command: str) -> None:
        """Start the command as ssh does: with `exec` in the user's shell. Raises OSError."""
        near, far = socket.socketpair()
        super().__init__(fileno=near.detach())
        self.complaint = ""  # the end of its stderr, once it is closed
        self._process: subprocess.Popen[bytes] | None = None
        self._stderr = tempfile.TemporaryFile()  # noqa: SIM115  closed with the socket
        shell = os.environ.get("SHELL") or "/bin/sh"
        self._asking = ExitStack()  # until the host's first bytes, the command may ask for a passphrase or about a host key
        self._asking.enter_context(PROCESS.user.lend_terminal())
        with far:
            try:
                self._process = subprocess.Popen(
                    [shell, "-c", f"exec {command}"], stdin=far.fileno(), stdout=far.fileno(), stderr=self._stderr
                )
            except OSError:
                self._asking.close()
                self._stderr.close()
                super().close()
                raise

    def recv(self, size: int, flags: int = 0, /) -> bytes:
        data = super().recv(size, flags)
        self._asking.close()
        return data

    def close(self) -> None:
        self._asking.close()
        super().close()
        if self._process is None:
            return
        self._process.terminate()
        try:
            self._process.wait(_TERMINATE_TIMEOUT)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        with suppress(ValueError, OSError), self._stderr:  # the connection's thread closes it too
            self._stderr.seek(0)
            self.complaint = self._stderr.read()[-_TAIL:].decode(errors="replace").strip()
