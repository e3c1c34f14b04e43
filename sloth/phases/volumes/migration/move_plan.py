"""Plans which volumes of leaving nodes are migrated, and to which nodes. This module changes nothing."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from sloth.analytics.drain_outages import is_machine_label
from sloth.backup.copy_volume_between_nodes import check_disk_full_step
from sloth.backup.query_node_volumes import (
    list_kept_volumes,
    list_volume_users_step,
    measure_free_space_step,
    measure_set_aside_step,
    measure_size_step,
    parse_set_aside_sizes,
)
from sloth.backup.state_entries import get_unfinished_restore
from sloth.errors import Interrupted, KubernetesError, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import (
    HOSTNAME,
    Volume,
    VolumeMove,
    create_stray_volume,
    format_moved_path,
    list_pod_claims,
    parse_persistent_volume,
)
from sloth.model.managed_cluster_types import POOL_LABEL
from sloth.model.match_affinity_and_taints import is_node_ready, list_untolerated_taints
from sloth.model.node import Lease, Node
from sloth.model.node_step_types import Ask, Result, Step, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.node_setup.labels_taints_kubelet_config import CONTROL_PLANE_TAINT, parse_taint
from sloth.phases.build_ssh_logins import LoginFor
from sloth.phases.connect_to_leaving_nodes import connect_to_leaving_nodes
from sloth.phases.find_control_plane_node import build_api_request, find_working_server
from sloth.phases.restart_pods_using_pvc import has_ended
from sloth.phases.volumes.migration.choose_node_for_pvc import DiskSpace, Placement, parse_disk_space
from sloth.phases.volumes.migration.find_pods_using_pvcs import User, list_claim_consumers
from sloth.phases.volumes.migration.read_objects_for_pvc_restore import Object, Objects, read_objects

_CORDON = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
_ZONE = "topology.kubernetes.io/zone"
_UNMEASURED = DiskSpace(free=1 << 60, total=0)  # assumed for a machine that does not exist yet; it is measured before the drain


@dataclass(frozen=True, kw_only=True)
class Departure:
    """A set of nodes that leave together, and the nodes that remain."""

    leaving: Collection[str]
    staying: Sequence[Lease]
    successors: Collection[str] = ()  # the preferred receivers of the volumes
    unborn: Collection[str] = ()  # the nodes in `staying` that have not joined yet
    next_to_go: Collection[str] = ()  # the nodes in `staying` that a later batch replaces


@dataclass
class MovePlan:
    """The planned volume moves, in order. A volume moves again if its receiving node leaves later."""

    moves: list[VolumeMove] = field(default_factory=list)
    obstacles: dict[str, str] = field(default_factory=dict)  # Maps the name of each volume that cannot move to an explanation.
    sources: Mapping[str, Node] = field(default_factory=dict)
    set_aside: list[Volume] = field(default_factory=list)  # the moving volumes' older data, which restores renamed

    def list_unmoved_volumes(self, volumes: Sequence[Volume]) -> list[Volume]:
        """List the entries of `volumes` and the directories in `set_aside` that have no planned move."""
        moving = {move.volume.name for move in self.moves}
        return [
            volume for volume in {each.name: each for each in (*self.set_aside, *volumes)}.values() if volume.name not in moving
        ]

    def refuse(self, volume: Volume, why: str) -> None:
        """Record that a volume cannot move, and drop its planned moves."""
        self.obstacles[volume.name] = f"{volume.title} cannot move: {why}"
        self.moves = [move for move in self.moves if move.volume.name != volume.name]


@dataclass
class PlanMoves:
    """A phase that plans the volume moves that are needed if `plans` run one after another, and stores the moves in `result`."""

    volumes: Sequence[Volume]
    plans: Sequence[Plan]
    login_for: LoginFor
    result: MovePlan = field(default_factory=MovePlan)
    title: str = "Find nodes for volumes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Plan the moves. Raises SlothError if the API does not respond."""
        self.result = yield from plan_moves(self.volumes, _list_departures(self.plans, cluster.record), self.login_for, cluster)
        return cluster


