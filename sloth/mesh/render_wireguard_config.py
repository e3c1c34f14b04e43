"""WireGuard configuration: a node's own settings and one small file per peer. Pure functions.

Nodes generate their keys, which are never seen here (wg(8)); preshared keys are derived per pair. `templates/mesh/sloth-mesh`
uses these files on a node.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from sloth.mesh.interface_name_and_paths import OWN, Layout
from sloth.mesh.routes import (
    has_ip_version_for,
    has_private_address,
    is_dns_endpoint,
    list_direct_endpoints,
    private_endpoint,
    relay_ports,
    relays_between,
    sends_keepalives,
)
from sloth.model.node import Node
from sloth.model.secret import Secret

DEFAULT_MTU = 1420  # bytes: Ethernet's 1500 less OVERHEAD, as in wg-quick(8)
OVERHEAD = 80  # bytes: IPv6, UDP and WireGuard headers
SMALLEST_MTU = 1280  # bytes: IPv6 needs that much, and so do many images' defaults
KEEPALIVE = 10  # seconds: some NATs forget after 15, and a NAT's new address is learned only from a packet
_RELAY_OVERHEAD = 60  # bytes: IPv4, UDP and WireGuard headers once more
_PADDING = 16  # bytes: WireGuard pads packets to a multiple of it


@dataclass(frozen=True, kw_only=True)
class MeshView:
    """All inputs of the peer files. `keys` maps node names to public keys; a node without a key is not a peer yet."""

    nodes: Sequence[Node]
    keys: Mapping[str, str]
    seed: Secret
    port: int
    mtu: int
    layout: Layout = OWN
    ranges: Sequence[str] = ()  # networks whose packets must never take the default route
    relays: Sequence[str] = ()  # node names, in the order of preference
    narrow: Mapping[str, int] = field(default_factory=dict)  # `pair_name` -> its MTU, where that is less than `mtu`
    rotations: Mapping[str, int] = field(default_factory=dict)  # node name -> how often its key has changed

    @cached_property
    def ports(self) -> Mapping[str, int]:
        return relay_ports(self.nodes, self.port)

    @cached_property
    def relay_addresses(self) -> Mapping[str, str]:
        return {node.name: node.mesh_address for node in self.nodes if node.name in self.relays}

    @cached_property
    def digest(self) -> str:
        """A digest that changes whenever any node's files change.

        Unlike hashing all files, it takes time linear in the number of nodes.
        """
        machines = [_list_addresses(node) for node in self.nodes]
        tables = [sorted(each.items()) for each in (self.keys, self.narrow, self.rotations)]
        # Some real files stand for the seed, the settings, and the way in which this version of sloth writes them.
        sample = [
            files_digest(render_node_settings(node, self), peer_files(node, self)) for node in (*self.nodes[:1], *self.nodes[-1:])
        ]
        hosts = [node.name for node in self.nodes if node.machine.existing]  # they send keepalives
        return hashlib.sha256(repr((machines, tables, list(self.relays), sample, *hosts)).encode()).hexdigest()

    def digest_node(self, node: Node) -> str:
        """Hash everything that a node contributes to the files of its pairs. Other nodes count only as relays."""
        name = node.name
        narrow = sorted(item for item in self.narrow.items() if name in item[0].split("|"))
        own = (_list_addresses(node), node.machine.existing, self.ports[name], self.rotations.get(name, 0), narrow)
        # The file of the node as its own peer stands for its key, the seed, and the format.
        sample = _render_peer_file(node, node, self, self.seed.reveal().encode()) if self.keys.get(name) else ""
        shared = (list(self.relays), sorted(self.relay_addresses.items()))
        return hashlib.sha256(repr((own, sample, render_node_settings(node, self), shared)).encode()).hexdigest()[:32]

    def mtu_between(self, one: str, other: str) -> int:
        return min(self.mtu, self.narrow.get(pair_name(one, other), self.mtu))


def _list_addresses(node: Node) -> tuple[object, ...]:
    machine = node.machine
    return node.lease, machine.address, machine.private_address, machine.network, machine.endpoints


def pair_name(one: str, other: str) -> str:
    """The name of a pair, the same from both sides."""
    return f"{one}|{other}" if one < other else f"{other}|{one}"


def render_node_settings(node: Node, view: MeshView) -> str:
    """The node's own settings as shell assignments."""
    lease = node.lease
    own = f"NAME={lease.name}\nADDRESS={lease.mesh_address}\nPODS={lease.pod_cidr}\nPORT={view.port}\nMTU={view.mtu}\n"
    if has_private_address(node.machine):
        own += f"PRIVATE={node.machine.private_address}\n"
    return f"{own}RANGES='{' '.join(view.ranges)}'\n" if view.ranges else own


