"""Miniflux, a public feed reader on PostgreSQL: its images, and a visitor who reads and writes through its API."""

from __future__ import annotations

import base64
import http.client
import json
import secrets
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path

from tests.e2e.long.addons.images import Image
from tests.e2e.long.addons.programs import MINIFLUX

REPOSITORY = "sloth.test/miniflux"
OLD, NEW = "v2.3.5", "v2.3.6"  # the new one does not start without its two migrations
PASSWORD = "not $(PORT) or $HOME"
_PROGRAM = "/usr/bin/miniflux"


def write_image(folder: Path, tag: str, script: str = "") -> Path:
    """Write TAG.tar with the path, user and CMD of upstream's Alpine image. A shell script may take the program's place."""
    if script:
        program = folder / f"{tag}.sh"
        program.write_text(f"#!/bin/sh\n{script}\n")
    else:
        program = MINIFLUX.build(tag)
    links = {f"/usr/bin/{name}": "busybox" for name in ("sh", "cat", "sleep")}
    image = Image({_PROGRAM: program}, "65534", packages=["busybox-static"], links=links, command=[_PROGRAM])
    archive = image.write(f"{REPOSITORY}:{tag}", folder).rename(folder / f"{tag}.tar")
    archive.chmod(0o644)
    return archive


class Visitor:
    """Sends each request once, on a new connection, and trusts only the given authority."""

    def __init__(self, domain: str, address: str, authority: str) -> None:
        self.domain = domain
        self.address = address
        self.written: list[str] = []  # the rows that Miniflux has confirmed, in order
        self._tls = ssl.create_default_context(cadata=authority)

    def request(self, path: str, body: object = None) -> bytes:
        """Return the body of a successful answer. Anything else is an AssertionError."""
        headers = {"Authorization": "Basic " + base64.b64encode(f"admin:{PASSWORD}".encode()).decode()}
        headers["Content-Type"] = "application/json"
        with closing(http.client.HTTPConnection(self.domain)) as connection:
            try:
                plain = socket.create_connection((self.address, 443), timeout=30)
                connection.sock = self._tls.wrap_socket(plain, server_hostname=self.domain)
                connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, headers)
                answer = connection.getresponse()
                content = answer.read()
            except (OSError, http.client.HTTPException) as error:
                raise AssertionError(f"{path}: {error!r}") from error
        assert answer.status in (200, 201), f"{path}: {answer.status} {content[:200]!r}"
        return content

    def check_health(self) -> None:
        """Ask the page that tries the database."""
        self.request("/healthcheck")

    def read_version(self) -> str:
        return json.loads(self.request("/v1/version"))["version"]

    def write_row(self) -> None:
        title = f"row-{secrets.token_hex(6)}"
        self.request("/v1/categories", {"title": title})
        self.written.append(title)

    def read_rows(self) -> list[str]:
        """Return the rows of `write_row` that the database has, in order."""
        rows = sorted(json.loads(self.request("/v1/categories")), key=lambda row: row["id"])
        return [row["title"] for row in rows if row["title"].startswith("row-")]

    @contextmanager
    def require_no_failure(self) -> Iterator[None]:
        """Read and write throughout the block, and fail afterwards if any request did."""
        stop = threading.Event()
        with ThreadPoolExecutor() as pool:
            # Miniflux checks the password of each write with bcrypt, so more of them would starve the cluster.
            loops = [pool.submit(_repeat, self.check_health, 0.05, stop), pool.submit(_repeat, self.write_row, 1, stop)]
            try:
                yield
            finally:
                stop.set()
        reads, writes = (loop.result() for loop in loops)
        failures = [outcome for outcome in reads + writes if outcome]
        print(f"{len(reads)} reads and {len(writes)} writes, of which {len(failures)} failed", flush=True)
        assert reads and writes and not failures, failures


def _repeat(request: Callable[[], None], pause: float, stop: threading.Event) -> list[AssertionError | None]:
    outcomes: list[AssertionError | None] = []
    while not stop.is_set():
        try:
            request()
            outcomes.append(None)
        except AssertionError as failure:
            outcomes.append(failure)
        stop.wait(pause)
    return outcomes
