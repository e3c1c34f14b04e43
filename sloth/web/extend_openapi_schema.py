"""Extends /api/openapi.json beyond FastAPI's routes with the login methods, and the WebSockets, which OpenAPI cannot express."""

from __future__ import annotations

import inspect
from typing import Any

from fastapi import APIRouter, FastAPI
from fastapi.openapi.utils import get_openapi
from fastapi.routing import APIWebSocketRoute

from sloth.web.feeds import FEEDS
from sloth.web.route_dependencies import DEFAULT_LIMIT, MAX_LIMIT
from sloth.web.routes import PRIVATE, PUBLIC

_ABOUT = f"""This is the API behind `sloth ui`. Send a token as `Authorization: Bearer TOKEN`. Browsers use a cookie.

A route that returns a list responds with `items` and `continue`. Set the page size with `limit` ({DEFAULT_LIMIT} by default,
{MAX_LIMIT} at most), and pass `continue` to get the next page. A response with a status of 400 or more is a `Failure`, with
the same error code and hint as on the command line."""


class Api(FastAPI):
    """A FastAPI application whose OpenAPI schema also describes logins, WebSockets and feeds."""

    def openapi(self) -> dict[str, Any]:
        """Return the schema, which is made at the first call."""
        if self.openapi_schema:
            return self.openapi_schema
        schema = super().openapi()  # it keeps this very dict
        schema["info"]["description"] = _ABOUT
        schema["components"]["securitySchemes"] = {
            "token": {"type": "http", "scheme": "bearer", "bearerFormat": "JWT"},
            "session": {"type": "apiKey", "in": "cookie", "name": self.state.server.cookie},
        }
        schema["security"] = [{"token": []}, {"session": []}]
        public = {getattr(route, "name", "") for router in PUBLIC for route in router.routes}
        for operation in (each for methods in schema["paths"].values() for each in methods.values()):
            if operation["operationId"] in public:
                operation["security"] = []
        schema["x-websockets"] = _describe_websockets()
        schema["x-feeds"] = {name: inspect.getdoc(feed) or "" for name, feed in sorted(FEEDS.items())}
        return schema


def _describe_websockets() -> dict[str, Any]:
    """Describe each WebSocket path by the GET operation that opens the socket."""
    handshakes = APIRouter(prefix="/api")
    for route in (route for router in PRIVATE for route in router.routes if isinstance(route, APIWebSocketRoute)):
        handshakes.add_api_route(route.path, route.endpoint, operation_id=route.name)
    paths = get_openapi(title="sockets", version="1", routes=handshakes.routes)["paths"]
    return {path: {key: value for key, value in methods["get"].items() if key != "responses"} for path, methods in paths.items()}
