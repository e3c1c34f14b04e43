"""Waits until new nodes are ready to take over the pods of old nodes."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError
from sloth.model.event import Activity
from sloth.model.limits import stretched
from sloth.model.outage import Leave
from sloth.phases.zone_guard import require_zones

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.wire import Object

_PATIENCE = 300.0  # seconds
_PAUSE = 2.0  # seconds


def require_successors(new: Collection[str], old: Collection[str], client: Client, say: Callable[[str], None]) -> None:
    """Wait until the `new` nodes can take over the pods of the `old` nodes. Raises KubernetesError or ApiError.

    The DaemonSets must be ready on the new nodes, and each disk in use must still have a node in its zone.
    """
    wait_for_daemons(new, old, client, say)
    require_zones([Leave(nodes=tuple(old), wipes=True)], client)  # a fallback may have placed a successor in another zone


def wait_for_daemons(new: Collection[str], old: Collection[str], client: Client, say: Callable[[str], None]) -> None:
    """Wait until the DaemonSets that are ready on the `old` nodes are also ready on the `new` nodes.

    Pods depend on these DaemonSets for volumes, DNS and ingress, but a node becomes Ready before they do. Raises KubernetesError
    or ApiError.
    """
    from sloth.kube.resource import key_of  # the client is slow to import
    from sloth.kube.threads import sleep
    from sloth.kube.workloads.pacing import find_owner, is_serving
    from sloth.kube.workloads.verdict import read_state

    client.maintenance.wait_for_api()
    needed = {find_owner(pod) for pod in _list_daemons(client, old) if is_serving(pod)}
    late: list[Object] = []
    for attempt in range(int(stretched(_PATIENCE) / _PAUSE) if needed else 0):
        late = [pod for pod in _list_daemons(client, new) if find_owner(pod) in needed and not is_serving(pod)]
        if not late:
            return
        if not attempt:
            say(Activity(f"waiting for {', '.join(map(key_of, late))}"))
        sleep(_PAUSE)
    if late:
        first = late[0]["metadata"]
        raise KubernetesError(
            "node/successor-not-ready",
            f"pods of DaemonSets on the new nodes are not ready after {stretched(_PATIENCE):g} s; no old node was drained",
            detail="\n".join(f"{key_of(pod)} on {pod['spec']['nodeName']}: {read_state(pod).words}" for pod in late),
            hint=f"sloth kube describe pod {first['name']} -n {first['namespace']}",
        )


def _list_daemons(client: Client, nodes: Collection[str]) -> list[Object]:
    from sloth.kube.workloads.listing import controller

    pods = [pod for node in nodes for pod in client.list("pods", "*", fields=f"spec.nodeName={node}")]
    return [pod for pod in pods if (controller(pod) or {}).get("kind") == "DaemonSet"]
