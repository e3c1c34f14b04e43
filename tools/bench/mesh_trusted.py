"""TCP between pods on a trusted network, beside the bare link between their hosts."""

from __future__ import annotations

import statistics
from copy import copy

from tests.mesh.lab import Host, Lab, install
from tests.mesh.traffic import megabits
from tests.mesh.trusted import TRUSTED, await_direct, measure_way, plug_hosts

_LIMITS = ("1gbit", "10gbit")


def run(turns: int = 15) -> dict[str, object]:
    """Measure in short turns, so that the machine's load hits both sides alike."""
    install()
    with Lab() as lab:
        switch = lab.switch("switch")
        pods = plug_hosts(lab, switch, "a", "b")
        lab.up(trusted=TRUSTED)
        await_direct(*pods)
        assert measure_way(pods[0], pods[1].pod_ip) == "lan"
        hosts = [_without_pod(host) for host in pods]
        routed = _route_by_hand(*plug_hosts(lab, switch, "c", "d"))
        figures = {"routed": _compare(pods, routed, turns), "unlimited": _compare(pods, hosts, turns)}
        for limit in _LIMITS:
            switch(f"tc qdisc replace dev b root tbf rate {limit} burst 1mb latency 20ms")
            figures[limit] = _compare(pods, hosts, turns)
    return {"mesh-trusted": figures}


def _without_pod(host: Host) -> Host:
    """Return the host as its own pod, at its address on the link."""
    bare = copy(host)
    bare.pod, bare.pod_ip = host, host.node.machine.private_address
    return bare


def _route_by_hand(one: Host, other: Host) -> list[Host]:
    for host, peer in ((one, other), (other, one)):
        host(f"ip route add {peer.node.lease.pod_cidr} via {peer.node.machine.private_address}")
    return [one, other]


def _compare(ours: list[Host], reference: list[Host], turns: int) -> dict[str, float]:
    rates = [[megabits(client, server, seconds=0.5) for client, server in (ours, reference)] for _ in range(turns)]
    return {
        "ratio": round(statistics.median(own / other for own, other in rates), 2),
        "megabits": round(statistics.median(other for _, other in rates)),
    }
