"""Implements the option `isolated`: a single node without a network, which accepts connections but cannot open any.

The node has Docker's network `none`. Its SSH and API listen on sockets in a volume, which an HAProxy container publishes on
127.0.0.1. No firewall is involved, so nothing in the node can switch one off: docs/decisions/0074-drill.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from importlib.resources import files
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

from sloth.api import ClusterSpec, ConfigError, MachinesError

from . import labels
from .docker import Docker
from .haproxy import read_config
from .labels import Container, container_name
from .network import ensure, network_name
from .seed import build_tar_archive

SCHEMA: Mapping[str, Any] = {
    "isolated": {
        "type": "boolean",
        "description": "The cluster's only node has no network: it reaches nothing, and only its SSH and API can be reached.",
        "examples": [True],
    },
    "entryCertificate": {
        "type": "string",
        "pattern": "^/",
        "description": "With `isolated`: absolute path of a PEM file with the certificate and key that the API's port demands.",
        "examples": ["/etc/sloth/entry.pem"],
    },
}
_ENTRY = "entry"
_ENTRY_HOST = 5  # its address on the cluster's network
_SOCKETS = "/var/lib/sloth-entry"
_CONFIG = "etc/haproxy/sloth.cfg"
_CERTIFICATE = "etc/haproxy/entry.pem"
_UNITS = "etc/systemd/system"
# Kubernetes needs an address and a default route. Both ends of this cable are in the node.
_NETWORK_UNIT = """[Unit]
Description=A network that leads nowhere

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip link add eth0 type veth peer name dead-end
ExecStart=ip link set dead-end arp off up
ExecStart=ip link set eth0 up
ExecStart=ip address add {address}/32 dev eth0
ExecStart=ip route add default via {gateway} dev eth0 onlink
"""
_SOCKET_UNIT = f"""[Unit]
Description=Port %i for the entry container
After=sloth-isolated.service

[Service]
ExecStart=socat -b 131072 -t 60 UNIX-LISTEN:{_SOCKETS}/%i.sock,fork,unlink-early,mode=666,backlog=128 TCP4:127.0.0.1:%i,nodelay
Restart=always
"""
_WANTS = "[Unit]\nWants=sloth-isolated.service sloth-entry@22.service sloth-entry@6443.service\n"


def is_isolated(spec: ClusterSpec) -> bool:
    return bool(spec.providers.get("local", {}).get("isolated"))


def check(spec: ClusterSpec) -> Iterator[ConfigError]:
    """Reject the settings of an isolated cluster that need a network, and `entryCertificate` without `isolated`."""
    if not is_isolated(spec):
        if spec.providers.get("local", {}).get("entryCertificate"):
            yield _entry_certificate_error("`entryCertificate` needs `isolated`")
        return
    conflicts = {
        "more than one node": sum(pool.most for pool in spec.pools) > 1,
        "nodes of other providers": any(pool.provider != "local" for pool in spec.pools),
        "spec.providers.local.ports": bool(spec.providers["local"].get("ports")),
        "spec.mesh.links": bool(spec.mesh.links),
    }
    for conflict in (name for name, is_there in conflicts.items() if is_there):
        yield ConfigError(
            "local/isolated-option",
            f"an isolated cluster cannot have {conflict}",
            where="spec.providers.local.isolated",
            hint="remove `isolated`",
        )


def build_node_network_options(cluster: str, node: str, address: str) -> list[str]:
    """Return the options of `docker create` that replace a network and published ports."""
    # Nothing listens at that resolver, so that names fail at once.
    return ["--network", "none", "--dns", "127.0.0.11", "--add-host", f"{node}:{address}", "--mount", _sockets_mount(cluster)]


def build_node_units_archive(address: str) -> bytes:
    """Return the node's units, as a tar stream for `docker cp`."""
    network = _NETWORK_UNIT.format(address=address, gateway=IPv4Address(address) - 1)
    return build_tar_archive(
        {
            f"{_UNITS}/sloth-isolated.service": (network, 0o644),
            f"{_UNITS}/sloth-entry@.service": (_SOCKET_UNIT, 0o644),
            f"{_UNITS}/multi-user.target.d/sloth-isolated.conf": (_WANTS, 0o644),
        }
    )


