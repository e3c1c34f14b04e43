"""Provides the demo's Kubernetes API server, which extends the fake API server with controllers and pod streams."""

from __future__ import annotations

import json
import secrets
import socket
import threading
import time
from dataclasses import replace
from urllib.parse import parse_qsl, urlsplit

from sloth.demo import (
    fake_exec_and_port_forward,
    fake_metrics_server,
    fake_security_scan,
    run_fake_controllers,
    sample_app_releases,
    usage_history,
)
from sloth.demo.fake_cluster_state import DemoRecord
from sloth.testing import fake_kube_exec_portforward
from sloth.testing.fake_kube_request_handlers import ParsedRequest, Reply, handle_request
from sloth.testing.kube import FakeKube

_MAX_STREAM_SECONDS = 3600
_PAST_METRICS_SECONDS = 900  # seconds that the charts show at once


class _Deadline(threading.Event):
    """An event that ends a watch after `timeoutSeconds`, so that a watch whose client has left does not keep a thread forever."""

    def __init__(self, stopping: threading.Event, seconds: float) -> None:
        super().__init__()
        self._stopping, self._end = stopping, time.monotonic() + seconds

    def is_set(self) -> bool:
        return self._stopping.is_set() or time.monotonic() > self._end


class DemoKube(FakeKube):
    """The demo's API server, used as a context manager. The server keeps no list of requests, and its token is random."""

    poll_seconds = 0.25

    def __init__(self) -> None:
        super().__init__(secrets.token_hex())
        self.state = self.cluster = run_fake_controllers.create_cluster()
        self.tokens.update(dict.fromkeys(self.tokens, "demo"))
        self.state.users = self.tokens
        self.record = DemoRecord()
        for hours in (54, 30, 6):
            self.record.add_backup(time.time() - hours * 3600, len(self.cluster.objects))

    def __enter__(self) -> DemoKube:
        super().__enter__()
        threading.Thread(target=run_fake_controllers.run_controllers, args=(self.cluster, self.stopping), daemon=True).start()
        return self

    @property
    def has_streams(self) -> bool:
        """Always true, because the demo simulates streams."""
        return True

    def answer(self, method: str, target: str, headers: dict[str, str], body: bytes) -> Reply:
        """Respond to one HTTP request."""
        parts = urlsplit(target)
        query = dict(parse_qsl(parts.query))
        user = self.tokens.get(headers.get("authorization", "").removeprefix("Bearer "))
        if user and (document := self._serve_demo_document(method, parts.path, body)):
            return Reply(200, json.dumps(document).encode(), {"Content-Type": "application/json"})
        if user and parts.path == "/demo/probe":
            from sloth.demo import fake_node_health_facts

            with self.cluster.lock:
                kinds = ("Deployment", "StatefulSet", "CronJob", "Pod")
                objects = [item for kind in kinds for item in self.cluster.find(kind, sample_app_releases.NAME)]
            return Reply(
                200,
                fake_node_health_facts.simulate_probe(time.time(), self.record, objects),
                {"Content-Type": "application/json"},
            )
        if user and parts.path == "/demo/scan":
            return Reply(200, fake_security_scan.scan_machines(), {"Content-Type": "application/json"})
        if (
            user
            and query.get("dryRun")
            and (verdict := fake_security_scan.simulate_pod_security(self.cluster, method, parts.path, body))
        ):
            return verdict
        if user and parts.path == "/demo/history":
            with self.cluster.lock:
                pods = self.cluster.find("Pod")
            return Reply(
                200, json.dumps(usage_history.render_history(pods, time.time())).encode(), {"Content-Type": "application/json"}
            )
        deadline = _Deadline(self.stopping, int(query.get("timeoutSeconds") or _MAX_STREAM_SECONDS))
        return handle_request(self.state, ParsedRequest(method, parts.path, query, headers, body), user, deadline)

    def _serve_demo_document(self, method: str, path: str, body: bytes) -> fake_metrics_server.Object | None:
        if path == "/demo/past-metrics":
            return {"items": self._build_past_metrics()}
        if path.startswith("/demo/samples/"):
            file, span, step, namespace = path.split("/")[3:]
            with self.cluster.lock:
                pods, claims = self.cluster.find("Pod"), self.cluster.find("PersistentVolumeClaim")
            return usage_history.render_samples(file, range(int(span), -1, -int(step)), namespace, pods, claims)
        if path == "/version":
            return {"major": "1", "minor": self.record.running.split(".")[1], "gitVersion": self.record.running}
        if (method, path) == ("POST", "/demo/backups"):
            return self.record.add_backup(time.time(), len(self.cluster.objects))
        if (method, path) == ("PATCH", "/demo/record"):
            self.record = replace(self.record, **json.loads(body))
        return self.record.describe() if path == "/demo/record" else None

    def _build_past_metrics(self) -> list[fake_metrics_server.Object]:
        with self.cluster.lock:
            nodes, pods, now = self.cluster.find("Node"), self.cluster.find("Pod"), time.time()
            return [
                {"at": now - ago, "items": fake_metrics_server.measure_nodes(nodes, pods, now - ago)}
                for ago in range(_PAST_METRICS_SECONDS, 0, -10)
            ]

    def serve_stream(self, sock: socket.socket, pod: bytes, target: str, protocol: str, cut: int) -> None:
        """Serve one simulated stream."""
        with fake_kube_exec_portforward.open_websocket(sock, cut) as wire:
            fake_exec_and_port_forward.serve_pod_stream(wire, json.loads(pod), target)
