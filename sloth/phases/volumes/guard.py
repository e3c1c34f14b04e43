"""Implements the volume guard, which protects volumes whose only copy is on a leaving node.

Such a volume must be migrated, or the command needs `--allow-data-loss`. Every phase that deletes or cleans a node's machine
calls `guard_volumes` (or its two halves, `find_volumes_at_risk` and `accept_loss`) before the drain, and `guard_new_volumes`
afterwards. Commands check earlier with `FindVolumes`, so that they can refuse before changing anything.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection, Generator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.backup.state_entries import get_keyring
from sloth.backup.track_pending_volume_restores import list_volumes_being_replaced, with_lost_volumes
from sloth.backup.track_volume_moves import find_duplicate_directories
from sloth.contracts.distribution import Distribution
from sloth.errors import Interrupted, KubernetesError, SlothError
from sloth.model import cloud_plugin_types
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume
from sloth.model.node import Node
from sloth.model.phase_and_request_types import Api, PhaseRequest, PhaseRun, Say, SurveyDisks, SurveyMachines, UpdateRecord
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.model.text_formatting import pluralize
from sloth.model.user_interaction import UNLISTED, is_unlisted_loss
from sloth.model.volume_data_location import NEEDS_KEY, Sources, VolumeView, find_pool_mounts
from sloth.phases.drain import with_kubeconfig
from sloth.phases.find_control_plane_node import find_working_server, list_api_servers
from sloth.phases.unfinished_operations import find_unfinished_replacement, find_unrestored_backups
from sloth.phases.volumes.list_local_volumes import list_volumes, list_volumes_on_pool_disks
from sloth.phases.volumes.list_pool_disk_data import PoolVolumes, list_host_path_data, list_pool_volumes, list_used_by_pods
from sloth.phases.volumes.views import DiskInspection, find_data_left_by_pods, inspect_disks

if TYPE_CHECKING:
    from sloth.kube import Client

_COPIES_RETURN = "Each PVC that has a backup gets it on a living node before its pods start; what was written since is lost."
Found = Generator[PhaseRequest, Any, list[Volume]]


@dataclass(frozen=True)
class FindVolumes:
    """A read-only phase that passes the volumes that would be lost with these nodes to `report`."""

    distribution: Distribution
    names: Collection[str]
    report: Callable[[Sequence[Volume]], None]
    patient: bool = True  # wait for an API that is starting
    disks: bool = False  # as in `find_volumes_only_on_nodes`
    strays: bool = True  # as in `find_volumes_only_on_nodes`
    title: str = "Find volumes on nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Find and report the volumes. Raises SlothError if the API does not respond."""
        staying = replace(cluster, nodes=tuple(node for node in cluster.nodes if node.name not in self.names))
        server = find_working_server(staying) or min(list_api_servers(cluster), key=lambda node: node.name in self.names)
        search = find_volumes_only_on_nodes(
            self.distribution, server, self.names, cluster, patient=self.patient, disks=self.disks, strays=self.strays
        )
        self.report((yield from search))
        return cluster


def guard_volumes(distribution: Distribution, server: Node, names: Collection[str], cluster: Cluster) -> PhaseRun:
    """Announce the volumes that are lost with these nodes, and add them to the cluster's `lost_volumes`.

    Call this before the nodes leave permanently. Raises KubernetesError `volumes/would-be-lost` or `volumes/unknown`, unless
    `cluster.lose_volumes` is set.
    """
    volumes = yield from find_volumes_at_risk(distribution, server, names, cluster)
    return (yield from accept_loss(volumes, cluster))


def guard_new_volumes(distribution: Distribution, server: Node, name: str, cluster: Cluster) -> PhaseRun:
    """Stop the run if the node received a volume between the guard's check and the cordon. The next run migrates it."""
    known = {volume.name for volume in (*cluster.lost_volumes, *(move.volume for move in cluster.moved_volumes))}
    volumes = yield from find_volumes_at_risk(distribution, server, [name], cluster)
    rebuilt = {volume.name for volume in cluster.rebuilt_volumes}
    known |= {volume.name for volume in volumes if volume.name in rebuilt and volume.is_rebuilt}
    if new := [volume for volume in volumes if volume.name not in known and not volume.gone]:
        summary = f"{name} has got {pluralize(len(new), 'volume')} since the check; it is drained, and keeps its data"
        if rebuilt.issuperset(volume.name for volume in new):
            summary = f"other copies of the data on {name} have failed since the check; it is drained, and keeps its data"
        raise KubernetesError("volumes/would-be-lost", summary, detail="\n".join(map(str, new)), where=name, hint="sloth up")
    return cluster


