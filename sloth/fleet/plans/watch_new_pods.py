"""Watches the pods that a plan has started. Without a readiness probe, a pod is Ready also if it crashes seconds later."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection
from datetime import UTC, datetime, timedelta

from sloth.errors import KubernetesError
from sloth.kube import AsyncClient
from sloth.kube.resource import format_object_key
from sloth.kube.selectors_patches_and_pages import format_label_selector
from sloth.kube.wire import Object, Request
from sloth.kube.workloads.find_pod_workload import WORKLOADS, find_workload
from sloth.kube.workloads.object_health import ENDED, has_recovered, is_sick, list_container_statuses, read_state
from sloth.kube.workloads.times import measure_age, read_http_date
from sloth.kube.workloads.typed_view_base import Map, number, part, text

STEADY = 15.0  # seconds
_MAX_STRETCH = 4  # times STEADY, on a slow node
_POLL = 1.0
_ROUNDING = 1  # the API's times have whole seconds


async def watch_new_pods(client: AsyncClient, changed: Collection[Object], began: float, seconds: float) -> None:
    """Watch the pods of these objects that have started since `began`, a time of `time.monotonic`.

    Returns at once if there are none. Raises KubernetesError if a container ends, and SlothError if pods cannot be read.
    """
    pods = await _list_pods(client, changed)
    if not pods:
        return
    answer = await client.send(Request("GET", "/version", what="get /version"))
    now = read_http_date(answer.headers.get("date", "")) or datetime.now(UTC)  # this machine's clock may be wrong
    start = time.monotonic()
    restarts = {
        _get_pod_uid(pod): _count_restarts(pod) for pod in pods if _has_started_recently(pod, now, start - began + _ROUNDING)
    }
    # An overloaded kubelet reports the end of a container as late as it reported its start.
    seconds = min(seconds, STEADY + (start - began), STEADY * _MAX_STRETCH)
    while restarts:
        watched = time.monotonic() - start
        is_last = watched >= seconds
        for pod in pods:
            if _get_pod_uid(pod) in restarts:
                _check_pod(pod, restarts[_get_pod_uid(pod)], now + timedelta(seconds=watched), is_last=is_last)
        if is_last:
            return
        await asyncio.sleep(min(_POLL, STEADY))
        pods = await _list_pods(client, changed)


async def _list_pods(client: AsyncClient, changed: Collection[Object]) -> list[Object]:
    pods: list[Object] = []
    for item in changed:
        name, namespace = text(part(item, "metadata"), "name"), text(part(item, "metadata"), "namespace")
        if item.get("apiVersion") == "apps/v1" and item["kind"] in WORKLOADS:
            selected = await client.list("pods", namespace, labels=format_label_selector(item["spec"]["selector"]))
            pods += [pod for pod in selected if find_workload(pod) == (WORKLOADS[item["kind"]], namespace, name)]
        elif item.get("kind") == "Pod":
            pods += await client.list("pods", namespace, fields=f"metadata.name={name}")
    return [pod for pod in pods if not pod["metadata"].get("deletionTimestamp")]


def _get_pod_uid(pod: Object) -> str:
    return text(pod["metadata"], "uid")


def _count_restarts(pod: Object) -> dict[str, int]:
    return {status["name"]: number(status, "restartCount") for status in list_container_statuses(pod)}


def _has_started_recently(pod: Object, now: datetime, seconds: float) -> bool:
    """Tell whether the pod, or one of its containers, has started in the last seconds."""
    times = [part(part(status, "state"), "running").get("startedAt") for status in list_container_statuses(pod)]
    return any(measure_age(each, now) <= seconds for each in (pod["metadata"].get("creationTimestamp"), *times))


def _check_pod(pod: Object, restarts: Map, now: datetime, *, is_last: bool) -> None:
    """Raise KubernetesError if the pod has failed.

    A crash before the watch is ignored once the container has run longer than the run that crashed.
    """
    state = read_state(pod, now)
    for status in list_container_statuses(pod):
        ended = part(part(status, "state"), "terminated") or part(part(status, "lastState"), "terminated")
        is_restarted = number(status, "restartCount") > restarts.get(status["name"], 0)
        is_down = ended.get("exitCode") and "running" not in part(status, "state")
        may_crash_again = is_last and ended.get("exitCode") not in (0, 143) and not has_recovered(status, now)
        if is_restarted or is_down or may_crash_again:
            how = f"exit code {number(ended, 'exitCode')} ({text(ended, 'reason') or 'no reason given'})"
            raise _build_unhealthy_error(f"container {status['name']} of the new pod {format_object_key(pod)} ended with {how}")
    if is_sick(state.tone) and (is_last or part(pod, "status").get("phase") in ENDED):
        raise _build_unhealthy_error(f"the new pod {format_object_key(pod)} is {state.summary or state.words}")


def _build_unhealthy_error(summary: str) -> KubernetesError:
    return KubernetesError("assistant/not-healthy", summary, hint='sloth ask "what is wrong"')
