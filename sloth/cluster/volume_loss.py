"""The volume guard in commands: the refusal before any change, the list in a question, and the advice afterwards."""

from __future__ import annotations

import shlex
import time
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from sloth.backup.claim_notes import list_loss_notes
from sloth.backup.disk_notes import list_noted_strays
from sloth.backup.volumes import kept_volumes
from sloth.catalogue.consent import describe_losses, needs_flag, refuse_addons, select_consenting
from sloth.cluster.claims.after_loss import restore_noted_claims
from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.addon_plan import AddonLosses
from sloth.model.event import Event
from sloth.model.options import Outcome
from sloth.model.outage import NO_CONTROLLER, Downtime, Outages, describe_lost_volume
from sloth.model.record import Record
from sloth.model.volume import Volume, reset_command
from sloth.model.volume_view import Sources, VolumeView, advise, describe_predecessor, find_pool_mounts, is_on_pool_volume
from sloth.model.words import format_moment
from sloth.phases.looks import connect_phases, find_server_phases
from sloth.phases.pool_volumes import describe_pool_volumes
from sloth.phases.survey import Survey
from sloth.phases.unfinished import find_waiting_copies
from sloth.phases.volume_guard import COPIES_RETURN, FindVolumes, refuse_loss, refuse_unseen, unknown_volumes, unsearched
from sloth.runtime.volume_views import FoundCopies, find_backup_copies, search_backups, view_volumes

if TYPE_CHECKING:
    from sloth.cluster.claims.request import ClaimResult
    from sloth.runtime.context import RunContext


@dataclass(frozen=True)
class Loss:
    """What a run loses: with some nodes, and in addons."""

    volumes: Sequence[Volume] = ()
    error: SlothError | None = None  # why that is not known
    kept: Sequence[Volume] = ()  # are copied to `place`, and from there to new nodes
    place: str = ""
    unknown: Sequence[str] = ()  # the nodes of `error`
    addons: AddonLosses = field(default_factory=dict)
    copied: Sequence[VolumeView] = ()  # the claims among `volumes` that a backup has
    pool_volumes: Sequence[str] = ()  # deleted with their nodes, whatever is on them

    @property
    def consenting_addons(self) -> AddonLosses:
        """The losses of addons that need consent."""
        return select_consenting(self.addons)

    @property
    def strays(self) -> list[Volume]:
        return [volume for volume in self.volumes if volume.is_stray]

    @property
    def of_machines(self) -> list[Volume]:
        """The volumes that are lost even if the nodes stay, and get new machines."""
        return [volume for volume in self.volumes if not volume.on_pool_disk]

    @property
    def text(self) -> str:
        """Lines that precede a question; "" if nothing is lost."""
        lines = [self.error.summary] if self.error else []
        kept = f"These volumes are copied through {self.place}; their pods wait for the new node"
        parts: dict[str, Sequence[object]] = {
            "These volumes of pools are deleted with their nodes, with all that is on them": self.pool_volumes,
            "The data of these volumes is lost": self.volumes,
            kept: self.kept,
        }
        for title, volumes in parts.items():
            if volumes:
                lines += [f"{title}:", *(f"  {volume}" for volume in volumes)]
        for view in self.copied:  # without their age: an approved question must read the same when it is carried out
            when = format_moment(view.taken)
            lines.append(f"{view.volume.title}: backup {view.backup} has its data of {when}")
            if view.backup == view.backup_of_former:
                lines.append(describe_predecessor(view.volume, view.backup))
        lines += [COPIES_RETURN] if self.copied else []
        lines += describe_losses(self.consenting_addons)
        return "".join(f"{line}\n" for line in lines)


def refuse_all(loss: Loss, *, late: bool = False, command: Sequence[str] = ()) -> None:
    """Raise one KubernetesError with all losses if one needs `--allow-data-loss`, or if they were found too `late`."""
    addons = loss.consenting_addons
    refuse_loss(loss.volumes, describe_losses(addons), late=late, copied=loss.copied, command=command)
    if needs_flag(addons) or (late and addons):
        raise refuse_addons(addons, late=late)


def with_copies(context: RunContext, loss: Loss) -> Loss:
    """Add what the backups have of the claims that are lost."""
    claims = [volume for volume in loss.volumes if volume.bound and volume.can_be_copied]
    sources = Sources(machines=(), backups=find_backup_copies(context) if claims else ())
    return replace(loss, copied=[view for view in map(sources.view, claims) if view.backup])


