"""`-v 6`: a line on stderr for each request, as kubectl logs them. Never headers or bodies, which may hold secrets."""

from __future__ import annotations

from collections.abc import Callable
from http import HTTPStatus

from sloth.kube.telemetry.observer import About, Begun, Outcome


class RequestLog:
    """A client observer that logs one line for each request."""

    def __init__(self, say: Callable[[str], None]) -> None:
        self._say = say

    def waits(self, about: About) -> bool:
        return False

    def begin(self, about: About) -> Begun:
        request = about.request

        def end(outcome: Outcome) -> None:
            phrase = next((f" {each.phrase}" for each in HTTPStatus if each == outcome.status), "")
            url = about.connection.server + request.target
            self._say(f"{request.method} {url} {outcome.word}{phrase} in {outcome.seconds * 1000:.0f} milliseconds")

        return Begun(end)

    def flush(self) -> None:
        """Do nothing, because no lines are buffered."""
