"""Migrates the volumes of a drained node to the receiving nodes.

The PersistentVolume points to the old directory until the new directory is complete, so an interrupted copy is simply repeated.
The old directory is never modified, and is deleted along with its node.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, TypeVar

from sloth.backup.copy_volume_between_nodes import Transfer, TransferView, build_move_error, discard_copy_step, install_steps
from sloth.backup.remember_node_disk_facts import with_stray_directories
from sloth.backup.track_pending_volume_restores import list_lost_volumes, without_lost_volumes
from sloth.backup.track_volume_moves import MovedVolume, list_moved_volumes, with_moved_volumes
from sloth.errors import ManyErrors, SlothError, StepError, flat
from sloth.kube import Client
from sloth.kube.resource import format_object_key
from sloth.kube.workloads.drain_rules import Rules
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import (
    Volume,
    VolumeMove,
    build_relocated_volume,
    create_stray_volume,
    parse_persistent_volume,
)
from sloth.model.node import Node
from sloth.model.node_step_types import Script, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.phases.build_ssh_logins import LoginFor
from sloth.phases.drain import drain_nodes
from sloth.phases.find_control_plane_node import build_api_request, find_working_server
from sloth.phases.restart_pods_using_pvc import has_ended, list_pods
from sloth.phases.volumes.exchange import carry_out_exchange, exchange_volume, list_volume_objects, undo_exchange
from sloth.phases.volumes.migration.find_pods_using_pvcs import list_claim_consumers
from sloth.phases.volumes.migration.move_plan import describe_departure, merge_shared_claims, plan_moves
from sloth.phases.volumes.migration.read_objects_for_pvc_restore import Object, read_objects
from sloth.phases.volumes.migration.record_pvc_directories import mark_folder

T = TypeVar("T")
Work = Generator[PhaseRequest, Any, T]


def prepare_moves(moves: Sequence[VolumeMove]) -> Work[None]:
    """Install the transfer tools on the source and receiving nodes. Call this before the drain, so a failure causes no outage."""
    names = sorted({name for move in moves for name in (*move.volume.nodes, move.receiver)})
    try:
        yield Each(title="prepare to move volumes", scripts={name: script_from_steps(install_steps()) for name in names})
    except (StepError, ManyErrors) as failure:
        sources = ", ".join(sorted({move.volume.nodes[0] for move in moves}))
        way_on = (
            f"Repair that and repeat the command. To give the volumes up instead, shut {sources} down and add --allow-data-loss."
        )
        for error in flat([failure]):
            error.detail = f"{error.detail}\n{way_on}".lstrip()
        raise


@dataclass(frozen=True)
class DrainUsersLast:
    """A drain function for `build_drain_request` that evicts the pods of the moving volumes after all other pods.

    An application's new pods cannot become ready while its database waits for a volume, so their drain would never finish.
    """

    moves: Sequence[VolumeMove]

    def __call__(self, nodes: Mapping[str, Rules], why: str, then: str, client: Client, say: Callable[[str], None]) -> bool:
        """Drain the nodes, and evict the pods of the moving volumes last. Raises the same errors as a normal drain."""
        users = {
            format_object_key(dict(pod)) for move in self.moves if move.volume.bound for pod in list_pods(client, move.volume)
        }
        if users:
            drain_nodes({name: replace(rules, keep=users) for name, rules in nodes.items()}, why, then, client, say)
        return drain_nodes(nodes, why, then, client, say)


def migrate_volumes(moves: Sequence[VolumeMove], source: Node, view: TransferView, cluster: Cluster) -> PhaseRun:
    """Migrate these volumes off a drained node, and add them to the cluster's `moved_volumes`. Raises SlothError."""
    for group in dict.fromkeys(move.group for move in moves):
        transfers = [Transfer(move, source, cluster.node(move.receiver), view) for move in moves if move.group == group]
        try:
            cluster = yield from _move_volume_group(transfers, cluster)
        except SlothError:
            with suppress(SlothError):
                yield from _stop_transfers(transfers)
            raise
        yield from _stop_transfers(transfers)
    moved = {move.volume.name for move in moves}
    # An earlier check for data loss may have counted these volumes as lost, because it found no receiving node.
    lost = tuple(volume for volume in cluster.lost_volumes if volume.name not in moved)
    return replace(cluster, lost_volumes=lost, moved_volumes=(*cluster.moved_volumes, *moves))


