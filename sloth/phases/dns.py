"""Phase: point the API's DNS name to the load balancer, or to the control-plane nodes' public addresses."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from sloth.model.cluster import Cluster
from sloth.model.names import NamePlan
from sloth.model.phase import BalanceApi, PhaseRun, PublishDns, UpdateRecord
from sloth.model.record import Record

_MEMORY = "dns"  # key in what the record remembers of a provider
_KEPT = ("host", "zone", "ttl", "targets")


@dataclass(frozen=True)
class Dns:
    """Publish or delete the name as in the spec.

    Runs before nodes leave, because a released address may soon belong to somebody else.
    """

    title: str = "DNS record"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Save the name in the record before it is published."""
        chosen = cluster.spec.network.dns.provider
        for provider, known in published_names(cluster).items():
            if provider != chosen:
                yield PublishDns(provider=provider, wanted=None, before=known)
                cluster = replace(cluster, record=(yield UpdateRecord(change=partial(forgotten, provider=provider))))
        if not chosen:
            return cluster
        before = published_names(cluster).get(chosen)
        wanted = replace(_plan(cluster), targets=(yield from _targets(cluster)))
        if before is None:
            yield UpdateRecord(change=lambda record: _remembered(record, chosen, wanted))
        yield PublishDns(provider=chosen, wanted=wanted, before=before)
        record = yield UpdateRecord(change=lambda record: _remembered(record, chosen, wanted))
        return replace(cluster, record=record)


@dataclass(frozen=True)
class DeleteDns:
    """Delete the name before its targets."""

    title: str = "Delete DNS record"

    def run(self, cluster: Cluster) -> PhaseRun:
        for provider, known in published_names(cluster).items():
            yield PublishDns(provider=provider, wanted=None, before=known)
            cluster = replace(cluster, record=(yield UpdateRecord(change=partial(forgotten, provider=provider))))
        return cluster


def published_names(cluster: Cluster) -> dict[str, NamePlan]:
    """Published or planned names, by provider."""
    memories = {provider: memory.get(_MEMORY) for provider, memory in cluster.record.providers.items()}
    return {provider: _known(cluster, provider, memory) for provider, memory in memories.items() if memory}


def forgotten(record: Record, provider: str) -> Record:
    """Remove the name at that provider from the record."""
    kept = {key: value for key, value in record.providers.get(provider, {}).items() if key != _MEMORY}
    return replace(record, providers={**record.providers, provider: kept})


def _remembered(record: Record, provider: str, plan: NamePlan) -> Record:
    memory = {key: list(value) if isinstance(value := getattr(plan, key), tuple) else value for key in _KEPT}
    return replace(record, providers={**record.providers, provider: {**record.providers.get(provider, {}), _MEMORY: memory}})


def _known(cluster: Cluster, provider: str, memory: Mapping[str, Any]) -> NamePlan:
    return NamePlan(
        cluster=cluster.spec.name,
        host=str(memory["host"]),
        zone=str(memory["zone"]),
        ttl=int(memory["ttl"]),
        targets=tuple(memory["targets"]),
    )


def _plan(cluster: Cluster) -> NamePlan:
    spec = cluster.spec
    return NamePlan(cluster=spec.name, host=spec.kubernetes.hostname, zone=spec.network.dns.zone, ttl=spec.network.dns.ttl)


def _targets(cluster: Cluster) -> Any:
    """Address or name of the load balancer, else the public addresses of control-plane nodes."""
    nodes = [node for node in cluster.control_plane if node.machine.jump is None and node.machine.address]
    if cluster.spec.kubernetes.load_balancer == "provider" and cluster.control_plane:
        provider = cluster.control_plane[0].lease.provider
        place: str = yield BalanceApi(provider=provider, targets=tuple(node.name for node in cluster.control_plane))
        return (place.rpartition(":")[0].strip("[]"),) if place else ()
    return tuple(node.machine.address for node in nodes)
