"""Builds the requests for streams into pods, and resolves the pod and port that a request refers to."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from sloth.errors import KubernetesError
from sloth.kube.api import selector_text
from sloth.kube.kstatus import reports_ready
from sloth.kube.resource import Resource
from sloth.kube.streams.handshake import Upgrade, upgrade
from sloth.kube.streams.ports import PROTOCOL
from sloth.kube.streams.remote import PROTOCOLS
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


def exec_request(pods: Resource, namespace: str, name: str, container: str, wanted: ExecOptions) -> Upgrade:
    """The request of an exec or attach."""
    verb = "exec" if wanted.command else "attach"
    return upgrade(pods.path(namespace, name, verb), wanted.query(container), PROTOCOLS, pods.words(verb, namespace, name))


def port_request(pods: Resource, namespace: str, name: str, number: int) -> Upgrade:
    """The request of one connection to a port of a pod."""
    words = f"{pods.words('port-forward', namespace, name)}:{number}"
    return upgrade(pods.path(namespace, name, "portforward"), [("ports", str(number))], [PROTOCOL], words, again=True)


def best(pods: Sequence[Object]) -> Object | None:
    """Choose the pod to connect to: a ready pod, else a running pod, else any. Pods that are being deleted are skipped."""
    return max((pod for pod in pods if not pod["metadata"].get("deletionTimestamp")), key=_fitness, default=None)


def _fitness(pod: Object) -> tuple[bool, bool, str]:
    status = pod.get("status") or {}
    return reports_ready(pod), status.get("phase") == "Running", pod["metadata"].get("creationTimestamp") or ""


def selector(item: Object) -> str:
    """Format the selector in an object's spec as a query string: a workload's LabelSelector, or a Service's plain map."""
    found: Mapping[str, Any] = (item.get("spec") or {}).get("selector") or {}
    return selector_text(dict(found) if found.keys() & {"matchLabels", "matchExpressions"} else {"matchLabels": found})


def target_port(item: Object, pod: Object, wanted: str) -> int:
    """Resolve `wanted` to a pod's port number. It may be a number, a container port's name, or a port of the Service `item`.

    Raises KubernetesError.
    """
    if item.get("kind") == "Service":
        wanted = _behind(item, wanted)
    if wanted.isdigit():
        return int(wanted)
    containers = pod["spec"]["containers"]
    named = [each for box in containers for each in box.get("ports") or () if each.get("name") == wanted]
    if not named:
        raise _no_port(f"pod {pod['metadata']['name']}", wanted, [str(each.get("name")) for each in _ports(containers)])
    return int(named[0]["containerPort"])


def _behind(service: Object, wanted: str) -> str:
    ports: Sequence[Mapping[str, Any]] = (service.get("spec") or {}).get("ports") or ()
    for each in ports:
        if wanted in (str(each["port"]), each.get("name")):
            return str(each.get("targetPort") or each["port"])
    raise _no_port(f"service {service['metadata']['name']}", wanted, [str(each["port"]) for each in ports])


def _ports(containers: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    return [each for box in containers for each in box.get("ports") or () if each.get("name")]


def _no_port(where: str, wanted: str, there: Sequence[str]) -> KubernetesError:
    return KubernetesError(
        "kube/no-port",
        f"{where} has no port {wanted}",
        detail=f"it has: {', '.join(there) or 'none'}",
        hint="name one of its ports, or the number of a pod's port",
    )