def shorten_outages(outages: Outages, loss: Loss) -> Outages:
    """Let the workloads come back whose lost claims get their copies. One claim without a copy leaves its namespace in doubt."""
    copied = {view.volume.name for view in loss.copied}
    claims = [(volume.claim.partition("/")[0], volume.claim.partition("/")[2], volume) for volume in loss.volumes if volume.bound]
    in_doubt = {namespace for namespace, _, volume in claims if volume.name not in copied}
    returning = {
        (namespace, describe_lost_volume(name, volume.nodes[0])): f"its volume {name} is restored from a backup first"
        for namespace, name, volume in claims
        if namespace not in in_doubt
    }
    workloads = [
        _with_restored_volume(each, why) if (why := returning.get((each.namespace, each.why))) else each
        for each in outages.workloads
    ]
    return replace(outages, workloads=workloads) if returning else outages


def _with_restored_volume(downtime: Downtime, why: str) -> Downtime:
    if downtime.kind == "Pod":  # its data comes back, but that starts no pod
        return replace(downtime, why=NO_CONTROLLER)
    return replace(downtime, fate="moves", why=why)


def find_loss(
    context: RunContext,
    names: Collection[str],
    *,
    patient: bool = False,
    unjoined: bool = False,
    disks: bool = False,
    strays: bool = True,
) -> Loss:
    """Ask the API which volumes have no copy outside these nodes. Its failure is part of the result.

    A new node gets its kept volumes before it joins; only with `unjoined` does a failure count then. `disks`: of pools too.
    `strays`: search the nodes for stray folders.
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
        return Loss(error=unknown_volumes(names, flat([error])[0]), unknown=list(names)) if must_know else Loss()
    return Loss(found)


def check_loss(context: RunContext, names: Collection[str], *, allowed: bool) -> Loss:
    """Like `list_loss`, but also raises KubernetesError unless nothing is lost, or that is `allowed`."""
    loss = list_loss(context, names, allowed=allowed)
    if not allowed:
        refuse_loss(loss.volumes, copied=with_copies(context, loss).copied)
    return loss


def list_loss(context: RunContext, names: Collection[str], *, allowed: bool) -> Loss:
    """Like `find_loss`, but raises KubernetesError if the API does not tell, unless a loss is `allowed`.

    An API that is down because machines are stopped is no reason: `up` starts them, and the guard asks before it drains.
    """
    if not names:
        return Loss()
    stopped = context.run([Survey()], context.cluster(as_recorded=True)).stopped
    starting = any(lease.role == "control-plane" and lease.name in stopped for lease in context.record.leases)
    loss = find_loss(context, names, patient=not starting, disks=True)
    if loss.error and starting:  # the later guard asks only the API
        context.warn(unsearched(names))
        loss = replace(loss, volumes=list_noted_strays(context.record, names))
    if loss.error and not (starting or allowed):
        raise loss.error
    return with_pool_volumes(loss, context.record, names)


def with_pool_volumes(loss: Loss, record: Record, names: Collection[str]) -> Loss:
    """Add the volumes that the clouds delete with these nodes."""
    return replace(loss, pool_volumes=describe_pool_volumes(record, names))


def announce_strays(context: RunContext, loss: Loss) -> list[Volume]:
    """Warn of the stray folders that go, and return them. The guard before each drain announces the volumes."""
    refuse_unseen(loss.strays, context.options.shown_losses)
    for folder in loss.strays:
        context.warn(f"data will be lost: {folder}")
    return loss.strays


def with_waiting_copies(loss: Loss, record: Record) -> Loss:
    """Add the copies of an unfinished replacement, whose keys are deleted with the record."""
    named = {volume.name for volume in loss.volumes}
    waiting = [kept.copy.as_volume() for kept in kept_volumes(record) if kept.copy.volume not in named]
    return replace(loss, volumes=[*loss.volumes, *waiting])


def lost_earlier(context: RunContext, before: Record, known: Collection[str]) -> list[Volume]:
    """After a run: the volumes of members whose machine had vanished and was created again, except the `known` ones."""
    now = context.record
    names = [name for name, was in before.nodes.items() if was.joined and now.node(name).host_keys not in ((), was.host_keys)]
    loss = find_loss(context, names)
    if loss.error:
        context.adapters.emit(Event(kind="warning", title=loss.error.summary))
    start = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - context.elapsed))  # later ones are on the new disk
    earlier = [volume for volume in loss.volumes if volume.created <= start and volume.name not in known and not volume.is_stray]
    return _without_survivors(context, earlier)


def _without_survivors(context: RunContext, volumes: list[Volume]) -> list[Volume]:
    """Leave out what has come back with a pool's volume. Only the node can tell: that volume may be new too."""
    mounts = find_pool_mounts(context.record)
    on_pools = {volume.name for volume in volumes if is_on_pool_volume(volume, mounts)}
    if not on_pools:
        return volumes
    present = {view.volume.name for view in view_volumes(context, copies=()).views if view.state == "present"}
    return [volume for volume in volumes if volume.name not in on_pools & present]


