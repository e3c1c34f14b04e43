"""Requests the application of site.yaml from this machine, as a visitor would."""

from __future__ import annotations

import base64
import socket
import ssl
import threading
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from ipaddress import ip_address
from pathlib import Path

import yaml

from sloth.clouds.detect_own_public_ip import public_address
from tools.accept.commands import Failed, Sloth, retry

SITE = yaml.safe_load(Path(__file__).with_name("site.yaml").read_text("utf-8"))
_NAME, _DOMAIN, _PATH = SITE["name"], SITE["values"]["domain"], SITE["values"]["health"]
_HTTPS = 443
_PAUSE = 0.2  # seconds between two requests
_STEADY = 20  # requests in a row: a new balancer takes its targets one by one


class SiteCheck:
    """The checks of the site. Each returns what it saw, and raises Failed or Stopped."""

    def __init__(self, sloth: Sloth, *, is_local: bool) -> None:
        self._sloth = sloth
        self._is_local = is_local
        self._address = ("", _HTTPS)
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)

    def fetch_page(self) -> str:
        def attempt() -> str:
            self._locate()
            for _ in range(_STEADY):
                self._request()
            return f"https://{_DOMAIN} responds at {self._address[0]}, with a certificate of the cluster's CA"

        return retry(attempt, minutes=10)

    def compare_client(self) -> str:
        seen, own = self._request(), self._find_own_address()
        if seen != own:
            raise Failed(f"the application sees the client {seen!r}, but this machine has {own}")
        return "X-Forwarded-For has this machine's address"

    def reboot(self, workers: Sequence[str]) -> str:
        """Reboot the workers in turn, and request the page meanwhile."""
        done = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            visits = pool.submit(self._request_until, done)
            try:
                self._sloth.run("nodes", "reboot", *workers)
            finally:
                done.set()
        count, failures = visits.result()
        summary = f"{failures.total()} of {count} requests failed during the reboot of {' and '.join(workers)}"
        evidence = "\n".join([summary, *(f"{times} x {why}" for why, times in failures.most_common(5))])
        # The local forwarder knows no drain: it uses any open port, also that of a Traefik that has no routes yet.
        if failures and not self._is_local:
            raise Failed(evidence)
        self.fetch_page()
        return evidence

    def _request_until(self, done: threading.Event) -> tuple[int, Counter[str]]:
        count, failures, is_last = 0, Counter[str](), False
        while not is_last:
            is_last = done.wait(_PAUSE)
            count += 1
            try:
                self._request()
            except Failed as error:
                failures[str(error)] += 1
        return count, failures

    def _locate(self) -> None:
        if self._is_local:  # not every system has a route to containers
            status = self._sloth.run("status", check=False)  # any warning sets its exit code
            host, _, port = status["ingress"]["https"].partition(":")
            self._address = (host, int(port))
        else:
            first = ".status.loadBalancer.ingress[0]"
            self._address = (self._read(f"ingress/{_NAME}", f"{{{first}.ip}} {{{first}.hostname}}"), _HTTPS)
        authority = self._read(f"secret/{_NAME}-tls", r"{.data.ca\.crt}")
        self._context.load_verify_locations(cadata=base64.b64decode(authority).decode())

    def _read(self, item: str, template: str) -> str:
        words = self._sloth.kube("get", item, "-n", _NAME, "-o", f"jsonpath={template}").split()
        if not words:
            raise Failed(f"{item} has no {template}")
        return words[0]

    def _request(self) -> str:
        """Request the page over a new connection, and return the client's address on it."""
        try:
            with closing(HTTPConnection(_DOMAIN)) as connection, socket.create_connection(self._address, timeout=10) as plain:
                connection.sock = self._context.wrap_socket(plain, server_hostname=_DOMAIN)
                connection.request("GET", _PATH)
                with connection.getresponse() as response:
                    page = response.read(200).decode(errors="replace")
        except (OSError, HTTPException) as error:
            raise Failed(f"{self._address[0]}: {error}") from None
        cluster, _, client = page.partition(" ")
        if response.status != HTTPStatus.OK or cluster != self._sloth.cluster:
            raise Failed(f"{self._address[0]}: HTTP {response.status}, {page!r}")
        return client

    def _find_own_address(self) -> str:
        with socket.create_connection(self._address, timeout=10) as connection:
            own, peer = (ip_address(end[0]) for end in (connection.getsockname(), connection.getpeername()))
        is_behind_nat = peer.is_global and not own.is_global
        return public_address().partition("/")[0] if is_behind_nat else str(own)
