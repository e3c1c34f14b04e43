"""Publishes the local ports that the spec lists in the provider's `ports`, through a single forwarding container.

HAProxy forwards TCP to all nodes. HAProxy does not support UDP, so the kernel forwards UDP to the first node. The node containers
publish none of these ports, so the ports can change without recreating a node.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import astuple, dataclass
from importlib.resources import files
from ipaddress import IPv4Address
from string import Template
from typing import Any

from sloth.api import ClusterSpec, ConfigError, MachinesError

from . import labels
from .docker import Docker
from .labels import Container, container_name
from .network import ensure, network_name
from .ports import free_ports, is_in_use
from .seed import build_tar_archive

NAME = "ports"
_HOST = 4  # its address on the cluster's network
_LOOPBACK, _EVERY_ADDRESS = "127.0.0.1", "0.0.0.0"  # noqa: S104  only compared
_NUMBER = {"type": "integer", "minimum": 1, "maximum": 65535}
SCHEMA: Mapping[str, Any] = {
    "type": "array",
    "description": "Ports of this machine that lead to the local nodes.",
    "examples": [[{"hostPort": 8080, "nodePort": 80}]],
    "items": {
        "type": "object",
        "additionalProperties": False,
        "required": ["hostPort", "nodePort"],
        "properties": {
            "hostPort": {**_NUMBER, "description": "Port on this machine.", "examples": [8080]},
            "nodePort": {
                **_NUMBER,
                "description": "Port of the nodes: 80 or 443 of the Ingress controller, a Service's NodePort, a pod's hostPort.",
                "examples": [80],
            },
            "protocol": {"enum": ["tcp", "udp"], "description": "Without it, `tcp`.", "examples": ["udp"]},
            "listenAddress": {
                "type": "string",
                "format": "ipv4",
                "x-rule": "an IPv4 address such as 127.0.0.1",
                "description": "Address of this machine. 0.0.0.0 opens the port to its networks.",
                "default": _LOOPBACK,
                "examples": [_EVERY_ADDRESS],
            },
        },
    },
}


@dataclass(frozen=True, order=True)
class Port:
    """One entry of `ports`."""

    host_port: int
    address: str
    node_port: int
    protocol: str = "tcp"

    def __str__(self) -> str:
        return f"{self.address}:{self.host_port} -> {self.target}"

    @property
    def target(self) -> str:
        """The nodes' port as Docker writes it: `80`, `53/udp`."""
        return str(self.node_port) if self.protocol == "tcp" else f"{self.node_port}/{self.protocol}"

    @property
    def socket(self) -> tuple[int, str]:
        return self.host_port, self.protocol

    @property
    def row(self) -> tuple[Any, ...]:
        """The port's fields for labels and digests. TCP is omitted, so that existing containers do not look outdated."""
        return astuple(self)[:3] if self.protocol == "tcp" else astuple(self)

    @property
    def endpoint(self) -> str:
        """`host:port` for programs of this machine."""
        return f"{_LOOPBACK if self.address == _EVERY_ADDRESS else self.address}:{self.host_port}"

    def collides_with(self, other: Port) -> bool:
        addresses = {self.address, other.address}
        return self.socket == other.socket and (len(addresses) == 1 or _EVERY_ADDRESS in addresses)


def parse_spec_ports(spec: ClusterSpec) -> list[Port]:
    entries = spec.providers.get("local", {}).get("ports", ())
    return [
        Port(each["hostPort"], each.get("listenAddress", _LOOPBACK), each["nodePort"], each.get("protocol", "tcp"))
        for each in entries
    ]


def check(spec: ClusterSpec) -> Iterator[ConfigError]:
    """Reject a host port that is listed twice, and `ports` without a local control plane.

    The control plane's provider publishes the ports together with the API's address.
    """
    ports = parse_spec_ports(spec)
    if ports and any(pool.role == "control-plane" and pool.provider != "local" for pool in spec.pools):
        yield ConfigError(
            "local/ports-option",
            "ports of this machine need a control plane of local nodes",
            where="spec.providers.local.ports",
            hint="remove `ports`, and use `sloth kube port-forward`",
        )
    for index, port in enumerate(ports):
        if any(port.collides_with(earlier) for earlier in ports[:index]):
            yield ConfigError(
                "local/ports-option",
                f"hostPort {port.host_port} is used twice",
                where=f"spec.providers.local.ports[{index}].hostPort",
                hint="use another hostPort",
            )


def find_ports_container(have: Sequence[Container]) -> Container | None:
    return next((container for container in have if container.balancer == NAME), None)


def list_open_ports(have: Sequence[Container]) -> list[Port]:
    """List the spec's ports that are currently forwarded."""
    own = find_ports_container(have)
    return from_label(own.published) if own and own.state == "running" else []


def from_label(label: str) -> list[Port]:
    return [Port(*fields) for fields in json.loads(label or "[]")]


def ingress_addresses(have: Sequence[Container]) -> dict[str, str]:
    """`host:port` for `http` and `https`, where the spec has chosen them."""
    schemes = {"80": "http", "443": "https"}
    return {schemes[port.target]: port.endpoint for port in reversed(list_open_ports(have)) if port.target in schemes}


def require_free_ports(spec: ClusterSpec, have: Sequence[Container]) -> None:
    """Raise MachinesError if another program uses one of the spec's ports."""
    ours = {port.socket for port in list_open_ports(have)}
    ours |= {port.socket for port in requested_ports(have) if port in parse_spec_ports(spec)}
    for port in parse_spec_ports(spec):
        if port.socket not in ours and is_in_use(port.address, port.host_port, port.protocol):
            raise MachinesError(
                "local/port-taken",
                f"spec.providers.local.ports: another program uses {port.address}:{port.host_port}",
                hint=f"find the program: ss -l{port.protocol[0]}np | grep :{port.host_port}",
            )


