"""Waits for an application's new pods, and diagnoses the pods that do not start."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.errors import SlothError
from sloth.kube.object_readiness import health, index_conditions
from sloth.kube.retry import count_outage_seconds
from sloth.kube.threads import together
from sloth.kube.workloads.object_health import evaluate_container, list_container_statuses
from sloth.model.progress_event_types import Activity
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client

_REVISION = "deployment.kubernetes.io/revision"
STUCK_SECONDS = 45  # the kubelet may not have noticed yet what has just been mended
LOG_LINES = 20
FAILING_SECONDS = 50.0  # for which a health check may respond with an error
_PROBE_STATUS = re.compile(r"HTTP probe failed with statuscode: (\d+)")  # kubernetes, pkg/probe/http/http.go
_STARTING = (429, 502, 503, 504)  # a proxy in the pod sends 502 and 504 while the application refuses connections


@dataclass(frozen=True)
class Problem:
    """The reason why a workload is not ready. `stuck` is true if waiting is unlikely to help."""

    deployment: str
    text: str
    pod: str = ""
    crashed: str = ""  # a container
    stuck: bool = False
    status: int = 0  # the error with which the pod responds to its health check


def await_rollouts(
    client: Client, namespace: str, labels: str, names: Sequence[str], *, seconds: float, say: Say, judges_status: bool = False
) -> list[Problem]:
    """Wait until these workloads have only new, ready pods, or return the problems that prevent this. Raises ApiError.

    A crash ends the wait at once. With `judges_status`, a health check that keeps responding with an error also ends the wait.
    """
    waiting = list(names)
    start = unstuck = unfailing = time.monotonic() - count_outage_seconds()
    shown: set[tuple[str, int]] = set()
    while True:
        kinds = ("deployments", "replicasets", "pods")
        deployments, sets, pods = together([partial(client.list, kind, namespace, labels=labels) for kind in kinds])
        found = {each["metadata"]["name"]: each for each in deployments}
        if not found.keys() >= set(waiting):
            found |= {each["metadata"]["name"]: each for each in client.list("statefulsets", namespace, labels=labels)}
        for name in [name for name in waiting if name in found and health(found[name]).word == "Current"]:
            say(Activity(f"{name} is ready"))
            waiting.remove(name)
        if not waiting:
            return []
        problems = [problem for name in waiting for problem in _find_problems(name, found.get(name), sets, pods)]
        statuses = _read_probe_statuses(client, namespace, [pod for pod in pods if _is_unready(pod, problems)])
        for name, status in sorted({(each.deployment, statuses[each.pod]) for each in problems if each.pod in statuses} - shown):
            say(Activity(f"waiting for {name}, which responds with {status} at its health check"))
            shown.add((name, status))
        errors = {pod: status for pod, status in statuses.items() if status not in _STARTING}
        problems = [replace(each, status=errors.get(each.pod, 0)) for each in problems]
        now = time.monotonic() - count_outage_seconds()
        unstuck = unstuck if any(each.stuck for each in problems) else now
        unfailing = unfailing if errors and judges_status else now
        if now - unfailing > stretched(FAILING_SECONDS):
            return problems
        if now - start > seconds or now - unstuck > STUCK_SECONDS or any(each.crashed for each in problems):
            return problems
        time.sleep(0.5)


def _is_unready(pod: Object, problems: Sequence[Problem]) -> bool:
    is_new = any(each.pod == pod["metadata"]["name"] for each in problems)
    return is_new and index_conditions(pod).get("Ready", {}).get("status") != "True"


def _read_probe_statuses(client: Client, namespace: str, pods: Sequence[Object]) -> dict[str, int]:
    """Return the HTTP status of the last failed health check of each pod. A refused connection has no status."""
    statuses = {}
    for meta in (pod["metadata"] for pod in pods if pod["status"].get("phase") == "Running"):
        events = client.events(namespace, kind="pods", name=meta["name"], uid=meta["uid"], types=["Warning"])
        probes = [event.get("message", "") for event in events if event.get("reason") == "Unhealthy"]
        if probes and (found := _PROBE_STATUS.search(probes[-1])):
            statuses[meta["name"]] = int(found[1])
    return statuses


def _find_problems(name: str, deployment: Object | None, sets: Sequence[Object], pods: Sequence[Object]) -> Iterator[Problem]:
    """Yield the reasons why a workload is not ready.

    Only pods of the newest revision count, because this deploy may be the fix for the old pods.
    """
    if deployment is None:
        yield Problem(name, "it was deleted", stuck=True)
        return
    about = deployment["metadata"]
    if deployment.get("status", {}).get("observedGeneration") == about["generation"]:
        revision = about.get("annotations", {}).get(_REVISION)
        newest = {each["metadata"]["uid"] for each in sets if _is_owned(each, {about["uid"]}) and _get_revision(each) == revision}
        for pod in pods:
            is_newest = _is_owned(pod, newest) or _is_updated(pod, deployment)
            if is_newest and health(pod).word not in ("Current", "Terminating"):
                yield diagnose_pod(name, pod)
        if failure := index_conditions(deployment).get("ReplicaFailure"):
            yield Problem(name, failure.get("message", ""), stuck=True)
    yield Problem(name, health(deployment).why)


def _is_updated(pod: Object, stateful_set: Object) -> bool:
    revision = stateful_set["status"].get("updateRevision")
    return bool(revision and pod["metadata"]["labels"].get("controller-revision-hash") == revision)


def _get_revision(item: Object) -> object:
    return item["metadata"].get("annotations", {}).get(_REVISION)


def _is_owned(item: Object, owners: set[str]) -> bool:
    return any(each["uid"] in owners for each in item["metadata"].get("ownerReferences", ()))


def diagnose_pod(deployment: str, pod: Object) -> Problem:
    """Return the reason why a pod is not ready. A container may exit once before an exit counts as a crash."""
    name = pod["metadata"]["name"]
    for container in list_container_statuses(pod):
        state = evaluate_container(container)
        if state.code == "crash" and container["restartCount"]:
            ended = container["state"].get("terminated") or container.get("lastState", {}).get("terminated", {})
            how = " ".join(filter(None, (ended.get("reason"), ended.get("message"))))
            text = f"exit code {ended['exitCode']} ({how})" if ended else state.words
            return Problem(deployment, text, name, crashed=container["name"])
        if state.code:
            return Problem(deployment, ": ".join(filter(None, (state.words, *state.messages))), name, stuck=state.code != "crash")
    return Problem(deployment, index_conditions(pod).get("PodScheduled", {}).get("message") or health(pod).why, name)


def choose_worst_problem(problems: Sequence[Problem]) -> Problem:
    return max(problems, key=lambda each: (bool(each.crashed), each.stuck, bool(each.status), bool(each.pod)))


def read_log(client: Client, namespace: str, pod: str, container: str) -> list[str]:
    """Return the last lines of a container's log, or an empty list if the log cannot be read."""
    for previous in (False, True):  # it may have just been started again
        with suppress(SlothError):
            if lines := list(client.logs(pod, namespace, container=container, previous=previous, tail=LOG_LINES)):
                return [line.text for line in lines]
    return []