def _list_departures(plans: Sequence[Plan], record: Record) -> list[Departure]:
    """List the nodes that leave and remain at each stage when these plans run in sequence."""
    members = {lease.name for lease in record.leases if record.node(lease.name).joined}
    original = set(members)
    departures = []
    going = {lease.name for plan in plans for lease in plan.remove}
    for plan in plans:
        leaving = {lease.name for lease in plan.remove}
        original -= leaving
        unborn = {lease.name for lease in plan.leases} - original
        before_joins = [lease for lease in plan.leases if lease.name in members]
        first = Departure(leaving=leaving - set(plan.later), staying=before_joins, unborn=unborn, next_to_go=going & original)
        departures += [first, replace(first, leaving=plan.later, staying=plan.leases, successors=plan.successors)]
        members = {lease.name for lease in plan.leases}
    return [departure for departure in departures if departure.leaving]


def describe_departure(names: Collection[str], cluster: Cluster) -> Departure:
    """Describe the departure of the given nodes, which are about to be removed."""
    leaving = {*names, *(lease.name for lease in cluster.plan.remove)}
    staying = [node.lease for node in cluster.nodes if node.name not in leaving and cluster.record.node(node.name).joined]
    replaced = cluster.record.goal.replace if cluster.record.goal else ()
    return Departure(leaving=names, staying=staying, successors=cluster.plan.successors, next_to_go=replaced)


def plan_moves(
    volumes: Sequence[Volume], departures: Sequence[Departure], login_for: LoginFor, cluster: Cluster
) -> Generator[PhaseRequest, Any, MovePlan]:
    """Find receiving nodes for these volumes, which would otherwise be lost. Raises SlothError if the API does not respond."""
    plan = MovePlan()
    if cluster.record.kubeconfig is None or get_unfinished_restore(cluster.record):  # the restore decides where PVCs are placed
        return plan
    waiting = {kept.copy.volume for kept in list_kept_volumes(cluster.record)}
    volumes = [volume for volume in volumes if not (volume.gone or volume.is_stray or volume.name in waiting)]
    for volume in volumes:
        if not volume.can_be_backed_up:
            plan.refuse(volume, "it is no provisioner's directory on one node")
    volumes = [volume for volume in volumes if volume.can_be_backed_up]
    if not volumes:
        return plan
    read = partial(read_objects, {volume.claim.partition("/")[0] for volume in volumes if volume.bound})
    objects: Objects = yield build_api_request("read the PVCs", find_working_server(cluster), cluster, read, changes=False)
    ready = {name for name, item in objects.nodes.items() if is_node_ready(item) and cluster.answers(name)}
    holders = {volume.nodes[0] for volume in volumes if cluster.answers(volume.nodes[0])}
    plan.sources = yield from connect_to_leaving_nodes(holders & objects.nodes.keys(), login_for, cluster)
    sizes = yield from _measure_volume_sizes(volumes, objects, plan)
    present = {lease.name for each in departures for lease in each.staying if lease.name not in each.unborn}
    asked = [node.name for node in cluster.answering if node.name in present and node.name not in objects.nodes.keys() - ready]
    for volume in volumes:
        if volume.name in sizes and volume.nodes[0] not in ready:
            yield from _check_unready_source_node(volume, objects, [cluster.node(name) for name in asked], plan)
    volumes = [volume for volume in volumes if volume.name not in plan.obstacles]
    if not volumes:
        return plan
    rooms = yield from _query_free_space(asked, volumes, cluster)
    chooser = _ReceiverChooser(cluster.spec, objects, volumes, sizes, rooms)
    for departure in departures:
        chooser.place(departure, plan)
    for volume in volumes:  # place old data last, so that it never takes the space that a PVC needs
        yield from _plan_older_data_moves(volume, objects, chooser, plan)
    return plan


def _ask_nodes(title: str, steps: Mapping[str, list[Step]]) -> Generator[PhaseRequest, Any, dict[str, list[Result]]]:
    """Run steps on nodes, and return the results of the nodes that respond."""
    answers = yield Each(title=title, scripts={name: run_steps(own) for name, own in steps.items()}, gather=True, may_fail=True)
    for answer in answers.values():
        if isinstance(answer, Interrupted) or not isinstance(answer, (list, SlothError)):
            raise answer
    return {name: answer for name, answer in answers.items() if isinstance(answer, list)}


