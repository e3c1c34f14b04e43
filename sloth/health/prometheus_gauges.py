"""Converts a cluster's health check into Prometheus gauges. `node_metrics` writes some of them on nodes, under the same names."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from sloth.backup.install_node_programs import COPY_VOLUMES
from sloth.backup.integrity import STATES
from sloth.backup.overdue import GRACE_SECONDS, MISSED_RUNS, compute_overdue_cutoff
from sloth.backup.read_newest_for_status import RecentBackups
from sloth.backup.remove_systemd_timer import UNIT, UNITS
from sloth.backup.scripts import JUDGED, RUN, SPOOL, render_template
from sloth.backup.state_entries import get_installed_schedule, get_keyring
from sloth.health import certificate_expiry, etcd, measure_latency_and_usage
from sloth.health.backups import find_volume_backup_times
from sloth.health.nodes import read_readiness
from sloth.health.rule_input_types import View
from sloth.health.run_rules_and_report import assess_health
from sloth.model.saved_cluster_state import Record
from sloth.model.severity import Severity

HELP = {
    "sloth_up": "Whether the last check of the cluster succeeded and is recent. If not, its other metrics are left out.",
    "sloth_check_timestamp_seconds": "When the check began that these metrics come from.",
    "sloth_check_duration_seconds": "How long that check took.",
    "sloth_health_severity": "The result of sloth health: 0 healthy, 1 warning, 2 unknown, 3 critical.",
    "sloth_health_findings": "Findings of sloth health.",
    "sloth_health_problems": "Findings of sloth health that are not healthy, by their code.",
    "sloth_node_up": "Whether the node answers over SSH.",
    "sloth_node_ready": "Whether Kubernetes says that the node is Ready.",
    "sloth_mesh_applied": "Whether the node's mesh is as its files say. If not, it pings no peer.",
    "sloth_mesh_peer_silent": "A peer that does not answer the node's ping. Other pairs have no series.",
    "sloth_mesh_round_trip_seconds": "The fastest of three pings from the node to a peer.",
    "sloth_etcd_member_up": "Whether a voting member of etcd answers.",
    "sloth_etcd_spare_members": "How many more members may fail; negative without a quorum.",
    "sloth_etcd_has_leader": "Whether etcd has a leader.",
    "sloth_etcd_database_bytes": "The size in use of a member's database.",
    "sloth_certificate_expiry_timestamp_seconds": "When a certificate ends; 0 if it cannot be read.",
    "sloth_backup_timestamp_seconds": "When the newest whole backup was taken; 0 if there is none.",
    "sloth_backup_due_timestamp_seconds": "A backup from before this time is overdue: the schedule has missed two runs.",
    "sloth_backup_state": "1 for the state of the newest backup: whole, partial, damaged, or unknown if it cannot be read.",
    "sloth_backup_claim_timestamp_seconds": "When the newest good copy of a claim's volume was taken; 0 if there is none.",
    "sloth_run_timestamp_seconds": "When the last run of this verb on this machine began.",
    "sloth_run_duration_seconds": "How long that run took.",
    "sloth_run_success": "Whether that run succeeded; 0 also while it runs, and if it was killed.",
}
# For awk: finds the newest time of each subject in lines of `good|bad SUBJECT TIME`. A `bad` line cancels later `good` ones.
_NEWEST = '$1 == "bad" { bad[$2, $3] = 1 } $1 == "good" && !bad[$2, $3] && $3 > newest[$2] { newest[$2] = $3 }'
# Prints `backup.taken=UNIX SECONDS`. With a schedule, a backup counts once it is at its place: the spool also has those that
# could not be sent. Without one, the spool has what `sloth backup create` has fetched.
BACKUP_PROBE = rf"""echo "backup.taken=$({{
  sed 's,^,good / ,' {RUN}/sent
  [ -e {UNITS}/{UNIT}.timer ] || sed -n '/"missing_volumes"/d; s/.*"taken": \([0-9]*\),.*/good \/ \1/p' {SPOOL}/*.json
}} 2>/dev/null | cat {JUDGED} - 2>/dev/null | awk '{_NEWEST} END {{ printf "%.0f", newest["/"] }}')"
"""
# Prints `backup.claim.NAMESPACE/NAME=UNIX SECONDS` for each claim that the schedule copies.
CLAIMS_PROBE = rf"""[ ! -e {COPY_VOLUMES} ] || {{
  cat {JUDGED} {RUN}/copied
  sh {COPY_VOLUMES} list | sed 's/^/claim /'
}} 2>/dev/null | awk '{_NEWEST} $1 == "claim" {{ printf "backup.claim.%s=%.0f\n", $3, newest[$2] }}'
"""
# Prints `backup.due=UNIX SECONDS` if the node has a schedule.
DUE_PROBE = (
    f"awk -v now=$(($(date +%s) - {GRACE_SECONDS})) -v missed={MISSED_RUNS} '{render_template('due.awk')}' "
    f"{UNITS}/{UNIT}.timer 2>/dev/null\n"
)
PROBE = measure_latency_and_usage.PROBE + BACKUP_PROBE


class Sample(NamedTuple):
    """One value of a gauge in `HELP`."""

    name: str
    labels: Mapping[str, str]
    value: float


def list_samples(view: View) -> list[Sample]:
    """List the samples of all gauges. An unknown value has no sample."""
    backups = [
        *_build_backup_samples(view, view.record, view.backups),
        *_build_pvc_backup_samples(find_volume_backup_times(view)),
    ]
    return [
        *_build_health_samples(view),
        *_build_mesh_samples(view),
        *_build_etcd_samples(view),
        *_build_certificate_samples(view),
        *backups,
    ]


def _build_health_samples(view: View) -> Iterator[Sample]:
    report, ready = assess_health(view), read_readiness(view)
    yield Sample("sloth_health_severity", {}, report.severity)
    counts = Counter((finding.area, finding.severity) for finding in report.findings)
    for area in dict.fromkeys(area for area, _ in counts):
        for severity in Severity:
            yield Sample("sloth_health_findings", {"area": area, "severity": severity.word}, counts[area, severity])
    for (code, severity), count in Counter((finding.code, finding.severity) for finding in report.problems).items():
        yield Sample("sloth_health_problems", {"code": code, "severity": severity.word}, count)
    for lease in view.leases:
        labels = {"node": lease.name, "role": lease.role}
        yield Sample("sloth_node_up", labels, view.answered(lease.name))
        if ready.get(lease.name, "unknown") != "unknown":
            yield Sample("sloth_node_ready", labels, ready[lease.name] == "Ready")
    for member in view.managed.members if view.managed else ():
        yield Sample("sloth_node_ready", {"node": member.name, "role": "worker"}, member.ready)


def _build_mesh_samples(view: View) -> Iterator[Sample]:
    for node in filter(view.answered, view.names):
        fact = view.fact(node)
        yield Sample("sloth_mesh_applied", {"node": node}, fact.get("mesh.applied") == "ok")
        for peer in fact.below("mesh.silent."):
            yield Sample("sloth_mesh_peer_silent", {"node": node, "peer": peer}, 1)
        for peer in fact.below("ping."):
            if (milliseconds := measure_latency_and_usage.read_ping(view, node, peer)) is not None:
                yield Sample("sloth_mesh_round_trip_seconds", {"node": node, "peer": peer}, round(milliseconds / 1000, 6))


def _build_etcd_samples(view: View) -> Iterator[Sample]:
    voters = [each for each in etcd.read_members(view) if not each.learner]
    if voters:
        yield Sample("sloth_etcd_spare_members", {}, etcd.count_spare_members(voters))
        yield Sample("sloth_etcd_has_leader", {}, any(each.leader for each in voters))
    for each in voters:
        labels = {"member": each.name or f"{each.id:x}"}
        yield Sample("sloth_etcd_member_up", labels, each.answered)
        if each.answered:
            yield Sample("sloth_etcd_database_bytes", labels, each.in_use)


def _build_certificate_samples(view: View) -> Iterator[Sample]:
    for each in certificate_expiry.list_certificates(view):
        if view.answered(each.node) and not each.missing:
            yield Sample("sloth_certificate_expiry_timestamp_seconds", {"node": each.node, "name": each.name}, each.expires or 0)


def _build_backup_samples(view: View, record: Record, recent: RecentBackups) -> Iterator[Sample]:
    if schedule := get_installed_schedule(record)[0]:
        yield Sample("sloth_backup_due_timestamp_seconds", {}, compute_overdue_cutoff(schedule, view.now))
    if recent.rows or recent.problem:
        current = recent.rows[0].state if recent.rows else "unknown"
        for state in STATES:
            yield Sample("sloth_backup_state", {"state": state}, state == current)
    if get_keyring(record) and not recent.problem:
        yield Sample("sloth_backup_timestamp_seconds", {}, recent.last_complete_time)
        return
    # The place cannot be read from this machine: nodes and the record say what was stored.
    times = {int(text) for _, text in view.spoken("backup.taken") if text.isascii() and text.isdigit()}
    last = record.backup.get("last")
    if last and last.get("partial"):
        times = (times - {last["taken"]}) | {0}
    elif last:
        times.add(last["taken"])
    if times:
        yield Sample("sloth_backup_timestamp_seconds", {}, max(times))


def _build_pvc_backup_samples(copy_times: Mapping[str, int]) -> Iterator[Sample]:
    """Yield the time of each PVC's newest volume backup. A backup that cannot be seen counts as missing, so an alert fires."""
    for claim, taken in copy_times.items():
        yield Sample("sloth_backup_claim_timestamp_seconds", {"claim": claim}, taken)
