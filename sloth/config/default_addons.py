"""Completes `spec.addons` with the default addons, the addons that applications need, and the installed versions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from sloth.addon_manager.definition import load_addon, load_addon_for_spec
from sloth.addon_manager.select_and_order_addons import list_default_addons
from sloth.addon_manager.volume_snapshot_settings import SNAPSHOTS, supports_snapshots
from sloth.model.autoscaler_server_placement import AUTOSCALER, is_autoscaler_served_on_nodes
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AddonSpec, ClusterSpec


def with_defaults(spec: ClusterSpec, record: Record | None, pinned: Mapping[str, str] | None = None) -> ClusterSpec:
    """Add the default addons and the installed addon versions to the spec.

    A default addon is not added if the spec already names or replaces that addon. A cluster keeps its original default addons and
    its installed versions, so a newer sloth installs and upgrades nothing on its own, except the cluster's backups. `pinned`
    contains the versions from sloth.lock, for addons that are not installed yet.
    """
    if any(addon_spec.use for addon_spec in spec.addons):
        from sloth.applications.add_required_addons_and_images import with_deployed_images, with_site_addons  # slow to import

        spec = with_deployed_images(with_site_addons(spec), record)
    named = {addon_spec.name for addon_spec in spec.addons}
    served = {
        capability for addon_spec in spec.addons if addon_spec.enabled for capability in load_addon_for_spec(addon_spec).provides
    }
    names = record.default_addons if record and record.founded else list_default_addons(spec.kubernetes.distribution)
    if spec.network.cni != "mesh":
        served.add("network-policy")  # the task of that network
    more = [AddonSpec(name=name) for name in names if name not in named and served.isdisjoint(load_addon(name).provides)]
    if spec.network.cni not in ("mesh", "none", *named):
        more.append(AddonSpec(name=spec.network.cni))
    if is_autoscaler_served_on_nodes(spec) and AUTOSCALER not in named:
        more.append(AddonSpec(name=AUTOSCALER))
    # An installed schedule stays in the spec with `schedule: never`, so that `up` suspends it.
    needs_snapshots = not spec.backup.is_off or (record and SNAPSHOTS in record.addons)
    if supports_snapshots(spec) and needs_snapshots and SNAPSHOTS not in named:
        more.append(AddonSpec(name=SNAPSHOTS))
    have = {**(pinned or {}), **(record.addons if record else {})}
    more = [replace(addon_spec, is_implied=True) for addon_spec in more]
    return replace(spec, addons=tuple(_kept(addon_spec, have.get(addon_spec.name, "")) for addon_spec in (*spec.addons, *more)))


def _kept(addon_spec: AddonSpec, installed: str) -> AddonSpec:
    """Return the addon with its installed version, unless the spec sets a version.

    The version of an external addon comes only from the spec.
    """
    if addon_spec.external or addon_spec.version or not installed:
        return addon_spec
    return replace(addon_spec, version=installed, version_is_kept=True)
