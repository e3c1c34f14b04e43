"""Steps that let pods on a trusted network talk without the tunnel. Pure functions; `files/trusted.sh` runs on the nodes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from shlex import quote

from sloth.mesh.render_wireguard_config import MeshView
from sloth.model.find_trusted_address import TrustedAddress, find_trusted_address
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step
from sloth.node_setup.file_templates import Texts
from sloth.node_setup.systemd_unit import Unit

SCRIPT = "/usr/local/sbin/sloth-mesh-trusted"
SETTINGS = "/etc/wireguard/sloth-trusted.env"
_TEXTS = Texts(__package__)
UNIT = Unit(name="sloth-mesh-trusted", reads=[SCRIPT, SETTINGS], binary=SCRIPT, texts=_TEXTS)
HOST_PATHS = (UNIT.path, SETTINGS, SCRIPT)


def find_members(view: MeshView, networks: Sequence[str]) -> dict[str, TrustedAddress]:
    """Map the nodes on `networks` to their addresses there. A cloud machine never counts, even if its range is the same."""
    hosts = {node.name: node.machine for node in view.nodes if node.machine.existing and view.keys.get(node.name)}
    found = {name: find_trusted_address(networks, host.private_address, host.address) for name, host in hosts.items()}
    return {name: address for name, address in found.items() if address}


def list_trusted_steps(node: Node, view: MeshView, members: Mapping[str, TrustedAddress]) -> list[Step]:
    """Return the steps that configure the node's neighbours on its trusted network, or no steps if it has no neighbours."""
    own = members.get(node.name)
    if not own:
        return []
    addresses = {name: other.address for name, other in members.items() if other.network == own.network and other != own}
    neighbours = sorted(f"{x.name} {addresses[x.name]} {x.lease.pod_cidr}" for x in view.nodes if x.name in addresses)
    if not neighbours:
        return []
    lines = [f"NETWORK={own.network}", f"ADDRESS={own.address}", f"PODS={node.lease.pod_cidr}", f"MTU={view.mtu}"]
    lines += ["NEIGHBOURS=(", *map(quote, neighbours), ")"]
    return [
        Put(path=SCRIPT, content=_TEXTS.text("trusted.sh", SETTINGS=SETTINGS), mode=0o755),
        Put(path=SETTINGS, content="\n".join(lines) + "\n", mode=0o600),
        *UNIT.steps(SCRIPT=SCRIPT),
    ]


def remove_trusted_network(stamp_path: str) -> Do:
    """Undo `list_trusted_steps`. The script is deleted last, because it tells the next run that the cleanup is unfinished."""
    stop = f"[ ! -e {UNIT.path} ] || systemctl disable -q --now {UNIT.name}"
    paths = " ".join((stamp_path, UNIT.loaded, *HOST_PATHS))
    return Do(
        title="move the pods' traffic back into the tunnel",
        run=f"{{ {stop}; }} && rm -f {paths} && systemctl daemon-reload",
        hint=f"journalctl -u {UNIT.name} -n 50",
    )
