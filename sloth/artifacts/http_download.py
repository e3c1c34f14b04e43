"""Downloads artifacts over HTTP, with limits on time, size and attempts.

Resumes a download if the server supports that, and never follows a redirect from https to http.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from http import HTTPStatus
from ssl import SSLContext
from typing import TYPE_CHECKING
from urllib.parse import urlencode, urlsplit

from sloth.artifacts.tls_proxy_errors import explain_tls_or_proxy_error
from sloth.errors import MachinesError
from sloth.model.timeout_factor import stretched
from sloth.net.http_client import InsecureUrl, ProtocolError, Rules, StatusError, open_url
from sloth.net.tls_trust import create_tls_context

if TYPE_CHECKING:
    from httpx2 import Response

log = logging.getLogger(__name__)
LIMIT = 1 << 31  # bytes of one file: the largest image is a tenth of it
OnProgress = Callable[[int, int], None]  # bytes so far, bytes in all (0 = unknown)
_RETRYABLE_STATUSES = frozenset({408, 425, 429, 500, 502, 503, 504})


class Refused(Exception):
    """The server returned an error status."""

    def __init__(self, status: int, headers: Mapping[str, str], url: str = "") -> None:
        super().__init__(f"HTTP status {status}")
        self.status = status
        self.headers = headers
        self.host = urlsplit(url).netloc  # after redirects; the rest of such an address may hold a signature

    def header(self, name: str) -> str:
        """A header of the response; "" if it is missing."""
        return next((value for key, value in self.headers.items() if key.lower() == name.lower()), "")


@dataclass(frozen=True, kw_only=True)
class Http:
    """Settings for downloads. Proxies come from the environment."""

    schemes: frozenset[str] = frozenset({"https"})
    timeout: float = 30.0  # seconds without a byte
    attempts: int = 4
    pause: float = 1.0  # seconds before the second attempt, doubled for each further one
    context: SSLContext | None = None  # for servers with a private certificate authority
    sleep: Callable[[float], None] = field(default=time.sleep, repr=False)

    def chunks(
        self, url: str, *, headers: Mapping[str, str] | None = None, limit: int = LIMIT, progress: OnProgress | None = None
    ) -> Iterator[bytes]:
        """Yield the body in chunks. Resumes an interrupted transfer if the server supports it.

        Raises Refused, or MachinesError.
        """
        transfer = _Transfer(self, url, dict(headers or {}), limit)
        for chunk in transfer.run():
            yield chunk
            if progress:
                progress(transfer.done, transfer.total)

    def read(self, url: str, *, headers: Mapping[str, str] | None = None, limit: int = 1 << 22) -> bytes:
        """Return a small body. Raises Refused, or MachinesError."""
        return b"".join(self.chunks(url, headers=headers, limit=limit))

    def post(self, url: str, form: Mapping[str, str]) -> bytes:
        """POST a form, and return the small response body. The form may be sent twice. Raises Refused or MachinesError."""
        return b"".join(_Transfer(self, url, {}, 1 << 22, urlencode(form).encode()).run())

    def page(self, url: str, headers: Mapping[str, str]) -> tuple[bytes, str]:
        """Return one page of a paginated list, and its `Link` header. Raises Refused or MachinesError."""
        transfer = _Transfer(self, url, dict(headers), 1 << 26)
        return b"".join(transfer.run()), transfer.link

    @contextmanager
    def open(
        self, url: str, headers: Mapping[str, str], *, method: str | None = None, body: bytes | None = None
    ) -> Iterator[Response]:
        """Send one request and follow redirects. Raises Refused, MachinesError, OSError."""
        self.check(url)
        rules = Rules(
            timeout=stretched(self.timeout),
            plain_http=True,  # if `check` has allowed it
            redirects=5,
            context=self.context,
        )
        try:
            with open_url(url, rules, headers, body, method) as response:
                yield response
        except InsecureUrl as error:
            self.check(error.url)
            raise MachinesError(
                "artifacts/insecure-redirect",
                f"{error.source} redirects to {error.url}",
                hint="use a server that does not redirect to http",
            ) from None
        except StatusError as error:
            raise Refused(error.status, error.headers, error.url) from None

    def check(self, url: str) -> None:
        """Check the URL's scheme. Raises MachinesError."""
        if urlsplit(url).scheme not in self.schemes:
            raise MachinesError(
                "artifacts/insecure-address",
                f"cannot download {url}: only {' or '.join(sorted(self.schemes))} is allowed",
                hint="use an https:// address",
            )


