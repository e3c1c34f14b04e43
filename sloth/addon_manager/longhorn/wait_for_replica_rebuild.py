"""Waits for Longhorn to rebuild replicas before a drain. Longhorn's disruption budgets protect only a volume's last replica."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.addon_manager.longhorn.read_replica_status import describe_volume, list_objects, read_replicas
from sloth.errors import KubernetesError
from sloth.model.progress_event_types import Activity
from sloth.model.text_formatting import format_short_list

if TYPE_CHECKING:
    from sloth.kube import Client

_PAUSE = 5.0  # seconds


@dataclass(frozen=True)
class _DegradedVolume:
    """A volume that lacks a replica, and would lose another replica through the drain."""

    text: str
    may_rebuild: bool
    is_rebuilding: bool


def wait_for_replicas(names: Collection[str], seconds: float, client: Client, say: Callable[[str], None]) -> None:
    """Wait until the volumes on these nodes have all replicas that other nodes can hold. Raises KubernetesError, ApiError.

    A rebuild that never begins, as on a full disk, is only a warning: the drain may be part of the repair.
    """
    from sloth.kube.threads import sleep  # the client is slow to import

    shortages = _list_degraded_volumes(names, client)
    for attempt in range(int(seconds / _PAUSE)):
        awaited = [shortage.text for shortage in shortages if shortage.may_rebuild]
        if not awaited:
            break
        if not attempt:
            say(Activity(f"waiting for Longhorn to rebuild: {format_short_list(awaited)}"))
        sleep(_PAUSE)
        shortages = _list_degraded_volumes(names, client)
    unfinished = [shortage.text for shortage in shortages if shortage.is_rebuilding]
    if unfinished:
        raise KubernetesError(
            "volumes/rebuilding",
            f"Longhorn is still rebuilding after {seconds:g} s, so the drain of {format_short_list(list(names))} has not begun",
            detail="\n".join(unfinished),
            hint="sloth kube get volumes.longhorn.io --all-namespaces",
        )
    for shortage in shortages:
        say(f"Warning: {shortage.text} before this drain, and Longhorn is not rebuilding it")


def _list_degraded_volumes(names: Collection[str], client: Client) -> list[_DegradedVolume]:
    volumes = list_objects(client, "Volume")
    if not volumes:
        return []
    by_volume = read_replicas(client)
    targets = _list_schedulable_nodes(client).difference(names)
    shortages = []
    for volume in volumes:
        replicas = by_volume.get(volume["metadata"]["name"], [])
        holders = [replica.node for replica in replicas if replica.is_usable]
        wanted = volume["spec"]["numberOfReplicas"]
        if len(holders) >= wanted or set(names).isdisjoint(holders):
            continue
        # Longhorn rebuilds only attached volumes; `offline-replica-rebuilding` attaches the others for that.
        is_in_use = volume.get("status", {}).get("state") in ("attached", "attaching")
        is_rebuilding = is_in_use and any(replica.is_rebuilding and replica.node in targets for replica in replicas)
        may_rebuild = is_rebuilding or (is_in_use and bool(targets.difference(holders)))
        shortages.append(
            _DegradedVolume(f"{describe_volume(volume)} has {len(holders)} of {wanted} replicas", may_rebuild, is_rebuilding)
        )
    return shortages


def _list_schedulable_nodes(client: Client) -> set[str]:
    """List the nodes that take new replicas. Kubernetes knows of an uncordon sooner than Longhorn does."""
    from sloth.kube.workloads.object_health import is_node_ready  # the client is slow to import

    allowed = {node["metadata"]["name"] for node in list_objects(client, "Node") if node["spec"].get("allowScheduling")}
    return allowed.intersection(
        node["metadata"]["name"] for node in client.each("nodes") if not node["spec"].get("unschedulable") and is_node_ready(node)
    )
