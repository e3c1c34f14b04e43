"""Builds the requests for streams into pods, and resolves the pod and port that a request refers to."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from sloth.errors import KubernetesError
from sloth.kube.object_readiness import has_ready_condition
from sloth.kube.resource import Resource
from sloth.kube.selectors_patches_and_pages import format_label_selector
from sloth.kube.streams.exec_protocol import PROTOCOLS
from sloth.kube.streams.port_forward_protocol import PROTOCOL
from sloth.kube.streams.websocket_handshake import Upgrade, build_upgrade_request
from sloth.kube.wire import Object


@dataclass(frozen=True, slots=True)
class ExecOptions:
    """The options for running a command in a container (exec) or, without a command, attaching to its main process."""

    command: tuple[str, ...] = ()
    container: str = ""
    stdin: bool = False
    tty: bool = False

    def query(self, container: str) -> list[tuple[str, str]]:
        """Return the options as query parameters (API reference, PodExecOptions). A terminal has no separate stderr."""
        flags = (("stdin", self.stdin), ("stdout", True), ("stderr", not self.tty), ("tty", self.tty))
        words = [("command", word) for word in self.command] + [("container", container)]
        return words + [(name, "true") for name, wanted in flags if wanted]


def build_exec_request(pods: Resource, namespace: str, name: str, container: str, wanted: ExecOptions) -> Upgrade:
    """The request of an exec or attach."""
    verb = "exec" if wanted.command else "attach"
    return build_upgrade_request(
        pods.path(namespace, name, verb), wanted.query(container), PROTOCOLS, pods.words(verb, namespace, name)
    )


def build_port_forward_request(pods: Resource, namespace: str, name: str, number: int) -> Upgrade:
    """The request of one connection to a port of a pod."""
    words = f"{pods.words('port-forward', namespace, name)}:{number}"
    return build_upgrade_request(
        pods.path(namespace, name, "portforward"), [("ports", str(number))], [PROTOCOL], words, again=True
    )


def choose_best_pod(pods: Sequence[Object]) -> Object | None:
    """Choose the pod to connect to: a ready pod, else a running pod, else any. Pods that are being deleted are skipped."""
    return max((pod for pod in pods if not pod["metadata"].get("deletionTimestamp")), key=_rank_pod, default=None)


def _rank_pod(pod: Object) -> tuple[bool, bool, str]:
    status = pod.get("status") or {}
    return has_ready_condition(pod), status.get("phase") == "Running", pod["metadata"].get("creationTimestamp") or ""


def selector(item: Object) -> str:
    """Format the selector in an object's spec as a query string: a workload's LabelSelector, or a Service's plain map."""
    found: Mapping[str, Any] = (item.get("spec") or {}).get("selector") or {}
    return format_label_selector(dict(found) if found.keys() & {"matchLabels", "matchExpressions"} else {"matchLabels": found})


def resolve_target_port(item: Object, pod: Object, wanted: str) -> int:
    """Resolve `wanted` to a pod's port number. It may be a number, a container port's name, or a port of the Service `item`.

    Raises KubernetesError.
    """
    if item.get("kind") == "Service":
        wanted = _resolve_service_port(item, wanted)
    if wanted.isdigit():
        return int(wanted)
    containers = pod["spec"]["containers"]
    named = [each for box in containers for each in box.get("ports") or () if each.get("name") == wanted]
    if not named:
        raise _build_no_port_error(
            f"pod {pod['metadata']['name']}", wanted, [str(each.get("name")) for each in _list_named_ports(containers)]
        )
    return int(named[0]["containerPort"])


def _resolve_service_port(service: Object, wanted: str) -> str:
    ports: Sequence[Mapping[str, Any]] = (service.get("spec") or {}).get("ports") or ()
    for each in ports:
        if wanted in (str(each["port"]), each.get("name")):
            return str(each.get("targetPort") or each["port"])
    raise _build_no_port_error(f"service {service['metadata']['name']}", wanted, [str(each["port"]) for each in ports])


def _list_named_ports(containers: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    return [each for box in containers for each in box.get("ports") or () if each.get("name")]


def _build_no_port_error(where: str, wanted: str, there: Sequence[str]) -> KubernetesError:
    return KubernetesError(
        "kube/no-port",
        f"{where} has no port {wanted}",
        detail=f"it has: {', '.join(there) or 'none'}",
        hint="name one of its ports, or the number of a pod's port",
    )
