"""Implements the protocol of exec and attach without I/O: it yields the output in pieces, and finally an exit code.

Sources: kubernetes: apimachinery, pkg/util/remotecommand/constants.go (channels, versions of the protocol, causes of the status);
KEP-4006 (v5: a message to channel 255 closes the channel that it names).
"""

from __future__ import annotations

import json
from typing import Any

from sloth.errors import ConnectError, KubernetesError
from sloth.kube.streams.websocket_channels import Channels, Piece

STDIN, STDOUT, STDERR, STATUS, RESIZE, CLOSE = 0, 1, 2, 3, 4, 255
V5, V4 = "v5.channel.k8s.io", "v4.channel.k8s.io"
PROTOCOLS = (V5, V4)
_MAX_STATUS_BYTES = 64 * 1024  # bytes of a status that are looked at
_NO_PROGRAM = ("executable file not found", "no such file or directory")


class ExecProtocol:
    """The client side of an exec or attach. `outgoing` holds the bytes to send. Once `over` is true, the exit code is known."""

    def __init__(self, protocol: str, what: str) -> None:
        self.channels = Channels()
        self.outgoing = self.channels.outgoing
        self.what = what
        self.half_close = protocol == V5
        self._status = bytearray()
        self._stdin_open = True

    @property
    def over(self) -> bool:
        """Whether no more output comes."""
        return self.channels.over

    def feed(self, data: bytes) -> list[Piece]:
        """Parse received bytes and return the pieces of stdout and stderr. Empty `data` means that the connection has ended."""
        pieces = []
        for piece in self.channels.feed(data):
            if piece.channel == STATUS:
                self._status += piece.data[: max(0, _MAX_STATUS_BYTES - len(self._status))]
            elif piece.channel in (STDOUT, STDERR) and piece.data:
                pieces.append(piece)
        return pieces

    def stdin(self, data: bytes) -> None:
        """Queue input for the command. Input is dropped after stdin was closed."""
        if data and self._stdin_open and not self.over:
            self.channels.send(STDIN, data)

    def check_can_close_stdin(self) -> None:
        """Raise KubernetesError if the server's protocol version does not support closing stdin."""
        if not self.half_close:
            raise KubernetesError(
                "kube/no-end-of-input",
                f"{self.what}: this cluster does not support closing stdin",
                detail="the API server supports version 4 of the protocol; closing stdin needs version 5",
                hint="use Kubernetes 1.30 or newer, or a command that does not wait for the end of stdin",
            )

    def close_stdin(self) -> None:
        """Queue the message that closes stdin, if the server supports that message."""
        if self._stdin_open and self.half_close:
            self.channels.send(CLOSE, bytes((STDIN,)))
        self._stdin_open = False

    def resize(self, columns: int, rows: int) -> None:
        """Queue a new size of the terminal."""
        if not self.over:
            self.channels.send(RESIZE, json.dumps({"Width": columns, "Height": rows}).encode())

    def close(self) -> None:
        """Queue the closing of the connection. The command may keep running."""
        self.channels.close()

    def code(self) -> int:
        """Return the exit code. Raises KubernetesError (the command never ran), ConnectError (its outcome is unknown)."""
        status = _parse_status(bytes(self._status))
        if not status:
            raise ConnectError(
                "kube/stream-cut",
                f"{self.what}: the connection was lost before the command ended",
                detail=self.channels.reason or "the server sent no exit status",
                hint="run it again; `sloth status` says whether the node is well",
            )
        if status.get("status") == "Success":
            return 0
        code = _find_exit_code(status)
        if code is None:
            raise build_start_error(self.what, str(status.get("message") or status.get("reason") or "no reason was given"))
        return code


def build_start_error(what: str, why: str) -> KubernetesError:
    """The failure of a command that could not be started."""
    if any(text in why for text in _NO_PROGRAM):
        return KubernetesError(
            "kube/no-program",
            f"{what}: the container has no such program",
            detail=why,
            hint="name a program that its image has; many images have no shell",
        )
    return KubernetesError(
        "kube/exec-failed",
        f"{what}: the command could not be run",
        detail=why,
        hint="fill in `sloth kube get pod NAME --output yaml`",
    )


def _parse_status(text: bytes) -> dict[str, Any]:
    try:
        found = json.loads(text)
    except (ValueError, RecursionError):
        return {}
    return found if isinstance(found, dict) and isinstance(found.get("status"), str) else {}


def _find_exit_code(status: dict[str, Any]) -> int | None:
    """Return the non-zero exit code that a Status object reports, or None."""
    details = status.get("details")
    causes = details.get("causes") if isinstance(details, dict) else None
    for cause in causes if isinstance(causes, list) else ():
        if isinstance(cause, dict) and cause.get("reason") == "ExitCode":
            text = str(cause.get("message", ""))
            return int(text) if text.isascii() and text.isdigit() and len(text) < 10 else None
    return None
