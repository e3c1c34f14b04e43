"""Prevents the autoscaler from deleting a node that the user's DNS records may still point to.

sloth recommends an address for the DNS records of the cluster's websites. When an edit of the spec changes that address, the node
with the old address must stay until the user has updated the records.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.addon_manager.locate_ingress_controller import find_address_pool, list_ingress_with_balancer
from sloth.config.load import load_recorded_spec
from sloth.errors import Interrupted, ManyErrors, SlothError
from sloth.model.autoscaler_server_placement import KEEP_REASON_ANNOTATION, SCALE_DOWN_DISABLED
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.phases.discovery import find_server_phases
from sloth.phases.find_control_plane_node import build_api_request, require_working_server
from sloth.runtime.run_context import RunContext

if TYPE_CHECKING:
    from sloth.kube import Client


def keep_former_address_node(context: RunContext) -> None:
    """Disable the scale-down of the node whose address is no longer recommended, and warn. A dry run only warns."""
    name = _find_former_node(context.loaded.spec, context.record)
    if not name:
        return
    annotate = f"sloth kube --cluster {context.record.cluster} annotate node {name} {SCALE_DOWN_DISABLED}"
    advice = f"{name} stays until you have changed the records and run: {annotate}-"
    if context.rehearsal is None:
        try:
            context.attempt([*find_server_phases(context.tools), _KeepNode(name)], context.cluster(as_recorded=True))
        except Interrupted:
            raise
        except (SlothError, ManyErrors):  # this run may be the one that starts the control plane
            advice = f"{name} can be scaled away, so change the records, or keep the node with: {annotate}=true --overwrite"
    context.warn(f"the sites get another address, but their DNS records may still name {name}; {advice}")


def _find_former_node(spec: ClusterSpec, record: Record) -> str:
    """Return the node that had the recommended address and that this spec would let the autoscaler remove, or ""."""
    scaled = {pool.name for pool in spec.pools if pool.autoscale}
    before = find_address_pool(load_recorded_spec(record.document).spec) if scaled and record.document else None
    if before is None or before.name not in scaled:
        return ""
    now = find_address_pool(spec)
    has_moved = now.name != before.name if now else bool(list_ingress_with_balancer(spec))
    members = [lease for lease in record.leases if lease.pool == before.name and record.node(lease.name).is_staying]
    return min(members, key=lambda lease: lease.ordinal).name if has_moved and members else ""


@dataclass(frozen=True)
class _KeepNode:
    name: str
    title: str = "Keep the node of the DNS records"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield build_api_request(
            f"disable the scale-down of {self.name}", require_working_server(cluster), cluster, self._annotate
        )
        return cluster

    def _annotate(self, client: Client, _say: object) -> bool:
        # Clear the `KEEP_REASON_ANNOTATION` annotation, so that sloth's autoscaler treats the protection as set by the user
        # and never removes it.
        client.patch(
            "nodes", self.name, {"metadata": {"annotations": {SCALE_DOWN_DISABLED: "true", KEEP_REASON_ANNOTATION: None}}}
        )
        return True
