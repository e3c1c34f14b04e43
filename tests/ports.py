"""Ports for servers that tests start, and ports where nobody is to listen."""

import os
import random
import socket
from collections import deque

# Below those that the kernel gives to outgoing connections (32768 on, ip_local_port_range) and those of the provider `local`.
RANGE = range(12000, 20000)
_recent = deque(maxlen=50)  # their servers may not listen yet


def free_port() -> int:
    """A port of the loopback that nobody has, and that no connection is given by chance before it is used."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    own = RANGE[worker % 8 :: 8]  # workers cannot see each other's recent ports
    # Not the shared generator: property tests seed it, and two workers would then choose alike.
    for port in random.SystemRandom().sample([port for port in own if port not in _recent], 100):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            _recent.append(port)
            return port
    raise AssertionError("of 100 ports, not one was free")
