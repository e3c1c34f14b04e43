"""Clients of the mesh, such as an operator's laptop: plain WireGuard with one node as its peer. Pure functions."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network

from sloth.errors import ConfigError
from sloth.mesh.export_cluster_for_linking import external_endpoint
from sloth.mesh.render_wireguard_config import KEEPALIVE, SMALLEST_MTU
from sloth.mesh.routes import bracket_ipv6, is_local
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Machine, Node
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClientSpec, ClusterSpec

PREFIX = 24
REACH = ("api", "services", "pods", "nodes")
HEADER = "# Written by `sloth mesh client`"


@dataclass(frozen=True, kw_only=True)
class Client:
    """A WireGuard client from the spec, with the saved information about the client's configuration file."""

    name: str
    public_key: str
    address: str
    renew: str  # the command that writes its file again
    outdated: str = ""  # why that is needed
    rekeyed: bool = False  # the only reason is a node's new key


def client_range(mesh: str) -> IPv4Network:
    """Return the clients' network, which is the end of the mesh's range. Nodes get their addresses from the start."""
    return IPv4Network((int(IPv4Network(mesh, strict=False)[-1]), PREFIX), strict=False)


def client_address(mesh: str, public_key: str) -> IPv4Address:
    """Derive a client's address from its key, so that it is known before `up` and does not depend on other clients."""
    return client_range(mesh)[1 + int.from_bytes(hashlib.sha256(public_key.encode()).digest()[:8]) % 254]


def entry_nodes(cluster: Cluster) -> list[Node]:
    """The nodes that accept clients: relays first, since they are public."""
    relays = [node for name in cluster.record.mesh_relays for node in cluster.nodes if node.name == name]
    return [*relays, *(node for node in cluster.control_plane if node not in relays)]


def list_entry_node_names(record: Record) -> list[str]:
    """List the names of the nodes that accept clients, also of those that do not run."""
    names = {lease.name for lease in record.leases}
    servers = (lease.name for lease in record.leases if lease.role == "control-plane")
    return [name for name in dict.fromkeys([*record.mesh_relays, *servers]) if name in names]


def entry_endpoint(machine: Machine, port: int) -> str:
    """Return the `HOST:PORT` that a client's file has for this machine; "" if there is none."""
    on_this_machine = is_local(machine.address) and machine.private_address
    return external_endpoint(machine, port) or (f"{bracket_ipv6(machine.private_address)}:{port}" if on_this_machine else "")


def describe_clients(cluster: Cluster) -> list[Client]:
    """Describe each client, and compare the last configuration file written for the client with the current cluster."""
    return [_describe_client(client, cluster) for client in cluster.spec.mesh.clients]


def _describe_client(client: ClientSpec, cluster: Cluster) -> Client:
    record, mesh = cluster.record, cluster.spec.mesh
    entries = list_entry_node_names(record)
    written = record.client_files.get(client.name, {})
    via = written["node"] if written.get("publicKey") == client.public_key else ""
    machine = next((node.machine for node in cluster.nodes if node.name == via), None)
    endpoint = entry_endpoint(machine, mesh.port) if machine else ""
    outdated, rekeyed = "", False
    if not via:  # written by hand, or by an older sloth
        rekeyed = any(record.node(name).mesh_rotations for name in entries)
        outdated = "it has not been seen since nodes got new keys" if rekeyed else ""
    elif via not in entries:
        outdated = f"{via} no longer accepts clients"
    elif endpoint and endpoint != written["endpoint"]:
        outdated = f"{via} is now at {endpoint}"
    elif record.node(via).mesh_public_key != written["nodeKey"]:
        outdated, rekeyed = f"{via} has a new key", True
    return Client(
        name=client.name,
        public_key=client.public_key,
        address=str(client_address(mesh.cidr, client.public_key)),
        renew=f"sloth mesh client {client.name}" + (f" --via {via}" if via in entries[1:] else ""),
        outdated=outdated,
        rekeyed=rekeyed,
    )


def map_client_keys_to_names(record: Record) -> dict[str, str]:
    """Map the public keys of the clients that the record knows to their names."""
    listed = (record.document.get("spec", {}).get("mesh") or {}).get("clients") or ()
    names = {written["publicKey"]: name for name, written in record.client_files.items()}
    return names | {each["publicKey"]: each["name"] for each in listed}


def check_clients(spec: ClusterSpec, record: Record) -> None:
    """Raise ConfigError if a client has a node's key: WireGuard would take the two for one peer."""
    nodes = {record.node(lease.name).mesh_public_key: lease.name for lease in record.leases}
    for client in spec.mesh.clients:
        if node := nodes.get(client.public_key):
            raise ConfigError(
                "config/mesh-client",
                f"client `{client.name}` has the key of node {node}",
                detail="publicKey is the client's own key, not the one under [Peer] in its file",
                where="spec.mesh.clients",
                hint="remove it, and make another with `sloth mesh client`",
            )


def render_client_peers(spec: ClusterSpec) -> str:
    """Render the `[Peer]` sections of all clients, for `wg` on an entry node."""
    keys = (client.public_key for client in spec.mesh.clients)
    return "".join(f"[Peer]\nPublicKey = {key}\nAllowedIPs = {client_address(spec.mesh.cidr, key)}/32\n" for key in keys)


def render_client_file(cluster: Cluster, client: ClientSpec, private_key: str, entry: Node, endpoint: str) -> str:
    """The client's own file, for wg-quick(8) and the WireGuard apps."""
    spec = cluster.spec
    return (
        f"{HEADER}: {client.name} in cluster {spec.name}, through {entry.name}.\n"
        f"[Interface]\nPrivateKey = {private_key}\nAddress = {client_address(spec.mesh.cidr, client.public_key)}/32\n"
        f"MTU = {SMALLEST_MTU}\n\n"
        f"[Peer]\nPublicKey = {cluster.record.node(entry.name).mesh_public_key}\nEndpoint = {endpoint}\n"
        f"AllowedIPs = {', '.join(_list_allowed_ips(spec, client.reach))}\nPersistentKeepalive = {KEEPALIVE}\n"
    )


def _list_allowed_ips(spec: ClusterSpec, reach: Sequence[str]) -> list[str]:
    """Return the networks that a client routes into the mesh.

    `api` takes the whole mesh, so that the file survives changes of the control plane. The entry node enforces `reach`.
    """
    ranges = {"api": spec.mesh.cidr, "nodes": spec.mesh.cidr, "pods": spec.network.pods, "services": spec.network.services}
    return sorted({ranges[each] for each in reach})
