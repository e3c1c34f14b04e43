"""Rules for a managed cluster: its control plane, its pools, the backups of its PVCs, and the end of its version's support."""

from __future__ import annotations

from collections.abc import Iterator

from sloth.addon_manager.volume_snapshot_settings import supports_snapshots
from sloth.backup.overdue import compute_overdue_cutoff
from sloth.backup.volume_selection import is_selected
from sloth.health.backups import AREA
from sloth.health.finding_constructors import UP, critical, healthy, warning
from sloth.health.nodes import check_balancer_exclusion
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding
from sloth.model.managed_cluster_types import GROUP_LABEL
from sloth.model.text_formatting import format_age


def check_control_plane(view: View) -> Iterator[Finding]:
    """Check that the cloud reports the cluster as working, and that the cluster's API responds."""
    if not view.managed:
        return
    if seen := view.managed.at_cloud:
        text = f"the cloud reports {seen.state or 'it'}, Kubernetes {seen.version}"
        yield healthy("cluster", "", text) if seen.working else critical("cluster", "", text, UP, code="cluster-failed")
    if error := view.managed.api_error:
        text = "; ".join(filter(None, (error.summary, *error.detail.splitlines())))
        yield critical("cluster", "API", text, error.hint, code="api-down")
    else:
        yield healthy("cluster", "API", "answers")


def check_pools(view: View) -> Iterator[Finding]:
    """Check that each pool has its count of Ready nodes, and that no drain has left a node excluded from load balancers."""
    if not view.managed or view.managed.api_error:
        return
    for pool in view.managed.pools:
        wanted = max(pool.wanted, pool.present)
        text = f"{pool.ready} of {wanted} nodes are Ready"
        if pool.is_leaving:
            yield warning("pools", pool.name, "is not drained and deleted yet", UP, code="pool-leaving")
        elif pool.ready >= wanted:
            yield healthy("pools", pool.name, text)
        else:
            hint = f"sloth kube describe nodes --selector {GROUP_LABEL}={pool.name}" if pool.present >= pool.wanted else UP
            yield (warning if pool.ready else critical)("pools", pool.name, text, hint, code="nodes-not-ready")
    for member in view.managed.members:
        yield from check_balancer_exclusion(member.name, member.exclusion, cordoned=member.cordoned)
    for name in view.managed.strange_pools:
        hint = "sloth explain pool-unrecorded"
        yield warning("pools", name, "is at the cloud, but not in the spec", hint, code="pool-unrecorded")


def check_pvc_backups(view: View) -> Iterator[Finding]:
    """Each PVC that the spec does not exclude needs a recent snapshot or Velero backup. Any PVC may hold a database."""
    due = compute_overdue_cutoff("", view.now)
    is_daily = supports_snapshots(view.spec) and not view.spec.backup.is_off
    snapshot_due = compute_overdue_cutoff("@daily", view.now) if is_daily else due
    for claim in view.managed.claims if view.managed else ():
        # Velero reads the files while the server writes them, and such a copy may not start.
        copied = 0 if claim.is_database else claim.file_backup_time
        if claim.snapshot_time >= snapshot_due or copied >= due or not is_selected(claim.name, view.spec.backup.volumes):
            continue
        if taken := max(claim.snapshot_time, copied):
            summary = f"the newest backup of this PVC is {format_age(int(view.now - taken))} old"
        elif claim.file_backup_time:
            summary = "this database has no snapshot, and may not start from Velero's copy of its files"
        else:
            summary = "this PVC has neither a snapshot nor a Velero backup"
        yield warning(AREA, claim.name, summary, "sloth explain backup-claim-unprotected", code="backup-claim-unprotected")


def check_versions(view: View) -> Iterator[Finding]:
    """Check that the spec, control plane and pools have the same minor version, and that the cloud still supports it."""
    if not view.managed or not view.managed.minor:
        return
    runs, asked = view.managed.minor, view.managed.asked_minor
    if view.managed.is_support_ending:
        yield warning("versions", runs, view.managed.support_term, "sloth upgrade plan", code="support-ending")
    else:
        yield healthy("versions", runs, view.managed.support_term)
    if view.record.upgrade:  # versions differ until it is finished, which is a finding of its own
        return
    if old := [pool.name for pool in view.managed.pools if not pool.is_leaving and pool.minor != runs]:
        summary = f"older than the control plane, {runs}"
        yield warning("versions", ", ".join(old), summary, f"sloth upgrade apply --to {runs}", code="version-differs")
    if asked != runs:
        summary = f"the spec has {asked}, the cluster runs {runs}"
        yield warning("versions", "", summary, "sloth upgrade plan", code="version-differs")