def tls_context(authorities: str) -> SSLContext | None:
    """Return a TLS context that trusts this machine's CAs and the PEM certificates in `authorities`; None if that is empty."""
    return create_tls_context(authorities) if authorities else None


class _Transfer:
    """Downloads one body with as many requests as needed; gives up after `attempts` in a row without progress."""

    def __init__(self, http: Http, url: str, headers: dict[str, str], limit: int, body: bytes | None = None) -> None:
        self._http = http
        self._url = url
        self._headers = headers
        self._limit = limit
        self._body = body
        self._etag = ""
        self.link = ""
        self.done = 0
        self.total = 0

    def run(self) -> Iterator[bytes]:
        failures = 0
        while True:
            before = self.done
            try:
                yield from self._request_once()
                return
            except Refused as error:
                cause: Exception = error
                if error.status not in _RETRYABLE_STATUSES:
                    raise
            except OSError as error:
                cause = error
                if obstacle := explain_tls_or_proxy_error(self._url, error):
                    raise obstacle from error
            failures = 1 if self.done > before else failures + 1
            if failures >= self._http.attempts:
                raise self._build_final_error(cause) from cause
            log.info("%s: %s at byte %d, trying again", self._url, cause, self.done)
            self._http.sleep(self._http.pause * 2 ** (failures - 1))

    def _request_once(self) -> Iterator[bytes]:
        headers = dict(self._headers)
        if self.done and self._etag:
            headers |= {"Range": f"bytes={self.done}-", "If-Range": self._etag}
        with self._http.open(self._url, headers, body=self._body) as response:
            self._check_response_headers(response)
            for chunk in response.iter_raw():
                self.done += len(chunk)
                self._enforce_size_limit(self.done)
                yield chunk
        if self.total and self.done != self.total:
            raise ProtocolError(f"received {self.done} of {self.total} bytes")

    def _check_response_headers(self, response: Response) -> None:
        length = int(response.headers.get("Content-Length") or 0)
        if not self.done:
            self._etag = response.headers.get("ETag", "")
            self.link = response.headers.get("Link", "")
            self.total = length
            self._enforce_size_limit(length)
        elif response.status_code != HTTPStatus.PARTIAL_CONTENT or not self._etag:
            raise MachinesError(
                "artifacts/transfer-broken",
                f"the download of {self._url} was interrupted at byte {self.done}, and the server cannot resume it",
                hint="run the command again",
            )

    def _enforce_size_limit(self, size: int) -> None:
        if size > self._limit:
            raise MachinesError(
                "artifacts/too-large",
                f"{self._url} is larger than {self._limit} bytes",
                hint="check the URL: this is not an artifact",
            )

    def _build_final_error(self, cause: Exception) -> MachinesError:
        if isinstance(cause, Refused) and cause.status == HTTPStatus.TOO_MANY_REQUESTS:
            wait = cause.header("Retry-After")
            return MachinesError(
                "artifacts/rate-limited",
                f"{cause.host} refuses further downloads for now: {cause}",
                detail=self._url + (f"\nRetry-After: {wait}" if wait else ""),
                hint="run the command again later; finished downloads are kept",
            )
        reason = f"{cause} from {cause.host}" if isinstance(cause, Refused) else cause
        return MachinesError(
            "artifacts/unreachable",
            f"cannot download {self._url}: {reason}",
            detail=f"{self._http.attempts} attempts; received {self.done} bytes",
            hint=f"check the connection with curl -v {self._url}",
        )
