"""Hosts on a trusted network, and the way that their pods' packets take."""

from __future__ import annotations

from itertools import permutations

from sloth.mesh.trusted_network_tunnel_bypass import SCRIPT
from tests.mesh.lab import Host, Lab, until

TRUSTED = ("192.168.77.0/24",)
# As the CNI plugin `bridge` leaves it.
_BRIDGE = """ip address flush dev cni0; ip link set cni0 down; ip link set cni0 name veth0
ip link add cni0 type bridge; ip link set veth0 master cni0 up; ip address add {gateway}/24 dev cni0; ip link set cni0 up"""
_PINGS, _SIZE = 100, 1400


def plug_hosts(lab: Lab, switch: Host, *names: str) -> list[Host]:
    """Add nodes with a strict rp_filter, a public link, and eth1 on the trusted network."""
    hosts = []
    for name in names:
        number = 11 + len(lab.members)
        address = f"192.168.77.{number}"
        host = lab.member(lab.host(name).public(number).plug(switch, address), existing=True, private_address=address)
        host(_BRIDGE.format(gateway=host.pod_ip.removesuffix("2") + "1"))
        host("for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 1 >$file; done")
        hosts.append(host)
    return hosts


def is_direct(host: Host, peer: Host) -> bool:
    return f"mesh.lan.{peer.name}=direct" in host(f"{SCRIPT} state")


def await_direct(*hosts: Host) -> None:
    until(lambda: all(is_direct(*pair) for pair in permutations(hosts, 2)))


def count_tunnel_bytes(host: Host) -> list[int]:
    """Return what its tunnel has sent and received."""
    return [int(line) for line in host("cd /sys/class/net/sloth0/statistics; cat tx_bytes rx_bytes").split()]


def measure_way(host: Host, address: str, sender: Host | None = None) -> str:
    """Ping from its pod, and tell by the tunnel's counters: `lan`, `tunnel`, `mixed` or `lost`."""
    before = count_tunnel_bytes(host)
    code, _ = (sender or host.pod).run(["ping", "-nq", "-i0.002", f"-c{_PINGS}", "-w5", f"-s{_SIZE - 28}", address], b"")
    shares = [(now - then) / (_PINGS * _SIZE) for then, now in zip(before, count_tunnel_bytes(host), strict=True)]
    if code:
        return "lost"
    if max(shares) < 0.5:
        return "lan"
    return "tunnel" if min(shares) >= 1 else "mixed"