def _measure_volume_sizes(
    volumes: Sequence[Volume], objects: Objects, plan: MovePlan
) -> Generator[PhaseRequest, Any, dict[str, int]]:
    """Return the size in bytes of each volume that its node can send, and mark the other volumes as unable to move."""
    held = {name: [volume for volume in volumes if volume.has_folder_on(name)] for name in plan.sources}
    steps: dict[str, list[Step]] = {
        name: [*(measure_size_step(each.path) for each in held[name]), check_disk_full_step()] for name in held
    }
    answers = yield from _ask_nodes("measure volumes", steps)
    sizes = {}
    for volume in volumes:
        [name] = volume.nodes
        answer = answers[name][held[name].index(volume)] if name in answers else None
        if answer is None:
            plan.refuse(volume, f"{name} is unreachable" if name in objects.nodes else f"{name} is not in Kubernetes")
        elif not (answer.out or answer.predicted):
            plan.refuse(volume, "its directory is gone")
        elif answers[name][-1].out.strip() == "full":
            plan.refuse(volume, f"the disk of {name} is full or read-only\n  to see which: sloth ssh {name} -- df -h")
        elif pod := _find_cordon_tolerating_pod(volume, objects):
            plan.refuse(volume, f"pod {pod} tolerates the cordon, so it would go on writing")
        else:
            sizes[volume.name] = int(answer.out or 0) * 1024
    return sizes


def _plan_older_data_moves(
    volume: Volume, objects: Objects, chooser: _ReceiverChooser, plan: MovePlan
) -> Generator[PhaseRequest, Any, None]:
    """Plan to move a volume's older data along with the volume.

    A restore keeps the data that it replaces in a renamed ("set-aside") directory. Such a directory is skipped here if a
    PersistentVolume now uses it.
    """
    if volume.name in plan.obstacles:
        return
    step = measure_set_aside_step(volume.path)
    answers = yield Each(title=step.title, scripts={volume.nodes[0]: run_steps([step])})
    used = [f"{other.path}/" for item in objects.volumes.values() if (other := parse_persistent_volume(item, disposable=True))]
    for path, size in parse_set_aside_sizes(answers[volume.nodes[0]][0].out).items():
        if not any(other.startswith(f"{path}/") for other in used):
            chooser.plan_older_data_move(volume, create_stray_volume(volume.nodes[0], path), size, plan)


def _check_unready_source_node(
    volume: Volume, objects: Objects, peers: Sequence[Node], plan: MovePlan
) -> Generator[PhaseRequest, Any, None]:
    """Refuse to move the volume of a node that is not Ready, unless none of its pods are running and the mesh works."""
    # A drain cannot stop the pods of a node that is not Ready. A pod counts as running even if only its sandbox exists, because a
    # kubelet that has lost the API keeps restarting the containers.
    [name] = volume.nodes
    users = list_volume_users_step(volume.path, [pod["metadata"]["uid"] for pod in _list_pods(volume, objects)])
    pings = " || ".join(f"ping -n -q -c 1 -w 3 {peer.mesh_address}" for peer in peers[:3])
    mesh = Ask(title="try the mesh", run=pings or "true", check=False)
    answers = (yield from _ask_nodes(f"check {name}", {name: [users, mesh]})).get(name)
    if not answers:
        plan.refuse(volume, f"{name} is unreachable")
    elif not answers[1].ok:
        plan.refuse(volume, f"{name} is not Ready, and cut off from the mesh\n  to find the cause: sloth health")
    elif answers[0].out.strip():
        hint = f"end them, then run the command again: sloth ssh {name} -- sudo reboot"
        plan.refuse(volume, f"{name} is not Ready, so no drain ends its containers\n  {hint}")


def _list_pods(volume: Volume, objects: Objects) -> list[Object]:
    return [pod for pod in objects.pods if volume.bound and volume.claim in list_pod_claims(pod) and not has_ended(pod)]


def _find_cordon_tolerating_pod(volume: Volume, objects: Objects) -> str:
    """Return the name of a pod of the PVC that tolerates the cordon, as every DaemonSet pod does.

    Such a pod survives a drain or comes straight back.
    """
    pods = _list_pods(volume, objects)
    return next((pod["metadata"]["name"] for pod in pods if not list_untolerated_taints(pod["spec"], [_CORDON])), "")


def _query_free_space(
    names: Sequence[str], volumes: Sequence[Volume], cluster: Cluster
) -> Generator[PhaseRequest, Any, dict[tuple[str, str], DiskSpace]]:
    """Return the free space for each volume on each node, keyed by node name and volume name."""
    steps: list[Step] = [measure_free_space_step(format_moved_path(volume.path, volume.nodes[0])) for volume in volumes]
    answers = yield from _ask_nodes("check the free space for volumes", dict.fromkeys(names, steps))
    rooms = {}
    for name, results in answers.items():
        for volume, result in zip(volumes, results, strict=True):
            if room := parse_disk_space(result, name, cluster) or (_UNMEASURED if result.predicted else None):
                # A copy must not make the kubelet evict pods. If a disk is already below the threshold, the kubelet is not
                # monitoring that disk.
                is_watched = room.free > room.reserve
                rooms[name, volume.name] = replace(room, free=room.free - room.reserve, reserve=0) if is_watched else room
    return rooms


