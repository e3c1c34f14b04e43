"""Keeps the real providers away from the real clouds."""

import ctypes
import os
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

NET = Path("/proc/thread-self/net")
_CLONE_NEWNET = 0x40000000


class RouteOut(Exception):
    """A provider could reach more than loopback from here."""


def require_no_route() -> None:
    """Refuse unless loopback is all that the calling thread's network namespace can reach."""
    devices = {line.split()[0] for line in (NET / "route").read_text().splitlines()[1:]}
    ipv6 = NET / "ipv6_route"
    if ipv6.exists():
        devices |= {line.split()[-1] for line in ipv6.read_text().splitlines()}
    if others := sorted(devices - {"lo"}):
        raise RouteOut(f"this network namespace has a route through {', '.join(others)}; run: make test SUITES=providers")


@contextmanager
def loopback_only() -> Iterator[Callable]:
    """Yield `call(function, *args)`, which runs a function in a new network namespace. Needs root.

    A namespace belongs to a thread. The sockets, threads and processes that the function creates stay in it.
    """
    with ThreadPoolExecutor(1, initializer=_unshare) as thread:
        yield lambda function, *args: thread.submit(function, *args).result()


def _unshare() -> None:
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNET):  # os.unshare needs Python 3.12
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
