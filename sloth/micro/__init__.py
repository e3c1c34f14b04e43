"""A framework for services in which a single class defines the API contract, the server and the typed client.

Public names are imported on first use, so the gateway's pilot process does not load the server code, and a service does not load
the gateway code.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from sloth.micro.actions import Body as Body
    from sloth.micro.actions import Form as Form
    from sloth.micro.actions import Guard as Guard
    from sloth.micro.actions import Header as Header
    from sloth.micro.actions import Query as Query
    from sloth.micro.aggregation import optional as optional
    from sloth.micro.client.circuit_breaker import Breaker as Breaker
    from sloth.micro.codecs import JSON as JSON
    from sloth.micro.codecs import MSGPACK as MSGPACK
    from sloth.micro.codecs import Codec as Codec
    from sloth.micro.context import Caller as Caller
    from sloth.micro.context import Context as Context
    from sloth.micro.context import current as current
    from sloth.micro.context import deadline as deadline
    from sloth.micro.decorators import delete as delete
    from sloth.micro.decorators import get as get
    from sloth.micro.decorators import patch as patch
    from sloth.micro.decorators import post as post
    from sloth.micro.decorators import put as put
    from sloth.micro.decorators import stream as stream
    from sloth.micro.events import on as on
    from sloth.micro.events import publish as publish
    from sloth.micro.faults import Fault as Fault
    from sloth.micro.faults import FieldError as FieldError
    from sloth.micro.files import File as File
    from sloth.micro.issuer import Issuer as Issuer
    from sloth.micro.login import Login as Login
    from sloth.micro.outbox import Outbox as Outbox
    from sloth.micro.outbox import SyncOutbox as SyncOutbox
    from sloth.micro.provision import provided as provided
    from sloth.micro.service import Service as Service
    from sloth.micro.threads import run_async as run_async
    from sloth.micro.tokens import JwtGuard as JwtGuard

_NAMES = {
    "actions": ("Body", "Form", "Guard", "Header", "Query"),
    "aggregation": ("optional",),
    "client.circuit_breaker": ("Breaker",),
    "codecs": ("JSON", "MSGPACK", "Codec"),
    "context": ("Caller", "Context", "current", "deadline"),
    "decorators": ("delete", "get", "patch", "post", "put", "stream"),
    "events": ("on", "publish"),
    "faults": ("Fault", "FieldError"),
    "files": ("File",),
    "outbox": ("Outbox", "SyncOutbox"),
    "provision": ("provided",),
    "issuer": ("Issuer",),
    "login": ("Login",),
    "service": ("Service",),
    "threads": ("run_async",),
    "tokens": ("JwtGuard",),
}
_HOME = {name: module for module, names in _NAMES.items() for name in names}

if not TYPE_CHECKING:  # otherwise mypy would accept a misspelt import
    __all__ = sorted(_HOME)  # noqa: PLE0605

    def __getattr__(name: str) -> Any:
        """Import a public name on first use. Raises AttributeError."""
        if name not in _HOME:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(f"{__name__}.{_HOME[name]}"), name)
