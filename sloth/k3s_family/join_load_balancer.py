"""The fixed registration address, at which a node joins: its own load balancer, which outlives every server.

docs.rke2.io "High Availability" asks for a TCP balancer with the ports 9345 and 6443. An RKE2 agent needs exactly these: it dials
every server at the port of its join address, and falls back to that host's port 6443 for the API (k3s-io/k3s
pkg/agent/proxy/apiproxy.go). Servers and K3s' agents derive nothing from the address, so any free port serves them.
"""

from __future__ import annotations

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.k3s_family.variant import K3sVariant
from sloth.model.node import Node
from sloth.model.node_step_types import Step
from sloth.node_setup.local_api_load_balancer import API_PORT, Front
from sloth.node_setup.migrations.update_rke2_join_address import update_join_address
from sloth.node_setup.systemd_unit import Unit

# Not 127.0.0.1: there the agent itself has port 6443, and it replaces that join address by one server's
# (k3s-io/k3s pkg/agent/tunnel/tunnel.go).
AGENT_ADDRESS = "127.0.0.2"


def list_balancer_ports(node: Node, variant: K3sVariant) -> tuple[Front, ...]:
    """List the ports of this node's load balancer."""
    if not _needs_server_ports(node, variant):
        return variant.fronts
    port = variant.supervisor_port
    return (
        Front(name="api", listen=variant.admin.port),
        Front(name="agent-api", address=AGENT_ADDRESS, listen=API_PORT),
        Front(name="supervisor", address=AGENT_ADDRESS, listen=port, port=port),
    )


def render_membership_file(node: Node, variant: K3sVariant) -> str:
    """Return the membership file with which this node joins."""
    front = list_balancer_ports(node, variant)[-1]
    return yaml_text({"server": f"https://{front.address}:{front.listen}"})


def list_certificate_names(variant: K3sVariant) -> list[str]:
    """List the registration addresses that the servers' certificates do not have by themselves."""
    return [] if variant.supervisor_port == API_PORT else [AGENT_ADDRESS]


def list_join_address_steps(node: Node, variant: K3sVariant, unit: Unit) -> list[Step]:
    """List the steps that give an agent the current registration address. The start of `unit` must follow."""
    if not _needs_server_ports(node, variant):
        return []
    return [
        update_join_address(render_membership_file(node, variant), path=variant.membership, joined_mark=variant.note, unit=unit)
    ]


def _needs_server_ports(node: Node, variant: K3sVariant) -> bool:
    return not node.is_control_plane and variant.supervisor_port != API_PORT
