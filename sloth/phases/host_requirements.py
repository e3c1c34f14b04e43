"""Checks a node's facts against the requirements that apply to every node. All functions are pure.

`hosts/preflight.py` has the additional checks for hosts that have not joined, and warns about facts that could not be read.
"""

from __future__ import annotations

from collections.abc import Iterator

from sloth.certificates.check_node_clocks import check_clock
from sloth.errors import ConnectError, SlothError, StepError
from sloth.model.architecture import ARCHITECTURES
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.detect_nftables_bypass import OWN_POLICIES, may_bypass_nftables
from sloth.model.host_requirements import MIN_FREE_DISK, OLDEST_SYSTEMS, SUPPORTED_SYSTEMS, HostNeeds
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.node_setup.install_pod_dns_relay import RELAY_PORT

# TCP ports that Kubernetes listens on (kubernetes.io, "Ports and Protocols"), and those of the API balancer and the DNS relay.
_COMMON_PORTS = (6444, RELAY_PORT, 10248, 10249, 10250, 10256)
PORTS = {"worker": _COMMON_PORTS, "control-plane": (2379, 2380, 2381, 6443, *_COMMON_PORTS, 10257, 10259)}
# Processes that may already listen on those ports, because an interrupted run of sloth can leave them running. The names are as
# `ss` shows them, with at most 15 characters.
_OWN_PROCESSES = {
    "etcd", "haproxy", "kube-apiserver", "kube-controller", "kube-proxy", "kube-scheduler", "kubelet", "wireguard-go",
    "k3s", "k3s-server", "k3s-agent", "rke2", "containerd", "pod-dns",
}  # fmt: skip
# For each host firewall: the command that opens a port, the command that trusts an interface, and any command that activates the
# changes.
_FIREWALL_COMMANDS = {
    "ufw": ("ufw allow {}", "ufw allow in on {}"),
    "firewalld": (
        "firewall-cmd --permanent --add-port={}",
        "firewall-cmd --permanent --zone=trusted --add-interface={}",
        "firewall-cmd --reload",
    ),
}
FILTER_REMOVAL = "`sloth up` removes the early filter from"


def list_required_ports(node: Node, needs: HostNeeds) -> list[int]:
    """List the TCP ports that must be free on a node."""
    of_role = needs.control_plane_ports if node.is_control_plane else ()
    return sorted({*PORTS[node.role], *needs.ports, *of_role})


def list_host_problems(node: Node, facts: Facts) -> list[SlothError]:
    """List the reasons why sloth cannot work on this host.

    A node that has joined needs only root access. Its other problems must not stop work on the cluster, especially a repair.
    Operations that need disk space or a correct clock therefore check the affected nodes themselves.
    """
    return [*_check_root_access(node, facts), *([] if _is_member(facts) else _list_unmet_requirements(node, facts))]


def list_member_warnings(node: Node, facts: Facts) -> list[str]:
    """Describe the requirements that a joined node no longer meets."""
    return [problem.summary for problem in _list_unmet_requirements(node, facts)] if _is_member(facts) else []


def _is_member(facts: Facts) -> bool:
    return facts.get("kube.state") == "joined"


def _list_unmet_requirements(node: Node, facts: Facts) -> list[SlothError]:
    return [problem for rule in _RULES for problem in rule(node, facts)]


def list_firewall_warnings(cluster: Cluster) -> list[str]:
    """Return warnings about which outside traffic can reach pods and Services, for hosts whose rules are about to change."""
    published = "host ports (such as Traefik's 80 and 443), NodePorts and load balancers pass the host's firewall"
    limits = {
        "dropped": "other traffic from outside the cluster to pods and ClusterIPs is dropped after `sloth up`",
        "firewalld": "traffic from outside the cluster to ClusterIPs is dropped after `sloth up`, also from trusted zones",
    }
    exception = ", unless the pod network delivers it with eBPF" if may_bypass_nftables(cluster.spec) else ""
    warnings = []
    for firewall, limit in limits.items():
        names = [name for name, facts in cluster.facts.items() if facts.get("forwarding") == firewall]
        if names:
            warnings.append(f"{', '.join(names)}: {published}; {limit}{exception}")
    if names := [name for name, facts in cluster.facts.items() if facts.get("unfiltered") and not facts.get("forwarding")]:
        kept = "host ports, NodePorts and load balancers stay open"
        warnings.append(f"{', '.join(names)}: {kept}; {limits['dropped']}{exception}")
    if names := [name for name, facts in cluster.facts.items() if facts.get("early_filter")]:
        warnings.append(
            f"{FILTER_REMOVAL} {', '.join(names)}, so machines in the same network can then reach pods "
            f"past the firewall; keep them out with {OWN_POLICIES}"
        )
    return warnings


