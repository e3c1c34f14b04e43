"""Sends HTTP requests over any byte stream: a port-forward has no socket that an HTTP library could use."""

from __future__ import annotations

import io
import ssl
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from http.client import HTTPException, HTTPResponse
from http.cookiejar import CookieJar
from typing import Any, Protocol, TypeVar, cast
from urllib.parse import SplitResult, quote, urljoin, urlsplit
from urllib.request import Request

from cryptography import x509

from sloth.applications.render_site_ingress import choose_request_host
from sloth.health.app_observation_types import ServedCertificate, Visit
from sloth.health.request_failure_rate import is_server_failure
from sloth.model.timeout_factor import stretched

SECONDS = 10.0  # for one page with its redirects
_MOST_REDIRECTS = 20  # as in browsers
_MOST_BYTES = 1 << 18
_STOCK_404 = b"404 page not found\n"
_SAFE_IN_PATHS = "/&=:+,;@!$'()*[]|%"
_OWN_HOSTS = ("localhost", "127.0.0.1", "0.0.0.0", "::1", "::")  # noqa: S104  as programs without a base URL write them
T = TypeVar("T")


class Stream(Protocol):
    """One connection. `receive` returns empty bytes at the end of the stream, or when `seconds` have passed."""

    def send(self, data: bytes) -> None: ...

    def receive(self, seconds: float) -> bytes: ...


Dial = Callable[[], AbstractContextManager[Stream]]


