"""How long each API server is away during `sloth certs rotate`, on three real nodes."""

from __future__ import annotations

import http.client
import secrets
import ssl
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

from tests.e2e.cluster import SLOTH, Bed, docker
from tools.bench.measure import once

_ADDRESS = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"


def run() -> dict[str, object]:
    """Create the cluster, measure, and delete it."""
    with tempfile.TemporaryDirectory() as folder:
        bed = Bed(Path(folder), f"b{secrets.token_hex(3)}")
        try:
            bed.write(control=3, workers=0)
            bed.up()
            return measure(bed)
        finally:
            bed.destroy()


def measure(bed: Bed) -> dict[str, object]:
    """Return the seconds of the command, and those of the API server that was away longest."""
    context = ssl.create_default_context(cadata=bed.inside("control-1", "cat /etc/kubernetes/pki/ca.crt"))
    addresses = [docker("inspect", "-f", _ADDRESS, bed.container(f"control-{number}")) for number in (1, 2, 3)]
    over = threading.Event()
    with ThreadPoolExecutor(len(addresses)) as pool:
        watching = [pool.submit(_seconds_away, address, context, over) for address in addresses]
        try:
            wall = once([SLOTH, "certs", "rotate", "--yes"], cwd=bed.folder, env=bed.env).wall
        finally:
            over.set()
    away = [each.result() for each in watching]
    return {"certs-rotate": {"wall": wall}, "certs-away": {"wall": max(away), "all": away}}


def _seconds_away(address: str, context: ssl.SSLContext, over: threading.Event) -> float:
    away = 0.0
    while not over.is_set():
        began = time.monotonic()
        ready = _is_ready(address, context)
        time.sleep(0.2)
        if not ready:
            away += time.monotonic() - began
    return away


def _is_ready(address: str, context: ssl.SSLContext) -> bool:
    with closing(http.client.HTTPSConnection(address, 6443, timeout=1, context=context)) as connection:
        try:
            connection.request("GET", "/readyz")
            return connection.getresponse().read() == b"ok"
        except (OSError, http.client.HTTPException):
            return False
