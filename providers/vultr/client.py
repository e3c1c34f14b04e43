"""A client of Vultr's API v2, with its paging and its rate limit (vultr.com/api, "Introduction")."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import urlencode

from sloth.api import ApiAnswer, CloudApi

# Seconds between requests. Vultr allows 30 a second from one address, and the engine's plugin needs its share.
_REQUEST_INTERVAL = 0.1
_FIRST_PAUSE, _LONGEST_PAUSE = 0.25, 5.0  # seconds
_RETRY_TIMEOUT = 7.0  # seconds of pauses after failures
_RATE_LIMIT_TIMEOUT = 300.0  # seconds of pauses for the rate limit


class RefusedError(LookupError):
    """Vultr has not carried out a request."""

    def __init__(self, text: str, status: int) -> None:
        super().__init__(text)
        self.status = status


class UncertainError(LookupError):
    """Vultr may have carried out a request: the response is lost, is unreadable, or reports a server error."""


def retry_with_backoff(seconds: float) -> Iterator[float]:
    """Yield once per attempt: at once, then after growing pauses until `seconds` have passed.

    Each value is the time waited so far.
    """
    waited, pause = 0.0, _FIRST_PAUSE
    yield waited
    while waited < seconds:
        time.sleep(pause)
        waited += pause
        pause = min(2 * pause, _LONGEST_PAUSE)
        yield waited


class Client:
    """A thread-safe API client for one Vultr account. Failures raise LookupError."""

    def __init__(self, api: CloudApi) -> None:
        self._api = api
        self._turn = threading.Lock()
        self._next = 0.0  # earliest time of the next request

    def request(self, method: str, path: str, body: Mapping[str, Any] | None = None) -> Any:
        """Send a request that is safe to retry, and return the parsed response. Raises RefusedError or UncertainError."""
        for _ in retry_with_backoff(_RETRY_TIMEOUT):
            try:
                return self.request_once(method, path, body)
            except UncertainError as error:
                failure = error
        raise failure

    def request_once(self, method: str, path: str, body: Mapping[str, Any] | None = None) -> Any:
        """Send a request like `request`, but retry only if the rate limit rejected the request."""
        waited, pause = 0.0, 1.0
        answer = self._send(method, path, body)
        while answer.status == 429:
            wait = max(int(answer.retry_after), 1) if answer.retry_after.isdecimal() else pause
            waited += wait
            if waited > _RATE_LIMIT_TIMEOUT:
                break
            self._delay_requests(wait)
            pause = min(2 * pause, _LONGEST_PAUSE)
            answer = self._send(method, path, body)
        return _parse_response(answer, f"{method} /v2/{path}")

    def list_all(self, path: str, key: str, **filters: str) -> Iterator[Any]:
        """Yield the items of all pages."""
        query = {**filters, "per_page": "500"}
        while True:
            page = self.request("GET", f"{path}?{urlencode(query)}")
            yield from page[key] or ()
            # An empty list may come without `meta` (terraform-provider-vultr, vultr/instances.go).
            query["cursor"] = ((page.get("meta") or {}).get("links") or {}).get("next") or ""
            if not query["cursor"]:
                return

    def _send(self, method: str, path: str, body: Mapping[str, Any] | None) -> ApiAnswer:
        url = f"{self._api.endpoint('https://api.vultr.com', 'VULTR_API_URL')}/v2/{path}"
        headers = {
            "Authorization": f"Bearer {self._api.variable('VULTR_API_KEY')}",
            "Accept": "application/json",
            "Content-Type": "application/json",
            "User-Agent": "sloth",
        }
        with self._turn:
            time.sleep(max(0.0, self._next - time.monotonic()))
            self._next = time.monotonic() + _REQUEST_INTERVAL
        try:
            return self._api.send(method, url, headers, None if body is None else json.dumps(body).encode())
        except LookupError as error:
            raise UncertainError(str(error)) from None

    def _delay_requests(self, seconds: float) -> None:
        """Delay the requests of all threads, because they share the limit."""
        until = time.monotonic() + seconds
        with self._turn:
            self._next = max(self._next, until)


def _parse_response(answer: ApiAnswer, request: str) -> Any:
    if answer.status >= 300:
        text = f"{request}: status {answer.status}: {answer.body.decode(errors='replace').strip()[:500]}"
        raise UncertainError(text) if answer.status >= 500 or answer.status == 408 else RefusedError(text, answer.status)
    if answer.status == 204:
        return None
    try:
        return json.loads(answer.body)
    except ValueError:
        # Not quoted: it may have a server's password.
        raise UncertainError(f"{request}: the response is not JSON") from None