def resolve_interrupted_moves(cluster: Cluster) -> PhaseRun:
    """Finish replacing the PersistentVolumes that an interrupted migration had already started to delete.

    The migration of every other volume is abandoned, because pods may have written to its old directory since the copy.
    """
    moved = {(note.volume, note.node, note.path) for note in list_moved_volumes(cluster.record)}
    for note in list_lost_volumes(cluster.record):
        if (note.volume, note.node, note.path) not in moved:
            continue
        title = f"inspect the volume of {note.as_volume().title}"
        if note.successor and not (
            yield build_api_request(title, find_working_server(cluster), cluster, partial(undo_exchange, note))
        ):
            cluster = yield from carry_out_exchange(note, cluster)
        cluster = replace(cluster, record=(yield UpdateRecord(change=partial(without_lost_volumes, volumes=[note.volume]))))
    return cluster


def migrate_left_behind_claims(names: Collection[str], login_for: LoginFor, view: TransferView, cluster: Cluster) -> PhaseRun:
    """Migrate the PVCs that an interrupted migration left on these nodes, if other PVCs of the same pods have already moved."""
    work = partial(_list_left_behind, [note for note in list_moved_volumes(cluster.record) if note.node in names])
    volumes = yield build_api_request("read the PVCs", find_working_server(cluster), cluster, work, changes=False)
    plan = yield from plan_moves(volumes, [describe_departure(names, cluster)], login_for, cluster)
    for obstacle in plan.obstacles.values():
        yield Say(text=f"a pod's PVCs are on two nodes, and {obstacle}", warning=True)
    for name, source in plan.sources.items():
        if moves := [move for move in plan.moves if move.volume.has_folder_on(name)]:
            yield from prepare_moves(moves)
            cluster = yield from migrate_volumes(moves, source, view, cluster)
    return cluster


def _list_left_behind(notes: Sequence[MovedVolume], client: Client, say: object) -> list[Volume]:
    """List the recorded volumes that have not moved, but whose pods also need a volume that has moved."""
    paths = {note.path for note in notes}
    copies = {note.copy_path for note in notes}
    volumes = [volume for item in list_volume_objects(client, say) if (volume := parse_persistent_volume(item)) and volume.bound]
    left = [volume for volume in volumes if volume.path in paths]
    moved = {volume.claim for volume in volumes if volume.path in copies}
    objects = read_objects({volume.claim.partition("/")[0] for volume in left}, client)
    users = merge_shared_claims(list_claim_consumers(objects.pods, objects.workloads, objects.claims), left)
    return [volume for volume in left if any(volume.claim in user.claims and user.claims & moved for user in users)]


def _discard_unused_copies(names: Sequence[str], cluster: Cluster) -> Work[None]:
    """Delete the complete copies that an interrupted migration of these volumes created but never used."""
    answering = {node.name for node in cluster.answering}
    notes = [note for note in list_moved_volumes(cluster.record) if note.volume in names and note.receiver in answering]
    if not notes:
        return
    items = yield build_api_request("list volumes", find_working_server(cluster), cluster, list_volume_objects, changes=False)
    used = {volume.path for item in items if (volume := parse_persistent_volume(item, disposable=True))}
    unmoved = {(note.volume, note.node) for note in notes if note.path in used}
    for note in notes:
        if (note.volume, note.node) in unmoved and note.copy_path not in used:
            step = discard_copy_step(note.copy_path, note.fingerprint)
            yield Each(title=step.title, scripts={note.receiver: script_from_steps([*install_steps(), step])})


