"""Sets up keepalived for the API's virtual IP on a control-plane node.

The unit and the files are separate from any keepalived that the host already has.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from shlex import quote

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step, Wait
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.packages import install_packages
from sloth.node_setup.systemd_unit import Unit

UNIT = "sloth-virtual-ip"
SCRIPT = "/usr/local/lib/sloth/virtual-ip"
CONFIG = "/etc/sloth/virtual-ip.conf"
LABEL = "sloth-vip"  # of the address: the proof that sloth's keepalived added it
READY_SECONDS = "$seconds"  # files/virtual-ip.sh sets it for each attempt
_UNIT = Unit(name=UNIT, reads=[CONFIG], binary="/usr/sbin/keepalived", reload=True)


@dataclass(frozen=True, kw_only=True)
class Router:
    """One node's VRRP settings."""

    address: str  # the virtual IP
    interface: str
    source: str  # the node's own address there
    peers: tuple[str, ...]  # those of the other nodes
    router_id: int
    priority: int


def build_virtual_ip_query(node: Node, cluster: Cluster) -> str:
    """Return shell text that prints the facts for `VirtualIpFacts`, or "" if the node takes no part in the virtual IP."""
    wanted = cluster.spec.kubernetes.virtual_ip
    if wanted is None or not node.is_control_plane:
        return ""
    return _render_script("virtual-ip-inspect.sh", wanted.address, wanted.interface, SCRIPT=SCRIPT, LOADED=_UNIT.current())


def _render_script(name: str, address: str, interface: str, **more: str) -> str:
    arp = HOSTING.text("virtual-ip-arp.sh")
    return HOSTING.text(name, ADDRESS=quote(address), INTERFACE=quote(interface), ARP=arp, UNIT=UNIT, LABEL=LABEL, **more)


def install_keepalived_steps(router: Router, ask_ready: str) -> list[Step]:
    """Return the steps that install and start keepalived. A change of peers only reloads it, which does not move the address.

    `ask_ready` is a shell command that prints `ok` if the node's API server is ready.
    """
    script = _render_script("virtual-ip.sh", router.address, router.interface, SOURCE=router.source, READY=ask_ready)
    placeholders = {"ADDRESS": router.address, "INTERFACE": router.interface, "SOURCE": router.source, "LABEL": LABEL}
    # Without a peer keepalived would use multicast. What the holder sends to the virtual IP stays on the host.
    peers = router.peers or (router.address,)
    config = HOSTING.text(
        "virtual-ip.conf",
        SCRIPT=SCRIPT,
        ROUTER_ID=str(router.router_id),
        PRIORITY=str(router.priority),
        PEERS="\n".join(f"    {peer}" for peer in peers),
        **placeholders,
    )
    return [
        install_packages("install keepalived", {_UNIT.binary: "keepalived"}),
        Put(path=SCRIPT, content=script, mode=0o755),
        Put(path=CONFIG, content=config),
        *_UNIT.steps(CONFIG=CONFIG, **placeholders),
    ]


def wait_for_holder(node: Node, address: str, macs: Iterable[str]) -> Wait:
    """Wait until the node finds the address at one of these MAC addresses."""
    patterns = " ".join(f"-e {quote(mac)}" for mac in sorted(macs))
    return Wait(
        title=f"wait until a control-plane node holds {address}",
        until=f"{SCRIPT} holder | grep -qxF {patterns}",
        timeout=60.0,
        diagnose=f'echo "holder: $({SCRIPT} holder)"; journalctl -u {UNIT} -n 15 --no-pager -o cat',
        hint=f"sloth ssh {node.name} -- journalctl -u {UNIT} -n 50",
    )


def remove_virtual_ip_step(stamp: str) -> Do:
    """Return the step that releases the virtual IP and deletes its files.

    The script is deleted last, so that the next run can detect an interrupted removal.
    """
    stop = f"[ ! -e {_UNIT.path} ] || systemctl disable -q --now {UNIT}"
    return Do(
        title="remove the virtual IP",
        run=f"{{ {stop}; }} && rm -f {stamp} {_UNIT.path} {_UNIT.loaded} {CONFIG} && systemctl daemon-reload && rm -f {SCRIPT}",
        hint=f"journalctl -u {UNIT} -n 50",
    )
