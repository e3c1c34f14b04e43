"""Runs the real controllers beside an API server, and simulates a node on which every pod starts at once."""

from __future__ import annotations

import hashlib
import json
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

from sloth.kube import ApiError, Client
from sloth.kube.wire import Request
from tests.kube.real import binary

_CONTROLLERS = "deployment,replicaset,statefulset,job,serviceaccount"
_LONG_AGO = "2026-01-01T00:00:00Z"  # so that `minReadySeconds` has passed
Object = dict[str, Any]


@contextmanager
def run_pods(client: Client, kubeconfig: Path, node: str) -> Iterator[None]:
    """The node has no address, so the API server refuses `exec` and logs after one round trip."""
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
    elif pod["status"]["phase"] == "Pending":
        message = f'Successfully pulled image "{pod["spec"]["containers"][0]["image"]}"'
        about = {"kind": "Pod", "name": name, "namespace": namespace, "uid": pod["metadata"]["uid"]}
        event = {"apiVersion": "v1", "kind": "Event", "metadata": {"name": name}, "involvedObject": about}
        client.apply({**event, "reason": "Pulled", "message": message}, namespace)
        client.patch("pods", name, {"status": _describe_started(pod["spec"])}, namespace, subresource="status")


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