def find_volumes_at_risk(distribution: Distribution, server: Node, names: Collection[str], cluster: Cluster) -> Found:
    """List the volumes that would be lost with these nodes.

    Raises KubernetesError `volumes/unknown` if the volumes cannot be listed, unless the user has accepted that risk.
    """
    try:
        return (yield from find_volumes_only_on_nodes(distribution, server, names, cluster))
    except Interrupted:
        raise
    except SlothError as error:
        if not cluster.lose_volumes or any(
            is_unlisted_loss(describe_unknown_volumes(name), cluster.shown_losses) for name in names
        ):
            raise build_unknown_volumes_error(names, error) from error
        yield Say(text=build_unknown_volumes_error(names, error).summary, warning=True)
        return []


def accept_loss(volumes: Sequence[Volume], cluster: Cluster, obstacles: Sequence[str] = ()) -> PhaseRun:
    """Announce and record the loss of these volumes, or raise KubernetesError. `obstacles` explain why they cannot move."""
    replacement = find_unfinished_replacement(cluster.spec, cluster.record)
    if not cluster.lose_volumes:
        if replacement and any(replacement.nodes.issuperset(volume.nodes) and not volume.gone for volume in volumes):
            raise replacement.error
        refuse_loss(volumes, obstacles)
    announced = {(volume.name, node) for volume in cluster.lost_volumes for node in volume.nodes}
    new = [volume for volume in volumes if (volume.name, volume.nodes[0]) not in announced]
    refuse_unannounced_loss(new, cluster.shown_losses, obstacles)
    for volume in new:
        yield Say(text=f"data {'is' if volume.gone else 'will be'} lost: {volume}", warning=True)
    # Record the losses, so that they are restored at the end of the run.
    if get_keyring(cluster.record) and with_lost_volumes(cluster.record, volumes) != cluster.record:
        cluster = replace(cluster, record=(yield UpdateRecord(change=partial(with_lost_volumes, volumes=volumes))))
    return replace(cluster, lost_volumes=(*cluster.lost_volumes, *new))


def find_volumes_only_on_nodes(
    distribution: Distribution,
    server: Node,
    names: Collection[str],
    cluster: Cluster,
    *,
    patient: bool = True,
    disks: bool = True,
    strays: bool = False,
) -> Found:
    """List the volumes that have no copy outside these nodes. With `disks`, the nodes' pool volumes are deleted too.

    With `strays`, the nodes are also searched for directories that no volume refers to. Pods do not create such directories, so
    one search per command is enough.
    """
    going = (yield from _list_pool_disks(names, cluster)) if disks else []
    others = [node for node in cluster.control_plane if node.name != server.name and cluster.record.node(node.name).joined]
    of_pools = list_pool_volumes(cluster.record, names) if disks else {}
    # When the only control-plane node is replaced, users expect all its data to move along, so the `hostPath` data on its root
    # disk is reported too.
    moving = cluster.record.only_server if disks and cluster.record.only_server in names else ""
    work = partial(
        _read_volumes_from_api, [lease.name for lease in cluster.record.leases], going, of_pools, moving=moving, patient=patient
    )
    work = partial(work, away={*cluster.silent, *cluster.stopped})
    order = Api(title="list volumes", node=server.name, servers=(server, *others), work=work, changes=False)
    listed: list[Volume] = yield (yield from with_kubeconfig(order, distribution, cluster))
    by_host_path = [volume for volume in listed if volume.is_stray]
    listed = [volume for volume in listed if not volume.is_stray]
    found = (yield from inspect_disks(cluster, names, listed)) if strays else DiskInspection()
    unreachable = sorted(({node.name for node in cluster.nodes} | cluster.stopped).intersection(names) - set(found.disks))
    if strays and unreachable:
        yield Say(text=describe_unsearched_nodes(unreachable), warning=True)
    volumes = [volume for volume in (*listed, *found.strays) if set(names).issuperset(volume.nodes) and not volume.disposable]
    lost_whole = {volume.name for volume in volumes if len(volume.nodes) > 1}
    volumes += yield from find_data_left_by_pods(
        cluster, list(found.disks), [each for each in listed if each.name not in lost_whole]
    )
    homes = {volume.name: () for volume in list_volumes_being_replaced(cluster.record)} | {
        volume.name: volume.nodes for volume in listed
    }
    safe = cluster.kept_volumes | find_duplicate_directories(cluster.record, homes)
    volumes = [volume for volume in (*volumes, *by_host_path) if volume.name not in safe]
    gone = yield from _find_nodes_without_machine({node for volume in volumes for node in volume.nodes}, cluster)
    waiting = find_unrestored_backups(cluster.spec, cluster.record)
    sources = Sources(machines=set(names) - gone, waiting=waiting, pool_mounts=find_pool_mounts(cluster.record))
    # As long as a volume's machine exists, the volume may be newer than its copy.
    at_risk = [view for view in map(sources.view, volumes) if view.has_machine or not view.waiting]
    return [replace(view.volume, gone=not view.has_machine) for view in at_risk]