@dataclass(frozen=True)
class Aftermath:
    """The volumes that a run has lost, and the claims that it has tried to give their copies."""

    lost: Sequence[VolumeView] = ()
    results: Sequence[ClaimResult] = ()
    backup_doubt: str = ""  # why a backup may have a copy that the views lack

    @property
    def without_data(self) -> list[VolumeView]:
        restored = {result.volume for result in self.results if result.is_restored}
        return [view for view in self.lost if view.volume.name not in restored]

    @property
    def restore_command(self) -> str:
        """The command for those that a copy can still give their data; "" if there are none."""
        views = [view for view in self.without_data if self._may_have_copy(view)]
        if self.backup_doubt and views and not any(view.waiting for view in views):
            return shlex.join(["sloth", "volumes", "restore", *(view.volume.id for view in views)])
        return advise(views)

    @property
    def reset_command(self) -> str:
        """The command for the others."""
        return reset_command(view.volume for view in self.without_data if not self._may_have_copy(view))

    def _may_have_copy(self, view: VolumeView) -> bool:
        return bool(view.waiting or view.can_be_restored or (self.backup_doubt and view.volume.can_be_copied))


def restore_lost(context: RunContext, lost: Sequence[Volume]) -> Aftermath:
    """Give lost claims their copies, join the volumes that a run has lost with their backups, and warn of copies that wait."""
    earlier = {note.claim: note.as_volume() for note in list_loss_notes(context.record)}
    results = restore_noted_claims(context)
    failed = {result.claim for result in results if result.error} - {volume.id for volume in lost}
    lost = [*lost, *(volume for claim, volume in earlier.items() if claim in failed)]
    waiting = find_waiting_copies(context.loaded.spec, context.record)
    for kept in waiting:
        context.warn(f"the copy of {kept.copy.title} still waits for {kept.copy.node}: {kept.hint}")
    machines = [lease.name for lease in context.record.leases]
    backups = search_backups(context) if lost else FoundCopies()
    sources = Sources(machines=machines, waiting=waiting, backups=backups.copies)
    return Aftermath([sources.view(volume) for volume in lost], results, backups.doubt)


def with_advice(outcome: Outcome, after: Aftermath) -> Outcome:
    """Add the lost volumes to an outcome. Its next command gets their data back, or else gives their workloads new ones."""
    if not (after.lost or after.results):
        return outcome
    lines = []
    for result in after.results:
        evidence = result.error.detail.splitlines() if result.error else result.notes
        lines += [f"restored {result}" if result.is_restored else str(result), *evidence]
    for view in after.without_data:
        lines.append(f"data is lost: {view.volume}" + (f"; {view.backup_details}" if view.backup else ""))
    warnings = [*outcome.warnings, *lines]
    restore, reset = after.restore_command, after.reset_command
    if restore:
        warnings.append(f"to get copied data back: {restore}")
    if reset:
        warnings.append(f"for new, empty volumes: {reset}")
        explanation = "The next command gives each of these claims a new, empty volume and restarts its pods."
        lines.append(warnings[-1] if restore else explanation)
    result_text, _, usual = outcome.text.rpartition("\nnext: ")
    text = "\n".join([result_text, *lines, f"next: {restore or reset or ('sloth health' if after.results else usual)}"])
    data = {**outcome.data, "volumes": [view.volume.as_dict() for view in after.lost]}
    data |= {"claims": [result.as_dict() for result in after.results]} if after.results else {}
    return replace(outcome, data=data, text=text, warnings=tuple(warnings))
