"""The parts of the cluster spec below `spec.network`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any

from sloth.model.kube_proxy_settings import KubeProxySpec
from sloth.model.secret import Reference


@dataclass(frozen=True, kw_only=True)
class DnsSpec:
    """`spec.network.dns`: where the API's name is published."""

    provider: str = ""  # "" = nowhere
    zone: str = ""
    ttl: int = 300  # seconds
    options: Mapping[str, Any] = field(
        default_factory=lambda: MappingProxyType({})
    )  # of a provider of octoDNS; maps are references


@dataclass(frozen=True, kw_only=True)
class ProxySpec:
    """`spec.network.proxy`."""

    url: Reference  # `SCHEME://[USER:PASSWORD@]HOST:PORT`, percent-encoded
    no_proxy: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class ResolverSpec:
    """`spec.network.resolver`. A server is an IP address, optionally with a port."""

    servers: tuple[str, ...] = ()  # empty = the host's servers
    zones: Mapping[str, tuple[str, ...]] = field(default_factory=lambda: MappingProxyType({}))  # zone -> its servers
    search: tuple[str, ...] | None = None  # None = the host's search domains


@dataclass(frozen=True, kw_only=True)
class NetworkSpec:
    """`spec.network`."""

    pods: str = "10.42.0.0/16"
    services: str = "10.43.0.0/16"
    cni: str = "mesh"
    dns_domain: str = "cluster.local"
    dns: DnsSpec = field(default_factory=DnsSpec)
    kube_proxy: KubeProxySpec = field(default_factory=KubeProxySpec)
    proxy: ProxySpec | None = None
    resolver: ResolverSpec = field(default_factory=ResolverSpec)
    certificate_authorities: tuple[Reference, ...] = ()

    def authorities_pem(self) -> str:
        """Return the additional CA certificates as one PEM text, or "" if there are none. Raises CredentialsError."""
        return "".join(each.value.reveal() for each in self.certificate_authorities)
