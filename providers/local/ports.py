"""Finds free ports on 127.0.0.1 for containers. A container keeps its ports permanently, even while stopped."""

from __future__ import annotations

import errno
import socket
import zlib
from collections.abc import Collection, Iterator

from sloth.api import MachinesError

# Below the range from which Linux and macOS take ports for outgoing connections, so that none is lost to one.
FIRST_PORT, PORT_COUNT = 20000, 12000


def free_ports(name: str, taken: Collection[int]) -> Iterator[int]:
    """Free ports, starting at a position derived from `name`.

    Raises MachinesError if there are none.
    """
    start = zlib.crc32(name.encode()) % PORT_COUNT
    for index in range(PORT_COUNT):
        port = FIRST_PORT + (start + index) % PORT_COUNT
        if port not in taken and not is_in_use("127.0.0.1", port):
            yield port
    raise MachinesError(
        "local/no-port",
        f"no free port between {FIRST_PORT} and {FIRST_PORT + PORT_COUNT} on 127.0.0.1",
        hint="list the used ports: ss -ltn",
    )


def is_in_use(address: str, port: int, protocol: str = "tcp") -> bool:
    """Return whether a program uses the port.

    A port below 1024 that this user cannot bind counts as free, as Docker can bind it.
    """
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM) as probe:
        if protocol == "tcp":  # with UDP, the option would share the port with its owner
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((address, port))
        except OSError as error:
            return error.errno == errno.EADDRINUSE
    return False
