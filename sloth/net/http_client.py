"""Sends all of sloth's requests to web servers: encrypted by default, with rules for redirects, proxies and size.

httpx2 is imported with the first request, because commands that send none also load this module.
"""

from __future__ import annotations

import base64
import re
import socket
import ssl
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote, unquote_to_bytes, urljoin, urlsplit

from sloth.model.secret import learn
from sloth.net.no_proxy import bypasses_proxy, is_loopback
from sloth.net.tls_trust import create_tls_context

if TYPE_CHECKING:
    from httpx2 import HTTPTransport, Response

_BLOCK = 1 << 16  # bytes of a body that are sent at a time, and the most that is kept of an error's body
# Pythons that are built for old systems, such as conda's, lack the name (linux/tcp.h).
_NOTSENT_LOWAT = getattr(socket, "TCP_NOTSENT_LOWAT", 25 if sys.platform == "linux" else None)


class StatusError(OSError):
    """The server responded with an error, or with a redirect that is not followed."""

    def __init__(self, url: str, response: Response) -> None:
        super().__init__(f"HTTP {response.status_code} {response.reason_phrase}".strip())
        self.url, self.status, self.headers, self.body = url, response.status_code, dict(response.headers.multi_items()), b""
        with suppress(Exception):  # the status counts, even if its explanation breaks off
            self.body = next(response.iter_raw(_BLOCK), b"")


class TunnelRefused(OSError):
    """The proxy did not connect to the server."""

    def __init__(self, status_line: str) -> None:
        super().__init__(f"the proxy responded with HTTP {status_line}")
        self.status = int(status_line.split(maxsplit=1)[0])


class ProtocolError(OSError):
    """The request or the response is not valid HTTP."""


class InsecureUrl(ValueError):
    """A URL is not encrypted. After a redirect, `source` is the URL that redirected to it, and `status` the HTTP status."""

    def __init__(self, url: str, source: str = "", status: int = 0) -> None:
        super().__init__(f"HTTP {status} redirects to an address that is not https" if source else "its address is not https")
        self.url, self.source = url, source


@dataclass(frozen=True, kw_only=True)
class Rules:
    """The options of a request: timeout, plain HTTP, redirects, TLS context and proxy."""

    timeout: float = 30.0  # seconds without a byte
    plain_http: bool = False  # to other machines too
    redirects: int = 0  # how many are followed; never from https to http
    accept_errors: bool = False  # return responses with any status
    context: ssl.SSLContext | None = None  # in place of the system's trust store
    https_proxy: str = ""  # in place of the environment's
    unix_socket: str = ""  # receives the first request, whatever host its URL names
    count_sent: Callable[[int], None] | None = None  # is told how many bytes of the body were sent


def is_url_allowed(url: str, *, plain_http: bool = False) -> bool:
    """Return whether a URL is https, or http to this machine. With `plain_http`, http to any host is allowed."""
    try:
        parts = urlsplit(url)
    except ValueError:
        return False
    if parts.scheme == "http":
        return plain_http or is_loopback(parts.hostname or "")
    return parts.scheme == "https"


def split_url_credentials(url: str) -> tuple[str, dict[str, str]]:
    """Return a URL without its `USER:PASSWORD@`, and the header that sends them as curl does. They are masked from now on."""
    login = urlsplit(url).netloc.rpartition("@")[0]
    if not login:
        return url, {}
    user, _, password = login.partition(":")
    learn(unquote(password or user))
    encoded = base64.b64encode(unquote_to_bytes(f"{user}:{password}")).decode()
    return url.replace(f"{login}@", "", 1), {"Authorization": f"Basic {encoded}"}


@contextmanager
def open_url(
    url: str,
    rules: Rules,
    headers: Mapping[str, str] | None = None,
    body: bytes | bytearray | None = None,
    method: str | None = None,
) -> Iterator[Response]:
    """Send a request and yield the response, whose `iter_raw` gives the exact bytes. Raises InsecureUrl, OSError."""
    login: dict[str, str] = {}
    with suppress(ValueError):  # a malformed URL is refused next
        url, login = split_url_credentials(url)
    if not is_url_allowed(url, plain_http=rules.plain_http):
        raise InsecureUrl(url)
    fields = {name.title(): value.strip(" ") for name, value in {**login, **(headers or {})}.items()}
    method = method or ("GET" if body is None else "POST")
    while True:
        with _send(method, url, fields, body, rules) as response:
            can_follow = method in ("GET", "HEAD") or (method == "POST" and response.status_code <= 303)
            if not (response.has_redirect_location and rules.redirects and can_follow):
                if not (response.is_success or rules.accept_errors):
                    raise StatusError(url, response)
                yield response
                return
        source, url = url, urljoin(url, response.headers["Location"])
        old, new = urlsplit(source), urlsplit(url)
        if (old.scheme, new.scheme) == ("https", "http") or not is_url_allowed(url, plain_http=rules.plain_http):
            raise InsecureUrl(url, source, response.status_code)
        if new.netloc != old.netloc:
            fields.pop("Authorization", None)
        method, body = "GET" if method == "POST" else method, None
        rules = replace(rules, redirects=rules.redirects - 1, unix_socket="")


