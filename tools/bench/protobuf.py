"""The client with JSON and with `protobuf=True`: bytes and CPU of one list of pods, from one real API server."""

from __future__ import annotations

import statistics
import tempfile
import time
from pathlib import Path

from sloth.kube import Client
from sloth.kube.protobuf.negotiation import PROTOBUF
from sloth.kube.wire import JSON, Request
from tests.kube.real import RealKube
from tools.bench.kube import fill

PODS, RUNS = 1_000, 3


def _measure(server: RealKube, accept: str) -> dict[str, float]:
    with Client(server.connection) as plain:
        size = len(plain.send(Request("GET", "/api/v1/pods", headers={"Accept": accept})).body)
    seconds = []
    with Client(server.connection, protobuf=accept == PROTOBUF) as client:
        for _ in range(RUNS + 1):  # the first run loads the descriptions
            begin = time.process_time()
            assert len(client.list("pods", "*")) == PODS
            seconds.append(time.process_time() - begin)
    return {"bytes": size, "cpu": statistics.median(seconds[1:])}


def run() -> dict[str, object]:
    """Needs the extra `protobuf`, which the development environment has."""
    with tempfile.TemporaryDirectory(prefix="sloth-bench-protobuf-") as folder:
        server = RealKube(Path(folder))
        try:
            fill(server, 0, PODS)
            return {"kube-protobuf": {"JSON": _measure(server, JSON), "protobuf": _measure(server, PROTOBUF)}}
        finally:
            server.stop()
