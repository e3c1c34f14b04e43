"""Determines which volumes a command would lose.

The command can then refuse to run before changing anything, or list the volumes in its prompt.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from sloth.addon_manager.data_loss_consent import (
    build_data_loss_error,
    describe_losses,
    needs_allow_data_loss,
    select_losses_needing_consent,
)
from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.backup.remember_node_disk_facts import list_recorded_stray_dirs
from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.addon_plan import AddonLosses
from sloth.model.local_volume_types import REBUILT, Volume
from sloth.model.plan import Plan
from sloth.model.predicted_outage_types import NO_CONTROLLER, Downtime, Outages, describe_lost_volume
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_timestamp
from sloth.model.volume_data_location import NEEDS_KEY, Sources, VolumeView, describe_recreated_claim
from sloth.phases.discovery import connect_phases, find_server_phases
from sloth.phases.find_machines import Survey
from sloth.phases.volumes.guard import (
    FindVolumes,
    build_unknown_volumes_error,
    describe_data_recovery,
    describe_unsearched_nodes,
    refuse_loss,
    refuse_unannounced_loss,
)
from sloth.phases.volumes.list_pool_disk_data import describe_pool_volumes
from sloth.runtime.volume_inventory import list_volume_backups

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext

_MOVING = "These volumes move to other nodes; their pods are down from the drain until the data has arrived"


@dataclass(frozen=True)
class Loss:
    """The data that a run would lose by removing nodes or changing addons."""

    volumes: Sequence[Volume] = ()
    error: SlothError | None = None  # the reason why the volumes could not be listed
    kept: Sequence[Volume] = ()  # volumes that are copied to `place` and then restored on new nodes
    place: str = ""
    unknown: Sequence[str] = ()  # the nodes that `error` applies to
    addons: AddonLosses = field(default_factory=dict)
    copied: Sequence[VolumeView] = ()  # the PVCs in `volumes` that have a backup
    pool_volumes: Sequence[str] = ()  # pool volumes that are deleted with their nodes, regardless of their content
    moving: Sequence[Volume] = ()  # volumes that are migrated to other nodes
    obstacles: Sequence[str] = ()  # the reasons why `volumes` cannot be migrated
    rebuilt: Sequence[Volume] = ()  # volumes whose data comes back from other copies
    is_prompt: bool = True  # an approved prompt must read the same later, so it omits the moving end of a WAL archive

    @property
    def addon_losses_needing_consent(self) -> AddonLosses:
        """Return the addon losses that require consent."""
        return select_losses_needing_consent(self.addons)

    @property
    def strays(self) -> list[Volume]:
        return [volume for volume in self.volumes if volume.is_stray]

    @property
    def lost_with_machines(self) -> list[Volume]:
        """List the volumes that are lost even if the nodes remain and only get new machines."""
        return [volume for volume in self.volumes if not volume.on_pool_disk]

    @property
    def text(self) -> str:
        """Describe the losses for a confirmation prompt, or return "" if nothing is lost."""
        lines = [self.error.summary] if self.error else []
        kept = f"These volumes are copied through {self.place}; their pods wait for the new node"
        parts: dict[str, Sequence[object]] = {
            "These volumes of pools are deleted with their nodes, with all that is on them": self.pool_volumes,
            "The data of these volumes is lost": self.volumes,
            kept: self.kept,
            # A move must not read like a loss, because the user's consent to a line covers any loss with the same text.
            _MOVING: [f"{volume.title} from {volume.nodes[0]}" for volume in self.moving],
            f"Each of these volumes {REBUILT}": [f"{volume.title} of {volume.nodes[0]}" for volume in self.rebuilt],
        }
        for title, volumes in parts.items():
            if volumes:
                lines += [f"{title}:", *(f"  {volume}" for volume in volumes)]
        for view in self.copied:  # omit the backup's age, because an approved prompt must still read the same when it is applied
            when = format_timestamp(view.taken)
            if view.wal_until:
                end = "its WAL archive has its data up to the last archived write" if self.is_prompt else view.backup_details
                lines.append(f"{view.volume.title}: {end}")
                continue
            remark = f"; {NEEDS_KEY}" if view.lacks_key else ""
            lines.append(f"{view.volume.title}: backup {view.backup} has its data of {when}{remark}")
            if view.backup == view.backup_of_former:
                lines.append(describe_recreated_claim(view.volume, view.backup))
        lines += describe_data_recovery([view.backup_details for view in self.copied])
        lines += describe_losses(self.addon_losses_needing_consent)
        return "".join(f"{line}\n" for line in lines)


def refuse_data_loss(loss: Loss, *, late: bool = False, command: Sequence[str] = ()) -> None:
    """Raise a KubernetesError that lists all data losses if any loss needs `--allow-data-loss`, or if `late` is true.

    `late` means that the losses were found too late.
    """
    addons = loss.addon_losses_needing_consent
    refuse_loss(loss.volumes, [*loss.obstacles, *describe_losses(addons)], late=late, copied=loss.copied, command=command)
    if needs_allow_data_loss(addons) or (late and addons):
        raise build_data_loss_error(addons, late=late)


def with_volume_moves(context: RunContext, loss: Loss, plans: Sequence[Plan]) -> Loss:
    """Mark the volumes that can be migrated to other nodes during `plans` as moving instead of lost. Raises SlothError."""
    if all(volume.gone or volume.is_stray for volume in loss.volumes):
        return loss
    from sloth.phases.volumes.migration.move_plan import PlanMoves  # slow to import

    include_leaving_hosts(context, [name for volume in loss.volumes for name in volume.nodes])
    planning = PlanMoves(loss.volumes, plans, context.tools.login_for)
    context.run([*find_server_phases(context.tools), planning], context.cluster(as_recorded=True))
    lost = planning.result.list_unmoved_volumes(loss.volumes)
    moving = [volume for volume in loss.volumes if volume not in lost]
    return replace(loss, volumes=lost, moving=moving, obstacles=list(planning.result.obstacles.values()))


def include_leaving_hosts(context: RunContext, names: Collection[str]) -> None:
    """Let a dry run query the named nodes that run on existing hosts.

    This is needed because a host that was removed from the spec no longer appears in any listing of machines.
    """
    if context.rehearsal:
        context.rehearsal.existing.update(name for name in names if context.record.node(name).host)


def with_volume_backups(context: RunContext, loss: Loss) -> Loss:
    """Return a copy of `loss` that records which of the affected PVCs can be restored from a backup."""
    claims = [volume for volume in loss.volumes if volume.bound and volume.can_be_backed_up and not volume.redundancy]
    sources = Sources(machines=(), backups=list_volume_backups(context) if claims else ())
    views = [view for view in map(sources.view, claims) if view.backup]
    archived = [each.copy for each in sources.backups if each.copy.log]
    copied = [
        _with_wal_end(context, view) if any(copy.is_backup_of(view.volume) for copy in archived) else view for view in views
    ]
    return replace(loss, copied=copied)


def _with_wal_end(context: RunContext, view: VolumeView) -> VolumeView:
    """Add the time that a restore of this database would reach. If that is unknown, only the volume backup is described."""
    from sloth.cluster.volume_restore.backup_choice import search_volume_backups  # slow to import
    from sloth.runtime.open_backup_location import open_location

    if view.lacks_key or view.backup == view.backup_of_former:
        return view
    try:
        location = open_location(context.options, context.loaded)
        choice = search_volume_backups(location, context.record, [view.volume.id]).choose(view.volume)
    except Interrupted:
        raise
    except SlothError as error:
        context.warn(f"cannot tell where the WAL archive of {view.volume.title} ends: {error.summary}")
        return view
    return replace(view, wal_until=choice.taken) if choice.replay else view


def shorten_outages(outages: Outages, loss: Loss) -> Outages:
    """Update the outages to show that a workload returns if its PVCs are migrated or restored from a backup.

    If any PVC in a namespace is neither migrated nor restored, the outages in that namespace are left unchanged.
    """
    rebuilt = {
        (each.claim.partition("/")[0], describe_lost_volume(each.claim.partition("/")[2], each.nodes[0])) for each in loss.rebuilt
    }
    if rebuilt:
        outages = replace(outages, workloads=[each for each in outages.workloads if (each.namespace, each.why) not in rebuilt])
    copied = {view.volume.name for view in loss.copied if not view.lacks_key}
    claims = [(volume.claim.partition("/")[0], volume.claim.partition("/")[2], volume) for volume in loss.volumes if volume.bound]
    in_doubt = {namespace for namespace, _, volume in claims if volume.name not in copied}
    returning = {
        (namespace, describe_lost_volume(name, volume.nodes[0])): f"its volume {name} is restored from a backup first"
        for namespace, name, volume in claims
        if namespace not in in_doubt
    }
    for volume in loss.moving:
        namespace, _, name = volume.claim.partition("/")
        if volume.bound and namespace not in in_doubt:
            returning[namespace, describe_lost_volume(name, volume.nodes[0])] = f"its volume {name} is copied there first"
    workloads = [
        _with_restored_volume(each, why) if (why := returning.get((each.namespace, each.why))) else each
        for each in outages.workloads
    ]
    return replace(outages, workloads=workloads) if returning else outages


def _with_restored_volume(downtime: Downtime, why: str) -> Downtime:
    if downtime.kind == "Pod":  # a bare pod's data is restored, but nothing restarts the pod
        return replace(downtime, why=NO_CONTROLLER)
    return replace(downtime, fate="moves", why=why)


def find_volume_loss(
    context: RunContext,
    names: Collection[str],
    *,
    patient: bool = False,
    unjoined: bool = False,
    disks: bool = False,
    strays: bool = True,
    rebuilds: bool = True,
) -> Loss:
    """Query the API for the volumes whose only data is on the named nodes. An API failure is returned in the result.

    For nodes that have not joined, a failure counts only with `unjoined`. That option exists because a new node receives its kept
    volumes before joining.

    `disks` includes the volumes on pool disks. `strays` searches the nodes for stray directories, which hold data that no volume
    uses. Without `rebuilds`, replicated volumes count like any other volume, because the caller does not rebuild replicas.
    """
    nodes = [context.record.node(name) for name in names]
    must_know = unjoined or any(node.joined for node in nodes)
    if context.record.kubeconfig is None or not (must_know or any(node.mesh_public_key for node in nodes)):
        return Loss()
    patient = patient and must_know
    found: list[Volume] = []
    tools = context.tools
    phases = [
        *(find_server_phases if patient else connect_phases)(tools),
        FindVolumes(tools.distribution, names, found.extend, patient, disks, strays),
    ]
    try:
        context.attempt(phases, context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        return Loss(error=build_unknown_volumes_error(names, flat([error])[0]), unknown=list(names)) if must_know else Loss()
    rebuilt = [volume for volume in found if rebuilds and volume.is_rebuilt]
    return Loss([volume for volume in found if volume not in rebuilt], rebuilt=rebuilt)


def require_known_loss(context: RunContext, names: Collection[str], *, allowed: bool) -> Loss:
    """Find the volumes that would be lost with the named nodes.

    Raises KubernetesError if the API cannot list the volumes, unless data loss is `allowed`. No error is raised if the API is
    down because machines are stopped. `up` starts those machines, and the volumes are checked again before the drain.
    """
    if not names:
        return Loss()
    stopped = context.run([Survey()], context.cluster(as_recorded=True)).stopped
    starting = any(lease.role == "control-plane" and lease.name in stopped for lease in context.record.leases)
    loss = find_volume_loss(context, names, patient=not starting, disks=True)
    if loss.error and starting:  # the later guard queries only the API, and does not search the nodes
        context.warn(describe_unsearched_nodes(names))
        loss = replace(loss, volumes=list_recorded_stray_dirs(context.record, names))
    if loss.error and not (starting or allowed):
        raise loss.error
    return with_pool_volumes(loss, context.record, names)


def with_pool_volumes(loss: Loss, record: Record, names: Collection[str]) -> Loss:
    """Add the volumes that the clouds delete with these nodes."""
    return replace(loss, pool_volumes=describe_pool_volumes(record, names))


def warn_of_stray_directories(context: RunContext, loss: Loss) -> list[Volume]:
    """Warn about the stray directories (data that no volume uses) that will be deleted, and return them.

    Real volumes are reported later, by the check that runs before each drain.
    """
    refuse_unannounced_loss(loss.strays, context.options.shown_losses)
    for folder in loss.strays:
        context.warn(f"data will be lost: {folder}")
    return loss.strays


def with_pending_volume_backups(loss: Loss, record: Record) -> Loss:
    """Add the volume backups of an unfinished replacement to the loss, because their keys are deleted with the state."""
    named = {volume.name for volume in loss.volumes}
    waiting = [kept.copy.as_volume() for kept in list_kept_volumes(record) if kept.copy.volume not in named]
    return replace(loss, volumes=[*loss.volumes, *waiting])
