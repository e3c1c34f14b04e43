"""Detects whether this machine cannot connect to any release server, in which case it may build from source."""

from __future__ import annotations

import queue
import ssl
import threading
from collections.abc import Iterable
from dataclasses import replace
from http import HTTPStatus
from urllib.parse import urlsplit

from sloth.artifacts.http_download import Http, Refused
from sloth.artifacts.tls_proxy_errors import explain_tls_or_proxy_error
from sloth.errors import MachinesError
from sloth.net.http_client import ProtocolError, TunnelRefused

TIMEOUT = 15.0  # seconds
# Errors that show a server at work: the download will handle them.
_OWN_ERRORS = (HTTPStatus.UNAUTHORIZED, HTTPStatus.NOT_FOUND, HTTPStatus.TOO_MANY_REQUESTS)
# With these, a proxy says that it may not or cannot connect to the server.
_NO_TUNNEL = (HTTPStatus.FORBIDDEN, HTTPStatus.BAD_GATEWAY, HTTPStatus.SERVICE_UNAVAILABLE, HTTPStatus.GATEWAY_TIMEOUT)


def detect_outage(urls: Iterable[str], how: Http, timeout: float = TIMEOUT) -> list[str]:
    """Return `HOST: PROBLEM` for each server if all are unreachable, or an empty list as soon as one server works.

    Raises MachinesError if no server works although something responds. A build from source would hide that problem, and the
    built artifacts would stay pinned.
    """
    by_host = {urlsplit(url).netloc: url for url in urls}
    once = replace(how, timeout=timeout)
    results: queue.SimpleQueue[tuple[str, Exception | None]] = queue.SimpleQueue()
    for host, url in by_host.items():  # daemons: after the first answer, nobody waits for the others
        threading.Thread(
            target=lambda *ask: results.put((ask[0], _probe_server(ask[1], once))), args=(host, url), daemon=True
        ).start()
    failures = {}
    for _ in by_host:
        host, failure = results.get()
        if failure is None:
            return []
        failures[host] = failure
    hosts = sorted(failures)
    for host in hosts:
        if obstacle := explain_tls_or_proxy_error(by_host[host], failures[host]):
            raise obstacle
    problems = [f"{host}: {_describe_error(failures[host])}" for host in hosts]
    if answering := [host for host in hosts if not _is_connection_failure(failures[host])]:
        raise MachinesError(
            "artifacts/servers-refuse",
            f"cannot download from {answering[0]}: {_describe_error(failures[answering[0]])}",
            detail="\n".join([*problems, "The response may be that of a proxy, or of a network's login page."]),
            hint="run the command again later, or set spec.artifacts.source to build",
        )
    return problems


def can_connect(url: str, how: Http) -> bool:
    """Return whether anything responds at `url`, even with an error."""
    failure = _probe_server(url, replace(how, timeout=TIMEOUT))
    return failure is None or not _is_connection_failure(failure)


def _probe_server(url: str, how: Http) -> Exception | None:
    """Send a HEAD request, and return the error that shows why the server does not work, or None if the server works."""
    try:
        with how.open(url, {}, method="HEAD"):
            return None
    except Refused as error:
        return None if error.status in _OWN_ERRORS else error
    except TimeoutError:  # connected, but slow
        return None
    except (OSError, ValueError, MachinesError) as error:
        return error


def _is_connection_failure(error: Exception) -> bool:
    if isinstance(error, TunnelRefused):
        return error.status in _NO_TUNNEL
    if isinstance(error, ssl.SSLError):
        return isinstance(error, ssl.SSLEOFError)  # a firewall that filters by name hangs up in the handshake
    return isinstance(error, OSError) and not isinstance(error, ProtocolError)


def _describe_error(error: Exception) -> str:
    return str(error) or type(error).__name__
