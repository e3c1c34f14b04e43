"""Waits for a deployment's pods to become ready, and explains why a pod does not start."""

from __future__ import annotations

import socket
import ssl
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from urllib.parse import urlsplit

from sloth.applications import await_and_diagnose_rollout
from sloth.errors import KubernetesError
from sloth.kube import Client
from sloth.micro.gateway.resolve_route_conflicts import HEALTH_PATH
from sloth.micro.route_types_and_checks import PROJECT_LABEL
from sloth.model.timeout_factor import stretched
from sloth.operations.micro.running.child_process import format_log_line

_GONE_SECONDS, _ANSWER_SECONDS = 60, 30


def wait_ready(
    client: Client, project: str, namespace: str, names: Sequence[str], *, seconds: float, say: Callable[[str], None]
) -> None:
    """Wait until the workloads have only new, ready pods. A crash ends the wait at once. Raises KubernetesError or ApiError."""
    if problems := await_and_diagnose_rollout.await_rollouts(
        client, namespace, f"{PROJECT_LABEL}={project}", names, seconds=seconds, say=say
    ):
        raise _build_rollout_error(client, namespace, problems, seconds)


def wait_until_pods_gone(client: Client, project: str, namespace: str) -> None:
    """Wait until the project has no pods, for at most a minute. Raises ApiError."""
    end = time.monotonic() + stretched(_GONE_SECONDS)
    while time.monotonic() < end and client.list("pods", namespace, labels=f"{PROJECT_LABEL}={project}"):
        time.sleep(1)


def wait_for_gateway_response(address: str) -> bool:
    """Wait for the gateway to respond at `address`, and return whether it did.

    A new forwarder or load balancer accepts connections before it forwards them.
    """
    parts, end = urlsplit(address), time.monotonic() + stretched(_ANSWER_SECONDS)
    endpoint = (parts.hostname, parts.port or (443 if parts.scheme == "https" else 80))
    while time.monotonic() < end:
        with suppress(OSError), socket.create_connection(endpoint, timeout=5) as connection:
            if parts.scheme == "https":
                context = ssl.create_default_context()
                context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # nothing is sent
                context.wrap_socket(connection).close()
                return True
            connection.sendall(f"GET {HEALTH_PATH} HTTP/1.1\r\nHost: {parts.netloc}\r\n\r\n".encode())
            if connection.recv(1):
                return True
        time.sleep(0.2)
    return False


def _build_rollout_error(
    client: Client, namespace: str, problems: Sequence[await_and_diagnose_rollout.Problem], seconds: float
) -> KubernetesError:
    worst = await_and_diagnose_rollout.choose_worst_problem(problems)
    if worst.crashed:
        return KubernetesError(
            "micro/crashed",
            f"{worst.deployment} crashes at its start: {worst.text}",
            detail="\n".join(read_log(client, namespace, worst.pod, worst.crashed) or ["it has logged nothing"]),
            hint=f"sloth kube logs {worst.pod} --container {worst.crashed} --namespace {namespace}",
        )
    what = f"pod {worst.pod}" if worst.pod else f"deployment {worst.deployment}"
    log = read_log(client, namespace, worst.pod, "service") if worst.pod else []  # a failed deploy removes the pod
    return KubernetesError(
        "micro/not-ready",
        f"{worst.deployment} cannot start" if worst.stuck else f"{worst.deployment}: timed out after {seconds:.0f} s",
        detail="\n".join([*(f"{each.pod or each.deployment}: {each.text}" for each in problems), *log]),
        hint=f"sloth kube describe {what} --namespace {namespace}",
    )


def read_log(client: Client, namespace: str, pod: str, container: str) -> list[str]:
    """Return the last lines of a container's log, with a service's structured records formatted as text."""
    lines = await_and_diagnose_rollout.read_log(client, namespace, pod, container)
    return [text for line in lines for text in format_log_line(line).splitlines()][-await_and_diagnose_rollout.LOG_LINES :]
