"""Health rules for backups. Together they check whether the cluster could be restored today without this machine."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Any

from sloth.backup.check_bucket_delete_protection import EXPLAIN, SHARED_KEY, describe_unversioned_bucket
from sloth.backup.control_plane_storage import build_listing_command, is_on_control_plane
from sloth.backup.integrity import list_intact_volume_backups
from sloth.backup.last_drill import get_last_drill
from sloth.backup.overdue import UNSCHEDULED_DAYS, compute_overdue_cutoff
from sloth.backup.query_node_volumes import MAX_GIB
from sloth.backup.read_key_certificate import compute_fingerprint
from sloth.backup.read_newest_for_status import summarize_backups
from sloth.backup.remove_systemd_timer import SEND, UNIT
from sloth.backup.scripts import CERTIFICATE, LIST_SENT, PROTECTION
from sloth.backup.state_entries import find_future_dated, get_current_keys, get_installed_schedule, get_last_location, has_backups
from sloth.backup.volume_selection import describe_unmatched_hooks, get_scheduled_selection, list_required_claims
from sloth.health import lost_local_volume_checks
from sloth.health.finding_constructors import BACK_UP, UP, healthy, warning
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding
from sloth.model.severity import Severity
from sloth.model.spec import BackupSpec
from sloth.model.text_formatting import format_age, format_short_list, format_size, pluralize
from sloth.model.volume_data_location import BackupCopy, Sources

AREA = "backup"
TIMER_PROBE = f"""echo "backup.result=$(systemctl show --value -p Result {UNIT}.service 2>/dev/null)"
echo "backup.service=$(systemctl is-active {UNIT}.service 2>/dev/null)"
echo "backup.timer=$(systemctl is-active {UNIT}.timer 2>/dev/null)"
echo "backup.sent=$({{ {LIST_SENT}; }} 2>/dev/null | tr '\\n' ' ')"
echo "backup.stored=$({build_listing_command(64)})"
[ ! -e {CERTIFICATE} ] || echo "backup.key=$(grep -v -e ----- {CERTIFICATE} | base64 -d | sha256sum | cut -c1-64)"
[ {SEND} -nt {PROTECTION} ] || echo "backup.protection=$(cat {PROTECTION} 2>/dev/null)"
"""
# A folder is filling up if it has room for few backups, or for some and is nearly full.
_FEW, _SOME, _NEARLY_FULL = 5, 100, 0.9
_MANY = 30  # backups; more than the guide's schedule makes between two weekly prunes
_NEAR_LIMIT = 0.8  # of the size of one copy


def list_included_pvcs(view: View, backup: BackupSpec) -> dict[str, str]:
    """Map the PVCs that the spec includes in backups to their PersistentVolumes."""
    claims = lost_local_volume_checks.read_pvcs(view)
    if claims is None:
        return {}
    found = {claim.volume.claim: claim.volume.name for claim in claims if claim.is_wanted(backup.volumes)}
    return {**dict.fromkeys(list_required_claims(backup.volumes), ""), **found}


def find_volume_backup_times(view: View) -> dict[str, int]:
    """Map the PVCs that the spec includes in backups to the time of their newest good volume backup, or to 0.

    Until a restored volume has its own volume backup, the time is that of the backup that another restore would choose.
    """
    times = {
        claim: view.backups.get_volume_backup_time(volume) for claim, volume in list_included_pvcs(view, view.spec.backup).items()
    }
    copies = [BackupCopy(stored.manifest.name, stored.copy) for stored in list_intact_volume_backups(view.backups.rows)]
    for volume in lost_local_volume_checks.read_local_volumes(view) or ():
        if volume.bound and volume.continues and times.get(volume.claim) == 0:
            times[volume.claim] = Sources(machines=volume.nodes, backups=copies).view(volume).taken
    return times


def list_uploaded_backups(view: View) -> list[str]:
    """List the backups that control-plane nodes have uploaded lately."""
    return [name for _, names in view.spoken("backup.sent") for name in names.split()]


def describe_backups(view: View, findings: Sequence[Finding]) -> dict[str, Any] | None:
    """Summarize the backups for `status`. `protected` is true if nothing is known to be missing for a restore elsewhere."""
    known = summarize_backups(view.record, view.backups, view.now)
    if known is None:
        return None
    return {**known, "protected": not any(map(_endangers_restore, findings)) and not explain_restore_risk(view, findings)}


def _endangers_restore(finding: Finding) -> bool:
    return finding.area == AREA and finding.severity != Severity.HEALTHY and finding.endangers_restore


def explain_restore_risk(view: View, findings: Sequence[Finding]) -> Finding | None:
    """Return why a restore on another machine is at risk, unless one of the given findings already reports such a risk."""
    if any(map(_endangers_restore, findings)):
        return None
    if not view.backups.last_complete_time:
        return warning(AREA, "", "no backup is known to be complete", BACK_UP, code="backup-missing")
    if not view.backups.is_elsewhere:  # which is no finding if the cluster runs here too
        return warning(
            AREA, "", "the backups are only on this machine", "sloth explain backup-only-here", code="backup-only-here"
        )
    return None


def check_backups(view: View) -> Iterator[Finding]:
    """Report the state of each backup that a restore would depend on."""
    for row in view.backups.current:
        if row.state == "whole":
            yield healthy(AREA, "", f"{row.name} is complete")
        elif row.state == "unknown":
            unread = row.unread_files[0]
            yield warning(AREA, "", f"{row.name} is unknown: {unread.summary}", unread.hint, code="backup-unreadable")
        else:
            summary = f"{row.name} is {row.shown_state}: {row.reasons[0]}"
            yield warning(AREA, "", summary, f"sloth backup show {row.name}", code="backup-not-whole")


def check_backup_location(view: View) -> Iterator[Finding]:
    """Warn if the backup location cannot be read, has lost backups, is filling up, or would be lost with this machine."""
    recent = view.backups
    if not has_backups(view.record) and not recent.rows:
        return
    if recent.vanished:
        summary = (
            f"{pluralize(len(recent.vanished), 'backup')} vanished from {recent.address}: {format_short_list(recent.vanished)}"
        )
        yield warning(AREA, "", summary, "sloth explain backup-vanished", code="backup-vanished")
    elif recent.lost_inventory:
        yield warning(AREA, "", recent.lost_inventory[0], "sloth explain backup-vanished", code="backup-vanished")
    elif recent.problem and not recent.is_empty:
        summary = f"cannot tell whether there are backups: {recent.problem}"
        yield warning(AREA, "", summary, "sloth backup list", code="backup-unreadable")
    elif recent.is_empty and not _is_backup_running(view):
        used = get_last_location(view.record)
        elsewhere = f"; the last one was stored at {used}" if used not in ("", recent.address) else ""
        foreign = f"; this state has no key for {format_short_list(recent.foreign)}" if recent.foreign else ""
        yield warning(AREA, "", f"there is no backup at {recent.address}{elsewhere}{foreign}", BACK_UP, code="backup-missing")
    room, size = recent.room, recent.largest_size
    if room and (room.free < _FEW * size or (room.free < _SOME * size and room.free < (1 - _NEARLY_FULL) * room.total)):
        summary = f"{recent.address} is filling up: {format_size(room.free)} are free, and a backup takes {format_size(size)}"
        yield warning(AREA, "", summary, "sloth backup prune --dry-run", code="backup-place-full")
    if recent.rows and not view.spec.backup.to and not view.runs_here and not _find_schedule(view):
        summary = "the backups are only on this machine: spec.backup.to is not set"
        yield warning(AREA, "", summary, "sloth explain backup-only-here", code="backup-only-here")


def _is_backup_running(view: View) -> bool:
    """Tell whether a scheduled backup is under way, such as the first one, which `up` does not wait for."""
    return any(state == "activating" for _, state in view.spoken("backup.service"))


def check_pruning(view: View) -> Iterator[Finding]:
    """Warn if pruning would free most of the backup location. A bucket never looks full, but is billed."""
    count, size = view.backups.prunable
    stored = view.backups.stored or 0
    if count >= _MANY and 2 * size > stored:
        share = f"about {format_size(size)} of {format_size(stored)}"
        summary = f"spec.backup.keep does not cover {count} backups: pruning would free {share}"
        yield warning(AREA, "", summary, "sloth backup prune --dry-run", code="backup-unpruned")


def check_backup_tampering(view: View) -> Iterator[Finding]:
    """Warn if backups were replaced, or if a restore could not tell which is the newest."""
    recent = view.backups
    if recent.replaced:
        summary = f"files of {format_short_list(recent.replaced)} were replaced at {recent.address}"
        yield warning(AREA, "", summary, "sloth explain backup-replaced", code="backup-replaced")
    if recent.ambiguity:
        summary = f"a restore cannot tell which backup is the newest: {recent.ambiguity}"
        yield warning(AREA, "", summary, "sloth explain backup-ambiguous", code="backup-ambiguous")


def check_bucket_protection(view: View) -> Iterator[Finding]:
    """Report a bucket in which a node can destroy backups, according to the node with the newest upload."""
    newest = max((text for _, text in view.spoken("backup.protection")), default="")
    backup, found = view.spec.backup, newest.partition(":")[2]
    if get_installed_schedule(view.record)[1] != backup.to:
        return
    if found == "open":
        summary, hint = describe_unversioned_bucket(backup)
        yield warning(AREA, "", summary, hint, code="backup-unprotected")
    elif found == "unknown":
        summary = "the nodes could not find out whether their key can overwrite backups"
        yield warning(AREA, "", summary, EXPLAIN, code="backup-unprotected")
    elif found == "versioned" and not backup.node_access_key:
        yield warning(AREA, "", SHARED_KEY, EXPLAIN, code="backup-unprotected")


def check_offsite_location(view: View) -> Iterator[Finding]:
    """Report a backup location on this machine or in the cluster.

    It is only a risk, because sloth cannot see whether a disk is copied elsewhere.
    """
    recent = view.backups
    if is_on_control_plane(view.spec) and _find_schedule(view) and not view.runs_here:
        summary = "scheduled backups would be lost with the control plane: spec.backup.to is not set"
        yield warning(AREA, "", summary, "sloth explain backup-on-control-plane", code="backup-on-control-plane")
    if recent.rows and view.spec.backup.to and not recent.is_elsewhere and not view.runs_here:
        summary = f"the backups are only on this machine: {recent.address} is not known to be on another"
        yield warning(AREA, "", summary, "sloth explain backup-only-here", code="backup-only-here")


def check_key_export(view: View) -> Iterator[Finding]:
    """Warn if the backups could not be decrypted without this machine."""
    gap = view.export_gap
    if gap and gap.kind == "missing":
        yield warning(AREA, "", gap.text, gap.hint, code="backup-key-only-here")
    elif gap:
        yield warning(AREA, "", gap.text, gap.hint, code="backup-export-outdated")


def check_age(view: View) -> Iterator[Finding]:
    """Warn if the schedule has missed two runs, or a former node still uploads."""
    recent, schedule = view.backups, _find_schedule(view)
    due, taken = compute_overdue_cutoff(schedule, view.now), recent.last_complete_time
    may_be_current = any(row.state == "unknown" and row.taken >= due for row in recent.current)  # `check_backups` names it
    if find_future_dated({"": taken}, view.now):
        summary = "the age of the backups is unknown: they are dated in the future, so a clock is wrong"
        yield warning(AREA, "", summary, "sloth backup list", code="backup-overdue")
    elif schedule and recent.rows and taken < due and not may_be_current:
        newest = f"the newest complete backup is {format_age(int(view.now - taken))} old" if taken else "no backup is complete"
        summary = f"the schedule `{schedule}` has missed at least two runs: {newest}" if taken else newest
        yield warning(AREA, "", summary, "sloth backup schedule", code="backup-overdue")
    stale = recent.superseded
    if stale and (stale.taken >= due or not recent.rows):
        summary = f"{stale.name} is {stale.superseded}"
        yield warning(AREA, "", summary, "sloth explain backup-superseded", code="backup-superseded")


def check_timer(view: View) -> Iterator[Finding]:
    """Report the control-plane nodes whose backup timer is stopped or uses another key, or whose last scheduled backup failed."""
    backup, installed = view.spec.backup, get_installed_schedule(view.record)
    if backup.schedule and (backup.to or installed[0]) and installed != (backup.schedule, backup.to):
        summary = "the nodes do not have the schedule and backup location of the spec"
        yield warning(AREA, "", summary, "sloth backup schedule", code="backup-not-scheduled")
    if not installed[0]:
        return
    for name, state in view.spoken("backup.timer"):
        if state != "active":
            yield warning(AREA, name, f"its backup timer is {state}", UP, code="backup-not-scheduled")
    keys = get_current_keys(view.record)
    for name, held in view.spoken("backup.key"):
        if keys and held != compute_fingerprint(keys.certificate):
            summary = "its backup timer encrypts with another key than the state's newest"
            yield warning(AREA, name, summary, "sloth backup schedule", code="backup-not-scheduled")
    for name, result in view.spoken("backup.result"):
        if result != "success":
            hint = f"sloth ssh {name} -- journalctl -u {UNIT} -n 50"
            yield warning(AREA, name, "its last scheduled backup failed", hint, code="backup-failed")


def check_pvc_backups(view: View) -> Iterator[Finding]:
    """Warn about each PVC that backups cannot include, or whose newest good volume backup is missing or overdue."""
    if not view.backups.rows:
        return
    for claim, reason in _list_unsupported_pvcs(view).items():
        hint = "sloth explain backup-claim-uncopied"
        yield warning(AREA, claim, f"backups cannot include this PVC: {reason}", hint, code="backup-claim-uncopied")
    due, new = _find_pvc_backup_due_time(view), _list_new_pvcs(view)
    for claim, taken in _list_supported_pvcs(view).items():
        if not taken and claim not in new:
            summary = "this PVC has no good volume backup"
            if _had_other_volume(view, claim):
                summary = "this PVC was created again: a restore would bring the data of the earlier PVC of that name"
            yield warning(AREA, claim, summary, BACK_UP, code="backup-claim-missing")
        elif 0 < taken < due:
            summary = f"the newest good backup of this PVC is {format_age(int(view.now - taken))} old"
            yield warning(AREA, claim, summary, BACK_UP, code="backup-claim-stale")


def check_new_pvcs(view: View) -> Iterator[Finding]:
    """Report the PVCs that wait for their first scheduled backup. As a warning, every new PVC would send a notification."""
    for claim in _list_new_pvcs(view):
        yield warning(AREA, claim, "this PVC is new, and has no volume backup yet", BACK_UP, code="backup-claim-missing")


def check_sizes(view: View) -> Iterator[Finding]:
    """Warn about each PVC whose newest volume backup is near the size limit."""
    newest = {stored.copy.volume: stored.copy for stored in reversed(list_intact_volume_backups(view.backups.rows))}
    for claim, volume in list_included_pvcs(view, view.spec.backup).items():
        copy = newest.get(volume)
        gib = (copy.unpacked or copy.size) / 2**30 if copy else 0
        if gib >= _NEAR_LIMIT * MAX_GIB:
            summary = f"this PVC had {gib:.0f} GiB at its last backup, and the limit for one volume backup is {MAX_GIB} GiB"
            yield warning(AREA, claim, summary, "sloth explain backup-claim-large", code="backup-claim-large")


def check_hooks(view: View) -> Iterator[Finding]:
    """Report the backup hooks that match no PVC. It is only a risk, because their workload may be deployed later."""
    wanted = view.spec.backup.volumes
    claims = lost_local_volume_checks.read_pvcs(view)
    if claims is None:
        return
    listed = [claim.volume.claim for claim in claims if not claim.explain_why_not_backed_up(wanted)]
    for summary in describe_unmatched_hooks(listed, wanted):
        yield warning(AREA, "", summary, "sloth volumes list", code="backup-hook-unused")


def check_database_hooks(view: View) -> Iterator[Finding]:
    """Report the `postgres` databases that have a backup hook in the spec, because its author expects that hook to run."""
    named = {pattern for hook in view.spec.backup.volumes.hooks for pattern in hook.claims}
    for claim in lost_local_volume_checks.read_pvcs(view) or ():
        if claim.is_database and claim.volume.claim in named:
            summary = "its backup hook does not run, because `postgres` needs none"
            yield warning(AREA, claim.volume.claim, summary, "sloth explain backup-hook-unused", code="backup-hook-unused")


def check_drill(view: View) -> Iterator[Finding]:
    """Warn if the last restore drill failed."""
    drill = get_last_drill(view.record)
    if drill and drill.outcome == "failed":
        summary = f"the last drill, of {drill.name}, failed: {drill.problem}".removesuffix(": ")
        yield warning(AREA, "", summary, "sloth backup drill", code="backup-drill-failed")


def check_unscheduled(view: View) -> Iterator[Finding]:
    """Warn if the cluster has neither a backup schedule nor a recent backup."""
    age = (summarize_backups(view.record, view.backups, view.now) or {}).get("age")
    is_scheduled = bool(_find_schedule(view))
    if not is_scheduled and age is None and not has_backups(view.record) and not view.runs_here:
        yield warning(AREA, "", "there is no backup, and none is scheduled", BACK_UP, code="backup-missing")
    elif not is_scheduled and age is not None and age > UNSCHEDULED_DAYS * 86400:
        summary = f"the last backup is {age // 86400} days old, and none is scheduled"
        yield warning(AREA, "", summary, BACK_UP, code="backup-old")


def _find_pvc_backup_due_time(view: View) -> int:
    return compute_overdue_cutoff(_find_schedule(view) if get_scheduled_selection(view.spec.backup) else "", view.now)


def _had_other_volume(view: View, claim: str) -> bool:
    return any(stored.copy.claim == claim for stored in list_intact_volume_backups(view.backups.rows))


def _list_new_pvcs(view: View) -> list[str]:
    """List the PVCs that have no volume backup, and that the schedule has not yet missed twice."""
    if not view.backups.rows or not get_scheduled_selection(view.spec.backup):
        return []
    due, times = _find_pvc_backup_due_time(view), _list_supported_pvcs(view)
    uncopied = [claim.volume for claim in lost_local_volume_checks.read_pvcs(view) or () if times.get(claim.volume.claim) == 0]
    recent = [volume for volume in uncopied if volume.created and datetime.fromisoformat(volume.created).timestamp() > due]
    return [volume.claim for volume in recent if not _had_other_volume(view, volume.claim)]


def _list_supported_pvcs(view: View) -> dict[str, int]:
    """Map the PVCs that sloth can back up to the time of their newest volume backup."""
    gaps = _list_unsupported_pvcs(view)
    return {claim: taken for claim, taken in find_volume_backup_times(view).items() if claim not in gaps}


def _list_unsupported_pvcs(view: View) -> dict[str, str]:
    """Map the selected PVCs that backups cannot include to the reason."""
    wanted = view.spec.backup.volumes
    gaps = {}
    for claim in lost_local_volume_checks.read_pvcs(view) or ():
        volume, reason = claim.volume, claim.explain_why_not_backed_up(wanted)
        # Labels can tie a folder to one node, which only its copy shows here.
        is_copied = volume.path and volume.provisioned and view.backups.get_volume_backup_time(volume.name)
        if reason and not is_copied and claim.is_wanted(wanted):
            gaps[volume.claim] = reason
    return gaps


def _find_schedule(view: View) -> str:
    backup = view.spec.backup
    return get_installed_schedule(view.record)[0] or (backup.schedule if backup.to else "")