def peer_files(node: Node, view: MeshView, only: Sequence[Node] | None = None) -> dict[str, str]:
    """Map each peer's name to the text of its file on `node`. The files are kept small: 500 nodes have 250,000 of them."""
    seed, own = view.seed.reveal().encode(), node.name
    peers = view.nodes if only is None else only
    return {
        peer.name: _render_peer_file(node, peer, view, seed) for peer in peers if view.keys.get(peer.name) and peer.name != own
    }


def _render_peer_file(node: Node, peer: Node, view: MeshView, seed: bytes) -> str:
    lease, ways = peer.lease, list_direct_endpoints(peer, seen_from=node, port=view.port)
    private = private_endpoint(peer, seen_from=node, port=view.port)
    # WireGuard counts no packet that it cannot send, so the watcher would not see that such an endpoint fails.
    way = f"Endpoint = {ways[0]}\n" if ways and (private or not view.relays or has_ip_version_for(node.machine, ways[0])) else ""
    # Where only this side may be able to begin, its NAT must not forget the way back.
    kept = f"PersistentKeepalive = {KEEPALIVE}\n" if sends_keepalives(node, peer) else ""
    rotations = view.rotations.get(node.name, 0) + view.rotations.get(lease.name, 0)
    comments = _render_watcher_comments(node.name, lease.name, ways, private, view)
    return (
        f"[Peer]\nPublicKey = {view.keys[lease.name]}\nPresharedKey = {preshared_key(seed, node.name, lease.name, rotations)}\n"
        f"AllowedIPs = {lease.mesh_address}/32, {lease.pod_cidr}\n{way}{kept}{comments}"
    )


def _render_watcher_comments(own: str, peer: str, ways: Sequence[str], private: str, view: MeshView) -> str:
    """Comments that `templates/mesh/sloth-mesh-watch` reads."""
    relays = [name for name in relays_between(own, peer, view.relays) if name in view.relay_addresses]
    ways = [*ways, *(f"{view.relay_addresses[name]}:{view.ports[peer]}" for name in relays)]
    direct, lines = view.mtu_between(own, peer), []
    if ways and (view.relays or len(ways) > 1 or is_dns_endpoint(ways[0])):
        lines.append(f"#Ways {' '.join(ways)}\n")
    if private:
        lines.append(f"#Private {private}\n")
    if relays or private or own in view.relays:
        lines.append(f"#Ports {view.ports[peer]} {view.ports[own]}\n")
    if relays or direct < view.mtu:
        legs = min((view.mtu_between(end, name) for end in (own, peer) for name in relays), default=view.mtu)
        lines.append(f"#MTU {direct} {min(direct, (legs - _RELAY_OVERHEAD) // _PADDING * _PADDING)}\n")
    if own in view.relays:
        lines.append("#Forward\n")
    return "".join(lines)


def preshared_key(seed: bytes, one: str, other: str, rotations: int = 0) -> str:
    """Derive a pair's key, the same on both sides. So n² keys need not be stored, and no node learns another pair's key."""
    text = f"{pair_name(one, other)}|{rotations}" if rotations else pair_name(one, other)
    # `hmac.digest` gives up the interpreter's lock for each key, which doubles the cost among many threads.
    return base64.b64encode(hmac.new(seed, text.encode(), "sha256").digest()).decode()


def files_digest(own: str, peers: Mapping[str, str]) -> str:
    """Expected value of mesh.files in the output of `sloth-mesh state` for exactly these files."""
    texts = [own, *(peers[name] for name in sort_peer_names(peers))]
    return hashlib.sha256("".join(texts).encode()).hexdigest()


def sort_peer_names(names: Mapping[str, str]) -> list[str]:
    """Peer names in the order of a file listing (`LC_ALL=C`)."""
    return sorted(names, key=lambda name: f"{name}.conf")


def join_files(peers: Mapping[str, str]) -> str:
    """Join peer files into a text for `Layout.incoming`."""
    return "".join(f"#put {name}\n{peers[name]}" for name in sort_peer_names(peers))


class PeerBundle(Secret):
    """All peers of a node as one text for `Layout.incoming`. Peers that are not in the text are removed from the node.

    Rendered when it is sent, so that a plan of hundreds of new nodes is fast.
    """

    __slots__ = ("_peers",)

    def __init__(self, peers: Callable[[], Mapping[str, str]]) -> None:
        super().__init__("", known=False)
        self._peers = peers

    def reveal(self) -> str:
        return "#clear\n" + join_files(self._peers())

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Secret) and other.reveal() == self.reveal()

    def __hash__(self) -> int:
        return hash(self.reveal())


def choose_mtu(wanted: int, links: Sequence[int]) -> int:
    """MTU of the mesh in bytes: the configured one, else the largest that fits every node's link (their MTUs in `links`)."""
    if wanted:
        return wanted
    return max(SMALLEST_MTU, min([DEFAULT_MTU, *(link - OVERHEAD for link in links)]))
