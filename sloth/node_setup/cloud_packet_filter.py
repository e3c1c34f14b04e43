"""Installs a packet filter on cloud nodes for traffic that the cloud's firewall does not see.

This is the traffic of pods and, at some clouds, of the private network.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from sloth.model.cloud_plugin_types import ANYWHERE
from sloth.model.node_step_types import Do, Put, Step
from sloth.model.spec import ClusterSpec
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.systemd_unit import Unit

SCRIPT = "/usr/local/lib/sloth/cloud-filter"
_NODE_PORTS = "30000-32767"


def render_credential_block_chain(addresses: Sequence[str]) -> str:
    """Render the nftables chain that blocks pods from the addresses that serve the node's cloud credentials.

    The host's own packets are not forwarded, so they pass.
    """
    return HOSTING.text("cloud-filter-tokens.nft", ADDRESSES=", ".join(addresses))


def render_private_network_chains(spec: ClusterSpec, network: str, balancers: str) -> str:
    """Render chains that allow from a shared private network only load balancers and what the cloud's firewall allows in."""
    admitted = [
        ("udp", str(spec.mesh.port), ANYWHERE),
        ("tcp", "22", spec.access.ssh),
        ("tcp", "6443", spec.access.api),
        ("tcp", _NODE_PORTS, (balancers,)),
        *((each.protocol, str(each.port), each.sources or ANYWHERE) for each in spec.access.ports),
    ]
    rules = [
        f"ip saddr {cidr} {protocol} dport {port} accept"
        for protocol, port, sources in admitted
        for cidr in _select_ipv4_cidrs(sources)
    ]
    return HOSTING.text("cloud-filter-neighbours.nft", NETWORK=network, RULES="\n    ".join(rules))


def ssh_lockout_check_step(spec: ClusterSpec) -> Do:
    """Return a step that fails if the filter would block all current SSH clients.

    Unlike a cloud's firewall, the filter could be reopened only over SSH.
    """
    sources = " or ".join(f"dst {cidr}" for cidr in _select_ipv4_cidrs(spec.access.ssh))
    return Do(
        title="check that spec.access.ssh allows the bastion",
        unless=f"ss -Htn state established 'sport = :22 and ( {sources} )' | grep -q .",
        run="echo 'spec.access.ssh would lock out these clients:' >&2; ss -Htn state established 'sport = :22' >&2; false",
        hint="add the bastion's private address to spec.access.ssh",
    )


def install_filter_steps(chains: Sequence[str]) -> list[Step]:
    """Return the steps that install the filter, and the unit that loads it at boot and keeps it loaded."""
    return [
        Put(path=SCRIPT, content=HOSTING.text("cloud-filter.sh", CHAINS="".join(chains)), mode=0o755),
        *Unit(name="sloth-cloud-filter", reads=[SCRIPT], binary="/usr/sbin/nft").steps(),
    ]


def _select_ipv4_cidrs(sources: Iterable[str]) -> list[str]:
    """Return the IPv4 CIDRs in `sources`. This omits IPv6, and `auto`, which is a public address."""
    return [cidr for cidr in sources if "." in cidr and ":" not in cidr]
