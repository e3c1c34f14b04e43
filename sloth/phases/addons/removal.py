"""Uninstalls addons, either for `sloth addons remove` or because the addons were removed from the spec."""

from __future__ import annotations

from collections.abc import Collection, Generator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.definition import is_in_catalogue
from sloth.addon_manager.removal import RemovalPreview, describe_removal, remove, remove_release
from sloth.model.addon_plan import WHOLE_ADDON, AddonLoss, AddonPlan, ObjectChange
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRequest, PhaseRun, UpdateRecord
from sloth.phases.addons.crossplane_removal_guard import CrossplaneGuard
from sloth.phases.find_control_plane_node import build_api_request


def preview_removal(
    name: str, key: str, cluster: Cluster, kinds: Collection[str] = (), *, hooks: bool = True
) -> Generator[PhaseRequest, Any, RemovalPreview]:
    """Find what the removal of an addon deletes and keeps. `key` is the cluster's key for digests."""
    work = partial(describe_removal, name, kinds, key, hooks=hooks)
    preview: RemovalPreview = yield build_api_request("find what is deleted", None, cluster, work, changes=False)
    return preview


def remove_addon(name: str, key: str, cluster: Cluster, kinds: Collection[str] = (), *, hooks: bool = True) -> PhaseRun:
    """Delete an addon's objects and the custom kinds in `kinds`, or complete a removal that was interrupted."""
    yield from CrossplaneGuard(name).run(cluster)
    consent = Consent.of(cluster)
    work = partial(remove, name, kinds, consent=consent)
    if not is_in_catalogue(name):
        work = partial(remove_release, name, kinds, key, consent=consent, hooks=hooks)
    yield build_api_request(f"remove {name}", None, cluster, work, awaits=True)
    return replace(cluster, record=(yield UpdateRecord(change=lambda record: record.without_addon(name))))


def plan_removals(names: Sequence[str], key: str, cluster: Cluster) -> Generator[PhaseRequest, Any, dict[str, AddonPlan]]:
    """Plan the uninstallation of the addons that were removed from the spec.

    Each removal counts as a loss, so the run lists the removal and asks for confirmation first.
    """
    plans = {}
    for name in names:
        preview = yield from preview_removal(name, key, cluster)
        text = f"{name} is no longer in the spec and is uninstalled; its PVCs are kept"
        losses = [AddonLoss(kind=WHOLE_ADDON, name=name, text=text, needs="yes"), *preview.losses]
        # Nobody can tell what a hook deletes, so `reconcile` waits for an approval.
        losses += [AddonLoss(kind="Hook", name=name, text=hooks, needs="yes") for hooks in preview.hooks]
        if name == names[0] and len(names) > 1 and not cluster.spec.addons:
            text = "the spec has no addon left, which a truncated file can also cause"
            losses.append(AddonLoss(kind="Spec", name=name, text=text, needs="yes"))
        objects = (ObjectChange(action="delete", kind=WHOLE_ADDON, name=name), *preview.objects)
        plans[name] = AddonPlan(name=name, version=cluster.record.addons[name], objects=objects, losses=tuple(losses))
    return plans


def remove_dropped_addons(names: Sequence[str], key: str, cluster: Cluster) -> PhaseRun:
    """Uninstall entries that have left the spec. Raises KubernetesError before the first deletion if a loss lacks consent."""
    plans = yield from plan_removals(names, key, cluster)
    Consent.of(cluster).require_all({name: plan.losses for name, plan in plans.items()})
    for name in names:
        cluster = yield from remove_addon(name, key, cluster)
    return replace(cluster, addon_plans={**cluster.addon_plans, **plans})
