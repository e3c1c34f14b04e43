"""Protects Longhorn's volumes during a restore, which reverts the list of their replicas, but not the data on the disks.

Source: longhorn.io, "Restore to a cluster contains data using Rancher snapshot". Without the revision counter, which is off by
default, Longhorn cannot tell that a replica is out of date.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.longhorn.read_replica_status import ADDON, describe_volume, list_objects, read_replicas
from sloth.backup.manifest import Manifest
from sloth.errors import Interrupted, KubernetesError, ManyErrors, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.discovery import connect_phases
from sloth.phases.find_control_plane_node import build_api_request
from sloth.runtime.run_context import RunContext

if TYPE_CHECKING:
    from sloth.kube import Client

_HINT = "sloth explain backup/longhorn-replicas"
_RESTART = f"managers need a restart after the restore: {_HINT}"
_UNKNOWN = "Longhorn's replicas cannot be listed: one that has failed since the backup would count as complete again"


def check_longhorn(context: RunContext, manifest: Manifest | None, *, has_api: bool, allowed: bool) -> list[str]:
    """Return Longhorn warnings for the restore's prompt. Raises KubernetesError for endangered volumes, unless `allowed`."""
    in_spec = any(entry.name == ADDON and entry.enabled for entry in context.loaded.spec.addons)
    if manifest is None or not (in_spec or ADDON in context.record.addons):
        return []
    has_copies = any(copy.mounted for copy in manifest.volumes)
    advice = f"Longhorn's {_RESTART}" if has_copies else f"Longhorn's data is not in the backup, and its {_RESTART}"
    if not any(known.joined for known in context.record.nodes.values()):
        return [advice]
    dangers = _fetch_replica_risks(context, manifest.taken) if has_api else None
    if dangers is None:
        dangers = [_UNKNOWN]
    if dangers and not allowed:
        summary = f"Longhorn's replicas may have changed since {manifest.name}; nothing was changed"
        raise KubernetesError("backup/longhorn-replicas", summary, detail="\n".join(dangers), hint=_HINT)
    return [*dangers, advice]


def _fetch_replica_risks(context: RunContext, taken: int) -> list[str] | None:
    dangers: list[str] = []
    try:
        context.attempt(
            [*connect_phases(context.tools), _ListReplicaRisks(taken, dangers.extend)], context.cluster(as_recorded=True)
        )
    except Interrupted:
        raise
    except (SlothError, ManyErrors):
        return None
    return dangers


@dataclass(frozen=True)
class _ListReplicaRisks:
    taken: int
    report: Callable[[list[str]], None]
    title: str = "Inspect Longhorn's replicas"

    def run(self, cluster: Cluster) -> PhaseRun:
        self.report(
            (yield build_api_request("list replicas", None, cluster, partial(list_replica_risks, self.taken), changes=False))
        )
        return cluster


def list_replica_risks(taken: int, client: Client, _say: object = None) -> list[str]:
    """Describe each volume whose replicas differ from Longhorn's objects at the Unix time `taken`. Raises ApiError."""

    def is_later(moment: str) -> bool:
        return bool(moment) and datetime.fromisoformat(moment).timestamp() > taken

    by_volume = read_replicas(client)
    dangers = []
    for volume in list_objects(client, "Volume"):
        replicas = by_volume.get(volume["metadata"]["name"], [])
        complete = [replica for replica in replicas if replica.is_complete]
        if not complete or is_later(volume["metadata"]["creationTimestamp"]):  # every restore drops newer objects
            continue
        known = [replica for replica in replicas if not is_later(replica.created)]
        stale = sorted(replica.node for replica in known if not replica.is_complete and is_later(replica.last_failed))
        if set(complete).isdisjoint(known):
            nodes = ", ".join(sorted(replica.node for replica in complete))
            dangers.append(f"{describe_volume(volume)}: the backup knows none of its replicas, which stay unused on {nodes}")
        elif stale:
            dangers.append(f"{describe_volume(volume)}: its outdated replica on {', '.join(stale)} would count as complete again")
        elif len(known) < max(len(replicas), volume["spec"]["numberOfReplicas"]):
            # A replica that is deleted while its node is down keeps its folder (controller/replica_controller.go).
            dangers.append(f"{describe_volume(volume)}: a replica that was deleted since would count as complete again")
    return dangers
