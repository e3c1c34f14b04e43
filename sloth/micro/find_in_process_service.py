"""The services of this process, which the memory registry calls without a server."""

from __future__ import annotations

from sloth.micro.actions import ServiceLike
from sloth.micro.app import App

SERVED: dict[type[ServiceLike], App] = {}  # by `testing.serving`
_created: dict[type[ServiceLike], App] = {}


def find_local_app(service: type[ServiceLike]) -> App:
    """Return the app of the served instance. If none is served, create an instance without arguments, whose hooks never run."""
    if app := SERVED.get(service):
        return app
    if service not in _created:
        _created[service] = App(service())
    return _created[service]
