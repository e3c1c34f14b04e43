"""The load balancer on every node: one local address for all API servers."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Put, Step
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.systemd_unit import Unit

BALANCER_UNIT = "sloth-api-balancer"
BALANCER_CONFIG = "/etc/sloth/api-balancer.cfg"
API_PORT = 6443


@dataclass(frozen=True, kw_only=True)
class Front:
    """A local port and its target port on all control-plane nodes. The health check is always that of the API server."""

    name: str
    listen: int
    port: int = API_PORT
    address: str = "127.0.0.1"


@dataclass(frozen=True, kw_only=True)
class HealthCheck:
    """The settings with which the load balancer checks an API server's `/readyz`."""

    statuses: str = "200"  # of a usable server
    certificate: str = ""  # file with a client's certificate and key; only checks use it, never forwarded connections


_ANONYMOUS = HealthCheck()


def render_balancer_config(cluster: Cluster, fronts: Sequence[Front], check: HealthCheck = _ANONYMOUS) -> str:
    """Render HAProxy's configuration, which balances over all control-plane nodes of the plan."""
    return "\n".join([HOSTING.text("api-balancer.cfg"), *(_render_frontend(cluster, front, check) for front in fronts)])


def _render_frontend(cluster: Cluster, front: Front, check: HealthCheck) -> str:
    servers = [f"  server {node.name} {node.mesh_address}:{front.port}" for node in cluster.control_plane]
    suffix = "" if front.name == "api" else f"-{front.name}"
    return HOSTING.text(
        "api-balancer-front.cfg",
        NAME=front.name,
        LISTEN=f"{front.address}:{front.listen}",
        SUFFIX=suffix,
        CHECKED=f" port {API_PORT}" if front.port != API_PORT else "",
        STATUSES=check.statuses,
        CERTIFICATE=f" crt {check.certificate}" if check.certificate else "",
        SERVERS="\n".join(servers),
    )


def balancer_steps(cluster: Cluster, fronts: Sequence[Front], check: HealthCheck = _ANONYMOUS) -> list[Step]:
    """Return the steps that install HAProxy's configuration and unit.

    A control-plane change only reloads HAProxy, which refuses no connection.
    """
    unit = Unit(name=BALANCER_UNIT, reads=[BALANCER_CONFIG], binary="/usr/sbin/haproxy", reload=True)
    return [Put(path=BALANCER_CONFIG, content=render_balancer_config(cluster, fronts, check)), *unit.steps()]
