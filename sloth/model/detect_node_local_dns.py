"""Detects whether a cluster has the addon node-local-dns, which affects the pod network and the mesh."""

from __future__ import annotations

from collections.abc import Collection

from sloth.model.spec import ClusterSpec

DNS_CACHE = "node-local-dns"


def has_dns_cache(spec: ClusterSpec, installed: Collection[str]) -> bool:
    """Return whether node-local-dns is enabled or installed. An addon dropped from the spec stays until it is removed."""
    return DNS_CACHE in installed or any(addon.name == DNS_CACHE and addon.enabled for addon in spec.addons)