class HttpExchange(io.RawIOBase):
    """One request and its response. Methods raise OSError and HTTPException."""

    def __init__(self, stream: Stream, deadline: float) -> None:
        self._stream = stream
        self._deadline = deadline
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls: ssl.SSLObject | None = None

    def start_tls(self, domain: str) -> ServedCertificate:
        """Do the handshake, and return the server's certificate."""
        # The request has no secret, and an expired or private certificate must be read too.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=domain)
        self._complete(self._tls.do_handshake)
        return _parse_certificate(self._tls.getpeercert(binary_form=True) or b"")

    def get(self, host: str, path: str, cookie: str = "") -> HTTPResponse:
        """Send a GET request, and read the response up to its body."""
        headers = f"Host: {host}\r\nUser-Agent: sloth-health\r\nAccept: */*\r\nAccept-Encoding: gzip"
        headers += f"\r\nCookie: {cookie}" if cookie else ""
        (self._tls or self._outgoing).write(f"GET {path} HTTP/1.1\r\n{headers}\r\n\r\n".encode("latin-1"))
        response = HTTPResponse(cast("Any", self))  # of a socket, it uses only `makefile`
        response.begin()
        return response

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if tls := self._tls:
            data = self._complete(lambda: tls.read(len(buffer)))
        else:
            if not self._incoming.pending:
                self._transfer()
            data = self._incoming.read(len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def _complete(self, operation: Callable[[], T]) -> T:
        while True:
            try:
                return operation()
            except ssl.SSLWantReadError:
                self._transfer()

    def _transfer(self) -> None:
        if self._outgoing.pending:
            self._stream.send(self._outgoing.read())
        left = self._deadline - time.monotonic()
        data = self._stream.receive(left) if left > 0 else b""
        if not data:
            raise TimeoutError if time.monotonic() >= self._deadline else ConnectionResetError
        self._incoming.write(data)


def probe_site(dial: Dial, domain: str, domains: Sequence[str], path: str = "") -> Visit:
    """Request the front page of `domain`, and follow redirects within `domains`. Raises the SlothError of `dial`."""
    deadline = time.monotonic() + stretched(SECONDS)
    visit, domain = Visit(), choose_request_host(domain)
    url = f"https://{domain}{quote(path, safe=_SAFE_IN_PATHS)}/"
    cookies = CookieJar()
    sent: set[tuple[str, str]] = set()
    try:
        while url and not visit.failure:
            request = Request(url)  # only for the cookies, and never opened
            cookies.add_cookie_header(request)
            cookie = request.get_header("Cookie", "")
            if (url, cookie) in sent or len(sent) > _MOST_REDIRECTS:
                return replace(visit, failure="redirects in a loop")
            sent.add((url, cookie))
            with dial() as stream:
                exchange = HttpExchange(stream, deadline)
                certificate = exchange.start_tls(request.host)
                visit = Visit(certificate=visit.certificate or certificate, requests=len(sent))
                with exchange.get(request.host, request.selector, cookie) as response:
                    visit = _evaluate_response(visit, response)
            if visit.failure and request.host != domain:
                return replace(visit, failure=f"redirects to {request.host}, which {visit.failure}")
            target = _parse_redirect(response, url)
            if target and _is_internal_redirect(target, domains):
                return replace(visit, failure=f"redirects to {target.netloc.rpartition('@')[2]}, which visitors cannot reach")
            cookies.extract_cookies(response, request)
            url = _find_next_url(target, domains) if target else ""
    except TimeoutError:
        return replace(visit, failure=f"timed out after {stretched(SECONDS):g} s", is_unanswered=visit.requests == len(sent) == 1)
    except (OSError, HTTPException, ValueError) as error:
        return replace(visit, failure=f"does not respond ({getattr(error, 'strerror', '') or type(error).__name__})")
    return visit


def read_certificate(dial: Dial, domain: str, seconds: float = SECONDS) -> Visit:
    """Read a site's certificate by a TLS handshake, which Traefik does not count as a request. Raises `dial`'s SlothError."""
    try:
        with dial() as stream:
            return Visit(
                certificate=HttpExchange(stream, time.monotonic() + stretched(seconds)).start_tls(choose_request_host(domain))
            )
    except (OSError, ValueError) as error:
        return Visit(failure=f"does not respond ({type(error).__name__})")


def _evaluate_response(visit: Visit, response: HTTPResponse) -> Visit:
    status, body = response.status, _read_body(response)
    if is_server_failure(status):
        return replace(visit, status=status, failure=f"responds with {status}", failed_requests=1)
    failure = "sends only a part of its page" if body is None else ""
    return replace(visit, status=status, failure=failure, is_stock_404=(status, body) == (404, _STOCK_404))


def _read_body(response: HTTPResponse) -> bytes | None:
    """Read the body of an ordinary page to its end. Return None if the body is truncated."""
    try:
        body = response.read(_MOST_BYTES)
    except TimeoutError:
        return None if response.length else b""  # a stream has no end
    except (OSError, HTTPException):
        return None if response.length or response.chunked else b""
    return None if response.length and len(body) < _MOST_BYTES else body  # `length` is what remains


def _parse_redirect(response: HTTPResponse, url: str) -> SplitResult | None:
    location = response.getheader("Location")
    return urlsplit(urljoin(url, location)) if location and 300 <= response.status < 400 else None


def _is_internal_redirect(target: SplitResult, domains: Sequence[str]) -> bool:
    """Return whether a redirect has the address at which the program listens inside its pod."""
    if target.hostname in domains:
        return target.scheme == "http" and target.port not in (None, 80)
    return target.hostname in _OWN_HOSTS and not domains[0].endswith("localhost")


def _find_next_url(target: SplitResult, domains: Sequence[str]) -> str:
    """Return the URL to request next; "" if the redirect leaves this site."""
    host = target.netloc.lower().removesuffix(":80" if target.scheme == "http" else ":443")
    if target.scheme not in ("http", "https") or host not in domains:
        return ""
    query = f"?{target.query}" if target.query else ""
    path = quote(f"{target.path or '/'}{query}", safe=f"{_SAFE_IN_PATHS}?", encoding="latin-1")
    return f"https://{host}{path}"  # the site's Ingress redirects HTTP to HTTPS


def _parse_certificate(der: bytes) -> ServedCertificate:
    certificate = x509.load_der_x509_certificate(der)
    lists = [each.value for each in certificate.extensions if isinstance(each.value, x509.SubjectAlternativeName)]
    return ServedCertificate(
        serial=certificate.serial_number,
        names=[name.lower() for names in lists for name in names.get_values_for_type(x509.DNSName)],
        expires=certificate.not_valid_after_utc.timestamp(),
    )
