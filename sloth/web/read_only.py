"""Decides which requests `sloth ui --read-only` serves."""

from __future__ import annotations

from starlette.requests import HTTPConnection

from sloth.web.failures import Refusal

# Routes that are no GET and change nothing. A new route is refused until it is named here.
# Creating a token is not among them: the token would also work at a later server without --read-only.
_READING_ROUTES = frozenset({"ask_question", "create_ticket", "live", "stream_answer"})


def require_read_only_request(connection: HTTPConnection) -> None:
    """Refuse a request that could change something, including shells and forwarded ports. Raises Refusal (403)."""
    if connection.scope.get("method") == "GET" or connection.scope["route"].name in _READING_ROUTES:
        return
    raise build_read_only_error()


def build_read_only_error() -> Refusal:
    return Refusal(403, "web/read-only", "this server is read-only", hint="use a server that was started without --read-only")
