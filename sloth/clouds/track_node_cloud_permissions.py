"""Tracks the permissions of nodes at their cloud: roles and additional firewalls.

The nodes' placements in the state keep these permissions, because pods need the permissions until a removed pool is drained.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec

_ROLE, _GROUPS = "nodeRole", "nodeGroups"  # in a placement
Placements = Mapping[str, Mapping[str, Any]]


def roles_by_pool(cloud: Cloud, spec: ClusterSpec, placements: Placements) -> dict[str, Any]:
    """Map pools to their cloud roles. A pool that was removed from the spec keeps the role that was last applied."""
    return _merge_with_applied({pool.name: cloud.node_rights(spec, pool) for pool in cloud.pools(spec)}, placements, _ROLE)


def firewalls_by_pool(cloud: Cloud, spec: ClusterSpec, placements: Placements) -> dict[str, Any]:
    """Map pools to their additional firewalls: as in the spec, or as last applied for a pool that has left the spec."""
    return _merge_with_applied({pool.name: cloud.node_groups(spec, pool) for pool in cloud.pools(spec)}, placements, _GROUPS)


def with_roles(record: Record, spec: ClusterSpec) -> Record:
    """Return the record with the roles and further firewalls of the spec in its placements."""
    for name in dict.fromkeys(pool.provider for pool in spec.pools):
        placements = record.placements(name)
        cloud = find_cloud(name) if placements else None
        if cloud is None:
            continue
        rights = {_ROLE: roles_by_pool(cloud, spec, placements), _GROUPS: firewalls_by_pool(cloud, spec, placements)}
        record = record.with_placements(
            name, {node: _with_permissions(placement, rights) for node, placement in placements.items()}
        )
    return record


def _merge_with_applied(wanted: Mapping[str, Any], placements: Placements, key: str) -> dict[str, Any]:
    applied = {str(placement["pool"]): placement[key] for placement in placements.values() if key in placement}
    return {pool: value for pool, value in {**applied, **wanted}.items() if value}


def _with_permissions(placement: Mapping[str, Any], rights: Mapping[str, Mapping[str, Any]]) -> dict[str, Any]:
    pool = placement.get("pool", "")
    rest = {key: value for key, value in placement.items() if key not in rights}
    return rest | {key: by_pool[pool] for key, by_pool in rights.items() if pool in by_pool}
