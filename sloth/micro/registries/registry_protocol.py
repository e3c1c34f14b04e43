"""Defines the interface of a service registry, and the endpoints that a registry lists."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import AbstractAsyncContextManager, nullcontext
from typing import Protocol

from msgspec import Struct


class Endpoint(Struct, frozen=True):
    """One replica of a service. `server_name`: the name in its certificate, if that is not the URL's host."""

    url: str
    metadata: dict[str, str] = {}
    server_name: str = ""

    @property
    def tls_name(self) -> str | None:
        """The `server_name` to pass to an HTTP library, or None if it is empty or the URL is not HTTPS."""
        return self.server_name if self.server_name and self.url.startswith("https:") else None


class Registry(Protocol):
    """A service registry, which knows the addresses of each service's replicas."""

    def watch(self, name: str) -> AsyncGenerator[list[Endpoint], None]:
        """Yield all endpoints of a service, at once and after every change. A watch that raises or ends is restarted."""
        ...

    def register(self, name: str, endpoint: Endpoint) -> AbstractAsyncContextManager[None]:
        """Register an endpoint until the block ends. Does nothing if the platform keeps the list, as Kubernetes does."""
        return nullcontext()