def _move_volume_group(transfers: Sequence[Transfer], cluster: Cluster) -> PhaseRun:
    """Copy all volumes of a pod before switching any volume to its copy. A pod cannot start with volumes on two nodes."""
    yield from _discard_unused_copies([transfer.move.volume.name for transfer in transfers], cluster)
    notes = []
    for transfer in transfers:
        if note := (yield from _copy_volume(transfer)):
            notes.append(note)
    if not notes:  # a dry run copies nothing
        return cluster
    cluster = replace(cluster, record=(yield UpdateRecord(change=partial(with_moved_volumes, notes=notes))))
    for transfer in transfers:
        yield from _run_transfer_script(transfer, transfer.source, transfer.require_unchanged())
    moves = [transfer.move for transfer in transfers if not transfer.move.owner]
    items = yield build_api_request(
        "read the volumes", find_working_server(cluster), cluster, partial(_read_unused_volumes, moves), changes=False
    )
    for transfer in transfers:
        yield from _run_transfer_script(transfer, transfer.receiver, transfer.swap())
    if strays := [create_stray_volume(each.move.receiver, each.move.path) for each in transfers if each.move.owner]:
        cluster = replace(cluster, record=(yield UpdateRecord(change=partial(with_stray_directories, folders=strays))))
    for move, item in zip(moves, items, strict=True):
        cluster = yield from _switch_persistent_volume(move, item, cluster)
    return cluster


def _copy_volume(transfer: Transfer) -> Work[MovedVolume | None]:
    if not (yield from _run_transfer_script(transfer, transfer.source, transfer.offer())):
        return None
    received = yield from _run_transfer_script(transfer, transfer.receiver, transfer.receive())
    yield from _run_transfer_script(transfer, transfer.source, transfer.confirm(received))
    move = transfer.move
    return MovedVolume(
        volume=(move.owner or move.volume).name,
        node=transfer.source.name,
        path=move.volume.path,
        receiver=move.receiver,
        copy_path=move.path,
        fingerprint=received["fingerprint"],
    )


def _switch_persistent_volume(move: VolumeMove, item: Object, cluster: Cluster) -> PhaseRun:
    volume = move.volume
    if volume.bound and volume.continues:
        yield from mark_folder(move.receiver, move.path, volume.claim)
    cluster = yield from exchange_volume(cluster, volume, item, build_relocated_volume(item, move.receiver, move.path))
    return replace(cluster, record=(yield UpdateRecord(change=partial(without_lost_volumes, volumes=[volume.name]))))


def _run_transfer_script(transfer: Transfer, node: Node, script: Script[T]) -> Work[T]:
    answers: dict[str, T] = yield Each(title=f"move {transfer.move.volume.title}", scripts={node.name: script})
    return answers[node.name]


def _stop_transfers(transfers: Sequence[Transfer]) -> Work[None]:
    for transfer in transfers:
        scripts = {transfer.source.name: transfer.stop_sender(), transfer.receiver.name: transfer.stop_receiver()}
        yield Each(title="end the transfer", scripts=scripts, gather=True, may_fail=True)


def _read_unused_volumes(moves: Sequence[VolumeMove], client: Client, _say: object) -> list[Object]:
    """Read the PersistentVolumes of the moving volumes.

    Raises StepError if a pod on the old node uses such a volume and could still start.
    """
    for volume in (move.volume for move in moves if move.volume.bound):
        for pod in list_pods(client, volume):
            # An evicted pod still exists while its kubelet is down, but no kubelet will start it again.
            may_start = not (has_ended(pod) or pod["metadata"].get("deletionTimestamp"))
            if may_start and pod["spec"].get("nodeName") in volume.nodes:
                raise build_move_error(volume, f"pod {pod['metadata']['name']} still uses it")
    return [client.get("persistentvolumes", move.volume.name) for move in moves]
