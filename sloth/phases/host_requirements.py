"""Checks a host's facts against the requirements. Pure functions. Unknown facts are ignored."""

from __future__ import annotations

from collections.abc import Iterator

from sloth.errors import ConnectError, SlothError, StepError
from sloth.model.architecture import ARCHITECTURES
from sloth.model.facts import Facts
from sloth.model.node import Node

CLOCK_LIMIT = 30.0  # seconds; certificates and tokens of a new cluster are valid from "now" on
DISK_LIMIT = 2048  # MiB free on /var: images, container layers and logs
SYSTEMS = {"debian": 12.0, "ubuntu": 22.04}  # the oldest version of each
LEAST_CPUS = 2  # control plane; kubeadm's check NumCPU
LEAST_MEMORY = 1700  # MiB, control plane; kubeadm's check Mem
# TCP ports that Kubernetes listens on (kubernetes.io, "Ports and Protocols"), kube-proxy's and the local API balancer's.
_EVERY = (6444, 10249, 10250, 10256)
PORTS = {"worker": _EVERY, "control-plane": (2379, 2380, 6443, *_EVERY, 10257, 10259)}
# Who may hold them: what a run that was cut off has left behind. Names as `ss` shows them, at most 15 characters.
_OWN = {
    "etcd", "haproxy", "kube-apiserver", "kube-controller", "kube-proxy", "kube-scheduler", "kubelet", "wireguard-go",
    "k3s", "k3s-server", "k3s-agent", "rke2",
}  # fmt: skip
# Firewalls of hosts -> what lets in a port, and an interface; then what makes it count.
_OPENING = {
    "ufw": ("ufw allow {}", "ufw allow in on {}"),
    "firewalld": (
        "firewall-cmd --permanent --add-port={}",
        "firewall-cmd --permanent --zone=trusted --add-interface={}",
        "firewall-cmd --reload",
    ),
}


def problems(node: Node, facts: Facts) -> list[SlothError]:
    """All problems, each with cause and solution."""
    return [problem for rule in _RULES for problem in rule(node, facts)]


def _root(node: Node, facts: Facts) -> Iterator[SlothError]:
    if facts.get("user", "0") != "0":
        yield ConnectError(
            "node/not-root",
            f"{node.name}: commands run as user {facts.get('user')}, not as root",
            where=node.name,
            hint=f"give {node.machine.user} passwordless sudo on {node.name}, or set user: root",
        )


def _system(node: Node, facts: Facts) -> Iterator[SlothError]:
    system, _, version = facts.get("os").partition(" ")
    if not system:
        return
    number = float(version) if version.replace(".", "", 1).isdigit() else float("inf")  # testing has no number
    if system in SYSTEMS and number >= SYSTEMS[system] and facts.get("arch", "amd64") in ARCHITECTURES:
        return
    yield StepError(
        "node/unsupported-system",
        f"{node.name}: {system} {version or '(no version)'} on {facts.get('arch')} is not supported",
        where=node.name,
        hint="use Debian 12 or Ubuntu 22.04, or newer, on amd64 or arm64",
    )


def _clock(node: Node, facts: Facts) -> Iterator[SlothError]:
    offset = facts.clock_offset
    if abs(offset) > CLOCK_LIMIT:
        yield StepError(
            "node/clock-skew",
            f"{node.name}: its clock is {abs(offset):.0f} s {'ahead of' if offset > 0 else 'behind'} this machine's",
            detail=f"the limit is {CLOCK_LIMIT:.0f} s, because certificates would be invalid",
            where=node.name,
            hint=f"sloth ssh {node.name} -- timedatectl set-ntp true",
        )


def _disk(node: Node, facts: Facts) -> Iterator[SlothError]:
    free = _number(facts, "disk_free")
    if free is not None and free < DISK_LIMIT:
        yield StepError(
            "node/disk-full",
            f"{node.name}: only {free} MiB free on /var; {DISK_LIMIT} needed",
            where=node.name,
            hint=f"sloth ssh {node.name} -- du -xhd2 /var",
        )


def _size(node: Node, facts: Facts) -> Iterator[SlothError]:
    if not node.is_control_plane:
        return
    wanted = (("cpus", LEAST_CPUS, "CPUs", "NumCPU"), ("memory", LEAST_MEMORY, "MiB of memory", "Mem"))
    for key, least, unit, name in wanted:
        have = _number(facts, key)
        if have is not None and have < least and name not in node.machine.profile.ignore_preflight:
            yield StepError(
                "node/too-small",
                f"{node.name}: {have} {unit}; a control-plane node needs {least}",
                where=node.name,
                hint="use a larger machine for the control plane",
            )


def _wireguard(node: Node, facts: Facts) -> Iterator[SlothError]:
    if facts.get("wireguard") == "none":
        yield StepError(
            "node/no-wireguard",
            f"{node.name}: the kernel has neither WireGuard nor /dev/net/tun for wireguard-go",
            where=node.name,
            hint="use the system's standard kernel; in a container, pass /dev/net/tun",
        )


def _firewall(node: Node, facts: Facts) -> Iterator[SlothError]:
    name = next((name for name in _OPENING if facts.get(f"firewall.{name}")), "")
    if not name or facts.get("kube.state") == "joined":  # a member works, by whatever rules
        return
    shut = facts.get(f"firewall.{name}").split()
    port, interface, *end = _OPENING[name]
    sudo = "" if node.machine.user == "root" else "sudo "
    commands = [*((port if "/" in word else interface).format(word) for word in shut), *end]
    yield StepError(
        "node/firewall",
        f"{node.name}: {name} blocks {', '.join(shut)}, which the cluster needs",
        detail="nodes communicate over the mesh (UDP and its interface), pods over cni0; kubectl also needs TCP 6443",
        where=node.name,
        hint=f"sloth ssh {node.name} -- '{' && '.join(sudo + command for command in commands)}'",
    )


def _ports(node: Node, facts: Facts) -> Iterator[SlothError]:
    if facts.get("kube.state") == "joined":
        return
    seen = {key.removeprefix("port."): who for key, who in facts.values.items() if key.startswith("port.")}
    own = _OWN if not node.machine.existing or facts.get("host.prepared") else ()
    taken = {port: who for port, who in seen.items() if who and who not in own}
    if taken:
        listed = ", ".join(f"{port} by {taken[port]}" for port in sorted(taken, key=int))
        yield StepError(
            "node/port-taken",
            f"{node.name}: ports that the cluster needs are in use: {listed}",
            detail="the mesh can use another port: spec.mesh.port"
            if any(int(port) not in PORTS[node.role] for port in taken)
            else "",
            where=node.name,
            hint=f"sloth ssh {node.name} -- ss -ltunp",
        )


def _number(facts: Facts, key: str) -> int | None:
    value = facts.get(key)
    return int(value) if value.isdigit() else None


_RULES = (_root, _system, _clock, _disk, _size, _wireguard, _firewall, _ports)
