"""Health rules for local volumes: the node and the directory of each volume must exist."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from sloth.backup.pvc_coverage import END, Claim, parse_claims, parse_persistent_volumes, read_claim_labels
from sloth.backup.query_node_volumes import parse_directory_listing
from sloth.backup.track_pending_volume_restores import list_volumes_being_replaced
from sloth.health.finding_constructors import critical, healthy, unknown, warning
from sloth.health.nodes import read_kube_nodes
from sloth.health.rule_input_types import FOLDERS, VOLUMES, View
from sloth.model.finding import Finding
from sloth.model.local_volume_types import Volume, is_local_volume, parse_persistent_volume
from sloth.model.mask_guessable_secrets import note_object_names
from sloth.model.replicated_volumes import COPY_OF, INSTANCE_OF, SPOOL_OF
from sloth.model.text_formatting import pluralize
from sloth.model.volume_data_location import (
    Sources,
    VolumeView,
    find_pool_mounts,
    list_nodes_with_disks,
    suggest_recovery_command,
)


def read_local_volumes(view: View) -> list[Volume] | None:
    """The local volumes that name their nodes; None if no control-plane node could list them."""
    rows = _read_volume_rows(view)
    if rows is None:
        return None
    found = (parse_persistent_volume(item) for item in parse_persistent_volumes(rows) if is_local_volume(item["spec"]))
    return [volume for volume in found if volume and volume.nodes]


def read_pvcs(view: View) -> list[Claim] | None:
    """Read the PVCs on any storage, except temporary PVCs; None if they could not be listed."""
    rows = _read_volume_rows(view)
    return None if rows is None else parse_claims(rows)


def _read_volume_rows(view: View) -> list[list[str]] | None:
    text = next((text for _, text in view.spoken(VOLUMES) if text.rstrip().rpartition("\n")[2] == END), None)
    if text is None:
        return None
    note_object_names(text.encode())
    return [line.split("\t") for line in text.split("\n")]


def build_volume_views(view: View) -> list[VolumeView]:
    """Combine the inspection's data into one status for each local volume."""
    answers = {name: parse_directory_listing(view.fact(name).get(FOLDERS)) for name in view.names}
    exchanged = {volume.name: volume for volume in list_volumes_being_replaced(view.record)}
    sources = Sources(
        machines=list_nodes_with_disks(view.leases, view.running | view.stopped, read_kube_nodes(view)),
        disks={name: disk for name, disk in answers.items() if disk},
        waiting=view.waiting_copies,
        backups=view.backup_copies,
        exchanged=exchanged,
        pool_mounts=find_pool_mounts(view.record),
    )
    listed = {**exchanged, **{volume.name: volume for volume in read_local_volumes(view) or ()}}
    views = [sources.view(volume) for volume in listed.values()]
    labels = read_claim_labels(_read_volume_rows(view) or [])
    return [_mark_if_replicated(seen, views, labels) for seen in views]


def _mark_if_replicated(seen: VolumeView, views: Sequence[VolumeView], labels: Mapping[str, Mapping[str, str]]) -> VolumeView:
    """Mark a volume that needs no backup while other replicas have their data.

    The health inspection cannot tell whether the volume is a spare.
    """
    own = labels.get(seen.volume.claim, {})
    if COPY_OF not in own or not seen.volume.bound:
        return seen
    namespace = seen.volume.claim.partition("/")[0]
    present = [each.volume.id for each in views if each is not seen and each.state in ("present", "unknown")]
    near = [labels.get(claim, {}) for claim in present if claim.startswith(f"{namespace}/")]
    others = sum(each.get(COPY_OF) == own[COPY_OF] and SPOOL_OF not in each for each in near)
    if others < (1 if INSTANCE_OF in own or SPOOL_OF in own else 2):  # only a database can go on from one copy
        return seen
    return replace(seen, volume=replace(seen.volume, copy_of=f"{namespace}/{own[COPY_OF]}", redundancy="partial"))


def check_volumes(view: View) -> Iterator[Finding]:
    """Check the local volumes. A lost volume is critical if its PVC's pods cannot start, and a warning if no pod waits for it."""
    if read_local_volumes(view) is None and view.spoken(VOLUMES):
        yield unknown(
            "volumes", "", "no control-plane node could list the PersistentVolumes", "sloth health", code="api-not-read"
        )
    listed = build_volume_views(view)
    if not listed:
        return
    found = [_report_lost_volume(seen, view) for seen in listed if seen.state in ("lost", "waiting")]
    found += [_report_emptied_volume(seen) for seen in listed if seen.backup_with_missed_data]
    for node in view.names:
        if any(seen.state == "unknown" and node in seen.volume.nodes for seen in listed):
            found.append(unknown("volumes", node, "the directories of its volumes could not be checked", "sloth health"))
    yield from found or [healthy("volumes", "", f"{pluralize(len(listed), 'local volume')}, none is lost")]


def _report_emptied_volume(seen: VolumeView) -> Finding:
    """Warn that a volume lost its data. Later backups do not clear the warning, or a schedule would hide the loss unnoticed."""
    what = "is empty" if seen.state == "empty" else "has a new volume without its earlier data"
    backup = seen.backup_with_missed_data
    copy = seen.backup_details if backup == seen.backup else f"backup {backup} contains its data"
    summary = f"{seen.volume.title} {what}; {copy}; if that is meant: {seen.accept_loss_command}"
    # With the backup's name, the hint stays right when a scheduled backup comes before it is typed.
    hint = shlex.join(["sloth", "volumes", "restore", seen.volume.id, "--backup", backup])
    return warning("volumes", seen.volume.id, summary, hint, code="volume-emptied")


def _report_lost_volume(seen: VolumeView, view: View) -> Finding:
    volume = seen.volume
    blocks = volume.bound and (volume.needs_path or not view.running.intersection(volume.nodes))
    what = f"the move of {volume.title} is not finished" if seen.waiting else f"the data of {volume.title} is lost"
    return (critical if blocks else warning)(
        "volumes", volume.id, f"{what}: {seen.details}", suggest_recovery_command([seen]), code="volume-lost"
    )