class _ReceiverChooser:
    """Chooses the receiving nodes, and tracks where each volume is from one departure to the next."""

    def __init__(
        self,
        spec: ClusterSpec,
        objects: Objects,
        volumes: Sequence[Volume],
        sizes: Mapping[str, int],
        rooms: Mapping[tuple[str, str], DiskSpace],
    ) -> None:
        self._spec = spec
        self._objects = objects
        self._sizes = sizes
        self._rooms = rooms
        self._volumes = {volume.id: volume for volume in volumes}  # each volume is updated with its current node
        self._origins = {volume.id: objects.nodes[volume.nodes[0]] for volume in volumes}
        # Reserved bytes by node and disk. A disk is identified by its total size.
        self._promised: Counter[tuple[str, int]] = Counter()
        self._disks: dict[VolumeMove, DiskSpace] = {}
        self._users = merge_shared_claims(self._list_pods_and_placeholders(), volumes)

    def place(self, departure: Departure, plan: MovePlan) -> None:
        """Add the moves for a departure to the plan, starting with the largest volumes."""
        leaving = [volume for volume in self._volumes.values() if volume.nodes[0] in departure.leaving]
        groups = dict.fromkeys(self._find_group(volume, leaving) for volume in leaving)
        for group in sorted(groups, key=self._sum_sizes, reverse=True):
            try:
                receiver = self._choose_receiver(group, departure)
            except KubernetesError as error:
                reasons = "".join(f"\n  {line}" for line in error.detail.splitlines())
                for volume in group:
                    plan.refuse(self._volumes.pop(volume.id), f"no node can take it{reasons}")
                continue
            for volume in group:
                move = VolumeMove(volume=volume, receiver=receiver, size=self._sizes[volume.name], group=group[0].name)
                plan.moves.append(move)
                self._volumes[volume.id] = replace(volume, nodes=(receiver,), path=move.path)
                self._disks[move] = _UNMEASURED if receiver in departure.unborn else self._rooms[receiver, volume.name]
                self._promised[receiver, self._disks[move].total] += move.size

    def plan_older_data_move(self, owner: Volume, folder: Volume, size: int, plan: MovePlan) -> None:
        """Plan to move `folder`, which holds older data of the volume `owner`, to each node that the volume moves to."""
        plan.set_aside.append(folder)
        for move in [move for move in plan.moves if move.volume.name == owner.name]:
            disk = self._disks[move]
            if disk.free - self._promised[move.receiver, disk.total] < size:
                plan.refuse(plan.set_aside[-1], f"{move.receiver} has no room for it beside {owner.title}")
                return
            self._promised[move.receiver, disk.total] += size
            plan.moves.append(replace(move, volume=folder, size=size, owner=move.volume))
            folder = replace(folder, nodes=(move.receiver,), path=plan.moves[-1].path)

    def _choose_receiver(self, group: Sequence[Volume], departure: Departure) -> str:
        """Choose the node for a group of volumes that must stay together. Raises KubernetesError."""
        nodes = dict(self._predict_remaining_nodes(departure, self._origins[group[0].id]))
        rooms = {name: room for name in nodes if (room := self._find_remaining_space(name, group, departure))}
        homes, others = {}, {}
        for claim in self._objects.claims:
            item = self._objects.volume_of(claim)
            volume = self._volumes.get(claim) or (parse_persistent_volume(item) if item else None)
            if volume and len(volume.nodes) == 1:
                homes[claim] = volume.nodes[0]
            elif item:
                others[claim] = item["spec"]
        homes = {claim: node for claim, node in homes.items() if node in nodes}
        placement = Placement(nodes=nodes, users=self._users, homes=homes, other_volumes=others)
        preferred = _list_preferred_nodes(departure, nodes, self._origins[group[0].id])
        return placement.choose(group[0].id, rooms, self._sum_sizes(group), preferred=preferred)[0]

    def _find_remaining_space(self, name: str, group: Sequence[Volume], departure: Departure) -> DiskSpace | None:
        """Return the remaining space on the fullest disk that the node would use for these volumes."""
        if name in departure.unborn:
            return _UNMEASURED
        if any((name, volume.name) not in self._rooms for volume in group):
            return None
        rooms = [self._rooms[name, volume.name] for volume in group]
        left = []
        for room in rooms:
            on_other_disks = [volume for volume, other in zip(group, rooms, strict=True) if other.total != room.total]
            free = max(0, room.free - self._promised[name, room.total]) + self._sum_sizes(on_other_disks)
            left.append(replace(room, free=free))
        return min(left, key=lambda room: room.free)

    def _predict_remaining_nodes(self, departure: Departure, origin: Object) -> Iterator[tuple[str, Object]]:
        for lease in departure.staying:
            item = self._objects.nodes.get(lease.name)
            if item and lease.name not in departure.unborn:
                yield lease.name, _with_spec_labels_and_taints(item, lease, self._spec)
            # In a dry run, a successor may not have a Node object yet.
            elif lease.name in departure.unborn or lease.name in departure.successors:
                yield lease.name, _with_spec_labels_and_taints(_predict_node_object(lease, origin), lease, self._spec)

    def _list_pods_and_placeholders(self) -> list[User]:
        """List the pods. A PVC without a pod gets a placeholder pod that tolerates only the taints of its current node."""
        users = list_claim_consumers(self._objects.pods, self._objects.workloads, self._volumes)
        for claim in sorted(self._volumes.keys() - {claim for user in users for claim in user.claims}):
            spec = {"tolerations": self._origins[claim].get("spec", {}).get("taints")}
            users.append(User(title="a pod without tolerations", namespace="", labels={}, spec=spec, claims=frozenset([claim])))
        return users

    def _find_group(self, volume: Volume, leaving: Sequence[Volume]) -> tuple[Volume, ...]:
        claims = {claim for user in self._users if volume.id in user.claims for claim in user.claims}
        return tuple(other for other in leaving if other.id in claims)

    def _sum_sizes(self, volumes: Sequence[Volume]) -> int:
        return sum(self._sizes[volume.name] for volume in volumes)


