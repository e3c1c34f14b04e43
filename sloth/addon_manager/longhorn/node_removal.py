"""Removes a node from Longhorn after the node has left Kubernetes.

Longhorn tries to remove the node itself, but its webhook refuses while the node allows scheduling or has replicas
(webhook/resources/node/validator.go). A new machine with the same name then gets no replicas, because its disk has a different
UUID. Also, a complete replica on a node that has left Kubernetes prevents Longhorn from lifting the disruption budgets of the
volume's other nodes (`ListVolumePDBProtectedHealthyReplicasRO`).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import delete_object
from sloth.addon_manager.longhorn.read_replica_status import NAMESPACE, Object, list_objects, read_replicas
from sloth.errors import KubernetesError
from sloth.model.text_formatting import format_short_list
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client

_NODE = "longhorn.io/v1beta2/Node"
_REPLICA = "longhorn.io/v1beta2/Replica"
_TIMEOUT = 120.0  # seconds
_PAUSE = 3.0  # seconds


def remove_longhorn_node(name: str, client: Client, say: Callable[[str], None]) -> bool:
    """Delete Longhorn's Node and its spare replicas; return whether Longhorn had the node. Raises ApiError.

    A refusal is only a warning: Longhorn's webhook may be down until the node's successor has joined.
    """
    client.maintenance.wait_for_api()
    if _find_node(name, client) is None:
        return False
    obstacle = _delete_node_with_retries(name, client)
    if obstacle:
        say(
            f"Warning: Longhorn still lists {name}: {obstacle}\n"
            "a new node of that name takes no replicas until you repair this: sloth explain volumes/rebuilding"
        )
    return True


def _delete_node_with_retries(name: str, client: Client) -> str:
    """Try to delete Longhorn's Node until the timeout. Return what prevents the deletion, or "" once the Node is gone."""
    from sloth.kube.threads import sleep  # the client is slow to import

    obstacle = ""
    for _ in range(int(stretched(_TIMEOUT) / _PAUSE)):
        try:
            node = _find_node(name, client)
            if node is None:
                return ""
            last_copies = _delete_spare_replicas(name, client)
            if last_copies:
                return f"no other node has a usable replica of {format_short_list(last_copies)}"
            if node["spec"].get("allowScheduling"):
                client.patch(_NODE, name, {"spec": {"allowScheduling": False}}, NAMESPACE)
            delete_object(client, _NODE, name, NAMESPACE)
            obstacle = "its deletion timed out"
        except KubernetesError as error:
            obstacle = error.detail or error.summary
        sleep(_PAUSE)
    return obstacle


def _find_node(name: str, client: Client) -> Object | None:
    return next((node for node in list_objects(client, "Node") if node["metadata"]["name"] == name), None)


def _delete_spare_replicas(name: str, client: Client) -> list[str]:
    """Delete the node's redundant replicas. Return the volumes whose replica stays, because the disk may still be rescued."""
    last_copies = []
    for volume, replicas in read_replicas(client).items():
        is_unused = not any(replica.was_filled or replica.last_failed for replica in replicas)
        is_elsewhere = any(replica.is_usable and replica.node != name for replica in replicas)
        for replica in (replica for replica in replicas if replica.node == name):
            if is_unused or is_elsewhere:
                delete_object(client, _REPLICA, replica.name, NAMESPACE)
            else:
                last_copies.append(volume)
    return last_copies
