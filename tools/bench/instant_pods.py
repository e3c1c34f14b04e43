"""Runs the real controllers beside an API server, and simulates a node on which every pod starts at once.

A container crashes if its image ends with `-crash`, and cannot be pulled if its image ends with `-missing`.
"""

from __future__ import annotations

import hashlib
import json
import ssl
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from sloth.kube import ApiError, Client
from sloth.kube.wire import Request
from tests.kube.real import binary

_CONTROLLERS = "deployment,replicaset,statefulset,job,serviceaccount"
_LONG_AGO = "2026-01-01T00:00:00Z"  # so that `minReadySeconds` has passed
_FAILURES = {"crash": "CrashLoopBackOff", "missing": "ImagePullBackOff"}
Object = dict[str, Any]


@contextmanager
def run_pods(client: Client, kubeconfig: Path, node: str) -> Iterator[None]:
    """Without `serve_logs`, the node has no address, so the API server refuses `exec` and logs after one round trip."""
    program = binary("kube-controller-manager", kubeconfig.parent)
    flags = (f"--kubeconfig={kubeconfig}", f"--controllers={_CONTROLLERS}", "--leader-elect=false", "--secure-port=0")
    ended = threading.Event()

    def follow(kind: str, play: Callable[[Object], None]) -> None:
        for event in client.watch(kind, "*", stop=ended):
            if event.type in ("ADDED", "MODIFIED"):
                with suppress(ApiError):  # the object has changed, so another event follows
                    play(event.object)

    with ExitStack() as stack:
        stack.callback(stack.enter_context(subprocess.Popen([program, *flags], stderr=subprocess.DEVNULL)).kill)
        for kind, play in (("pods", lambda pod: _play_pod(client, pod, node)), ("pvc", lambda claim: _bind(client, claim))):
            thread = threading.Thread(target=follow, args=(kind, play), name=kind)
            thread.start()
            stack.callback(thread.join)
        stack.callback(ended.set)
        yield


class _Logs(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def serve_logs(client: Client, certificates: Path, node: str) -> Iterator[None]:
    """Give the node a kubelet on loopback, at which each container has an empty log."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificates / "apiserver.crt", certificates / "apiserver.key")
    with ThreadingHTTPServer(("127.0.0.1", 0), _Logs) as server:
        server.socket.listen(256)
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        status = {
            "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": server.server_port}},
        }
        client.patch("nodes", node, {"status": status}, subresource="status")
        threading.Thread(target=server.serve_forever, name="logs").start()
        try:
            yield
        finally:
            server.shutdown()


def _bind(client: Client, claim: Object) -> None:
    meta = claim["metadata"]
    if claim["status"]["phase"] == "Pending":
        client.patch("pvc", meta["name"], {"status": {"phase": "Bound"}}, meta["namespace"], subresource="status")


def _play_pod(client: Client, pod: Object, node: str) -> None:
    name, namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
    if "deletionTimestamp" in pod["metadata"]:
        client.delete("pods", name, namespace, grace=0)
    elif "nodeName" not in pod["spec"]:
        body = json.dumps({"metadata": {"name": name}, "target": {"name": node}}).encode()
        client.ask(
            Request("POST", f"/api/v1/namespaces/{namespace}/pods/{name}/binding", (), {"Content-Type": "application/json"}, body)
        )
    elif pod["status"]["phase"] == "Pending" and (
        failure := _FAILURES.get(pod["spec"]["containers"][0]["image"].rpartition("-")[2])
    ):
        client.patch("pods", name, {"status": describe_failed(pod["spec"], failure)}, namespace, subresource="status")
    elif pod["status"]["phase"] == "Pending":
        message = f'Successfully pulled image "{pod["spec"]["containers"][0]["image"]}"'
        about = {"kind": "Pod", "name": name, "namespace": namespace, "uid": pod["metadata"]["uid"]}
        event = {"apiVersion": "v1", "kind": "Event", "metadata": {"name": name}, "involvedObject": about}
        client.apply({**event, "reason": "Pulled", "message": message}, namespace)
        client.patch("pods", name, {"status": _describe_started(pod["spec"])}, namespace, subresource="status")


def describe_failed(spec: Object, reason: str) -> Object:
    """Return the status of a pod whose container waits for this reason. The pod of a Job ends instead."""
    ended = {"terminated": {"exitCode": 1, "reason": "Error"}}
    status = {"name": spec["containers"][0]["name"], "image": spec["containers"][0]["image"], "imageID": "", "ready": False}
    if spec["restartPolicy"] == "Never":
        return {"phase": "Failed", "containerStatuses": [{**status, "state": ended}]}
    status["state"] = {"waiting": {"reason": reason}}
    if reason == "CrashLoopBackOff":
        status |= {"restartCount": 3, "lastState": ended}
    phase = "Running" if reason == "CrashLoopBackOff" else "Pending"
    return {"phase": phase, "conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [status]}


def _describe_started(spec: Object) -> Object:
    is_service = spec["restartPolicy"] == "Always"
    state = {"running": {}} if is_service else {"terminated": {"exitCode": 0}}
    containers = []
    for container in spec["containers"]:
        image = container["image"].partition("@")[0]
        build = f"{image.rpartition(':')[0]}@sha256:{hashlib.sha256(image.encode()).hexdigest()}"
        containers.append({"name": container["name"], "image": image, "imageID": build, "ready": is_service, "state": state})
    ready = {"type": "Ready", "status": str(is_service), "lastTransitionTime": _LONG_AGO}
    return {"phase": "Running" if is_service else "Succeeded", "conditions": [ready], "containerStatuses": containers}
