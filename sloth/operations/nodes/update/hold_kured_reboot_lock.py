"""Holds the lock of kured, the Kubernetes reboot daemon, during an update.

A package requests a reboot while dpkg is still running. Without the lock, kured could reboot that node during the update, or
another node in addition to the current batch. The lock's format follows kubereboot/kured, pkg/daemonsetlock.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Generator
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.errors import KubernetesError, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Api, PhaseRequest
from sloth.phases.find_control_plane_node import require_working_server

if TYPE_CHECKING:
    from sloth.kube import Client

LOCK = "weave.works/kured-node-lock"
UNLOCK_COMMAND = f"sloth kube annotate -n kube-system daemonset kured {LOCK}-"
_SLOTH_LOCK_VALUE = json.dumps({"nodeID": "sloth nodes update"})
_ATTEMPTS = 5  # the DaemonSet's status changes with each reboot


def has_kured(cluster: Cluster) -> bool:
    return "kured" in cluster.record.addons


def set_kured_lock(cluster: Cluster, *, locked: bool) -> Generator[PhaseRequest, Any, None]:
    """Take or release the lock, if the cluster has the addon. Raises KubernetesError while kured reboots a node."""
    if has_kured(cluster):
        server = require_working_server(cluster)
        work = partial(write_lock, nodes=[lease.name for lease in cluster.record.leases], locked=locked)
        yield Api(title="pause kured" if locked else "resume kured", node=server.name, servers=(server,), work=work)


def write_lock(client: Client, _say: Callable[[str], None], *, nodes: Collection[str], locked: bool) -> bool:
    """Take or release kured's lock, and return whether it changed.

    Another holder's lock stays, because a lock that names no node already pauses kured.
    """
    for _ in range(_ATTEMPTS - 1):
        try:
            return _try_write_lock(client, nodes, locked=locked)
        except SlothError as error:
            if error.code == "kube/not-found":
                return False
            if error.code != "kube/conflict":
                raise
    return _try_write_lock(client, nodes, locked=locked)


def _try_write_lock(client: Client, nodes: Collection[str], *, locked: bool) -> bool:
    metadata = client.get("daemonsets", "kured", "kube-system")["metadata"]
    found = (metadata.get("annotations") or {}).get(LOCK)
    holder = _read_lock_holder(found or "")
    if locked and holder in nodes:
        summary = f"no node was updated: kured is draining or rebooting {holder}"
        raise KubernetesError("update/blocked", summary, where=holder, hint="run the same command again when that node is back")
    before, after = (None, _SLOTH_LOCK_VALUE) if locked else (_SLOTH_LOCK_VALUE, None)
    if found != before:
        return False
    change = {"metadata": {"resourceVersion": metadata["resourceVersion"], "annotations": {LOCK: after}}}
    client.patch("daemonsets", "kured", change, "kube-system")
    return True


def _read_lock_holder(lock: str) -> str:
    try:
        return str(json.loads(lock)["nodeID"])
    except (ValueError, KeyError, TypeError):
        return ""
