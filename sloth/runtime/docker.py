"""Stops a run before its downloads if a provider cannot work with the container engine of this machine."""

from __future__ import annotations

from sloth import registry
from sloth.contracts.provider import NeedsEngine
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec


def require_supported_docker(spec: ClusterSpec, record: Record) -> None:
    """Raise a provider's error about the container engine.

    A provider that already has members is known to work and is skipped.
    """
    proven = {lease.provider for lease in record.leases if record.node(lease.name).joined}
    for name in dict.fromkeys(pool.provider for pool in spec.pools if pool.provider not in proven):
        provider = registry.provider(name)
        if isinstance(provider, NeedsEngine) and (problem := provider.engine_problem()):
            raise problem
