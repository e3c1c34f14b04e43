"""Copies the chosen volumes for a manual backup, after etcd's snapshot."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from sloth.backup.manifest import ALL_VOLUMES
from sloth.backup.names import volume_file
from sloth.backup.place import Place
from sloth.backup.record import keys_of
from sloth.backup.selection import ABSENT, Group, describe_idle_hooks, group_volumes, is_selected, list_required, matches
from sloth.errors import Interrupted, SlothError, StepError, UsageError
from sloth.model.cluster import Cluster
from sloth.model.phase import PhaseRun
from sloth.model.redaction import redact
from sloth.model.spec import BackupHook, BackupVolumesSpec
from sloth.model.step import Ask, once
from sloth.model.volume import Volume, VolumeCopy
from sloth.operations.backup.hold import hold_workloads
from sloth.phases.connect import Connect
from sloth.phases.local_volumes import ListVolumes
from sloth.phases.looks import connect_phases
from sloth.phases.silence import ask_answering
from sloth.runtime.context import RunContext
from sloth.runtime.volume_copies import copy_volume

_MAX_REASON = 300  # characters in a manifest


@dataclass(frozen=True, kw_only=True)
class VolumeFlags:
    """What the command line says about volumes. `before` and `after` are shell text."""

    claims: tuple[str, ...] = ()
    exclude: tuple[str, ...] = ()
    stop: bool = False
    before: str = ""
    after: str = ""
    container: str = ""

    def apply(self, wanted: BackupVolumesSpec) -> BackupVolumesSpec:
        """Let the flags override the spec. Raises UsageError."""
        has_command = bool(self.before or self.after)
        if self.stop and self.after:
            raise _misused("--after cannot be combined with --stop, which ends the pods")
        if self.container and not has_command:
            raise _misused("--container needs --before or --after")
        if (self.stop or has_command) and not self.claims:
            raise _misused("--stop, --before and --after need --claim; for all claims, use --claim '*'")
        if self.claims:
            wanted = replace(wanted, include=self.claims, exclude=())
        if self.stop or has_command:
            before, after = _in_shell(self.before), _in_shell(self.after)
            hook = BackupHook(claims=self.claims, stop=self.stop, before=before, after=after, container=self.container)
            wanted = replace(wanted, hooks=(hook,))
        return replace(wanted, exclude=wanted.exclude + self.exclude)


@dataclass
class Copied:
    """The volumes' part of a manifest, with the errors behind its `problems`."""

    copies: list[VolumeCopy] = field(default_factory=list)
    missing: list[str] = field(default_factory=list)
    problems: dict[str, str] = field(default_factory=dict)
    methods: dict[str, str] = field(default_factory=dict)
    failures: list[SlothError] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    silent: dict[str, Exception] = field(default_factory=dict)  # nodes, for which nothing waits a second time

    def add_failure(self, ids: Iterable[str], error: SlothError) -> None:
        """Note what failed for these volumes; those without a copy are missing. Raises the error if it is Interrupted."""
        if isinstance(error, Interrupted):
            raise error
        self.failures.append(error)
        reason = redact(error.detail).strip().rpartition("\n")[2] or redact(error.summary)
        for volume_id in ids:
            self.problems.setdefault(volume_id, reason[:_MAX_REASON])
            if volume_id not in [*self.missing, *(copy.id for copy in self.copies)]:
                self.missing.append(volume_id)


def require_claims(context: RunContext, flags: VolumeFlags) -> None:
    """Raise UsageError if a chosen claim fits no volume that can be copied, or an excluded one lacks its namespace."""
    _, volumes = _list_volumes(context, {})
    known = [volume.id for volume in volumes if volume.can_be_copied]
    bare = [pattern for pattern in flags.exclude if "/" not in pattern]
    for pattern in [*flags.claims, *bare]:
        if not any(matches(volume_id, [pattern]) for volume_id in known):
            raise UsageError(
                "backup/unknown-claim",
                f"claim {pattern}: {ABSENT}",
                detail=f"claims that can be copied: {', '.join(known) or 'none'}",
                hint="sloth volumes list",
            )


