"""Builds the status summary with which an answer begins, such as `2 of 2 ready, no restarts`."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.pod_context_and_fix_builders import WORKLOADS, to_target
from sloth.assistant.diagnosis.workloads import list_pods_of
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import (
    ENDED,
    count_pods,
    is_node_ready,
    is_sick,
    list_container_statuses,
    read_state,
    summarize_state,
)
from sloth.kube.workloads.times import format_age, format_duration
from sloth.kube.workloads.typed_view_base import number, part
from sloth.model.text_formatting import pluralize


async def describe_subject(reader: Reader) -> str:
    """Describe the state of the question's subject. Return "" if the subject has no state."""
    if reader.surveyed:
        nodes = [item for item in reader.examined.values() if item["kind"] == "Node"]
        counts = [f"{sum(map(is_node_ready, nodes))} of {len(nodes)} nodes ready"] if nodes and not reader.asked else []
        all_pods = await reader.try_list("pods", reader.surveyed)
        return ", ".join(counts if all_pods is None else [*counts, _describe_ready_pods(all_pods)])
    item = reader.subject
    if item is None:
        return ""
    pods = await list_pods_of(reader, item)
    words = _describe_object(reader, item, pods)
    states = [read_state(pod, reader.now) for pod in filter_live_pods(pods)]
    words += sorted(state.words for state in states if is_sick(state.tone) and state.words != "Running")
    if any(map(list_container_statuses, pods)):
        words.append(_describe_restarts(reader, pods))
    return ", ".join(dict.fromkeys(filter(None, words)))


def _describe_object(reader: Reader, item: Object, pods: Sequence[Object]) -> list[str]:
    state, kind, status = read_state(item, reader.now), to_target(item).kind, part(item, "status")
    if kind in WORKLOADS:
        ready, wanted = count_pods(item)
        return [f"{ready} of {wanted} ready", "" if state.code == "ok" else state.words.lower()]
    if kind == "services" and pods:
        return [_describe_ready_pods(pods), state.words.lower()]
    if kind == "cronjobs.batch":
        success, active = status.get("lastSuccessfulTime"), len(status.get("active") or ())
        last = f"last success {format_age(success, reader.now)} ago" if success else "no success yet"
        return [last, f"{pluralize(active, 'Job')} running" if active else ""]
    if kind == "jobs.batch" and state.tone == "good" and status.get("startTime"):
        return [f"started {format_age(status['startTime'], reader.now)} ago, not finished"]
    return [state.words, state.summary if state.code == "pod-not-ready" else ""]


def filter_live_pods(pods: Sequence[Object]) -> list[Object]:
    return [pod for pod in pods if part(pod, "status").get("phase") not in ENDED and "deletionTimestamp" not in pod["metadata"]]


def _describe_ready_pods(pods: Sequence[Object]) -> str:
    live = filter_live_pods(pods)
    return f"{sum(summarize_state(pod)[0] == 'good' for pod in live)} of {len(live)} pods ready"


def _describe_restarts(reader: Reader, pods: Sequence[Object]) -> str:
    statuses = [status for pod in pods for status in list_container_statuses(pod)]
    count = sum(number(status, "restartCount") for status in statuses)
    if not count:
        return "no restarts"
    ends = [part(part(status, "lastState"), "terminated").get("finishedAt") for status in statuses]
    ages = [reader.measure_age(end) for end in ends if end]
    return pluralize(count, "restart") + (f" ({format_duration(min(ages))} ago)" if ages else "")
