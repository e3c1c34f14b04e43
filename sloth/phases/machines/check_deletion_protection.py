"""Refuses to remove nodes whose machines or disks have deletion protection at their cloud."""

from __future__ import annotations

from collections.abc import Collection, Generator
from dataclasses import dataclass
from typing import Any

from sloth.clouds.enforce_deletion_protection import refuse_protected_resources
from sloth.model.cloud_plugin_types import Found
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRequest, PhaseRun, SurveyProtections


@dataclass(frozen=True)
class CheckProtections:
    """A read-only phase that checks for deletion protection. Commands run it before they prompt or mark a node as leaving."""

    names: Collection[str]
    title: str = "Check deletion protections"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Raise UsageError if a node has a protected resource, or MachinesError if a cloud does not report its protections."""
        yield from refuse_protected_nodes(self.names, cluster)
        return cluster


def refuse_protected_nodes(names: Collection[str], cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
    """Refuse to remove these nodes if they have protected resources. Call this before draining the first node.

    Raises UsageError, or MachinesError if a cloud does not report its protections.
    """
    refuse_protected_resources((yield from list_protected_resources(names, cluster)), "nodes cannot be removed")


def list_protected_resources(names: Collection[str], cluster: Cluster) -> Generator[PhaseRequest, Any, list[Found]]:
    """List the protected resources that would be deleted with these nodes."""
    found: list[Found] = []
    for provider, placed in group_by_cloud(names, cluster).items():
        found += yield SurveyProtections(provider=provider, names=tuple(placed))
    return found


def group_by_cloud(names: Collection[str], cluster: Cluster) -> dict[str, list[str]]:
    """Group the given nodes by the provider that placed them. Existing hosts and local machines have no placement."""
    groups: dict[str, list[str]] = {}
    for lease in cluster.record.leases:
        if lease.name in names and lease.name in cluster.record.placements(lease.provider):
            groups.setdefault(lease.provider, []).append(lease.name)
    return groups
