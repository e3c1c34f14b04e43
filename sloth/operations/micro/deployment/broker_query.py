"""Queries a deployed broker from a service's pod, because only the project's pods may connect to the broker."""

from __future__ import annotations

import msgspec

from sloth.errors import ConnectError
from sloth.kube.wire import Object
from sloth.micro import kept_events
from sloth.micro.kept_events import Answer, Request
from sloth.micro.route_types_and_checks import PROJECT_LABEL
from sloth.model.text_formatting import make_printable
from sloth.operations.micro.deployment.target_cluster import Target

_CONTAINER = "service"


def query_broker_via_pod(target: Target, project: str, namespace: str, request: Request) -> Answer:
    """Ask the broker from the project's newest pod. Raises SlothError."""
    command = ["python3", "-m", kept_events.__name__, msgspec.json.encode(request).decode()]
    pods = list(filter(_is_running_service_pod, target.client.list("pods", namespace, labels=f"{PROJECT_LABEL}={project}")))
    if not pods:
        raise broker_unreachable_error(f"no service of {project} runs in the namespace {namespace} of {target.name}", "")
    name = max(pods, key=lambda pod: pod["metadata"]["creationTimestamp"])["metadata"]["name"]
    done = target.client.exec(name, command, namespace, container=_CONTAINER)
    try:
        return msgspec.json.decode(done.stdout, type=Answer)
    except msgspec.DecodeError:
        detail = done.stderr.decode(errors="replace").strip().rpartition("\n")[2]
        raise broker_unreachable_error(f"{name}: asking the broker ended with exit code {done.code}", detail) from None


def _is_running_service_pod(pod: Object) -> bool:
    containers = pod.get("status", {}).get("containerStatuses", ())
    is_running = any(each["name"] == _CONTAINER and "running" in each.get("state", {}) for each in containers)
    return is_running and not pod["metadata"].get("deletionTimestamp")


def broker_unreachable_error(summary: str, detail: str) -> ConnectError:
    """Return the error for a broker that could not be asked."""
    hint = "sloth explain micro/broker-unreachable"
    return ConnectError("micro/broker-unreachable", summary, detail=make_printable(detail), hint=hint)
