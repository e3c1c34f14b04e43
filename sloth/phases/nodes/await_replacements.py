"""Waits until new nodes are ready to take over the pods of old nodes."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError
from sloth.model.predicted_outage_types import Leave
from sloth.model.progress_event_types import Activity
from sloth.model.timeout_factor import stretched
from sloth.phases.nodes.zone_guard import require_nodes_in_disk_zones

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.wire import Object

_READY_TIMEOUT = 300.0  # seconds
_POLL_INTERVAL = 2.0  # seconds


def wait_for_successors(new: Collection[str], old: Collection[str], client: Client, say: Callable[[str], None]) -> None:
    """Wait until the `new` nodes can take over the pods of the `old` nodes. Raises KubernetesError or ApiError.

    The DaemonSets must be ready on the new nodes, and each disk in use must still have a node in its zone.
    """
    wait_for_daemon_sets(new, old, client, say)
    require_nodes_in_disk_zones(
        [Leave(nodes=tuple(old), wipes=True)], client
    )  # a fallback may have placed a successor in another zone


def wait_for_daemon_sets(new: Collection[str], old: Collection[str], client: Client, say: Callable[[str], None]) -> None:
    """Wait until the DaemonSets that are ready on the `old` nodes are also ready on the `new` nodes.

    Pods depend on these DaemonSets for volumes, DNS and ingress, but a node becomes Ready before they do. Raises KubernetesError
    or ApiError.
    """
    from sloth.kube.resource import format_object_key  # the client is slow to import
    from sloth.kube.threads import sleep
    from sloth.kube.workloads.eviction_pacing import find_controller_uid, is_serving
    from sloth.kube.workloads.object_health import read_state

    client.maintenance.wait_for_api()
    needed = {find_controller_uid(pod) for pod in _list_daemon_set_pods(client, old) if is_serving(pod)}
    late: list[Object] = []
    for attempt in range(int(stretched(_READY_TIMEOUT) / _POLL_INTERVAL) if needed else 0):
        late = [pod for pod in _list_daemon_set_pods(client, new) if find_controller_uid(pod) in needed and not is_serving(pod)]
        if not late:
            return
        if not attempt:
            say(Activity(f"waiting for {', '.join(map(format_object_key, late))}"))
        sleep(_POLL_INTERVAL)
    if late:
        first = late[0]["metadata"]
        raise KubernetesError(
            "node/successor-not-ready",
            f"pods of DaemonSets on the new nodes are not ready after {stretched(_READY_TIMEOUT):g} s; no old node was drained",
            detail="\n".join(f"{format_object_key(pod)} on {pod['spec']['nodeName']}: {read_state(pod).words}" for pod in late),
            hint=f"sloth kube describe pod {first['name']} -n {first['namespace']}",
        )


def _list_daemon_set_pods(client: Client, nodes: Collection[str]) -> list[Object]:
    from sloth.kube.workloads.object_relations import controller

    pods = [pod for node in nodes for pod in client.list("pods", "*", fields=f"spec.nodeName={node}")]
    return [pod for pod in pods if (controller(pod) or {}).get("kind") == "DaemonSet"]
