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
_READ_ATTEMPTS = 3  # a table is no snapshot: it can skip a row while other sockets close
# The kernel prints addresses as words in this machine's byte order. The second is 127.0.0.1 in an IPv6 socket.
_LOOPBACK = "{:08X}".format(*struct.unpack("=I", b"\x7f\0\0\1"))
_MAPPED = "{:024X}".format(*struct.unpack("=I", b"\0\0\xff\xff")) + _LOOPBACK


def is_caller_current_user(peer: str, port: int) -> bool:
    """Return whether the gRPC `peer` is this user's open connection to `port`, or False if that cannot be determined."""
    match = re.fullmatch(r"ipv4:127\.0\.0\.1:(\d+)", peer)
    if not match:
        return False
    is_own = _is_own_socket_in_proc if sys.platform == "linux" else _is_socket_open_in_parent
    return is_own(int(match[1]), port)


def _is_own_socket_in_proc(source: int, port: int) -> bool:
    wanted = [[f"{host}:{source:04X}", f"{host}:{port:04X}", _ESTABLISHED] for host in (_LOOPBACK, _MAPPED)]
    owner = next((int(row[7]) for row in _read_tcp_table_rows() if row[1:4] in wanted), None)
    return owner == os.geteuid()


def _read_tcp_table_rows() -> Iterator[list[str]]:
    for table in _TABLES * _READ_ATTEMPTS:
        with suppress(OSError), table.open(encoding="ascii") as lines:
            yield from map(str.split, lines)


def _is_socket_open_in_parent(source: int, port: int) -> bool:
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
