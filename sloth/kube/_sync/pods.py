# Written by `make sync` from sloth/kube/_async/pods.py: change that file.
"""Selects the pod and container for a stream, and builds the stream's request."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sloth.errors import KubernetesError, UsageError
from sloth.kube.resource import EVERYWHERE, Resource
from sloth.kube.streams import pod_requests
from sloth.kube.streams.pod_requests import ExecOptions, choose_best_pod, selector
from sloth.kube.streams.websocket_handshake import Upgrade
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import default_container

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core


def prepare_exec(client: Core, what: str, namespace: str | None, wanted: ExecOptions) -> Upgrade:
    """Build the request for an exec or attach. `what` is a pod's name or `deploy/web`. Raises ApiError, KubernetesError."""
    name, container = what.removeprefix("pod/").removeprefix("pods/"), wanted.container
    if "/" in name or not container:
        pod = find_pod(client, what, namespace)
        name, container = pod["metadata"]["name"], container or default_container(pod)
    pods, place = _place(client, namespace, name)
    return pod_requests.build_exec_request(pods, place, name, container, wanted)


def port_request(client: Core, pod: str, number: int, namespace: str | None) -> Upgrade:
    """Build the request for one connection to a port of a pod. Raises ApiError."""
    pods, place = _place(client, namespace, pod)
    return pod_requests.build_port_forward_request(pods, place, pod, number)


def _place(client: Core, namespace: str | None, name: str) -> tuple[Resource, str]:
    resource = client.resource("pods")
    place = client.place(resource, namespace)
    if place == EVERYWHERE or not name:
        raise UsageError("kube/which-pod", "a stream needs one pod of one namespace", hint="--namespace NAME, and a pod's name")
    return resource, place


def find_pod(client: Core, what: str, namespace: str | None) -> Object:
    """Return the named pod, or the best pod of a workload or service (`deploy/web`). Raises ApiError, KubernetesError."""
    kind, _, name = what.rpartition("/")
    resource = client.resource(kind or "pods")
    found: Object = client.get(resource, name, namespace)
    if resource.kind == "Pod":
        return found
    labels = selector(found)
    if not labels:
        raise KubernetesError("kube/no-pods", f"{what} selects no pods", hint="sloth kube get pods")
    pod = choose_best_pod(client.list("pods", namespace, labels=labels))
    if pod is None:
        raise KubernetesError("kube/no-pods", f"{what} has no pods", hint=f"sloth kube get pods --selector '{labels}'")
    return pod


def targets(client: Core, what: str, namespace: str | None, ports: list[str]) -> tuple[str, list[int]]:
    """Return the name of the pod to forward to, and the numbers of its ports. Raises ApiError, KubernetesError."""
    pod = find_pod(client, what, namespace)
    kind, _, name = what.rpartition("/")
    item = pod
    if client.resource(kind or "pods").kind == "Service":
        item = client.get(kind, name, namespace)
    return pod["metadata"]["name"], [pod_requests.resolve_target_port(item, pod, each) for each in ports]
