"""Defines how public IP addresses that outlive their servers are tagged, and what a cloud plugin provides to manage them.

A kept address has the tags of its cluster and node, and `kept-ID` in place of the cluster's id. Releases that do not know the
option `keepAddresses` therefore treat the address as another cluster's, and never delete the address.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from sloth.model.cloud_drift import CloudReader
from sloth.model.cloud_plugin_types import CloudPlan, Found, PublicAddress, ServerPlan

KEEP_ADDRESSES = "keepAddresses"  # the pool option
KEPT_ADDRESS = "kept address"  # the kind of a row in a plan
_PREFIX = "kept-"

Tags = Mapping[str, str]


@dataclass(frozen=True, kw_only=True)
class AddressRules:
    """How a cloud keeps public addresses: `RULES` in the plugin's `addresses.py`. Either `save` or `declare` is required."""

    # True: the address that a server was created with can be kept. False: sloth reserves an address before creating the server.
    adopts: bool
    tags: Callable[[CloudPlan, ServerPlan], Tags]  # returns the tags of the server's address, in the cloud's format
    price: Callable[[CloudReader, str], tuple[float, str]]  # returns the monthly price in a location, and the currency
    release: str  # the cloud CLI command that releases the address `{id}`
    # Sets the name and tags through the cloud's API, and makes the address outlive its server. Raises LookupError.
    save: Callable[[CloudReader, PublicAddress, str, Tags], None] | None = None
    # Declares a new or imported address. The arguments are the logical name, the import's id or "", the tags and the options.
    declare: Callable[[str, str, Tags, Any], object] | None = None


def format_kept_address_id(cluster_id: str) -> str:
    """Return the value of the id tag on the cluster's kept addresses."""
    return f"{_PREFIX}{cluster_id}"


def is_kept(item: Found) -> bool:
    """Return whether a resource is an address that this cluster, or an earlier cluster with the same name, has kept."""
    return item.kind == "address" and (item.cluster_id or "").startswith(_PREFIX)
