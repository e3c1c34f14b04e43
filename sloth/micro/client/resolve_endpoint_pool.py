"""Resolves a client's options and the environment to an endpoint pool of the running event loop."""

from __future__ import annotations

import os
import ssl
from collections.abc import Sequence
from functools import cache
from typing import Any, cast

from sloth.errors import ConfigError
from sloth.micro.actions import ServiceLike
from sloth.micro.client.endpoint_pool import Pool
from sloth.micro.client.in_process_transport import MemoryTransport
from sloth.micro.client.options import ClientOptions
from sloth.micro.client.transport_protocol import Transport
from sloth.micro.find_in_process_service import find_local_app
from sloth.micro.loop_resources import resources
from sloth.micro.registries import Endpoint, open_registry, parse_endpoint
from sloth.micro.registries.memory import MemoryRegistry
from sloth.micro.router import Router
from sloth.net.tls_trust import create_private_tls_context

_HERE = (Endpoint("memory"),)


class Target:
    """The service that a client calls. Clients with the same target share one pool, so a client may be created per call."""

    def __init__(self, service: type[ServiceLike], urls: Sequence[str], options: ClientOptions) -> None:
        self.name = options.get("name") or service.service_name()
        self.router = _create_router(cast(Any, service))
        self._service, self._options, self._urls = service, options, tuple(urls)
        self._endpoints = [parse_endpoint(self.name, url) for url in urls]
        self._key = self.name, self._urls, options.get("http2"), options.get("tls"), id(options.get("transport"))

    def find_pool(self) -> Pool:
        """Return the shared endpoint pool for this target, creating it if needed. Raises ConfigError."""
        share = resources().share
        if self._urls:
            return share(self._key, lambda: Pool(self.name, self._endpoints, self._open_transport()))
        registry = open_registry(self._options.get("registry", ""))
        if isinstance(registry, MemoryRegistry) and self.name not in registry.endpoints:
            if transport := self._options.get("transport"):
                return share(self._key, lambda: Pool(self.name, _HERE, transport))
            app = find_local_app(self._service)
            return share((self.name, id(app)), lambda: Pool(self.name, _HERE, MemoryTransport(app)))
        return share((self._key, id(registry)), lambda: Pool(self.name, registry, self._open_transport()))

    def _open_transport(self) -> Transport:
        options = self._options
        return options.get("transport") or (_open_http2 if options.get("http2") else _open_http1)(options.get("tls"))


def _open_http1(tls: ssl.SSLContext | None) -> Transport:
    from sloth.micro.client.http1 import Http1Transport

    return resources().share((Http1Transport, tls), lambda: Http1Transport(tls or _load_tls()))


def _open_http2(tls: ssl.SSLContext | None) -> Transport:
    from sloth.micro.client.http2 import Http2Transport

    return resources().share((Http2Transport, tls), lambda: Http2Transport(tls or _load_tls(), _open_http1(tls)))


def _load_tls() -> ssl.SSLContext | None:
    """Build the client's TLS context from SLOTH_TLS_*.

    A service presents its own server certificate, and trusts the CA that it also trusts for its callers.
    """
    certificate, key, ca = (os.environ.get(f"SLOTH_TLS_{part}") or None for part in ("CERT", "KEY", "CA"))
    if not (certificate or ca):
        return None
    try:
        context = create_private_tls_context(file=ca)
        if certificate:
            context.load_cert_chain(certificate, key, password="")  # never a prompt
    except OSError as error:
        summary, hint = "the files in SLOTH_TLS_CERT, SLOTH_TLS_KEY and SLOTH_TLS_CA cannot be used", 'ls -l "$SLOTH_TLS_CERT"'
        raise ConfigError("micro/bad-client-tls", summary, detail=str(error), hint=hint) from None
    return context


@cache
def _create_router(service: type[ServiceLike]) -> Router:
    return Router(service.actions())
