"""Provides the registries for service discovery.

The SLOTH_REGISTRY environment variable selects the registry. A registry's library is imported only when it is selected.
"""

from __future__ import annotations

import os
from contextlib import AbstractAsyncContextManager, aclosing
from urllib.parse import urlsplit

from sloth.errors import ConfigError
from sloth.micro.loop_resources import resources
from sloth.micro.registries.memory import MemoryRegistry, StaticRegistry
from sloth.micro.registries.registry_protocol import Endpoint, Registry
from sloth.micro.urls import check_http_url, parse_options

__all__ = ["Endpoint", "Registry", "find_endpoints", "open_registry", "parse_endpoint", "register_replica"]


def open_registry(registry: Registry | str = "") -> Registry:
    """Return the running event loop's registry for a URL, which defaults to SLOTH_REGISTRY. Raises ConfigError."""
    if not isinstance(registry, str):
        return registry
    url = registry or os.environ.get("SLOTH_REGISTRY", "").strip() or "memory"
    try:
        return resources().share((Registry, url), lambda: _create_registry(url))
    except ValueError as error:
        hint = "export SLOTH_REGISTRY=static:users=http://127.0.0.1:8000"
        raise ConfigError("micro/bad-registry", "the registry's URL is not valid", detail=str(error), hint=hint) from None


def _create_registry(url: str) -> Registry:
    match url.partition("?")[0].partition(":")[0]:
        case "memory":
            return MemoryRegistry()
        case "static":
            return StaticRegistry(url)
        case "dns":
            from sloth.micro.registries.dns import DnsOptions, DnsRegistry

            parts = urlsplit(url if ":" in url else "")
            return DnsRegistry(parts.netloc or parts.path, parse_options(url, DnsOptions))
        case "consul" | "consul+https":
            from sloth.micro.registries.consul import ConsulRegistry

            return ConsulRegistry(url)
        case "kubernetes":
            from sloth.micro.registries.kubernetes import KubernetesRegistry

            return KubernetesRegistry("kubernetes:" + url.removeprefix("kubernetes").removeprefix(":"))
    raise ValueError("it starts with memory, static:, dns:, consul:// or kubernetes:")


def parse_endpoint(name: str, url: str) -> Endpoint:
    """Parse the URL of the service `name` into an `Endpoint`. Raises ConfigError if the URL is invalid."""
    try:
        return Endpoint(check_http_url(url))
    except ValueError as error:
        hint = "write it like http://10.0.0.7:8000"
        raise ConfigError("micro/bad-endpoint", f"{name}: its address is not valid", detail=str(error), hint=hint) from None


def register_replica(name: str, address: str) -> AbstractAsyncContextManager[None]:
    """Register this replica under its URL or HOST:PORT for the duration of the block. Raises ConfigError."""
    scheme = "https" if os.environ.get("SLOTH_TLS_CERT") else "http"
    return open_registry().register(name, parse_endpoint(name, address if "://" in address else f"{scheme}://{address}"))


async def find_endpoints(name: str, registry: Registry | str = "") -> list[Endpoint]:
    """Return the current endpoints of a service, including their metadata."""
    async with aclosing(open_registry(registry).watch(name)) as changes:
        return await anext(changes)
