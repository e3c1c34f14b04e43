"""The network of the guests: a bridge in a namespace that has no route out."""

from __future__ import annotations

import ctypes
import os
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

BRIDGE = "br0"
GATEWAY = "198.51.100.1"  # this process; it forwards nothing
_CLONE_NEWNET = 0x40000000


@contextmanager
def isolate() -> Iterator[None]:
    """Move this thread, and so every program that it starts, into a new network namespace.

    The namespace has no name: the kernel removes it, with its interfaces, when its last process ends.
    """
    libc = ctypes.CDLL(None, use_errno=True)  # os.unshare needs Python 3.12
    with Path("/proc/thread-self/ns/net").open("rb") as outside:
        _check(libc.unshare(_CLONE_NEWNET))
        try:
            ip("link set lo up", f"link add {BRIDGE} up type bridge", f"address add {GATEWAY}/24 dev {BRIDGE}")
            yield
        finally:
            _check(libc.setns(outside.fileno(), _CLONE_NEWNET))


def ip(*commands: str, pid: str = "") -> None:
    """Run commands of `ip`, here or in the network namespace of that process."""
    enter = ["nsenter", "--target", pid, "--net"] if pid else []
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def plug(pid: str, address: str) -> None:
    """Connect the network namespace of that process, which has no `eth0`, to the bridge."""
    ip(f"link add veth{pid} up master {BRIDGE} type veth peer name eth0 netns {pid}")
    ip(f"address add {address}/24 dev eth0", "link set eth0 up", f"route add default via {GATEWAY}", pid=pid)


@contextmanager
def serve(folder: Path) -> Iterator[str]:
    """Serve the files of a folder to the guests; yields its URL."""
    with ThreadingHTTPServer((GATEWAY, 0), partial(_QuietHandler, directory=str(folder))) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://{GATEWAY}:{server.server_port}"
        finally:
            server.shutdown()


class _QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass


def _check(result: int) -> None:
    if result:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
