"""The gateway beside a bare Envoy: CPU for a request under wrk, how soon a moved endpoint is served, and the first run."""

from __future__ import annotations

import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from sloth.kube import Client
from sloth.micro.gateway.envoy.common import named_extension, socket_address
from sloth.micro.gateway.pod_arguments_and_mounts import BOOTSTRAP
from sloth.testing.kube import FakeKube
from tests import tools
from tests.kube.world import kubeconfig
from tests.micro.envoy import Echo, Gateway, bearer, route, running_envoy, send, short_folder, until
from tests.micro.real.test_pilot import endpoint_slice, running, service
from tests.micro.real.test_run import Shell
from tests.ports import free_port
from tools.bench.service import read_cpu

ROUNDS, SECONDS, MOVES = 3, 1, 20
_SIZES = {"/1mb": 10**6, "/10mb": 10**7, "/": 33}
Side = tuple[int, str]  # process and address


@contextmanager
def _bare_envoy(routes: list[dict[str, Any]], upstream: int = 0) -> Iterator[SimpleNamespace]:
    """One listener with the router alone."""
    port, router = free_port(), named_extension("router", "filters.http.router.v3.Router")
    table = {"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": routes}], "max_direct_response_body_size_bytes": 10**7}
    kind = "filters.network.http_connection_manager.v3.HttpConnectionManager"
    manager = named_extension("http", kind, stat_prefix="bare", route_config=table, http_filters=[router])
    assignment = {
        "cluster_name": "a",
        "endpoints": [{"lb_endpoints": [{"endpoint": {"address": socket_address("127.0.0.1", upstream)}}]}],
    }
    resources = {
        "listeners": [{"address": socket_address("127.0.0.1", port), "filter_chains": [{"filters": [manager]}]}],
        "clusters": [{"name": "a", "load_assignment": assignment}] if upstream else [],
    }
    with short_folder() as folder:
        (folder / BOOTSTRAP).write_text(json.dumps({"static_resources": resources}))
        with running_envoy(folder) as process:
            until(lambda: send(port, "GET /").status == 200)
            yield SimpleNamespace(pid=process.pid, port=port)


def _compare(sides: dict[str, Side], connections: int) -> dict[str, float]:
    """Median seconds of CPU for a request. The sides take turns."""
    wrk = [
        tools.system("wrk", "wrk"),
        "-t1",
        f"-c{connections}",
        f"-d{SECONDS}s",
        "-H",
        f"authorization: {bearer('admin')['authorization']}",
    ]
    seconds: dict[str, list[float]] = {name: [] for name in sides}
    for _ in range(ROUNDS):
        for name, (pid, url) in sides.items():
            before = read_cpu(pid)
            said = subprocess.run([*wrk, url], capture_output=True, text=True, check=True).stdout
            assert "Non-2xx" not in said, said
            seconds[name].append((read_cpu(pid) - before) / int(re.findall(r"(\d+) requests in", said)[0]))
    return {name: statistics.median(figures) for name, figures in seconds.items()}


def _measure_requests() -> dict[str, dict[str, float]]:
    answers = [
        {"match": {"prefix": path}, "direct_response": {"status": 200, "body": {"inline_string": "x" * size}}}
        for path, size in _SIZES.items()
    ]
    rules = {"roles": ["admin"], "limit": "1000000/s"}
    guarded = [route(f"GET {path}", **rules) for path in ("/users/{id}", "/1mb", "/10mb")]
    with ExitStack() as stack:
        backend = stack.enter_context(_bare_envoy(answers))
        bare = stack.enter_context(_bare_envoy([{"match": {"prefix": "/"}, "route": {"cluster": "a"}}], backend.port))

        def start(routes: list[Any], **settings: Any) -> SimpleNamespace:
            gateway = stack.enter_context(Gateway())
            gateway.serve(routes, backend, **settings)
            return SimpleNamespace(pid=gateway.envoy.pid, port=gateway.port)

        def side(envoy: SimpleNamespace, path: str) -> Side:
            return envoy.pid, f"http://127.0.0.1:{envoy.port}{path}"

        ours, quiet = start(guarded), start(guarded, access_log=False)
        ten, thousands = (start([route(f"GET /things{n}/{{id}}", **rules) for n in range(count)]) for count in (10, 2000))
        work = {
            "JWT, role and limit": (side(ours, "/users/7"), side(bare, "/users/7"), 32),
            "the same without the access log": (side(quiet, "/users/7"), side(bare, "/users/7"), 32),
            "an answer of 1 MB": (side(ours, "/1mb"), side(bare, "/1mb"), 4),
            "an answer of 10 MB": (side(ours, "/10mb"), side(bare, "/10mb"), 2),
            "the last of 2,000 routes; floor: the last of 10": (side(thousands, "/things1999/7"), side(ten, "/things9/7"), 32),
        }
        return {title: _compare({"sloth": one, "floor": other}, count) for title, (one, other, count) in work.items()}


def _measure_moves() -> list[float]:
    """From the write of an EndpointSlice to the first answer of the new endpoint."""
    port, took = free_port(), []
    with short_folder() as folder, FakeKube() as kube, Client(kube.connection) as client, Echo("a") as one, Echo("b") as other:
        (folder / "settings").write_text("{}")
        (folder / "kubeconfig").write_text(json.dumps(kubeconfig(kube)))
        env = os.environ | {"KUBECONFIG": str(folder / "kubeconfig"), "SLOTH_LOG_LEVEL": "error"}
        command = [sys.executable, "-m", "sloth.micro.gateway.pilot", "--settings", folder / "settings", "--folder", folder]
        command += ["--host", "127.0.0.1", "--port", str(port), "--status-port", "0"]
        client.create(service("users", route("GET /users")))
        client.create(endpoint_slice("users", one.port))
        subprocess.run([*command, "--init"], env=env, check=True)
        with running_envoy(folder), running(command, env):
            until(lambda: send(port, "GET /users").status == 200)
            for target in (other, one) * (MOVES // 2):
                began = time.monotonic()
                client.replace(endpoint_slice("users", target.port))
                while send(port, "GET /users").json["name"] != target.name:
                    time.sleep(0.001)
                took.append(time.monotonic() - began)
    return took


def _measure_first_run() -> float:
    """With Envoy installed."""
    with tempfile.TemporaryDirectory() as folder:
        shell, began = Shell(Path(folder)), time.monotonic()
        shell("new", "shop")
        shell.folder /= "shop"
        with shell.running():
            assert send(shell.port, "GET /users/1", shell.token("admin")).status == 200
            return time.monotonic() - began


def run() -> dict[str, object]:
    """Needs the extra `micro`, and installs Debian's wrk."""
    moves = _measure_moves()
    times = {"move_median": statistics.median(moves), "move_worst": max(moves), "first_run": _measure_first_run()}
    return {"micro-gateway": {"requests": _measure_requests(), **times}}