def read_url(url: str, rules: Rules, headers: Mapping[str, str] | None = None, body: bytes | None = None, *, limit: int) -> bytes:
    """Return a body of at most `limit` bytes. Raises ValueError for a longer one, and what `open_url` raises."""
    with open_url(url, rules, headers, body) as response:
        return read_body(response, limit)


def read_body(response: Response, limit: int) -> bytes:
    """Read the body of an open response. Raises ValueError if the body is longer than `limit` bytes."""
    content = bytearray()
    for chunk in response.iter_raw():
        content += chunk
        if len(content) > limit:
            raise ValueError(f"the response is larger than {limit} bytes")
    return bytes(content)


@contextmanager
def _send(method: str, url: str, headers: Mapping[str, str], body: bytes | bytearray | None, rules: Rules) -> Iterator[Response]:
    """Send one request through a bare transport: httpx2's client would log the URL, which may hold a secret."""
    import httpx2

    has_reached_server = False

    def trace(event: str, details: Mapping[str, Any]) -> None:
        nonlocal has_reached_server
        if event.endswith("send_request_headers.started"):
            has_reached_server = details["request"].method != b"CONNECT"
        elif event.endswith("connect_tcp.complete") and _NOTSENT_LOWAT:
            # On a slow line, the wait for megabytes of unsent bytes in the kernel would count as silence.
            with suppress(OSError):  # not every kernel has the option
                details["return_value"].get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, _NOTSENT_LOWAT, 2 * _BLOCK)

    defaults = {"User-Agent": "sloth", "Accept-Encoding": "identity"}
    if body is not None:
        defaults |= {"Content-Type": "application/x-www-form-urlencoded", "Content-Length": str(len(body))}
    content = _iterate_body_blocks(body, rules.count_sent) if body else None
    extensions = {"timeout": httpx2.Timeout(rules.timeout).as_dict(), "trace": trace}
    try:
        request = httpx2.Request(method, url, headers={**defaults, **headers}, content=content, extensions=extensions)
        with _open_transport(url, rules) as transport, closing(transport.handle_request(request)) as response:
            yield response
    except httpx2.TimeoutException:
        raise (TimeoutError if has_reached_server else ConnectionError)("timed out") from None
    except httpx2.ProxyError as error:
        raise TunnelRefused(str(error)) from None
    except httpx2.NetworkError as error:
        cause = (error.__cause__ or error).args[0]  # the socket's own error, such as a certificate that is not trusted
        raise (cause if isinstance(cause, OSError) else ConnectionError(cause)) from None
    except httpx2.RemoteProtocolError as error:
        reason = str(error).partition(": bytearray(")[0]  # the rest quotes a header, which may hold a secret
        raise (ConnectionResetError if "disconnected" in reason else ProtocolError)(reason) from None
    except (httpx2.InvalidURL, httpx2.TransportError):  # their texts may quote a token
        raise ProtocolError("the address, the proxy or the credentials have an invalid character") from None


def _open_transport(url: str, rules: Rules) -> HTTPTransport:
    from urllib.request import getproxies, proxy_bypass

    import httpx2

    parts, proxy = urlsplit(url), None
    address = ({"https": rules.https_proxy} if rules.https_proxy else getproxies()).get(parts.scheme)
    if address and not bypasses_proxy(url) and not proxy_bypass(parts.netloc):
        if address.startswith("socks"):
            raise ProtocolError("SOCKS proxies are not supported")
        own_context = create_tls_context() if address.startswith("https:") else None
        scheme, rest = "https" if own_context else "http", re.sub(r"^\w+://", "", address)
        login, _, server = rest.rpartition("@")  # people do not escape a `#` or `/` in the password
        user, _, password = map(unquote, login.partition(":"))
        proxy = httpx2.Proxy(f"{scheme}://{server}", auth=(user, password) if login else None, ssl_context=own_context)
    # The trust store is slow to load, so plain HTTP gets an empty context.
    context = (rules.context or create_tls_context()) if parts.scheme == "https" else ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    return httpx2.HTTPTransport(verify=context, proxy=proxy, uds=rules.unix_socket or None)


def _iterate_body_blocks(body: bytes | bytearray, count: Callable[[int], None] | None) -> Iterator[bytes]:
    for start in range(0, len(body), _BLOCK):
        yield bytes(body[start : start + _BLOCK])
        if count:
            count(min(start + _BLOCK, len(body)))
