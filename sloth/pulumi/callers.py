"""Asks the operating system whether a connection on loopback comes from this user."""

from __future__ import annotations

import os
import re
import struct
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

_TABLES = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
_ESTABLISHED = "01"  # a closed connection is listed as root's
_READINGS = 3  # a table is no snapshot: it can skip a row while other sockets close
# The kernel prints addresses as words in this machine's byte order. The second is 127.0.0.1 in an IPv6 socket.
_LOOPBACK = "{:08X}".format(*struct.unpack("=I", b"\x7f\0\0\1"))
_MAPPED = "{:024X}".format(*struct.unpack("=I", b"\0\0\xff\xff")) + _LOOPBACK


def is_own_caller(peer: str, port: int) -> bool:
    """Return whether the gRPC `peer` is this user's open connection to `port`, or False if that cannot be determined."""
    match = re.fullmatch(r"ipv4:127\.0\.0\.1:(\d+)", peer)
    if not match:
        return False
    is_own = _is_in_tables if sys.platform == "linux" else _is_open_in_parent
    return is_own(int(match[1]), port)


def _is_in_tables(source: int, port: int) -> bool:
    wanted = [[f"{host}:{source:04X}", f"{host}:{port:04X}", _ESTABLISHED] for host in (_LOOPBACK, _MAPPED)]
    owner = next((int(row[7]) for row in _read_rows() if row[1:4] in wanted), None)
    return owner == os.geteuid()


def _read_rows() -> Iterator[list[str]]:
    for table in _TABLES * _READINGS:
        with suppress(OSError), table.open(encoding="ascii") as lines:
            yield from map(str.split, lines)


def _is_open_in_parent(source: int, port: int) -> bool:
    """Return whether the parent process (Pulumi) has this connection open, according to lsof, which macOS includes.

    Searching all processes would take too long.
    """
    command = ["lsof", "-nPbw", "-Fn", "-a", f"-p{os.getppid()}", f"-u{os.geteuid()}", f"-iTCP:{source}"]
    path = {"PATH": "/usr/sbin:/usr/bin:/usr/local/sbin"}
    try:
        done = subprocess.run(command, env=path, stdin=subprocess.DEVNULL, capture_output=True, timeout=60, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return False
    return b"n127.0.0.1:%d->127.0.0.1:%d" % (source, port) in done.stdout.splitlines()