def _check_root_access(node: Node, facts: Facts) -> Iterator[SlothError]:
    if facts.get("user", "0") != "0":
        yield ConnectError(
            "node/not-root",
            f"{node.name}: commands run as user {facts.get('user')}, not as root",
            where=node.name,
            hint=f"give {node.machine.user} sudo to root on {node.name}, or set user: root",
        )


def _check_operating_system(node: Node, facts: Facts) -> Iterator[SlothError]:
    system, _, version = facts.get("os").partition(" ")
    if not system:
        return
    number = float(version) if version.replace(".", "", 1).isdigit() else float("inf")  # Debian testing has no version number
    if system in OLDEST_SYSTEMS and number >= OLDEST_SYSTEMS[system] and facts.get("arch", "amd64") in ARCHITECTURES:
        return
    yield StepError(
        "node/unsupported-system",
        f"{node.name}: {system} {version or '(no version)'} on {facts.get('arch')} is not supported",
        where=node.name,
        hint=f"use {SUPPORTED_SYSTEMS}, on amd64 or arm64",
    )


def _check_free_disk_space(node: Node, facts: Facts) -> Iterator[SlothError]:
    free = _read_integer_fact(facts, "disk_free")
    if free is not None and free < MIN_FREE_DISK:
        yield StepError(
            "node/disk-full",
            f"{node.name}: only {free} MiB free on /var; {MIN_FREE_DISK} needed",
            where=node.name,
            hint=f"sloth ssh {node.name} -- du -xhd2 /var",
        )


def _check_wireguard(node: Node, facts: Facts) -> Iterator[SlothError]:
    if facts.get("wireguard") == "none":
        yield StepError(
            "node/no-wireguard",
            f"{node.name}: the kernel has neither WireGuard nor /dev/net/tun for wireguard-go",
            where=node.name,
            hint="use the system's standard kernel; in a container, pass /dev/net/tun",
        )


def _check_firewall(node: Node, facts: Facts) -> Iterator[SlothError]:
    name = next((name for name in _FIREWALL_COMMANDS if facts.get(f"firewall.{name}")), "")
    if not name or _is_member(facts):  # a joined node already works with its firewall rules
        return
    shut = facts.get(f"firewall.{name}").split()
    port, interface, *end = _FIREWALL_COMMANDS[name]
    sudo = "" if node.machine.user == "root" else "sudo "
    commands = [*((port if "/" in word else interface).format(word) for word in shut), *end]
    yield StepError(
        "node/firewall",
        f"{node.name}: {name} blocks {', '.join(shut)}, which the cluster needs",
        detail="nodes communicate over the mesh (UDP and its interface), pods over cni0; kubectl also needs TCP 6443",
        where=node.name,
        hint=f"sloth ssh {node.name} -- '{' && '.join(sudo + command for command in commands)}'",
    )


def _check_free_ports(node: Node, facts: Facts) -> Iterator[SlothError]:
    if _is_member(facts):
        return
    seen = {key.removeprefix("port."): who for key, who in facts.values.items() if key.startswith("port.")}
    own = _OWN_PROCESSES if not node.machine.existing or facts.get("host.prepared") else ()
    taken = {port: who for port, who in seen.items() if who and who not in own}
    if taken:
        listed = ", ".join(f"{port} by {taken[port]}" for port in sorted(taken, key=int))
        yield StepError(
            "node/port-taken",
            f"{node.name}: ports that the cluster needs are in use: {listed}",
            detail="the mesh can use another port: spec.mesh.port" if facts.get("udp_port") in taken else "",
            where=node.name,
            hint=f"sloth ssh {node.name} -- ss -ltunp",
        )


def _read_integer_fact(facts: Facts, key: str) -> int | None:
    value = facts.get(key)
    return int(value) if value.isdigit() else None


_RULES = (_check_operating_system, check_clock, _check_free_disk_space, _check_wireguard, _check_firewall, _check_free_ports)
