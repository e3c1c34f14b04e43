"""Loads the app that `module:Name` names: a Service class, an instance of one, or any other ASGI app (a guest)."""

from __future__ import annotations

import inspect
import os
import sys
import sysconfig
import traceback
from contextlib import suppress
from functools import partial, reduce
from importlib import import_module
from typing import Any

from sloth.errors import ConfigError
from sloth.micro.events import subscribed_events
from sloth.micro.handler_signature_checks import read_signature
from sloth.micro.inspect_framework_routing import unwrap_middleware
from sloth.micro.openapi import Document, create_openapi
from sloth.micro.read_and_validate_routes import build_mistakes_error, format_source, locate_class
from sloth.micro.service import Service, to_service_name

DOCUMENT_PATHS = ("/openapi.json", "/api/openapi.json", "/schema/openapi.json")
_PLAIN_NAMES = ("app", "application", "main", "asgi", "server")


class Target:
    """The user's service or ASGI app, imported from `module:Name`. Raises ConfigError if it cannot be loaded."""

    def __init__(self, text: str) -> None:
        module, _, attribute = text.partition(":")
        if not (module and attribute):
            raise build_mistakes_error(text, [(text, "expected module:Name, such as shop.users:Users")])
        if os.getcwd() not in sys.path:
            sys.path.insert(0, os.getcwd())
        self.text = text
        try:
            self.value: Any = reduce(getattr, attribute.split("."), import_module(module))
        except (Exception, SystemExit) as error:
            raise self.explain(error) from None
        kind = self.value if inspect.isclass(self.value) else type(self.value)
        self.service: type[Service] | None = kind if issubclass(kind, Service) else None
        if self.service is None and (inspect.isclass(self.value) or not callable(self.value)):
            raise build_mistakes_error(text, [(text, "is neither a subclass of Service nor an ASGI app")])
        if self.service:
            _check_service_class(self.service, created=not inspect.isclass(self.value))
        # A guest is called as its module is: `shop.billing:app` and `billing.main:app` are both `billing`.
        words = [*module.split("."), attribute]
        telling = next((word for word in reversed(words) if word not in _PLAIN_NAMES), words[0])
        self.name = self.service.service_name() if self.service else to_service_name(telling)

    def create_service(self) -> Service:
        """Return the Service instance to serve, and create it if the target is a class. Raises ConfigError."""
        try:
            service: Service = self.value if isinstance(self.value, Service) else self.value()
        except Exception as error:
            raise self.explain(error) from None
        return service

    async def find_openapi(self) -> Document | None:
        """Return the OpenAPI document from the class, an `openapi` method as in FastAPI, or an in-process request."""
        if self.service:
            return create_openapi(self.service)
        if callable(getattr(self.value, "openapi", None)):
            return dict(self.value.openapi())
        import httpx2

        transport = httpx2.ASGITransport(self.value, raise_app_exceptions=False)
        async with httpx2.AsyncClient(transport=transport, base_url="http://localhost") as client:
            for path in DOCUMENT_PATHS:
                with suppress(ValueError):
                    if isinstance(document := (await client.get(path)).json(), dict) and "openapi" in document:
                        return document
        inner = unwrap_middleware(self.value)[-1]
        return dict(inner.openapi()) if callable(getattr(inner, "openapi", None)) else None

    def explain(self, error: BaseException) -> ConfigError:
        """Convert an exception from the user's code to a ConfigError that names the innermost line of that code."""
        if isinstance(error, ConfigError) and error.problems:
            return error
        foreign = ("<", os.path.dirname(__file__), sysconfig.get_path("stdlib"), sysconfig.get_path("purelib"))
        locations = [
            (it.filename, it.lineno) for it in traceback.extract_tb(error.__traceback__) if not it.filename.startswith(foreign)
        ]
        if isinstance(error, SyntaxError) and error.filename:
            locations.append((error.filename, error.lineno))
        where = format_source(locations[-1][0], locations[-1][1] or 1) if locations else self.text
        return build_mistakes_error(self.text, [(where, f"{type(error).__name__}: {error}")])


def _check_service_class(service: type[Service], *, created: bool) -> None:
    """Validate a service's routes, event handlers and constructor. Raises one ConfigError with all mistakes."""
    mistakes = []
    for read in (service.actions, partial(subscribed_events, service)):
        try:
            read()
        except ConfigError as error:
            mistakes += [(problem.where, problem.summary) for problem in error.problems]
    try:
        if not created:
            read_signature(service).bind()
    except TypeError as error:
        mistakes.append((locate_class(service), f"{service.__name__}() is created without arguments: {error}"))
    if mistakes:
        raise build_mistakes_error(service.__name__, mistakes)
