"""Finds what operators destroy even though no owner reference indicates it.

Sources: CloudNativePG, "PostgreSQL Database management"; Argo CD, "App Deletion"; `ReleaseTargetChanged` in Flux's
helm-controller; the backup controllers of longhorn-manager.
"""

from __future__ import annotations

from sloth.kube.losses.object_properties import group_of, is_custom, namespace_of, spec_of
from sloth.kube.losses.write_and_loss_types import Loss, make_loss
from sloth.kube.wire import Object

_STORAGE = {"VolumeSnapshot", "VolumeSnapshotContent", "Volume"}
_LONGHORN_STORAGE = {"Backup", "BackupVolume", "Snapshot"}
_INSTALLERS = {"HelmRelease", "Kustomization", "Application", "ApplicationSet", "HelmChart"}  # of Flux, Argo CD and K3s
_FLUX_SOURCES = "source.toolkit.fluxcd.io"  # its HelmChart is only a download
_UNINSTALLED = "all that it has installed may go with it, also volumes"
_COLLECTOR_FINALIZERS = {"orphan", "foregroundDeletion"}


def find_operator_deletion_losses(item: Object, deleted: str) -> list[Loss]:
    """Report what an operator is known to destroy when its object is deleted. `deleted` is the start of the message."""
    kind = item["kind"]
    if kind in _STORAGE or (group_of(item) == "longhorn.io" and kind in _LONGHORN_STORAGE):
        return [make_loss("volume", item, f"{deleted}, and its data may be lost")]
    if kind in _INSTALLERS and group_of(item) != _FLUX_SOURCES:
        return [make_loss("object", item, f"{deleted}: {_UNINSTALLED}")]
    policies = _list_deleting_policies(item)
    return [make_loss("object", item, f"{deleted}: its operator deletes what it stands for ({path})") for path in policies]


def find_finalizer_losses(item: Object) -> list[Loss]:
    """Report the finalizer cleanup that recreating a custom object triggers: a topic or a bucket would come back empty."""
    names = sorted(set(item["metadata"].get("finalizers") or ()) - _COLLECTOR_FINALIZERS)
    if not names:
        return []
    return [make_loss("object", item, f"is deleted: its operator may delete what it stands for (finalizer {', '.join(names)})")]


def find_operator_change_losses(live: Object, result: Object) -> list[Loss]:
    """Report the changes to a spec that tell an operator to destroy something, now or later."""
    losses = [
        make_loss("exposure", live, f"takes what it stands for with it from now on when it is deleted ({path})", [path])
        for path in _list_deleting_policies(result)
        if path not in _list_deleting_policies(live)
    ]
    is_release = (group_of(live), live["kind"]) == ("helm.toolkit.fluxcd.io", "HelmRelease")
    if is_release and _identify_release(live) != _identify_release(result):
        losses.append(make_loss("object", live, f"becomes another release, so the old one is uninstalled: {_UNINSTALLED}"))
    if not find_dropped_database(live):
        losses += find_dropped_database(result)
    return losses


def find_dropped_database(item: Object) -> list[Loss]:
    """Report the database that CloudNativePG drops for `ensure: absent`, whatever the reclaim policy says."""
    if (group_of(item), item["kind"], spec_of(item).get("ensure")) != ("postgresql.cnpg.io", "Database", "absent"):
        return []
    return [make_loss("object", item, "drops its database with all data (spec.ensure)", ["spec.ensure"])]


def _list_deleting_policies(item: Object) -> list[str]:
    if not is_custom(item):
        return []
    return [
        f"spec.{key}"
        for key, value in spec_of(item).items()
        if key.lower().endswith(("reclaimpolicy", "deletionpolicy")) and value in ("Delete", "delete")
    ]


def _identify_release(item: Object) -> tuple[object, ...]:
    """Return the name, namespaces and chart of a HelmRelease's release, with Flux's defaults."""
    spec = spec_of(item)
    target = spec.get("targetNamespace")
    default_name = f"{target}-{item['metadata']['name']}" if target else item["metadata"]["name"]
    chart = spec.get("chart")
    return (
        spec.get("releaseName") or default_name,
        target or namespace_of(item),
        spec.get("storageNamespace") or namespace_of(item),
        spec_of(chart).get("chart") if isinstance(chart, dict) else None,
    )