def copy_volumes(
    context: RunContext, place: Place, name: str, wanted: BackupVolumesSpec, silent: Mapping[str, Exception]
) -> Copied:
    """Store the volumes of the backup with that name. No failure stops the other volumes. Raises Interrupted."""
    done = Copied(silent=dict(silent))
    try:
        cluster, volumes = _list_volumes(context, silent)
        groups = group_volumes(volumes, wanted)
        holders = {volume.nodes[0] for group in groups for volume in group.volumes}
        cluster = context.run([Connect(context.tools.login_for, rotate=False), _FindSilent(holders)], cluster)
        done.silent.update(cluster.silent)
    except SlothError as error:
        done.add_failure([ALL_VOLUMES], error)
        return done
    for volume in volumes:
        if is_selected(volume.id, wanted) and not volume.can_be_copied:
            done.warnings.append(f"not in the backup, because it is no provisioner's folder on one node: {volume}")
    done.warnings += [f"{text}: sloth volumes list" for text in describe_idle_hooks(volumes, wanted)]
    for claim in list_required(wanted):
        if not any(volume.id == claim and volume.can_be_copied for volume in volumes):
            absent = StepError("volumes/not-copied", f"cannot copy claim {claim}", detail=ABSENT, hint="sloth volumes list")
            done.add_failure([claim], absent)
    copier = _Copier(context, cluster, place, name, done)
    for group in groups:
        copier.copy_group(group)
    return done


@dataclass(frozen=True)
class _FindSilent:
    """Ask these nodes at once, so that no workload is held for a claim that cannot be read."""

    names: Collection[str]
    title: str = "Reach the nodes of the volumes"

    def run(self, cluster: Cluster) -> PhaseRun:
        ask = Ask(title="check that the node answers", run="true")
        scripts = {node.name: once(ask) for node in cluster.nodes if node.name in self.names}
        cluster, _ = yield from ask_answering(cluster, self.title, scripts)
        return cluster


@dataclass(frozen=True)
class _Copier:
    context: RunContext
    cluster: Cluster
    place: Place
    backup: str
    done: Copied

    def copy_group(self, group: Group) -> None:
        group = replace(group, volumes=self._without_unreachable(group.volumes))
        if group.hook is None or not group.volumes:
            self._copy(group.volumes)
            return
        claims = [volume.claim for volume in group.volumes]
        try:
            with hold_workloads(self.context, group.hook, claims, self.done.silent) as hold:
                self._copy(group.volumes)
        except SlothError as error:
            self.done.add_failure(claims, error)
            return
        if hold.failure:
            self.done.add_failure(claims, hold.failure)
        else:
            self.done.methods.update(dict.fromkeys(claims, hold.method))

    def _without_unreachable(self, volumes: Sequence[Volume]) -> list[Volume]:
        answering = {node.name for node in self.cluster.answering}
        for volume in volumes:
            node = volume.nodes[0]
            if node not in answering:
                why = f"its node {node} does not answer" if node in self.cluster.silent else "the node does not run"
                summary = f"cannot copy {volume.title} from {node}"
                error = StepError("volumes/not-copied", summary, detail=why, where=node, hint="sloth status")
                self.done.add_failure([volume.id], error)
        return [volume for volume in volumes if volume.nodes[0] in answering]

    def _copy(self, volumes: Sequence[Volume]) -> None:
        keys = keys_of(self.context.record)
        assert keys is not None  # noqa: S101  the backup's archive was made with them
        for volume in volumes:
            file = volume_file(self.backup, len(self.done.copies) + 1)
            try:
                copy = copy_volume(self.context, self.cluster, volume, self.place, file=file, certificate=keys.certificate)
                self.done.copies.append(copy)
            except SlothError as error:
                self.done.add_failure([volume.id], error)


def _list_volumes(context: RunContext, silent: Mapping[str, Exception]) -> tuple[Cluster, list[Volume]]:
    volumes: list[Volume] = []
    cluster = context.cluster(as_recorded=True).with_silent(silent)
    return context.run([*connect_phases(context.tools), ListVolumes(volumes.extend)], cluster), volumes


def _in_shell(text: str) -> tuple[str, ...]:
    return ("sh", "-c", text) if text else ()


def _misused(summary: str) -> UsageError:
    return UsageError("usage/not-together", summary, hint="sloth backup create --help")
