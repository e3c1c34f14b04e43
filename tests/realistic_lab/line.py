"""The operator's line: the kernel limits and counts all that enters or leaves a container."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.realistic_lab.network import run

MBIT = 20
_LIMIT = ("root", "tbf", "rate", f"{MBIT}mbit", "burst", "128k", "latency", "200ms")


class Line:
    """Carries `MBIT` in each direction, shared by all connections."""

    def __init__(self, container: str) -> None:
        peer = run("docker", "exec", container, "cat", "/sys/class/net/eth0/iflink")
        self.device = socket.if_indextoname(int(peer))  # this machine's end of the container's cable
        pid = run("docker", "inspect", "--format={{.State.Pid}}", container)
        run("tc", "qdisc", "add", "dev", self.device, *_LIMIT)
        self._inside = ("nsenter", f"--target={pid}", "--net")
        run(*self._inside, "tc", "qdisc", "add", "dev", "eth0", *_LIMIT)

    @contextmanager
    def lift_download_limit(self) -> Iterator[None]:
        """Let the operator download at full speed during the block."""
        run("tc", "qdisc", "del", "dev", self.device, "root")
        try:
            yield
        finally:
            run("tc", "qdisc", "add", "dev", self.device, *_LIMIT)

    @contextmanager
    def lift_upload_limit(self) -> Iterator[None]:
        """Let the operator upload at full speed during the block."""
        run(*self._inside, "tc", "qdisc", "del", "dev", "eth0", "root")
        try:
            yield
        finally:
            run(*self._inside, "tc", "qdisc", "add", "dev", "eth0", *_LIMIT)

    def count_bytes(self) -> int:
        """Return the bytes so far, in both directions and with headers."""
        return sum(int(Path(f"/sys/class/net/{self.device}/statistics/{way}_bytes").read_text()) for way in ("rx", "tx"))

    def cut(self) -> None:
        """Lose all packets. No connection is closed."""
        run("ip", "link", "set", self.device, "down")

    def connect(self) -> None:
        """End a cut."""
        run("ip", "link", "set", self.device, "up")
