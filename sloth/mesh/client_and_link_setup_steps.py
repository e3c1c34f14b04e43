"""Builds the steps that set up guests on a node. Guests are mesh peers that are not nodes: linked clusters and clients."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Sequence
from importlib.resources import files
from ipaddress import IPv4Network

from sloth.mesh.guest_firewall import render_flush_proof_filter, render_guest_table
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.mesh.linked_cluster_addressing import Link
from sloth.mesh.wireguard_client_config import client_range, entry_nodes, render_client_peers
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.detect_nftables_bypass import list_limited_clients, may_bypass_nftables
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.systemd_unit import Unit

SCRIPT = "/usr/local/lib/sloth/guests"
FOLDER = "/etc/sloth/guests"
_FILES = tuple(f"{FOLDER}/{name}" for name in ("settings", "rules.nft", "guard.nft", "peers.conf"))
UNIT = Unit(name="sloth-guests", reads=_FILES, binary="/usr/sbin/nft", reload=True)


def render_guest_files(node: Node, cluster: Cluster, links: Sequence[Link]) -> dict[str, str]:
    """Map the path of each guest configuration file to its text. Empty if the node has no guests."""
    spec = cluster.spec
    clients = render_client_peers(spec) if spec.mesh.clients and node in entry_nodes(cluster) else ""
    if not links and not clients:
        return {}
    settings = [f"interface {layout_of(cluster.record).interface}"]
    settings += [f"clients {client_range(spec.mesh.cidr)}"] if clients else []
    if clients and not may_bypass_nftables(spec):
        settings += [f"limited {client.public_key}" for client in list_limited_clients(spec)]
    settings += [line for link in links for line in _link_settings(node, link)]
    peers = clients + "".join(link.peers(node) for link in links)
    texts = (
        "\n".join(settings) + "\n",
        render_guest_table(node, cluster, links),
        render_flush_proof_filter(node, cluster, links),
        peers,
    )
    return dict(zip(_FILES, texts, strict=True))


def _link_settings(node: Node, link: Link) -> Iterator[str]:
    yield f"link {link.name} {link.services} {' '.join(map(str, link.list_service_gateways(node)))}"
    real = IPv4Network(link.other.services)
    numbers = f"{int(real[0])} {real.num_addresses} {int(link.services[0])}"
    for name, alias in link.aliases().items():
        query = _encode_dns_query(f"{name}.svc.{link.other.dns_domain}")
        yield f"service {link.name}.{name} {alias} {link.dns} {query} {numbers}"


def _encode_dns_query(name: str) -> str:
    """Encode a DNS query for the name's address (RFC 1035, 4.1) as a printf(1) format, since nodes have no DNS client."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in [*name.split("."), ""])
    message = b"\x53\x4c\x01\x00\x00\x01" + bytes(6) + labels + b"\x00\x01\x00\x01"
    return "".join(chr(byte) if chr(byte).islower() and byte < 128 else f"\\{byte:03o}" for byte in message)


def install_steps(wanted: dict[str, str]) -> list[Step]:
    """Return the steps that install the guest script and the `wanted` files.

    Changed files need only a reload, which interrupts no connection; a changed script needs a restart.
    """
    script = files("sloth.templates").joinpath("mesh", "sloth-guests").read_text(encoding="utf-8")
    script = script.replace("@FORWARDING@", HOSTING.text("forwarding.sh"))
    return [
        Put(path=SCRIPT, content=script, mode=0o755),
        *(Put(path=path, content=text) for path, text in wanted.items()),
        *UNIT.steps(DIGEST=hashlib.sha256(script.encode()).hexdigest()[:16]),
    ]


def removal_step() -> Do:
    return Do(
        title="remove links and clients",
        run=f"systemctl disable -q --now {UNIT.name} 2>/dev/null; {{ [ ! -e {SCRIPT} ] || {SCRIPT} down; }} && "
        f"rm -rf {FOLDER} {SCRIPT} {UNIT.path} {UNIT.loaded} && systemctl daemon-reload",
        hint=f"journalctl -u {UNIT.name} -n 50",
    )
