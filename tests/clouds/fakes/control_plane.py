"""What stands behind the endpoint of a fake managed cluster: a real kube-apiserver, with the cloud's firewall and authenticator.

No kubelet and no controller runs. A fake writes Ready Nodes for its pools, and `Controller` plays the cloud's load balancer
controller. One server serves many tests, one cluster at a time.
"""

from __future__ import annotations

import json
import select
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from sloth.kube import ApiError, Client
from tests.kube.addons.test_bundled import definition
from tests.kube.real import OFFLINE_FLAGS, RealKube
from tests.kube.workloads.conftest import eventually

GROUP = "fake.sloth.dev/group"  # label of nodes: the pool's name at the cloud
MERGE = {"how": "merge"}


@contextmanager
def serving(server: socketserver.BaseServer) -> Iterator[int]:
    """Serve in a thread until the block ends; gives the port."""
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    try:
        yield server.server_address[1]
    finally:
        server.shutdown()
        server.server_close()


def json_server(answer: Callable[[BaseHTTPRequestHandler, bytes], tuple[int, Any]]) -> ThreadingHTTPServer:
    """A web server on loopback; `answer(request, body)` gives status and JSON."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status, content = answer(self, self.rfile.read(int(self.headers.get("Content-Length", 0))))
            body = json.dumps(content).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

        def log_message(self, *_: object) -> None: ...

    return ThreadingHTTPServer(("127.0.0.1", 0), Handler)


class _Firewall(socketserver.ThreadingTCPServer):
    """Passes connections on to the API server while `admits()`, and closes others."""

    daemon_threads = True

    def __init__(self, port: int, admits: Callable[[], bool]) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self._port, self._admits = port, admits

    def finish_request(self, request: Any, client_address: Any) -> None:
        if not self._admits():
            return
        with suppress(OSError), socket.create_connection(("127.0.0.1", self._port)) as server:
            other = {request: server, server: request}
            while True:
                for end in select.select([*other], [], [])[0]:
                    if not (data := end.recv(65536)):
                        return
                    other[end].sendall(data)


class ControlPlane:
    """`url` is the cluster's endpoint; `client` is the cloud's own way in. `owner` is the fake whose cluster this is now."""

    def __init__(self, kube: RealKube) -> None:
        self.kube = kube
        self.client = Client(kube.connection)
        self.authority = kube.connection.ca
        self.url = ""
        self.owner: Any = None

    def set_nodes(self, nodes: Mapping[str, Mapping[str, Any]]) -> None:
        """Exactly these nodes exist and are Ready: name -> `labels`, `taints`, `version`."""
        there = {node["metadata"]["name"] for node in self.items("nodes")}
        for name in there - set(nodes):
            self.client.delete("nodes", name)
        now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        ready = {"type": "Ready", "status": "True", "reason": "KubeletReady", "lastHeartbeatTime": now, "lastTransitionTime": now}
        for name, node in nodes.items():
            if name not in there:
                status = {"conditions": [ready], "nodeInfo": {"kubeletVersion": node["version"], "architecture": "amd64"}}
                self.client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status})
            # This also removes the taint `not-ready`, as the node controller would.
            change = {"metadata": {"labels": node["labels"]}, "spec": {"taints": node["taints"]}}
            self.client.patch("nodes", name, change, **MERGE)

    def items(self, kind: str) -> list[Any]:
        """All objects of a kind, in all namespaces."""
        return self.client.list(kind, None if kind == "nodes" else "*")

    def unevictable(self, group: str) -> tuple[str, str] | None:
        """Node and pod of a pool that a disruption budget with no disruption left holds."""
        nodes = {node["metadata"]["name"] for node in self.items("nodes") if node["metadata"]["labels"].get(GROUP) == group}
        for budget in self.items("poddisruptionbudgets"):
            wanted = budget["spec"]["selector"]["matchLabels"].items()
            for pod in self.items("pods") if not budget["status"]["disruptionsAllowed"] else ():
                if pod["spec"].get("nodeName") in nodes and wanted <= pod["metadata"].get("labels", {}).items():
                    return pod["spec"]["nodeName"], pod["metadata"]["name"]
        return None

    def empty(self) -> None:
        """Delete what tests put into a cluster, for the next one."""
        for kind in ("ingresses", "poddisruptionbudgets", "pods", "nodes"):
            for item in self.items(kind):
                name, where = item["metadata"]["name"], {"namespace": item["metadata"].get("namespace")}
                with suppress(ApiError):
                    self.client.patch(kind, name, {"metadata": {"finalizers": None}}, **where, **MERGE)
                    self.client.delete(kind, name, **where, grace=0)


def _define_snapshots(client: Client) -> None:
    """Add stand-ins for the CRDs that come with each service's snapshot controller."""
    kinds = {"VolumeSnapshot": True, "VolumeSnapshotClass": False, "VolumeSnapshotContent": False}
    for kind, is_namespaced in kinds.items():
        client.apply(definition("snapshot.storage.k8s.io", "v1", kind, is_namespaced))
    eventually(lambda: kinds.keys() <= {resource.kind for resource in client.resources()})


