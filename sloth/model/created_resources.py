"""Reads and updates the state's list of the resources that Pulumi has created at a cloud.

The list distinguishes a resource from a copy with the same name and tags, even if Pulumi's state is lost or `down` has emptied
Pulumi's state.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace

from sloth.model.cloud_plugin_types import Found
from sloth.model.saved_cluster_state import Record

_KEY = "originals"
_DIGITS = 12  # Azure's ids have 200 characters, and every revision of the record has the whole list


@dataclass(frozen=True)
class CreatedResources:
    """The resources that were in the Pulumi state when the creation of `nodes` was complete."""

    nodes: frozenset[str] = frozenset()
    digests: Mapping[str, frozenset[str]] = field(default_factory=dict)  # of ids, by type token

    @classmethod
    def of(cls, nodes: Iterable[str], keys: Iterable[tuple[str, str]]) -> CreatedResources:
        """Build the list from pairs of type token and id."""
        digests: dict[str, set[str]] = {}
        for token, ident in keys:
            digests.setdefault(token, set()).add(_hash_resource_id(ident))
        return cls(frozenset(nodes), {token: frozenset(found) for token, found in digests.items()})

    def has(self, item: Found) -> bool:
        """Return whether Pulumi has created this resource."""
        return _hash_resource_id(item.id) in self.digests.get(item.token, ())


def read_created_resources(record: Record, cloud: str) -> CreatedResources:
    """Read a cloud's created resources from the record. A node without host keys is omitted: its machine may be newer."""
    stored = record.providers.get(cloud, {}).get(_KEY, {})
    nodes = frozenset(node for node in stored.get("nodes", ()) if record.node(node).host_keys)
    return CreatedResources(nodes, {token: frozenset(digests) for token, digests in stored.get("digests", {}).items()})


def with_created_resources(record: Record, cloud: str, originals: CreatedResources) -> Record:
    """Return the record with the cloud's list of created resources replaced."""
    digests = {token: sorted(found) for token, found in sorted(originals.digests.items())}
    memory = {**record.providers.get(cloud, {}), _KEY: {"nodes": sorted(originals.nodes), "digests": digests}}
    return replace(record, providers={**record.providers, cloud: memory})


def _hash_resource_id(ident: str) -> str:
    return hashlib.sha256(ident.lower().encode()).hexdigest()[:_DIGITS]
