"""Points the API's DNS name to the load balancer, or to the public addresses of the control-plane nodes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from sloth.errors import ConfigError, CredentialsError, Interrupted, MachinesError, SlothError
from sloth.mesh.routes import is_local, is_private, is_public
from sloth.model.api_dns_record_types import NamePlan
from sloth.model.cluster_id import get_cluster_id, predates_cluster_id
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.octodns_provider_list import is_octodns
from sloth.model.phase_and_request_types import BalanceApi, PhaseRun, PublishDns, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.virtual_ip_check import is_installed

_STATE_KEY = "dns"  # the key within a provider's entry in the state
_SAVED_FIELDS = ("host", "zone", "ttl", "targets")


@dataclass(frozen=True)
class Dns:
    """A phase that publishes or deletes the DNS name according to the spec.

    It runs before nodes are removed, because a released address may soon belong to someone else.
    """

    title: str = "DNS record"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Update the DNS name. A new name is saved in the state before it is published."""
        dns = cluster.spec.network.dns
        for provider, known in published_names(cluster).items():
            if not _can_spec_provider_change(cluster, provider, known):
                cluster = yield from _delete_dns_name(cluster, provider, known)
        if not dns.provider:
            return cluster
        before = published_names(cluster).get(dns.provider)
        wanted = replace(_build_name_plan(cluster), targets=(yield from _find_dns_targets(cluster)))
        options = dict(dns.options) if is_octodns(dns.provider) else None
        remember = partial(_with_dns_name, provider=dns.provider, options=options)
        if before is None:
            yield UpdateRecord(change=partial(remember, plan=wanted if options is None else _build_name_plan(cluster)))
        try:
            changed = yield PublishDns(provider=dns.provider, wanted=wanted, before=before, options=options)
        except SlothError as error:
            if error.code != "dns/provider-failed" or wanted != before:
                raise
            # The name is already published with these values, and a DNS outage must not keep `up` from repairing the cluster.
            yield Say(text=f"{error.summary}, so it was not compared: {error.detail}", warning=True)
            return cluster
        if changed:
            cluster = _with_changed_name(cluster, wanted)
        return replace(cluster, record=(yield UpdateRecord(change=partial(remember, plan=wanted))))


@dataclass(frozen=True)
class DeleteDns:
    """A phase that deletes the DNS name before the name's targets are deleted.

    With `again_later`, a failure is only a warning, so that a DNS problem does not leave machines running and costing money.
    """

    title: str = "Delete DNS record"
    again_later: bool = False

    def run(self, cluster: Cluster) -> PhaseRun:
        for provider, known in published_names(cluster).items():
            try:
                cluster = yield from _delete_dns_name(cluster, provider, known)
            except SlothError as error:
                if isinstance(error, Interrupted) or not self.again_later:
                    raise
                yield Say(text=f"{error.summary}; trying {known.host} again after the machines are deleted", warning=True)
        return cluster


def _can_spec_provider_change(cluster: Cluster, provider: str, known: NamePlan) -> bool:
    """Return whether the spec's DNS provider can change this name. The options for octoDNS may cover only one zone."""
    dns = cluster.spec.network.dns
    return provider == dns.provider and (known.zone == dns.zone or not is_octodns(provider))


def _delete_dns_name(cluster: Cluster, provider: str, known: NamePlan) -> PhaseRun:
    """Delete a DNS name.

    If the name's provider is no longer in the spec, a failure is only a warning, because that provider may be gone.
    """
    chosen, options = _can_spec_provider_change(cluster, provider, known), None
    if is_octodns(provider):
        options = cluster.spec.network.dns.options if chosen else cluster.record.providers[provider][_STATE_KEY]["options"]
    try:
        changed = yield PublishDns(provider=provider, wanted=None, before=known, options=options)
    except (ConfigError, CredentialsError, MachinesError) as error:
        if chosen:
            error.hint += "; to leave the records behind, delete spec.network.dns"
            raise
        yield Say(text=f"{error.summary}; delete {' and '.join(known.names)} yourself", warning=True)
        if provider != cluster.spec.network.dns.provider:  # otherwise the name in the new zone replaces this one in the state
            return cluster
        changed = False
    if changed:
        cluster = _with_changed_name(cluster, known)
    return replace(cluster, record=(yield UpdateRecord(change=partial(without_dns_name, provider=provider))))


def _with_changed_name(cluster: Cluster, name: NamePlan) -> Cluster:
    return replace(cluster, changed_names=cluster.changed_names | {name.host})


def published_names(cluster: Cluster) -> dict[str, NamePlan]:
    """Return the published or planned DNS names, keyed by provider."""
    memories = {provider: memory.get(_STATE_KEY) for provider, memory in cluster.record.providers.items()}
    return {provider: _parse_saved_name(cluster, provider, memory) for provider, memory in memories.items() if memory}


def without_dns_name(record: Record, provider: str) -> Record:
    """Return the state without the DNS name at this provider."""
    kept = {key: value for key, value in record.providers.get(provider, {}).items() if key != _STATE_KEY}
    return replace(record, providers={**record.providers, provider: kept})


def _with_dns_name(record: Record, provider: str, plan: NamePlan, options: Mapping[str, Any] | None) -> Record:
    """Return the state with the DNS name saved. `options` contains only references to secrets, not their values."""
    memory: dict[str, Any] = {
        key: list(value) if isinstance(value := getattr(plan, key), tuple) else value for key in _SAVED_FIELDS
    }
    memory |= {} if options is None else {"options": options}
    return replace(record, providers={**record.providers, provider: {**record.providers.get(provider, {}), _STATE_KEY: memory}})


def _parse_saved_name(cluster: Cluster, provider: str, memory: Mapping[str, Any]) -> NamePlan:
    return replace(
        _build_name_plan(cluster),
        host=str(memory["host"]),
        zone=str(memory["zone"]),
        ttl=int(memory["ttl"]),
        targets=tuple(memory["targets"]),
    )


def _build_name_plan(cluster: Cluster) -> NamePlan:
    spec = cluster.spec
    return NamePlan(
        cluster=spec.name,
        host=spec.kubernetes.hostname,
        zone=spec.network.dns.zone,
        ttl=spec.network.dns.ttl,
        cluster_id=get_cluster_id(cluster.record),
        predates_id=predates_cluster_id(cluster.record),
    )


def _find_dns_targets(cluster: Cluster) -> Any:
    """Return the DNS targets: the virtual IP once it is set up, else the load balancer, else the control plane's addresses."""
    virtual_ip = cluster.spec.kubernetes.virtual_ip
    published = [name.targets for name in published_names(cluster).values()]
    if virtual_ip and (is_installed(cluster) or (virtual_ip.address,) in published):
        return (virtual_ip.address,)
    nodes = [node for node in cluster.control_plane if not cluster.is_private(node) and node.machine.address]
    if cluster.spec.kubernetes.load_balancer == "provider" and cluster.control_plane:
        provider = cluster.control_plane[0].lease.provider
        endpoint: str = yield BalanceApi(provider=provider, targets=tuple(node.name for node in cluster.control_plane))
        return (endpoint.rpartition(":")[0].strip("[]"),) if endpoint else ()
    addresses = [node.machine.address for node in nodes]
    if any(map(is_public, addresses)):  # otherwise the whole control plane is in a LAN, and so are its clients
        addresses = [address for address in addresses if not is_private(address) and not is_local(address)]
    return tuple(addresses)