def requested_ports(have: Sequence[Container]) -> list[Port]:
    """List the ports that a command has opened in addition to the spec's ports."""
    own = find_ports_container(have)
    return from_label(own.requested) if own else []


def choose_port(spec: ClusterSpec, have: Sequence[Container], node_port: int) -> Port:
    """Choose the host port for `node_port`: the spec's port, else the previously requested port, else a free port."""
    if chosen := next((port for port in parse_spec_ports(spec) if port.target == str(node_port)), None):
        return chosen
    taken = {port for container in have for port in container.ports} | {port.host_port for port in parse_spec_ports(spec)}
    before = [port.host_port for port in requested_ports(have)]
    return Port(before[0] if before else next(free_ports(container_name(spec.name, NAME), taken)), _LOOPBACK, node_port)


def publish(
    docker: Docker, spec: ClusterSpec, have: Sequence[Container], mesh_addresses: Mapping[str, str], requested: Sequence[Port]
) -> bool:
    """Forward the spec's ports and `requested` to the nodes in `mesh_addresses`. Returns whether anything changed."""
    requested = [port for port in requested if port not in parse_spec_ports(spec)]
    own, ports = find_ports_container(have), [*parse_spec_ports(spec), *requested]
    nodes = [container for container in have if container.node in mesh_addresses]
    contents = (
        _render_container_files(ports, {mesh_addresses[node.node]: node.address for node in nodes}) if ports and nodes else {}
    )
    digest = hashlib.sha256(json.dumps([contents, [port.row for port in ports]]).encode()).hexdigest()[:16]
    if own and own.digest == digest and own.state == "running":
        return False
    if own:
        docker.call("rm", "--force", own.id)
    if contents:
        address = str(ensure(docker, spec)[_HOST])
        container = docker.call("create", *_build_create_arguments(spec, requested, address, digest, nodes[0].image_ref))
        try:
            docker.call(
                "cp", "-", f"{container}:/", stdin=build_tar_archive({path: (text, 0o644) for path, text in contents.items()})
            )
            docker.call("start", container)
        except MachinesError:
            docker.attempt("rm", "--force", container)
            raise
    return bool(own or contents)


def _render_container_files(ports: Sequence[Port], gateways: Mapping[str, str]) -> dict[str, str]:
    """Render the forwarding container's files.

    NodePorts respond only on a node's mesh address, so each mesh address gets a route through the node's container.
    """
    sections = [
        f"listen port-{port}\n    bind :{port}\n" + "".join(f"    server {each} {each}:{port}\n" for each in sorted(gateways))
        for port in sorted({port.node_port for port in ports if port.protocol == "tcp"})
    ]
    template = Template((files("sloth.templates") / "local" / "ports.cfg").read_text(encoding="utf-8"))
    udp = sorted({port.node_port for port in ports if port.protocol == "udp"})
    return {
        **({"etc/haproxy/udp.nft": _render_udp_rules(udp, min(gateways, key=IPv4Address))} if udp else {}),
        "etc/haproxy/sloth.cfg": template.substitute(retries=3 * len(gateways), sections="\n".join(sections)),
        "etc/haproxy/routes": "".join(f"route replace {mesh} via {gateway}\n" for mesh, gateway in sorted(gateways.items())),
    }


def _render_udp_rules(ports: Sequence[int], node: str) -> str:
    template = Template((files("sloth.templates") / "local" / "ports.nft").read_text(encoding="utf-8"))
    return template.substitute(ports=", ".join(map(str, ports)), node=node)


def _build_start_command(protocols: set[str]) -> str:
    commands = ["ip -batch /etc/haproxy/routes"]
    if "udp" in protocols:
        commands.append("nft -f /etc/haproxy/udp.nft")
    if "tcp" in protocols:
        commands.append("exec haproxy -W -db -f /etc/haproxy/sloth.cfg")
    else:  # HAProxy does not start without a port
        commands.append("{ trap exit TERM; sleep infinity & wait; }")
    return " && ".join(commands)


def _build_create_arguments(spec: ClusterSpec, requested: Sequence[Port], address: str, digest: str, image: str) -> list[str]:
    ports = [*parse_spec_ports(spec), *requested]
    protocols = {port.protocol for port in ports}
    marks = {
        labels.CLUSTER: spec.name,
        labels.NODE: "",
        labels.BALANCER: NAME,
        labels.ADDRESS: address,
        labels.DIGEST: digest,
        labels.PUBLISHED: json.dumps([port.row for port in parse_spec_ports(spec)]),
        labels.REQUESTED: json.dumps([port.row for port in requested]),
    }
    return [
        *("--name", container_name(spec.name, NAME), "--hostname", NAME, "--network", network_name(spec.name), "--ip", address),
        *(word for port in ports for word in ("--publish", f"{port.address}:{port.host_port}:{port.target}")),
        *(("--sysctl", "net.ipv4.ip_forward=1") if "udp" in protocols else ()),
        # Root sets the routes. HAProxy's worker then gives it up, and its master must still be able to stop it.
        *("--cap-drop", "ALL", *(word for name in ("NET_ADMIN", "SETUID", "SETGID", "KILL") for word in ("--cap-add", name))),
        *("--security-opt", "no-new-privileges", "--stop-signal", "SIGTERM"),
        *(word for key, value in marks.items() for word in ("--label", f"{key}={value}")),
        *("--entrypoint", "sh", image, "-c", _build_start_command(protocols)),
    ]
