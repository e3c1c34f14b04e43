"""Configures a node's private address at clouds that attach the network during boot, which cloud-init may miss."""

from __future__ import annotations

from shlex import quote

from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.errors import StepError
from sloth.model.cloud_plugin_types import PrivateLink
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Put, Script, run_step, run_steps
from sloth.model.spec import ClusterSpec
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.systemd_unit import Unit

SCRIPT = "/usr/local/lib/sloth/private-address"
_UNIT = Unit(name="sloth-private-address", reads=[SCRIPT], binary=SCRIPT)
_MISSING = "missing"
_WAIT_SECONDS = 15  # seconds; some images configure the interface when the boot is nearly over


def lacks_private_address(node: Node, spec: ClusterSpec, fact: Facts) -> bool:
    """Return whether a node, at a cloud that needs this set-up, has listed its addresses without its private address."""
    addresses = fact.below("ip.").values()
    return bool(addresses) and node.machine.private_address not in addresses and _find_private_link(node, spec) is not None


def ensure_private_address(node: Node, spec: ClusterSpec) -> Script[None]:
    """Configure the interface, for later boots too, unless the image does. Raises StepError."""
    link = _find_private_link(node, spec)
    if link is None:
        return
    address = node.machine.private_address
    question = _ask_for_address(address)
    before = yield from run_step(question)
    if not before.out.startswith(_MISSING):
        return
    *_, after = yield from run_steps(
        [Put(path=SCRIPT, content=_render_script(address, link), mode=0o755), *_UNIT.steps(), question]
    )
    if after.out.startswith(_MISSING):
        raise StepError(
            "node/private-address",
            f"{node.name}: no interface has its private address, {address}, and sloth found none to configure",
            detail=after.out.removeprefix(_MISSING).strip(),
            where=node.name,
            hint=f"sloth ssh {node.name} -- journalctl -u {_UNIT.name} -n 5",
        )


def _find_private_link(node: Node, spec: ClusterSpec) -> PrivateLink | None:
    cloud = find_cloud(node.lease.provider) if node.machine.private_address else None
    return cloud.private_link(spec) if cloud else None


def _ask_for_address(address: str) -> Ask:
    has_it = f"ip -4 -o address show to {quote(address)} | grep -q ."
    wait = f"for _ in $(seq {_WAIT_SECONDS}); do sleep 1; {has_it} && break; done"
    return Ask(
        title="find the private address", run=f"{has_it} || {{ {wait}; {has_it}; }} || {{ echo {_MISSING}; ip -brief link; }}"
    )


def _render_script(address: str, link: PrivateLink) -> str:
    values = {"ADDRESS": address, "NETWORK": link.network, "ROUTER": link.router, "MTU": str(link.mtu), "MAC": link.mac_prefix}
    return HOSTING.text("private-address.sh", **{name: quote(value) for name, value in values.items()})
