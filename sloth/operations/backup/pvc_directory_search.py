"""Finds the directories that PVCs use without asking the API: by the nodes' markers, by name, and by last write."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import PurePosixPath
from shlex import join, quote
from typing import Any

from sloth.backup.query_node_volumes import list_directories_step, parse_directory_listing
from sloth.backup.remember_node_disk_facts import list_pre_restore_claims, list_recorded_stray_dirs, with_pre_restore_claims
from sloth.cluster.volume_restore.create_local_pv_and_pvc import derive_volume_name
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume, VolumeCopy, split_moved_path
from sloth.model.node_step_types import Ask, Result, run_step, run_steps
from sloth.model.overridable_refusal import Waiver
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.model.text_formatting import format_short_list, format_timestamp
from sloth.model.volume_data_location import Disk
from sloth.node_setup.wait_for_data_disks import list_volume_root_dirs
from sloth.phases.volumes.migration.record_pvc_directories import Mark, read_marks

_CREATED_BY_SLOTH = re.compile(r"pvc-[0-9a-f]{8}-[0-9a-f]{4}-5[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}")  # see `derive_volume_name`
_IGNORED_SUFFIXES = (".old", ".unpacking", "/lost+found")  # endings; a user rules a folder out with the first
_MAX_REPEATED_RESTORES = 8  # restores of one copy into new volumes, while the earlier ones still exist


@dataclass(frozen=True, order=True)
class Folder:
    """A directory with content on a node."""

    node: str
    path: str

    def __str__(self) -> str:
        return f"{self.path} on {self.node}"


@dataclass(frozen=True)
class ClaimPaths:
    """The paths at which a PVC's data can be, if the data is no longer where the volume backup `copy` was made."""

    copy: VolumeCopy
    names: Collection[str]  # paths without the ending that a move gives them
    is_expected: bool  # the restore would put `copy` back

    @property
    def origin(self) -> Folder:
        return Folder(self.copy.node, self.copy.path.rstrip("/"))

    def leads_to(self, folder: Folder) -> bool:
        return split_moved_path(folder.path)[0] in self.names

    def is_set_aside_directory(self, folder: Folder) -> bool:
        former, separator, _ = folder.path.partition(".before-")
        return bool(separator) and self.leads_to(Folder(folder.node, former))

    def has_moved_from(self, folder: Folder, others: Collection[Folder]) -> bool:
        """Return whether the name of one of the `others` shows that the PVC has moved away from `folder`."""
        name, source = split_moved_path(folder.path)
        if not source:
            return any(other.path.startswith(f"{name}.from-") for other in (*others, self.origin))
        # The origin's name tells of a move before the backup, after which the claim may have returned.
        return any(split_moved_path(other.path) == (name, folder.node) for other in set(others) - {self.origin})


def list_claim_paths(expected: Sequence[VolumeCopy], copies: Sequence[VolumeCopy]) -> list[ClaimPaths]:
    """List the possible directories of each PVC.

    `expected` holds the volume backups that the restore uses. `copies` holds the volume backups of all backups, newest first.
    """
    trails = []
    for claim, copy in {each.claim: each for each in (*copies, *expected) if each.claim}.items():
        own = [each for each in copies if each.claim == claim]
        sources = [
            f"{each.file} {attempt}" if attempt else each.file for each in own for attempt in range(_MAX_REPEATED_RESTORES)
        ]
        created = {derive_volume_name(claim, source) for source in sources}
        created |= {derive_volume_name(claim, name) for name in (*created, *(each.volume for each in own))}
        names = {str(PurePosixPath(copy.path).with_name(name)) for name in created}
        continuing = [
            each
            for each in own
            if each.volume == copy.volume or _is_created_by_sloth(each.volume) or _is_created_by_sloth(each.path)
        ]
        names |= {split_moved_path(each.path)[0] for each in (copy, *continuing)}
        trails.append(ClaimPaths(copy, names, copy in expected))
    return trails


