"""Gathers the evidence that every answer has, whatever the rules conclude: error lines, warnings, and the last change."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal

from sloth.assistant.diagnosis.cause import create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader, gather_lists
from sloth.assistant.diagnosis.find_faults_in_running_pods import (
    choose_pods_for_logs,
    is_terminating_or_failed,
    list_started_containers,
)
from sloth.assistant.diagnosis.last_change import LastChange, describe_last_change, find_last_write
from sloth.assistant.diagnosis.log_noise import classify_log, is_recurring_event, read_latest_log
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case, find_owner, get_pod_template, to_target
from sloth.assistant.diagnosis.read_container_variables import list_config_sources
from sloth.assistant.diagnosis.select_relevant_events import count_event
from sloth.assistant.diagnosis.symptoms import find_by_name, list_containers
from sloth.assistant.diagnosis.workloads import KINDS_WITH_PODS, list_pods_of
from sloth.health.logs.error_lines import group_errors
from sloth.health.logs.parse_timestamped_log import DatedLine
from sloth.kube import EVERYWHERE
from sloth.kube.wire import Object
from sloth.kube.workloads.filter_and_format_events import get_last_seen_time
from sloth.kube.workloads.object_health import is_sick, summarize_state
from sloth.kube.workloads.status_conventions import list_maps
from sloth.kube.workloads.typed_view_base import part, text

Standing = Literal["current", "over", "harmless"]
_LAST_LINES = 4
_LATELY = 3600  # seconds
_RECENT = 300  # seconds before the newest line of a workload's logs


@dataclass(frozen=True)
class CountedMessage:
    """A log line or a warning, and how often it was seen."""

    subject: str
    text: str
    count: int
    age: float | None = None  # seconds since it was last seen
    standing: Standing = "current"


@dataclass(frozen=True)
class Facts:
    """The evidence that every diagnosis shows. The most relevant errors and warnings come first."""

    errors: Sequence[CountedMessage] = ()
    warnings: Sequence[CountedMessage] = ()
    last_change: LastChange | None = None
    last_lines: Sequence[str] = ()
    frequent_line: CountedMessage | None = None


async def gather_facts(reader: Reader) -> Facts:
    """Gather the errors, warnings and last change of all objects that the diagnosis has examined."""
    items = [item for target, item in reader.examined.items() if reader.concerns(target)]
    workloads = [item for item in items if to_target(item).kind in KINDS_WITH_PODS]
    workloads.sort(key=lambda item: item is not reader.subject)
    errors, warnings, change = await asyncio.gather(
        _gather_errors(reader, workloads), _gather_warnings(reader, items, workloads), _find_last_change(reader, items, workloads)
    )
    if reader.surveyed or not workloads:
        return Facts(errors, warnings, change)
    last_lines = await _read_last_lines(reader, workloads[0])
    return Facts(errors, warnings, change, last_lines, await _find_frequent_line(reader, workloads[0]))


async def _find_frequent_line(reader: Reader, item: Object) -> CountedMessage | None:
    """Find the most repeated recent log line, or else the newest line.

    Only a person can recognize a failure in unknown wording.
    """
    logs: dict[str, list[DatedLine]] = defaultdict(list)
    for case in await _list_container_cases(reader, [item]):
        logs[_format_container_label(case)] += [line for line in (await classify_log(case)).current if line.text.strip()]
    newest = min((line.age or 0 for log in logs.values() for line in log), default=0)
    found = []
    for subject, log in logs.items():
        found += _count_lines(subject, [line for line in log if (line.age or 0) <= newest + _RECENT], "current")
    # The kubelet's own requests would outnumber what the program has to say.
    best = max(found, key=lambda each: ("kube-probe/" not in each.text, each.count, -(each.age or 0)), default=None)
    return _quote_line(best) if best else None


async def _list_container_cases(reader: Reader, workloads: Sequence[Object]) -> list[Case]:
    """List the containers whose logs are read."""
    pods = {to_target(pod): pod for item in workloads for pod in await choose_pods_for_logs(reader, item)}
    return [
        Case(reader, await find_owner(reader, pod), pod, name=each["name"])
        for pod in pods.values()
        for each in list_started_containers(pod)
    ]


def _format_container_label(case: Case) -> str:
    return f"{to_target(case.owner)}, container {case.name}"


def _count_lines(subject: str, lines: Sequence[DatedLine], standing: Standing) -> list[CountedMessage]:
    """Group similar log lines and count them, the most frequent first. The lines are not masked yet."""
    ordered = sorted(lines, key=lambda line: -(line.age or 0))
    ages = dict(ordered)
    groups = group_errors([line.text for line in ordered], wanted=bool)
    return [CountedMessage(subject, group.line, group.count, ages[group.line], standing) for group in groups]


def _quote_line(line: CountedMessage) -> CountedMessage:
    return replace(line, text=create_evidence("log", line.text)[0].text)


async def _read_last_lines(reader: Reader, item: Object) -> list[str]:
    """Return the last log lines of a workload, because a waiting program may log the reason without reporting an error."""
    for pod in await choose_pods_for_logs(reader, item):
        status = (
            find_by_name(list_started_containers(pod), pod["spec"]["containers"][0]["name"]) or list_started_containers(pod)[-1]
        )
        log = await read_latest_log(reader, pod, status)
        return [each.text for each in create_evidence("log", *dict.fromkeys(line.text for line in reversed(log[-_LAST_LINES:])))][
            ::-1
        ]
    return []


async def _gather_errors(reader: Reader, workloads: Sequence[Object]) -> list[CountedMessage]:
    cases = await _list_container_cases(reader, workloads)
    lines: dict[tuple[str, Standing], list[DatedLine]] = defaultdict(list)
    for case, log in zip(cases, await asyncio.gather(*map(classify_log, cases)), strict=True):
        subject = _format_container_label(case)
        lines[subject, "current"] += [line for line in log.current if line.text in log.errors]
        lines[subject, "over"] += [line for line in log.past if line.text in log.errors]
        lines[subject, "harmless"] += [line for line in log.harmless if line.text in log.errors]
    ranked: list[tuple[int, CountedMessage]] = []
    for (subject, standing), some in lines.items():
        ranked += enumerate(map(_quote_line, _count_lines(subject, some, standing)))
    # The first group of each container comes before any second one, so that a noisy program hides no other.
    ranked.sort(key=lambda pair: (pair[1].standing != "current", pair[0], -pair[1].count, pair[1].subject))
    return [each for _, each in ranked]


async def _gather_warnings(reader: Reader, items: Sequence[Object], workloads: Sequence[Object]) -> list[CountedMessage]:
    """Gather the objects' recent warning events. The warnings of a workload's pods and ReplicaSets count for the workload."""
    subjects = {_get_object_key(item): (str(to_target(item)), item) for item in items}
    for item in workloads:
        subjects |= {_get_object_key(pod): (str(to_target(item)), pod) for pod in await list_pods_of(reader, item)}
    # Events of objects without a namespace are kept in `default`.
    namespaces = {EVERYWHERE} if reader.surveyed == EVERYWHERE else {namespace or "default" for _, namespace, _ in subjects}
    found: dict[tuple[str, str, Standing], CountedMessage] = {}
    for event in await gather_lists(map(reader.list_warnings, sorted(namespaces))):
        kind, namespace, name = (text(part(event, "involvedObject"), key) for key in ("kind", "namespace", "name"))
        subject = subjects.get((kind, namespace, name))
        if not subject and kind == "ReplicaSet":  # its name is that of its Deployment and a hash
            subject = subjects.get(("Deployment", namespace, name.rpartition("-")[0]))
        age = reader.measure_age(get_last_seen_time(event))
        if subject and age < _LATELY:
            label, item = subject
            standing: Standing = "current" if _is_current_warning(reader, event, item) else "over"
            key = label, text(event, "reason"), standing
            count = count_event(event) + (found[key].count if key in found else 0)
            found[key] = CountedMessage(
                label, create_evidence("event", f"{key[1]}: {text(event, 'message')}")[0].text, count, age, standing
            )
    return sorted(found.values(), key=lambda each: (each.standing != "current", -each.count))


def _is_current_warning(reader: Reader, event: Object, item: Object) -> bool:
    """Return whether the warning's object is unhealthy, or the warning has recurred since the object recovered."""
    if item["kind"] == "Pod" and is_terminating_or_failed(item):
        return False
    if is_sick(summarize_state(item, reader.now)[0]):
        return True
    if event.get("reason") == "Unhealthy":  # the rule for probes that fail at times has judged it
        return False
    changes = [reader.measure_age(each.get("lastTransitionTime")) for each in list_maps(part(item, "status"), "conditions")]
    has_got_well = part(item, "status").get("phase") == "Bound" and event.get("reason") == "ProvisioningFailed"
    return (
        not has_got_well
        and is_recurring_event(reader, event)
        and reader.measure_age(get_last_seen_time(event)) < min(changes, default=_LATELY)
    )


def _get_object_key(item: Object) -> tuple[str, str, str]:
    return item["kind"], text(item["metadata"], "namespace"), item["metadata"]["name"]


async def _find_last_change(reader: Reader, items: Sequence[Object], workloads: Sequence[Object]) -> LastChange | None:
    settings = [] if reader.surveyed else await gather_lists(_list_configuration(reader, item) for item in workloads)
    newest = max((*items, *settings), key=lambda item: find_last_write(item).at, default=None)
    return await describe_last_change(reader, newest) if newest and find_last_write(newest).at else None


async def _list_configuration(reader: Reader, item: Object) -> list[Object]:
    """Return the metadata of a workload's ConfigMaps and Secrets."""
    template, found = get_pod_template(item), []
    for container in list_containers(part(template, "spec")):
        case = Case(reader, item, template, name=container["name"])
        for kind, reference, _ in list_config_sources(case):
            listed = await reader.list_metadata(f"{kind.lower()}s", case.namespace, f"metadata.name={reference['name']}")
            found += [{**each, "apiVersion": "v1", "kind": kind} for each in listed or ()]
    return found
