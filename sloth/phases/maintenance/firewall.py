"""Opens the cloud firewall so that sloth, when it runs on a control-plane node, can log in to the machines that it creates.

A new machine is not in the mesh yet, so the login has to pass the firewall.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from ipaddress import IPv4Address, ip_network

from sloth.clouds import detect_own_public_ip as lookup
from sloth.clouds.resolve_firewall_sources import AUTO
from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.errors import ConfigError
from sloth.mesh.routes import is_public
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.phase_and_request_types import PhaseRun, Say, UpdateRecord


@dataclass(frozen=True)
class AllowOwnNode:
    """A phase that saves the addresses of the node on which sloth runs as allowed SSH sources.

    The addresses are saved in the state, so that the next firewall update from any computer includes them.
    """

    provider: str
    title: str = "Allow access from the control plane"

    def run(self, cluster: Cluster) -> PhaseRun:
        own = next((node for node in cluster.nodes if node.name == get_local_node_name()), None)
        if own is None or not find_cloud(self.provider):
            return cluster
        known, address = cluster.record.node(own.name).ssh_sources, _parse_ipv4(own.machine.address)
        found = [f"{address}/32"] if address and (is_public(address) or own.lease.provider == self.provider) else []
        if not is_public(address):
            try:
                lookup.forget()  # the address of a home connection can change
                found.append(lookup.public_address())
            except ConfigError as error:
                yield Say(text=f"the firewall may keep {own.name} out of new nodes: {error.summary}", warning=True)
                found += known.get(self.provider, "").split()
        fixed = [ip_network(word, strict=False) for word in cluster.spec.access.ssh if word != AUTO]
        sources = " ".join(cidr for cidr in dict.fromkeys(found) if not any(ip_network(cidr)[0] in each for each in fixed))
        if sources == known.get(self.provider, ""):
            return cluster
        changes = {own.name: {"ssh_sources": {**known, self.provider: sources}}}
        return replace(cluster, record=(yield UpdateRecord(change=lambda record: record.with_nodes(changes))))


def _parse_ipv4(address: str) -> str:
    """Return the IPv4 address, or "" for a hostname or an IPv6 address, which a new server would not see."""
    with suppress(ValueError):
        return str(IPv4Address(address))
    return ""