def _list_pool_disks(names: Collection[str], cluster: Cluster) -> Generator[PhaseRequest, Any, list[cloud_plugin_types.Found]]:
    """List the disks at each cloud where these nodes have pool volumes."""
    disks: list[cloud_plugin_types.Found] = []
    for provider in cluster.record.providers:
        if any(node in names and placement.get("volumes") for node, placement in cluster.record.placements(provider).items()):
            disks += yield SurveyDisks(provider=provider)
    return disks


def _read_volumes_from_api(
    recorded: Collection[str],
    disks: Sequence[cloud_plugin_types.Found],
    of_pools: PoolVolumes,
    client: Client,
    _say: object,
    *,
    moving: str,
    patient: bool,
    away: Collection[str],
) -> list[Volume]:
    from sloth.kube.retry import Policy

    if patient:
        client.maintenance.wait_for_api()
    else:
        client.transport.policy = Policy(attempts=2)
        client.maintenance.wait_for_api(seconds=0)  # fails immediately, whereas a list would wait for etcd
    by_host_path = list_used_by_pods(client, of_pools)
    if moving:
        by_host_path += list_host_path_data(client, moving, by_host_path)
    return [
        *list_volumes(client, recorded, disposable=True, away=away),
        *list_volumes_on_pool_disks(client, disks),
        *by_host_path,
    ]


def _find_nodes_without_machine(names: Collection[str], cluster: Cluster) -> Generator[PhaseRequest, Any, set[str]]:
    """Return the given nodes whose machine was deleted.

    Existing hosts are never included, because their provider lists only the hosts that are still in the spec.
    """
    leases = [lease for lease in cluster.record.leases if lease.name in names and lease.ordinal]
    gone = {lease.name for lease in leases}
    for provider in dict.fromkeys(lease.provider for lease in leases):
        gone -= {machine.name for machine in (yield SurveyMachines(provider=provider))}
    return gone


def refuse_loss(
    volumes: Sequence[Volume],
    others: Sequence[str] = (),
    *,
    late: bool = False,
    copied: Sequence[VolumeView] = (),
    command: Sequence[str] = (),
) -> None:
    """Raise KubernetesError if any of these volumes still has its data.

    `others` describes the run's other losses. `late` means that the volumes were not listed before the run's first change.
    `copied` lists the volumes that have a backup. `command` contains the words that the user typed after `sloth`.
    """
    if intact := [volume for volume in volumes if not volume.gone]:
        nodes = sorted({node for volume in intact for node in volume.nodes})
        copies = [f"{view.volume.title}: {view.backup_details}" for view in copied]
        hint = f"copy the data that you need, then {'run the command again with' if late else 'add'} --allow-data-loss"
        if not late and {view.volume.name for view in copied} >= {volume.name for volume in intact}:
            hint = shlex.join(["sloth", *command, ALLOW_DATA_LOSS]) if command else "add --allow-data-loss"
        is_replacement = tuple(command[:2]) == ("nodes", "replace")
        if is_replacement and not late and not {"--add-first", "--keep-volumes"}.intersection(command):
            hint = f"if the node still runs, add --keep-volumes; otherwise: {hint}"
        raise KubernetesError(
            "volumes/would-be-lost",
            f"the data of {pluralize(len(intact), 'volume')} would be lost with {', '.join(nodes)}",
            detail="\n".join(
                [*map(str, intact), *copies, *describe_data_recovery(copies), *others, *([UNLISTED] if late else [])]
            ),
            hint=hint,
        )


def describe_data_recovery(copies: Collection[str]) -> list[str]:
    """Describe when the PVCs will get their data back, based on their `backup_details`."""
    if any(NEEDS_KEY in details for details in copies):
        return ["Such a PVC has no data until the key's owner runs `sloth up`; what was written since is lost."]
    return [_COPIES_RETURN] if copies else []


def refuse_unannounced_loss(volumes: Sequence[Volume], shown: Collection[str] | None, others: Sequence[str] = ()) -> None:
    """Raise KubernetesError if any of these volumes was not listed before the run's first change."""
    refuse_loss([volume for volume in volumes if is_unlisted_loss(str(volume), shown)], others, late=True)


def describe_unknown_volumes(node: str) -> str:
    """Describe the loss that a user accepts for a node whose volumes cannot be listed through the API."""
    return f"unknown volumes on {node}"


def build_unknown_volumes_error(names: Collection[str], cause: SlothError) -> KubernetesError:
    """Build the error for volumes that are unknown because the API did not respond."""
    summary = f"cannot tell which volumes are lost with {', '.join(names)}: {cause.summary}"
    return KubernetesError("volumes/unknown", summary, detail=cause.detail, hint=cause.hint)


def describe_unsearched_nodes(names: Collection[str]) -> str:
    """Return the warning for leaving nodes whose disks could not be searched."""
    return f"cannot look for stray directories on {', '.join(names)}: any data in them is lost too"
