"""Provides the spec checks and value conversions that the plugins of managed services share."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_network
from typing import Any

from sloth.errors import ConfigError
from sloth.install_hints import suggest_extra_install
from sloth.model.cron_to_systemd_calendar import read_recurrence
from sloth.model.maintenance_settings import MaintenanceSpec
from sloth.model.managed_cluster_types import ManagedPlan
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec

PRIVATE = tuple(map(ip_network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")))  # RFC 1918
_EFFECTS = {"NoSchedule": "NO_SCHEDULE", "PreferNoSchedule": "PREFER_NO_SCHEDULE", "NoExecute": "NO_EXECUTE"}
SUPPORT_FIELD: dict[str, Any] = {
    "type": "string",
    "title": "Support",
    "description": "After the end of standard support: `standard` lets the cloud upgrade the cluster, `extended` keeps the "
    "version for a higher fee (managed clusters only).",
    "enum": ["standard", "extended"],
    "default": "standard",
    "examples": ["extended"],
}


def not_possible(where: str, text: str, hint: str) -> ConfigError:
    """Build the error for a spec field that the service does not support."""
    return ConfigError("cloud/not-possible", text, where=where, hint=hint)


def missing_extra(library: str, extra: str) -> ConfigError:
    """Build the error for a missing library that is needed to create tokens."""
    return ConfigError("cloud/no-sdk", f"{library} is not installed", hint=suggest_extra_install(extra))


def revealed(environment: Mapping[str, Secret | str]) -> dict[str, str]:
    """Convert the secrets in a cloud's environment variables to plain strings."""
    return {name: value.reveal() if isinstance(value, Secret) else value for name, value in environment.items()}


def is_private(cidr: str) -> bool:
    """Whether a network lies in a private IPv4 range."""
    network = ip_network(cidr, strict=False)
    return any(network.network_address in each and network.prefixlen >= each.prefixlen for each in PRIVATE)


def source_problems(spec: ClusterSpec, title: str, most: int) -> Iterator[ConfigError]:
    """Validate `spec.access.api` for a service that allows only public IPv4 networks, and no more than `most` of them."""
    for cidr in spec.access.api:
        if cidr != "auto" and (":" in cidr or is_private(cidr)):
            text = f"{title} allows only public IPv4 addresses to reach its API, not {cidr}"
            yield not_possible("spec.access.api", text, f"remove {cidr} from spec.access.api")
    if len(spec.access.api) > most:
        text = f"{title} allows at most {most} networks to reach its API, not {len(spec.access.api)}"
        yield not_possible("spec.access.api", text, "combine them into larger networks")


def window_problems(maintenance: MaintenanceSpec, title: str) -> list[ConfigError]:
    """Validate `spec.maintenance` for a service that schedules its own maintenance windows.

    The cron expression must be convertible to a `Recurrence`, and the window must last at least four hours.
    """
    try:
        read_recurrence(maintenance.window)
    except ValueError as error:
        return [
            not_possible("spec.maintenance.window", f"{title} cannot keep this window: {error}", 'use for example "0 3 * * 0"')
        ]
    if maintenance.duration < 4 * 3600:
        text = f"a window of {title} lasts at least four hours"
        return [not_possible("spec.maintenance.duration", text, "set spec.maintenance.duration to 4h")]
    return []


def api_sources(plan: ManagedPlan) -> list[str]:
    """Return the IPv4 networks that are allowed to reach the API.

    Raises ConfigError if there are none, because the cloud would treat an empty list as open to everyone.
    """
    if sources := [cidr for cidr in plan.access_api if ":" not in cidr]:
        return sources
    text = "spec.access.api has no IPv4 address, and without one the cloud would allow everybody"
    raise not_possible("spec.access.api", text, "add this machine's public IPv4 address to spec.access.api")


def taint_fields(taints: Sequence[str]) -> list[dict[str, str]]:
    """Split taints such as `key=value:NoSchedule` into the `key`, `value` and `effect` fields that EKS and GKE expect."""
    fields = []
    for taint in taints:
        pair, _, effect = taint.rpartition(":")
        key, _, value = pair.partition("=")
        fields.append({"key": key, "value": value, "effect": _EFFECTS[effect]})
    return fields


def shortened(name: str, most: int) -> str:
    """Shorten a name that is longer than `most` characters to a prefix followed by a hash of the full name."""
    return name if len(name) <= most else f"{name[: most - 9]}-{hashlib.sha256(name.encode()).hexdigest()[:8]}"
