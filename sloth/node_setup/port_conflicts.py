"""Detects programs on ports that a control-plane node needs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from sloth.errors import KubernetesError
from sloth.model.node import Node

# kubernetes.io, "Ports and Protocols".
CONTROL_PLANE_PORTS: Mapping[int, str] = {
    6443: "the API server",
    2379: "etcd",
    2380: "etcd",
    10250: "the kubelet",
    10257: "the controller",
    10259: "the scheduler",
}
# From `LISTEN 0 128 *:6443 *:* users:(("nginx",pid=12,fd=3))` to `port 6443 nginx 12`.
_PARSE_LISTENER = 'sed -nE \'s/^([^ ]+ +){3}[^ ]*:([0-9]+) .*users:\\(\\("([^"]+)",pid=([0-9]+).*/port \\2 \\3 \\4/p\''


def listeners(ports: Iterable[int], *, own_address: str = "") -> str:
    """Shell text that prints `port NUMBER PROGRAM PID` for each used port, except at `own_address`."""
    wanted = " or ".join(f"sport = :{port}" for port in ports)
    foreign = f" | grep -vF ' {own_address}:'" if own_address else ""
    return f"ss -Hltnp '( {wanted} )'{foreign} | {_PARSE_LISTENER}"


def taken_port(node: Node, lines: Iterable[str], ports: Mapping[int, str] = CONTROL_PLANE_PORTS) -> KubernetesError | None:
    """Return the error for the first port in use by another program, or None. `lines` have the form `port NUMBER PROGRAM PID`."""
    for line in lines:
        if line.startswith("port "):
            _, port, rest = line.split(" ", 2)
            program, _, pid = rest.rpartition(" ")
            return KubernetesError(
                "kubernetes/port-taken",
                f"port {port} on {node.name}, needed by {ports[int(port)]}, is in use by {program} (process {pid})",
                detail=line,
                where=node.name,
                hint=f"sloth ssh {node.name} -- systemctl status {pid}",
            )
    return None
