"""Traffic between the lab's pods, and what became of it."""

from __future__ import annotations

import subprocess
from dataclasses import dataclass
from pathlib import Path
from shlex import join

from sloth.model.timeout_factor import stretched
from tests.mesh.lab import PATIENCE, Host, until

RATE = 20  # pings a second
_PROBES = Path(__file__).with_name("probes.py").read_text()


def _start(host: Host, *words: object) -> subprocess.Popen:
    process = host.start(join(["exec", "python3", "-S", "-c", _PROBES, *map(str, words)]))
    assert process.stdout.readline() == "ready\n", f"{host.name}: {words}"
    return process


def _finish(process: subprocess.Popen) -> list[float]:
    print(file=process.stdin, flush=True)
    return [float(word) for word in process.stdout.readline().split()]


def _connect(client: Host, server: Host, pause: float, patience: float = PATIENCE) -> subprocess.Popen:
    if not server.pod("ss -Hltn"):
        _start(server.pod, "serve")
    return _start(client.pod, "send", server.pod_ip, pause, stretched(patience))


@dataclass(frozen=True)
class Loss:
    sent: int  # pings
    lost: int
    silence: float  # seconds, the longest


class Traffic:
    """Steady pings and one TCP connection from the pod of one node to that of another.

    They begin when the pair talks, or `at_once`.
    """

    def __init__(self, client: Host, server: Host, rate: int = RATE, *, at_once: bool = False) -> None:
        self._sleep = client.lab.sleep
        self._talk = lambda: client.pod.answers(server.pod_ip)
        if not at_once:
            until(self._talk)
        self._pings = _start(client.pod, "ping", server.pod_ip, rate)
        self._tcp = _connect(client, server, 0.2)
        self._sleep(0.5)

    def end(self) -> Loss:
        """Asserts that the pair heals, and that every byte of the connection has arrived."""
        until(self._talk)
        self._sleep(0.5)
        sent, lost, silence = _finish(self._pings)
        tcp = _finish(self._tcp)
        assert tcp and tcp[0] == tcp[1], "the TCP connection did not survive"
        return Loss(int(sent), int(lost), silence)


def megabits(client: Host, server: Host, seconds: float = 0, patience: float = PATIENCE) -> float:
    """The rate of TCP between their pods; 0 if it stood still for `patience` seconds."""
    process = _connect(client, server, 0, patience)
    client.lab.sleep(seconds)
    said = _finish(process)
    return said[1] * 8e-6 / said[2] if said else 0.0


def delay(host: Host, seconds: float) -> None:
    """Delay all that a public host sends."""
    router, name = host.lab.router, f"{host.name}-slow"
    _start(router, "delay", name, seconds)
    table = 1000 + int(host.address.rpartition(".")[2])
    router(f"ip link set {name} up; ip route add default dev {name} table {table}; ip rule add iif {host.name} table {table}")
