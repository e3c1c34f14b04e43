"""Defines the first batch of `sloth up --remove-first`, for cases where old and new nodes cannot exist side by side."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Phase, PhaseRun
from sloth.phases.discovery import find_server_phases
from sloth.phases.injected_tools import Tools
from sloth.phases.machines.publish_api_dns_name import Dns
from sloth.phases.nodes.remove import RemoveNodes


def list_removal_phases(tools: Tools) -> list[Phase]:
    """List the phases of a batch that only removes nodes.

    The phases create no machines, and the next batch updates the other nodes.
    """
    survey, *find_server = find_server_phases(tools)
    removal = RemoveNodes(tools.distribution, tools.login_for, tools.transfers)
    return [survey, _OnlyStayingMembers(), *find_server, _UpdateApiDnsName(), removal]


@dataclass(frozen=True)
class _OnlyStayingMembers:
    """A phase that excludes the new nodes from this batch, because a new node may be an old node's host under another name."""

    title: str = "Leave new nodes for later"

    def run(self, cluster: Cluster) -> PhaseRun:
        members = {name for name in cluster.plan.keep if cluster.record.node(name).joined}
        return replace(cluster, nodes=tuple(node for node in cluster.nodes if node.name in members))
        yield  # phases must be generators


@dataclass(frozen=True)
class _UpdateApiDnsName:
    """A phase that updates the API's DNS name, so that the name does not point to an address that will be released."""

    title: str = Dns.title

    def run(self, cluster: Cluster) -> PhaseRun:
        is_at_nodes = cluster.spec.kubernetes.virtual_ip is None and cluster.spec.kubernetes.load_balancer != "provider"
        if is_at_nodes and any(lease.role == "control-plane" for lease in cluster.plan.remove):
            cluster = yield from Dns().run(cluster)
        return cluster