def open_entry(docker: Docker, spec: ClusterSpec, node: Container, have: Sequence[Container]) -> None:
    """Publish the node's ports through the entry container, and check that no traffic can leave the node.

    Raises MachinesError.
    """
    if node.networks != "none":
        raise _not_isolated_error(node, f"Docker has connected it to {node.networks}")
    address = str(ensure(docker, spec)[_ENTRY_HOST])
    entry = next((container for container in have if container.balancer == _ENTRY), None)
    wanted = _build_entry_files(spec)
    if entry is None or entry.state != "running" or read_config(docker, entry) != wanted[_CONFIG]:
        if entry:
            docker.call("rm", "--force", entry.id)
        created = docker.call("create", *_entry_arguments(spec, node, address))
        docker.call("cp", "-", f"{created}:/", stdin=build_tar_archive({path: (text, 0o644) for path, text in wanted.items()}))
        docker.call("start", created)
    script = _read_template("isolated-check.sh").encode()
    found = docker.call("exec", "--interactive", node.id, "sh", "-s", address, stdin=script, timeout=300)
    if found != "isolated":
        raise _not_isolated_error(node, found or "the check printed nothing")


def _build_entry_files(spec: ClusterSpec) -> dict[str, str]:
    """Map the paths in the entry container to their contents. Raises ConfigError."""
    template = _read_template("isolated.cfg")
    path = spec.providers.get("local", {}).get("entryCertificate")
    if not path:
        return {_CONFIG: template.format(client_tls="", node_tls="")}
    try:
        pem = Path(path).read_text(encoding="ascii", errors="replace")
    except OSError as error:
        raise _entry_certificate_error(f"cannot read {path}: {error.strerror}") from error
    digest = hashlib.sha256(pem.encode()).hexdigest()  # so that another certificate changes the configuration
    client_tls = f" ssl crt /{_CERTIFICATE} ca-file /{_CERTIFICATE} verify required # {digest}"
    # Only the node can listen on the socket, so its certificate would prove nothing more.
    return {_CONFIG: template.format(client_tls=client_tls, node_tls=" ssl verify none"), _CERTIFICATE: pem}


def _entry_certificate_error(summary: str) -> ConfigError:
    where = "spec.providers.local.entryCertificate"
    return ConfigError("local/isolated-option", summary, where=where, hint="sloth explain local/isolated-option")


def _entry_arguments(spec: ClusterSpec, node: Container, address: str) -> list[str]:
    """Return the `docker create` arguments of the entry container. The ports come from the node's labels, as for any node."""
    marks = {labels.CLUSTER: spec.name, labels.NODE: "", labels.BALANCER: _ENTRY, labels.ADDRESS: address}
    return [
        *("--name", container_name(spec.name, _ENTRY), "--network", network_name(spec.name), "--ip", address),
        *("--publish", f"127.0.0.1:{node.ssh}:2222", "--publish", f"127.0.0.1:{node.api}:6443"),
        *("--mount", f"{_sockets_mount(spec.name)},readonly"),
        *("--user", "haproxy", "--cap-drop", "ALL", "--security-opt", "no-new-privileges", "--stop-signal", "SIGTERM"),
        *(word for key, value in marks.items() for word in ("--label", f"{key}={value}")),
        *("--entrypoint", "haproxy", node.image_ref, "-W", "-db", "-f", f"/{_CONFIG}"),
    ]


def _sockets_mount(cluster: str) -> str:
    return f"type=volume,src={container_name(cluster, _ENTRY)},dst={_SOCKETS},volume-label={labels.CLUSTER}={cluster}"


def _read_template(name: str) -> str:
    return (files("sloth.templates") / "local" / name).read_text(encoding="utf-8")


def _not_isolated_error(node: Container, evidence: str) -> MachinesError:
    return MachinesError(
        "local/not-isolated",
        f"node `{node.node}` is not isolated",
        detail=evidence,
        hint=f"docker inspect {node.name}",
    )