@dataclass(frozen=True, kw_only=True)
class _Survey:
    """What the nodes and the state report about volume directories."""

    disks: Mapping[str, Disk]
    folders: set[Folder]
    marks: Mapping[Folder, Mark]  # those that are newer than the snapshot
    strays: set[Folder]
    staying: set[str]  # nodes of the spec
    unread: Sequence[str]  # of those: members that do not answer
    surviving: set[str]  # nodes that answer, and have their former disk

    def list_candidates(self, trail: ClaimPaths) -> set[Folder]:
        """List the directories that a PVC may be using. A marker takes precedence over a name."""
        named = {each for each in self.folders if trail.leads_to(each) and (each not in self.marks or each == trail.origin)}
        return named | {each for each, mark in self.marks.items() if mark.claim == trail.copy.claim}

    def find_marked(self, claim: str) -> Folder | None:
        """Return the directory that was last marked for the PVC."""
        return max((each for each, mark in self.marks.items() if mark.claim == claim), key=self.marks.__getitem__, default=None)


@dataclass
class FindLiveFolders:
    """A phase that records the directory of each PVC before the restore changes any data. The API's answer takes precedence."""

    trails: Sequence[ClaimPaths]
    taken: int  # Unix seconds, of the snapshot
    has_api: bool  # it has said where the claims are
    command: str = ""  # that restores despite doubts; "" if the user has agreed
    is_dry: bool = False
    doubts: list[str] = field(default_factory=list)
    title: str = "Find the directories of PVCs"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Find and record the directories. Raises KubernetesError if a PVC may get older data than a node has."""
        settled = {volume.claim for volume in list_pre_restore_claims(cluster.record)} if self.has_api else set()
        trails = [trail for trail in self.trails if trail.copy.claim not in settled]
        if self.has_api and not trails:
            return cluster
        self.doubts = []
        survey = yield from _survey_nodes(cluster, trails, self.taken)
        candidates = [survey.list_candidates(trail) for trail in trails]
        written = yield from _read_last_writes(
            {each for trail, own in zip(trails, candidates, strict=True) if own != {trail.origin} for each in own}
        )
        unexplained = [] if self.has_api else (yield from self._list_unknown_directories(survey))
        uncopied = {mark.claim for mark in survey.marks.values()} - settled - {trail.copy.claim for trail in trails}
        found = [_build_marked_volume(claim, folder) for claim in sorted(uncopied) if (folder := survey.find_marked(claim))]
        for trail, own in zip(trails, candidates, strict=True):
            live = self._choose_live_directory(trail, own, written, survey)
            if live and live == survey.find_marked(trail.copy.claim):
                found.append(_build_marked_volume(trail.copy.claim, live))
            elif live and live != trail.origin:
                found.append(_build_moved_volume(trail, live))
            if trail.is_expected:
                self._flag_shared_directory(trail, live)
                self._flag_other_candidates(trail, live, survey, unexplained)
        yield from self._raise_if_uncertain(cluster)
        for text in () if self.has_api else _describe_blind_spots(survey, unexplained, has_volumes=bool(trails)):
            yield Say(text=text, warning=True)
        if not found or self.is_dry:
            return cluster
        return replace(cluster, record=(yield UpdateRecord(change=partial(with_pre_restore_claims, volumes=found))))

    def _is_of_known_claim(self, folder: Folder) -> bool:
        return any(trail.leads_to(folder) for trail in self.trails)

    def _list_unknown_directories(self, survey: _Survey) -> Generator[PhaseRequest, Any, list[Folder]]:
        """List the directories of no known PVC that changed after the snapshot. Earlier releases adopted without a marker."""
        unknown = [each for each in survey.folders if each not in survey.marks and not self._is_of_known_claim(each)]
        folders = [each for each in unknown if not each.path.endswith(_IGNORED_SUFFIXES)]
        answers = yield from _query_directories(folders, partial(_build_changed_since_query, self.taken))
        return sorted(each for each, answer in answers.items() if answer.out or answer.exit)

    def _choose_live_directory(
        self, trail: ClaimPaths, own: set[Folder], written: Mapping[Folder, float], survey: _Survey
    ) -> Folder | None:
        """Return the PVC's most recently written directory, or None if no directory has newer data than the volume backup."""
        if own <= {trail.origin}:
            return next(iter(own), None)
        marked, strays = survey.find_marked(trail.copy.claim), survey.strays
        # Names cannot tell the order once a claim has returned to a node.
        left_by_name = {each for each in own - strays if trail.has_moved_from(each, own - strays)}
        left = own - {marked} if marked else (own & strays) | left_by_name
        since = trail.copy.taken if trail.is_expected else 0
        fresh = sorted(each for each in own if written[each] >= since or each == marked)
        if not fresh:
            return trail.origin if trail.origin in own else None
        last = max(fresh, key=lambda each: (written[each], each not in left, each == trail.origin))
        if last in left or (last != trail.origin and last.node not in survey.staying):
            why = "that it has left" if last in left else "on a node that the spec lacks"
            self.doubts.append(f"{trail.copy.title}: the newest data is in a directory {why}")
            self.doubts += [f"  {each}, written {format_timestamp(int(written[each]))}" for each in sorted(own)]
        return max(set(fresh) - left, key=lambda each: (written[each], each == trail.origin), default=None)

    def _flag_shared_directory(self, trail: ClaimPaths, live: Folder | None) -> None:
        """Add a doubt if the backup gives the directory `live` to another PVC. Two PVCs never get the same directory."""
        for other in self.trails:
            if other.is_expected and other.origin == live != trail.origin:
                self.doubts.append(f"{trail.copy.title} has {live}, which goes back to {other.copy.title}")

    def _flag_other_candidates(
        self, trail: ClaimPaths, live: Folder | None, survey: _Survey, unexplained: Sequence[Folder]
    ) -> None:
        """Add a doubt for each node or directory that may have the data of a PVC whose location is not known."""
        origin = trail.origin
        home = live or _find_empty_or_unread_origin(trail, survey.disks, survey.unread)
        if home and home not in survey.strays:
            return
        for node in survey.unread:
            if node != origin.node:
                self.doubts.append(f"{trail.copy.title} may have moved to {node}, which is unreachable")
        if home in survey.marks:
            return
        beside = {each for each in survey.folders if PurePosixPath(each.path).parent == PurePosixPath(origin.path).parent}
        suspects = {
            each for each in beside - survey.strays if _is_created_by_sloth(each.path) and not self._is_of_known_claim(each)
        }
        suspects |= {each for each in beside if trail.is_set_aside_directory(each) and not each.path.endswith(_IGNORED_SUFFIXES)}
        # A lost disk explains why the folder is gone. Otherwise the claim was deleted, as it is before `volumes adopt`.
        if origin.node in survey.surviving:
            suspects.update(unexplained)
        self.doubts += [f"{trail.copy.title} may have got {folder}" for folder in sorted(suspects - survey.marks.keys())]

    def _raise_if_uncertain(self, cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
        if self.has_api or not self.doubts:
            return
        summary = "Kubernetes is unreachable, and PVCs may get older data than a node has"
        if self.command:
            if cluster.ask_waiver(Waiver(ALLOW_DATA_LOSS, "\n  ".join([summary, *self.doubts]), cluster.spec.name)):
                return
            detail = [*self.doubts, f"no data was changed; to restore all the same: {self.command} {ALLOW_DATA_LOSS}"]
            hint = "sloth explain backup/unknown-folder"
            raise KubernetesError("backup/unknown-folder", summary, detail="\n".join(detail), hint=hint)
        for text in (summary, *self.doubts):
            yield Say(text=text, warning=True)


def _describe_blind_spots(survey: _Survey, unexplained: Sequence[Folder], *, has_volumes: bool) -> list[str]:
    """Return warnings about where a PVC may have newer data without any sign of it. PVCs without a backup look the same."""
    setback = "since the backup goes back to its earlier directory"
    lines = []
    if unexplained:
        folders = format_short_list([str(folder) for folder in unexplained])
        lines.append(f"cannot tell which PVCs use {folders}: one that has got such a directory {setback}")
    if survey.unread and (has_volumes or survey.folders):
        lines.append(f"cannot search {format_short_list(survey.unread)}: a PVC that has got a directory there {setback}")
    return lines


def _find_empty_or_unread_origin(trail: ClaimPaths, disks: Mapping[str, Disk], unread: Collection[str]) -> Folder | None:
    """Return the directory from which the volume was backed up, if that directory is merely empty or its node is unreachable."""
    origin = trail.origin
    is_empty = origin.node in disks and origin.path in disks[origin.node].empty
    return origin if is_empty or origin.node in unread else None


def _is_created_by_sloth(path: str) -> bool:
    return bool(_CREATED_BY_SLOTH.fullmatch(PurePosixPath(split_moved_path(path)[0]).name))


def _build_moved_volume(trail: ClaimPaths, live: Folder) -> Volume:
    """Return the volume for the directory `live`. A directory with another name belongs to a volume that a restore created."""
    volume = replace(trail.copy.as_volume(), nodes=(live.node,), path=live.path)
    name = split_moved_path(live.path)[0]
    if name == split_moved_path(trail.copy.path)[0]:
        return volume
    return replace(volume, name=PurePosixPath(name).name, continues=True)


def _build_marked_volume(claim: str, live: Folder) -> Volume:
    name = PurePosixPath(live.path).name
    return Volume(name=name, nodes=(live.node,), claim=claim, bound=True, path=live.path, provisioned=True, continues=True)


def _survey_nodes(cluster: Cluster, trails: Sequence[ClaimPaths], taken: int) -> Generator[PhaseRequest, Any, _Survey]:
    """Collect the nodes' directories and markers.

    Markers from before the snapshot are ignored: the snapshot knows what became of those PVCs.
    """
    disks = yield from _read_disks(cluster, trails)
    marks = {Folder(node, path): mark for node, disk in disks.items() for path, mark in read_marks(disk).items()}
    staying = {lease.name for lease in cluster.plan.leases}
    return _Survey(
        disks=disks,
        folders={Folder(node, path) for node, disk in disks.items() for path in (*disk.present, *disk.listed)},
        marks={folder: mark for folder, mark in marks.items() if mark.time >= taken},
        strays={Folder(each.nodes[0], each.path) for each in list_recorded_stray_dirs(cluster.record, cluster.record.nodes)},
        staying=staying,
        unread=sorted(name for name in staying - disks.keys() if cluster.record.node(name).joined),
        surviving={name for name in disks if cluster.fact(name).get("kube.state") == "joined"},
    )


def _read_disks(cluster: Cluster, trails: Sequence[ClaimPaths]) -> Generator[PhaseRequest, Any, dict[str, Disk]]:
    roots = sorted(
        {*list_volume_root_dirs(cluster.spec), *(str(PurePosixPath(trail.copy.path).parent) for trail in trails)} - {"/"}
    )
    scripts = {
        node.name: run_step(list_directories_step([trail.origin.path for trail in trails if trail.copy.node == node.name], roots))
        for node in cluster.answering
    }
    answers = yield Each(title="find volumes that have moved", scripts=scripts)
    return {name: disk for name, answer in answers.items() if (disk := parse_directory_listing(answer.out))}


def _read_last_writes(folders: Collection[Folder]) -> Generator[PhaseRequest, Any, dict[Folder, float]]:
    """Return the Unix time of the last change in each directory. Unpacking a volume backup keeps the times of its files."""
    answers = yield from _query_directories(folders, _build_last_write_query)
    return {each: float(answer.out) for each, answer in answers.items()}


def _query_directories(
    folders: Collection[Folder], ask: Callable[[str], Ask]
) -> Generator[PhaseRequest, Any, dict[Folder, Result]]:
    by_node = {node: sorted(each for each in folders if each.node == node) for node in sorted({each.node for each in folders})}
    if not by_node:
        return {}
    scripts = {node: run_steps([ask(each.path) for each in own]) for node, own in by_node.items()}
    answers = yield Each(title="find the last writes", scripts=scripts)
    return {each: answer for node, own in by_node.items() for each, answer in zip(own, answers[node], strict=True)}


def _build_changed_since_query(moment: int, path: str) -> Ask:
    """Return a step that prints something if the directory has changed since `moment`.

    The step gives up on a huge directory, so as not to delay the restore.
    """
    run = join(["timeout", "20", "find", f"{path}/.", "-newermt", f"@{moment}", "-printf", "yes", "-quit"])
    return Ask(title=f"inspect {path}", run=run, check=False, timeout=60.0)


def _build_last_write_query(path: str) -> Ask:
    latest = "BEGIN {last = 0} $1 > last {last = $1} END {print last}"
    return Ask(
        title=f"inspect {path}", run=f"find {quote(f'{path}/.')} -printf '%T@\\n' | {join(['awk', latest])}", timeout=600.0
    )
