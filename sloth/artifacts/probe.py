"""Tells a machine without a way to the release servers from one where some of them are slow or refuse."""

from __future__ import annotations

import http.client
import queue
import threading
from collections.abc import Iterable
from dataclasses import replace
from http import HTTPStatus
from urllib.parse import urlsplit

from sloth.artifacts.fetch import Http, Refused
from sloth.errors import MachinesError

TIMEOUT = 15.0  # seconds
# Errors that show a server at work. A filtering proxy sends the others, such as 403 and 502, in the name of every server.
_OWN_ERRORS = (HTTPStatus.UNAUTHORIZED, HTTPStatus.NOT_FOUND, HTTPStatus.TOO_MANY_REQUESTS)


def outage(urls: Iterable[str], how: Http, timeout: float = TIMEOUT) -> list[str]:
    """`HOST: PROBLEM` for each server if none of them answers. Empty as soon as one does."""
    by_host = {urlsplit(url).netloc: url for url in urls}
    once = replace(how, timeout=timeout)
    results: queue.SimpleQueue[tuple[str, str]] = queue.SimpleQueue()
    for host, url in by_host.items():  # daemons: after the first answer, nobody waits for the others
        threading.Thread(target=lambda *ask: results.put((ask[0], _problem(ask[1], once))), args=(host, url), daemon=True).start()
    problems = []
    for _ in by_host:
        host, problem = results.get()
        if not problem:
            return []
        problems.append(f"{host}: {problem}")
    return sorted(problems)


def _problem(url: str, how: Http) -> str:
    try:
        with how.open(url, {}, method="HEAD"):
            return ""
    except Refused as error:
        return "" if error.status in _OWN_ERRORS else str(error)
    except TimeoutError:  # connected, but slow: urllib wraps a timeout of the connection itself in URLError
        return ""
    except (OSError, http.client.HTTPException, ValueError, MachinesError) as error:
        return str(getattr(error, "reason", error)) or type(error).__name__
