"""The base class of services."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Self, Unpack

import msgspec

from sloth.micro.actions import Action, Guard
from sloth.micro.codecs import CODECS, Codec
from sloth.micro.faults import Fault
from sloth.micro.login import Login
from sloth.micro.read_and_validate_routes import read_actions
from sloth.micro.route_types_and_checks import ANY_SIZE, Route

if TYPE_CHECKING:
    from sloth.micro.client.options import ClientOptions


class Service:
    """The base class of a service. One subclass defines the API contract, the server and the typed client.

    `class Users(Service)` is the service `users`; `class Users(Service, name="people")` chooses another name.
    """

    max_body_bytes: ClassVar[int] = 4 * 1024 * 1024  # also of one message in a stream
    threads_per_handler: ClassVar[int] = 40  # calls of one `def` handler that run at once
    pass_headers: ClassVar[Sequence[str]] = ()  # passed on to other services, besides context.PASSED_HEADERS
    forward_token: ClassVar[bool | None] = None  # whether its clients pass on the caller's token; None: unless given a URL
    service_codecs: ClassVar[Sequence[Codec]] = CODECS  # the first is the default
    service_login: ClassVar[Login | None] = None  # where its callers send their tokens
    service_guards: ClassVar[Sequence[Guard]] = ()  # for every route, after those of the bases

    _service_name: ClassVar[str]
    _service_actions: ClassVar[tuple[Action, ...]]

    def __init_subclass__(cls, *, name: str = "", **options: Any) -> None:
        super().__init_subclass__(**options)
        if name:
            cls._service_name = name

    async def on_start(self) -> None:
        """Runs before the first request and the first event."""

    async def on_stop(self) -> None:
        """Runs after the last request has ended."""

    async def is_ready(self) -> bool:
        """Whether the readiness probe passes."""
        return True

    def error_body(self, fault: Fault) -> Any:
        """Return the body of an error response. Override it for your own JSON; its return type appears in OpenAPI."""
        return msgspec.json.decode(fault.encode())

    @classmethod
    def service_name(cls) -> str:
        """The name in the registry and in Kubernetes: `OrderHistory` is `order-history`."""
        return vars(cls).get("_service_name") or to_service_name(cls.__name__)

    @classmethod
    def actions(cls) -> tuple[Action, ...]:
        """Return one Action for each decorated method. Raises ConfigError that lists all mistakes in the class."""
        if "_service_actions" not in vars(cls):
            cls._service_actions = read_actions(cls, cls.service_name(), root=Service)
        return cls._service_actions

    @classmethod
    def routes(cls) -> list[Route]:
        """Return the service's routes for the gateway. Raises ConfigError."""
        name = cls.service_name()
        return [
            Route(
                service=name,
                method=it.method,
                path=it.path,
                rules=it.rules,
                websocket=it.websocket,
                source=it.source,
                max_body=find_custom_body_limit(cls, it),
            )
            for it in cls.actions()
        ]

    @classmethod
    def client(cls, url: str | Sequence[str] = (), **options: Unpack[ClientOptions]) -> Self:
        """Return a client with the same methods, which calls the service at `url` or wherever the registry finds it."""
        from sloth.micro.client import create_client

        return create_client(cls, url, **options)


def find_custom_body_limit(service: type[Service], action: Action) -> int:
    """Return the size limit that a route or its class sets, or 0."""
    is_set = any("max_body_bytes" in vars(base) for base in service.__mro__ if base is not Service)
    limit: object = action.max_body_bytes or (service.max_body_bytes if is_set else 0)
    if not (action.body or action.form) or not isinstance(limit, (int, float)):  # a property needs an instance
        return 0
    return int(min(limit, ANY_SIZE))


def to_service_name(text: str) -> str:
    """Convert a name to lower-case words joined by hyphens."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])|[_\s.-]+", "-", text).strip("-").lower()