def _list_preferred_nodes(departure: Departure, nodes: Mapping[str, Object], origin: Object) -> list[str]:
    """List the nodes that should preferably receive a volume: the new nodes that replace the leaving ones, or else the workers.

    Where possible, the list is narrowed to nodes in the original node's zone that are not about to be replaced.
    """

    def read_zone(node: Object) -> object:
        return (node["metadata"].get("labels") or {}).get(_ZONE)

    names = [*departure.successors] or [lease.name for lease in departure.staying if lease.role != "control-plane"]
    names = [name for name in names if name in nodes and read_zone(nodes[name]) == read_zone(origin)] or names
    return [name for name in names if name not in departure.next_to_go] or names


def merge_shared_claims(users: Sequence[User], volumes: Sequence[Volume]) -> list[User]:
    """Merge the PVC sets of pods that share one of these volumes, because all those pods need the same node."""
    joined = list(users)
    for volume in volumes:
        claims = frozenset(claim for user in joined if volume.id in user.claims for claim in user.claims)
        joined = [replace(user, claims=claims) if volume.id in user.claims else user for user in joined]
    return joined


def _predict_node_object(lease: Lease, like: Object) -> Object:
    """Build a Node object for a new machine, with the labels that the kubelet and the cloud gave to the node `like`."""
    labels = like["metadata"].get("labels") or {}
    inherited = {key: value for key, value in labels.items() if is_machine_label(key)}
    taints = [CONTROL_PLANE_TAINT] if lease.role == "control-plane" else []
    return {"metadata": {"labels": {**inherited, HOSTNAME: lease.name}}, "spec": {"taints": taints}}


def _with_spec_labels_and_taints(item: Object, lease: Lease, spec: ClusterSpec) -> Object:
    """Return the Node object with the labels and taints that the run will apply."""
    pool = next((pool for pool in spec.pools if pool.name == lease.pool), None)
    if pool is None:
        return item
    labels = {**(item["metadata"].get("labels") or {}), **spec.labels, **pool.labels, POOL_LABEL: pool.name}
    taints = list(item.get("spec", {}).get("taints") or ())
    if pool.schedulable or not any(each.role == "worker" and each.most for each in spec.pools):
        taints = [each for each in taints if each["key"] != CONTROL_PLANE_TAINT["key"]]
    taints += map(parse_taint, pool.taints)
    return {**item, "metadata": {**item["metadata"], "labels": labels}, "spec": {**item.get("spec", {}), "taints": taints}}
