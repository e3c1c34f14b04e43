"""Refuses the few changes that require every node to take part, if any node is unreachable."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.unreachable import raise_unreachable_errors

_CUT_OFF = "a node that misses the change is cut off from the mesh"


@dataclass(frozen=True)
class RequireEveryNode:
    """A phase that compares the spec with the spec in the state, without querying any node."""

    title: str = "Changes that need every node"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Raise the errors of the unreachable nodes if the spec has a change that needs every node."""
        spec = cluster.spec
        wanted = [
            ("spec.mesh.kind", spec.mesh.kind, _CUT_OFF),
            ("spec.mesh.port", spec.mesh.port, _CUT_OFF),
            ("spec.network.kubeProxy.enabled", spec.network.kube_proxy.enabled, "Services would stop until its pods have moved"),
        ]
        for field, value, reason in wanted if cluster.silent_members else ():
            recorded = _read_recorded_field(cluster, field)
            if recorded is not None and recorded != value:
                hint = f"set {field} back to {str(recorded).lower()} until every node responds, then `sloth up`"
                raise_unreachable_errors(cluster, f"{field} cannot change now: {reason}; no node was changed", hint)
        return cluster
        yield  # phases must be generators


def _read_recorded_field(cluster: Cluster, field: str) -> Any:
    """Return a field of the spec in the state, or None if the field is not set."""
    value: Any = cluster.record.nodes_document
    for key in field.split("."):
        value = (value or {}).get(key)
    return value
