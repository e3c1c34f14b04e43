"""The DNS services that sloth reaches through octoDNS. Options have the names of the provider's own documentation."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

BY_CLASS = "octodns:"
# Importing runs code, so only packages that are named like octoDNS's providers, and no `__main__` in them.
CLASS = re.compile(r"octodns_[a-z0-9_]+(\.[a-z][a-z0-9_]*)*\.[A-Z][A-Za-z0-9]*")


@dataclass(frozen=True, kw_only=True)
class DnsService:
    """An octoDNS provider that has a short name in sloth. The Python extra that installs it has the same name."""

    path: str  # of its class
    secret: str  # the option with the credential
    required: tuple[str, ...]
    optional: tuple[str, ...]
    defaults: Mapping[str, Any]  # those that differ from octoDNS's, or that external-dns must be told


SERVICES = {
    "rfc2136": DnsService(
        path="octodns_bind.Rfc2136Provider",
        secret="key_secret",  # noqa: S106
        required=("host", "key_name", "key_secret"),
        optional=("port", "key_algorithm", "ipv6", "timeout"),
        defaults={"port": 53, "key_algorithm": "hmac-sha256"},
    ),
    "powerdns": DnsService(
        path="octodns_powerdns.PowerDnsProvider",
        secret="api_key",  # noqa: S106
        required=("host", "api_key"),
        optional=("port", "scheme", "server_id", "notify", "timeout"),
        defaults={"port": 8081, "scheme": "https", "server_id": "localhost", "timeout": 15},
    ),
    "cloudflare": DnsService(
        path="octodns_cloudflare.CloudflareProvider",
        secret="token",  # noqa: S106
        required=("token",),
        optional=("account_id", "api_url", "timeout"),
        # Page rules need another permission, and octoDNS would wait five minutes after each 502.
        defaults={"pagerules": False, "retry_period": 5, "min_ttl": 60},
    ),
}


def is_octodns(provider: str) -> bool:
    """Return whether this value of `spec.network.dns.provider` names an octoDNS provider rather than a cloud."""
    return provider in SERVICES or provider.startswith(BY_CLASS)


def apply_default_options(provider: str, options: Mapping[str, Any]) -> dict[str, Any]:
    return {**(SERVICES[provider].defaults if provider in SERVICES else {}), **options}
