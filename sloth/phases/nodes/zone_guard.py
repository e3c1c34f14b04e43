"""Checks that a change of nodes leaves a node in the zone of each disk in use, and does not put etcd's quorum in one zone.

See `sloth.analytics.find_pods_pinned_by_zonal_disks` for the disks.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from sloth.clouds.inherit_predecessor_location import predict_locations, read_location
from sloth.errors import KubernetesError
from sloth.model.node import Lease
from sloth.model.plan import Plan
from sloth.model.predicted_outage_types import NodeStep, Outages
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.phases.nodes.predict_workload_outages import simulate_steps_on_cluster

if TYPE_CHECKING:
    from sloth.kube import Client


def refuse_stranded_disks(outages: Outages) -> None:
    """Raise KubernetesError if the predicted run leaves a disk in use without a node."""
    if not outages.stranded:
        return
    nodes = sorted({disk.node for disk in outages.stranded})
    raise KubernetesError(
        "managed/volume-zone",
        f"without {', '.join(nodes)}, no node could attach the disks of these pods, because a disk cannot leave its zone",
        detail="\n".join([*map(str, outages.stranded), "give them a node in that zone, or stop them; then repeat the command"]),
        where="spec.pools",
        hint="sloth explain managed/volume-zone",
    )


def require_nodes_in_disk_zones(steps: Sequence[NodeStep], client: Client) -> None:
    """Raise KubernetesError if these steps would leave a disk in use without a node, or ApiError if that cannot be checked."""
    refuse_stranded_disks(simulate_steps_on_cluster(steps, (), client))


def describe_etcd_location_risk(spec: ClusterSpec, record: Record, final: Sequence[Lease]) -> str:
    """Return a warning if removals newly put a majority of etcd's members into a single location, or "" otherwise."""
    old, new = ([lease for lease in leases if lease.role == "control-plane"] for leases in (record.leases, final))
    locations = {lease.name: read_location(record, lease) for lease in old}
    staying = {lease.name for lease in new}
    going = tuple(lease for lease in old if lease.name not in staying)
    if not going or _find_colocated_majority(old, locations):
        return ""
    locations |= predict_locations(spec, record, Plan(leases=tuple(new), remove=going), staying - locations.keys())
    names = _find_colocated_majority(new, locations)
    if not names:
        return ""
    return f"etcd's majority ({', '.join(names)}) will be in {locations[names[0]]}: the API stops if that location fails"


def _find_colocated_majority(members: Sequence[Lease], locations: Mapping[str, str]) -> list[str]:
    by_location: dict[tuple[str, str], list[str]] = {}
    for lease in members:
        if location := locations.get(lease.name):
            by_location.setdefault((lease.provider, location), []).append(lease.name)
    return next((names for names in by_location.values() if 2 * len(names) > len(members)), [])
