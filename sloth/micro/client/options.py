"""The options of `Service.client`."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from ssl import SSLContext
from typing import TypedDict

from sloth.micro.client.circuit_breaker import Breaker
from sloth.micro.client.transport_protocol import Transport
from sloth.micro.codecs import Codec
from sloth.micro.registries import Registry


class ClientOptions(TypedDict, total=False):
    """The keyword options of a client. Their defaults are in docs/reference/service-clients.md."""

    name: str  # in the registry
    registry: Registry | str
    codec: Codec
    timeout: float  # seconds for a call with all its retries
    retries: int
    breaker: Breaker | None
    token: str | Callable[[], str]
    headers: Mapping[str, str]
    http2: bool
    tls: SSLContext
    transport: Transport
