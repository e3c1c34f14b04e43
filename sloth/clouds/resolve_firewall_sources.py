"""Resolves `auto` in `spec.access`, and explains when the firewall rules make a node unreachable."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import SlothError
from sloth.model.autoscaler_server_placement import is_autoscaler_served_on_nodes
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AccessSpec, ClusterSpec

AUTO = "auto"
_AUTO_CIDR_KEY = "admitted"  # key in what the record remembers of a provider


def resolve_access(spec: ClusterSpec, resolve: Callable[[], str]) -> AccessSpec:
    """Return `spec.access` with `auto` resolved.

    `resolve` returns this machine's CIDR, and is called at most once, only for `auto`.
    """
    here = resolve() if AUTO in (*spec.access.ssh, *spec.access.api) else ""

    def each(words: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(dict.fromkeys(filter(None, (here if word == AUTO else word for word in words))))

    return replace(spec.access, ssh=each(spec.access.ssh), api=each(spec.access.api))


def list_node_managed_providers(spec: ClusterSpec) -> list[str]:
    """List the providers at which the control plane creates workers by itself."""
    heals, scales = spec.has_rounds and "workers" in spec.self_heal, is_autoscaler_served_on_nodes(spec)
    return sorted({pool.provider for pool in spec.pools if pool.role == "worker" and (heals or (scales and pool.autoscale))})


def list_node_managed_clouds(spec: ClusterSpec) -> list[Cloud]:
    """List the clouds whose key or token the control plane gets."""
    return [cloud for cloud in map(find_cloud, list_node_managed_providers(spec)) if cloud]


def with_control_plane_sources(access: AccessSpec, spec: ClusterSpec, record: Record | None, provider: str) -> AccessSpec:
    """Add the addresses from which control-plane nodes log in to the workers that they create at this provider."""
    if record is None or provider not in list_node_managed_providers(spec):
        return access
    nodes = [node for _, node in sorted(record.nodes.items()) if not node.leaving]
    sources = [cidr for node in nodes for cidr in node.ssh_sources.get(provider, "").split()]
    return replace(access, ssh=tuple(dict.fromkeys([*access.ssh, *sources])))


def keep_applied_access(applied: AccessSpec, wanted: AccessSpec) -> AccessSpec:
    """Return the applied access rules that the spec still lists, with `auto` as the spec now has it.

    A source that was removed from the spec is never restored.
    """

    def each(before: tuple[str, ...], now: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(word for word in now if word == AUTO or word in before)

    return replace(applied, ssh=each(applied.ssh, wanted.ssh), api=each(applied.api, wanted.api))


def get_auto_cidr(record: Record, provider: str) -> str:
    """Return the CIDR that `auto` resolves to in the provider's firewalls, or "" if the CIDR is unknown."""
    return str(record.providers.get(provider, {}).get(_AUTO_CIDR_KEY, ""))


def with_auto_cidr(record: Record, provider: str, cidr: str) -> Record:
    """Return the record with `cidr` stored as the value of `auto` for the provider. An empty `cidr` clears the value."""
    if get_auto_cidr(record, provider) == cidr:
        return record
    memory = {key: value for key, value in record.providers.get(provider, {}).items() if key != _AUTO_CIDR_KEY}
    return replace(record, providers={**record.providers, provider: {**memory, _AUTO_CIDR_KEY: cidr} if cidr else memory})


def add_firewall_hint(error: SlothError, record: Record) -> None:
    """Add the sources that the cloud's firewall allows to the error of an unreachable node.

    The firewall is the usual cause when sloth runs on another machine.
    """
    at_cloud = any(error.where in record.placements(provider) for provider in record.providers)
    admitted = record.document.get("spec", {}).get("access", {}).get("ssh", ())
    if error.code != "connect/unreachable" or not at_cloud or not admitted or "0.0.0.0/0" in admitted:
        return
    sources = ", ".join("the address from which `sloth up` ran last (`auto`)" if word == AUTO else word for word in admitted)
    error.detail = f"{error.detail}\nthe cloud's firewall allows SSH only from {sources}".strip()
    error.hint = "check that the node runs, and add this machine's address to spec.access.ssh, which `sloth up` applies"