@contextmanager
def control_plane(folder: Path) -> Iterator[ControlPlane]:
    """Start etcd, the API server, its token webhook and its firewall, all on loopback."""
    plane: ControlPlane | None = None

    def review(request: BaseHTTPRequestHandler, body: bytes) -> tuple[int, Any]:
        asked = json.loads(body)
        name = plane.owner.authenticate(asked["spec"]["token"]) if plane and plane.owner else ""
        return 200, {**asked, "status": {"authenticated": bool(name), "user": {"username": name, "groups": ["system:masters"]}}}

    with serving(json_server(review)) as port:
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "cloud", "cluster": {"server": f"http://127.0.0.1:{port}"}}],
            "contexts": [{"name": "cloud", "context": {"cluster": "cloud"}}],
            "current-context": "cloud",
        }
        (folder / "webhook.json").write_text(json.dumps(config))
        webhook = "--authentication-token-webhook"
        flags = (*OFFLINE_FLAGS, f"{webhook}-config-file={folder / 'webhook.json'}", f"{webhook}-cache-ttl=1ms")
        kube = RealKube(folder, flags=flags)
        try:
            plane = ControlPlane(kube)
            _define_snapshots(plane.client)
            with plane.client, serving(_Firewall(kube.port, lambda: bool(plane.owner and plane.owner.admits()))) as front:
                plane.url = f"https://127.0.0.1:{front}"
                yield plane
        finally:
            kube.stop()


class Controller(threading.Thread):
    """Gives an Ingress a load balancer at the cloud, and holds it with a finalizer until that is deleted."""

    def __init__(self, plane: ControlPlane, name: str) -> None:
        super().__init__(name="ingress-controller", daemon=True)
        self._plane, self._fake, self._name = plane, plane.owner, name
        backend = {"service": {"name": name, "port": {"number": 80}}}
        metadata = {"name": name, "namespace": "default", "finalizers": [self._fake.finalizer]}
        ingress = {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "Ingress",
            "metadata": metadata,
            "spec": {"defaultBackend": backend},
        }
        plane.client.create(ingress)
        status = {"status": {"loadBalancer": {"ingress": [{"ip": "203.0.113.80"}]}}}
        plane.client.patch("ingresses", name, status, namespace="default", subresource="status", **MERGE)
        self._balancer = self._fake.make_balancer(name)
        self.over = threading.Event()

    def run(self) -> None:
        while not self.over.wait(0.3):
            mine = [each for each in self._plane.items("ingresses") if each["metadata"]["name"] == self._name]
            if not mine:  # with the cluster: nobody deletes the balancer now
                return
            if mine[0]["metadata"].get("deletionTimestamp") and self._fake.nodes():  # it runs on the nodes
                self._fake.forget(self._balancer)
                self._plane.client.patch(
                    "ingresses", self._name, {"metadata": {"finalizers": None}}, namespace="default", **MERGE
                )
                return
