"""Describes a cluster for the clusters that link to it, and reads such a description from a file."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from ipaddress import IPv4Network, IPv6Address

from sloth.errors import ConfigError
from sloth.mesh.routes import bracket_ipv6, is_local, is_private
from sloth.model.linked_cluster import KIND, LinkedCluster, LinkedNode
from sloth.model.node import Machine
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec

MAX_EXPORT_BYTES = 4 << 20  # bytes of a file
_NAME = re.compile(r"[A-Za-z0-9]([-A-Za-z0-9.]{0,251}[A-Za-z0-9])?")
_ENDPOINT = re.compile(rf"(\[(?P<six>[0-9a-fA-F:.]+)\]|{_NAME.pattern}):(?P<port>[1-9][0-9]{{0,4}})")
_KEY = re.compile(r"[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=")


def build_export(spec: ClusterSpec, record: Record, machines: Iterable[Machine], *, seen_from: str = "") -> LinkedCluster:
    """Describe the cluster and its nodes that have a key, with their endpoints as seen from the cluster `seen_from`."""
    endpoints = {machine.name: external_endpoint(machine, spec.mesh.port, seen_from) for machine in machines}
    nodes = [
        LinkedNode(name=lease.name, public_key=key, pods=lease.pod_cidr, endpoint=endpoints.get(lease.name, ""))
        for lease in sorted(record.leases, key=lambda lease: lease.name)
        if (key := record.node(lease.name).mesh_public_key)
    ]
    network = spec.network
    return LinkedCluster(
        name=spec.name,
        pods=network.pods,
        services=network.services,
        dns_domain=network.dns_domain,
        nodes=tuple(nodes),
    )


def external_endpoint(machine: Machine, port: int, seen_from: str = "") -> str:
    """Return the `HOST:PORT` to try from outside the cluster, or "". A provider's private network serves only its cluster."""
    if near := machine.link_addresses.get(seen_from):
        return f"{near}:{port}"
    inside = is_local(machine.address) or is_private(machine.address)
    if inside and machine.endpoints:
        return machine.endpoints[0]
    if not machine.address or is_local(machine.address) or (inside and machine.network):
        return ""
    return f"{bracket_ipv6(machine.address)}:{port}"


def parse_export(data: bytes, name: str, where: str) -> LinkedCluster:
    """Read the export of cluster `name`. Its values go into files on every node, so all are checked. Raises ConfigError."""
    try:
        if len(data) > MAX_EXPORT_BYTES:
            raise ValueError(f"it has more than {MAX_EXPORT_BYTES >> 20} MiB")
        given = json.loads(data)
        if not isinstance(given, dict) or given.get("kind") != KIND:
            raise ValueError(f"its `kind` is not {KIND}")
        found = LinkedCluster.from_dict(given.get("data", given))  # `--output json` wraps it
        _validate_export(found, name)
    except KeyError as error:
        raise unusable_export_error(name, where, f"the field {error} is missing") from None
    except (TypeError, ValueError, RecursionError) as error:
        raise unusable_export_error(name, where, str(error)[:200]) from None
    return found


def unusable_export_error(name: str, where: str, why: str) -> ConfigError:
    return ConfigError(
        "mesh/link-file",
        f"cannot use the export of cluster {name}",
        detail=why,
        where=where,
        hint=f"save the output of `sloth mesh export --cluster {name}` in this file",
    )


def _validate_export(found: LinkedCluster, name: str) -> None:
    """Validate every field of an export. Raises ValueError or TypeError."""
    if found.name != name:
        raise ValueError(f"it describes the cluster {found.name!r}")
    pods = _parse_private_network(found.pods, 8, 24)
    if _parse_private_network(found.services, 12, 28).overlaps(pods):
        raise ValueError("`pods` and `services` overlap")
    _require_match(_NAME, found.dns_domain, "a domain")
    for node in found.nodes:
        _require_match(_NAME, node.name, "a node's name")
        _require_match(_KEY, node.public_key, "a public key")
        if not _parse_private_network(node.pods, 24, 24).subnet_of(pods):
            raise ValueError(f"{node.pods} is outside of {pods}")
        if node.endpoint != "":
            _check_endpoint(node.endpoint)
    for values in zip(*((node.name, node.public_key, node.pods) for node in found.nodes), strict=True):
        if len(set(values)) < len(values):
            raise ValueError("two nodes have the same name, key or pod range")


def _check_endpoint(text: str) -> None:
    found = _ENDPOINT.fullmatch(text)
    if not found or int(found["port"]) > 65535:
        raise ValueError(f"{text!r} is not HOST:PORT")
    if found["six"]:
        IPv6Address(found["six"])
    elif re.fullmatch("[0-9.]+", host := text.rpartition(":")[0]):
        IPv4Network(host)


def _parse_private_network(text: str, shortest: int, longest: int) -> IPv4Network:
    network = IPv4Network(text)
    if str(network) != text or not shortest <= network.prefixlen <= longest or not is_private(str(network[-1])):
        raise ValueError(f"{text!r} is not a private network from /{shortest} to /{longest}")
    return network


def _require_match(pattern: re.Pattern[str], text: str, what: str) -> None:
    if not pattern.fullmatch(text):
        raise ValueError(f"{text!r} is not {what}")
