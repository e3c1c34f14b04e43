"""Postpones switching an addon from an API key to a cloud identity until the addon's machines have that identity."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Any

from sloth.addon_manager.cloud_addon_facts import ROLE_POOL, get_addon_provider
from sloth.addon_manager.select_and_order_addons import SelectedAddon
from sloth.clouds.track_machine_cloud_identity import IDENTITY, pool_identity
from sloth.errors import ConfigError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.lost_node_hints import REPLACING_DELETES
from sloth.model.phase_and_request_types import PhaseRequest, Say


def skip_addons_lacking_identity(
    wanted: Sequence[SelectedAddon], cluster: Cluster, *, insist: bool
) -> Generator[PhaseRequest, Any, list[SelectedAddon]]:
    """Return the addons that can log in to their cloud, and warn about the others.

    Raises ConfigError only with `insist`, because a run that replaces the nodes must be able to continue.
    """
    usable = []
    for addon in wanted:
        nodes = _find_nodes_without_identity(addon, cluster)
        if not nodes:
            usable.append(addon)
            continue
        text = f"{addon.name} is left as it is, because the identity of its pool is missing on {', '.join(nodes)}"
        hint = "sloth nodes replace --help"
        if insist:
            raise ConfigError("plan/machine-fixed", text, detail=REPLACING_DELETES, where="spec.addons", hint=hint)
        yield Say(text=f"{text}; see `{hint}`: {REPLACING_DELETES}", warning=True)
    return usable


def has_cloud_identity(addon: SelectedAddon, cluster: Cluster) -> bool:
    """Return whether all machines in the addon's pool have the cloud identity that it needs. True if the addon needs none."""
    return not _find_nodes_without_identity(addon, cluster)


def _find_nodes_without_identity(addon: SelectedAddon, cluster: Cluster) -> list[str]:
    pool = next((pool for pool in cluster.spec.pools if pool.name == addon.spec.values.get(ROLE_POOL)), None)
    if pool is None or get_addon_provider(addon.spec) != pool.provider or not pool_identity(pool):
        return []
    placements = cluster.record.placements(pool.provider)
    names = [lease.name for lease in cluster.plan.leases if lease.pool == pool.name]
    return [name for name in names if name in placements and not placements[name].get(IDENTITY)]
