"""Tracks the identity of a machine at a cloud whose metadata service would also give the machine's tokens to pods.

The identity is set when the machine is created. The node's filter for the metadata service therefore exists before the first pod
starts, and stays as long as the identity.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.spec import PoolSpec

IDENTITY = "identity"  # in a placement


def find_cloud(provider: str) -> Cloud | None:
    """Return the provider if it is a cloud."""
    plugin = registry.provider(provider) if provider in registry.names("providers") else None
    return plugin if isinstance(plugin, Cloud) else None


def pool_identity(pool: PoolSpec) -> str:
    """Return the identity of the pool's new machines; "" for none."""
    cloud = find_cloud(pool.provider)
    return str(cloud.node_role(pool) or "") if cloud and cloud.token_addresses else ""


def outdated_identity_fields(pool: PoolSpec, placement: Mapping[str, Any]) -> list[str]:
    """Return the name of the pool's role field in a list if the placement's identity differs from the pool's, otherwise []."""
    cloud = find_cloud(pool.provider)
    return [cloud.role_field] if cloud and placement.get(IDENTITY, "") != pool_identity(pool) else []
