"""Recommends resource requests and autoscalers that fit what containers really used."""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from statistics import median

from sloth.analytics.apply_limit_ranges_to_pods import LimitRanges
from sloth.analytics.node_and_pod_model import Pod, read_amounts
from sloth.analytics.parse_usage_history import ContainerDay
from sloth.kube.workloads.find_pod_workload import Key
from sloth.kube.workloads.pod_resources import list_long_running_containers
from sloth.kube.workloads.typed_view_base import Map, part, parts

MIN_DAYS, LAST_DAYS = 7, 28
MIB = 1 << 20
HEADROOM = 1.2
TARGET = 0.7  # of the CPU request, for an autoscaler
_MIN_REQUEST = {"cpu": 10, "memory": 16 * MIB}  # that is suggested
_MIN_CHANGE = {"cpu": 50, "memory": 32 * MIB}  # a smaller change is not worth a restart
_RANDOM = "[bcdfghjklmnpqrstvwxz2456789]"  # apimachinery, pkg/util/rand
_NAMES = {
    "deployments.apps": re.compile(rf"(.+)-{_RANDOM}{{4,10}}-{_RANDOM}{{5}}"),
    "statefulsets.apps": re.compile(r"(.+)-\d+"),
    "daemonsets.apps": re.compile(rf"(.+)-{_RANDOM}{{5}}"),
}


@dataclass(frozen=True, kw_only=True)
class Resize:
    """A recommended change of a request, in millicores or bytes. `limit` is set if the limit must change too."""

    container: str
    resource: str
    before: int
    after: int
    limit: int | None
    why: str


@dataclass(frozen=True, kw_only=True)
class Autoscaler:
    """A recommended autoscaler. `quiet` and `busy` are the cores that one pod uses on average and at the 95th percentile."""

    least: int
    most: int
    quiet: float
    busy: float


def group_usage_by_workload(
    days: Iterable[ContainerDay], workloads: Collection[Key], pods: Iterable[Pod], today: int
) -> dict[Key, list[ContainerDay]]:
    """Group the containers' daily usage by workload. Pods that no longer exist are assigned by their names."""
    known = {(each.namespace, each.name): each.workload for each in pods}
    found = defaultdict(list)
    for each in days:
        if (each.namespace, each.pod) not in known:
            named = (Key(kind, each.namespace, x[1]) for kind, form in _NAMES.items() if (x := form.fullmatch(each.pod)))
            known[each.namespace, each.pod] = next((key for key in named if key in workloads), Key("", "", ""))
        if today - LAST_DAYS <= each.day <= today + 1 and known[each.namespace, each.pod] in workloads:
            found[known[each.namespace, each.pod]].append(each)
    return found


def is_named_after(pod: str, workload: Key) -> bool:
    """Whether the controller of this workload could have given a pod this name."""
    if match := _NAMES[workload.kind].fullmatch(pod):
        return match[1] == workload.name
    # A generated name is cut to 58 characters before its 5 random ones (apiserver, pkg/storage/names).
    prefix = re.escape(f"{workload.name}-"[:58])
    return len(pod) == 63 and bool(re.fullmatch(f"{prefix}{_RANDOM}{{5,15}}", pod))


def count_full_days(days: Iterable[ContainerDay]) -> int:
    """Count the full days of usage. The first and the last day may have only one sample each."""
    return max(0, len({each.day for each in days}) - 1)


def recommend_requests(container: Map, days: Sequence[ContainerDay], pods: Sequence[Pod], ranges: LimitRanges) -> list[Resize]:
    """Recommend changes to a container's requests, or nothing if the history is too short.

    `container` comes from the workload's template, with defaults, and `pods` are the workload's current pods.
    """
    name, resources = container["name"], part(container, "resources")
    days = [each for each in days if each.container == name]
    if count_full_days(days) < MIN_DAYS:
        return []
    limits = read_amounts(part(resources, "limits"))
    requests = limits | read_amounts(part(resources, "requests"))  # the API server's default
    wanted = {
        "memory": _recommend_memory(days, requests.get("memory", 0), limits.get("memory", 0), _find_oom_kill_limit(name, pods))
    }
    if busy := [each.cpu_high for each in days if each.cpu_high is not None]:
        wanted["cpu"] = max(busy) * 1000, f"the 95th percentile of its busiest day is {max(busy) * 1000:.0f}m"
    found = []
    for resource, (amount, reason) in wanted.items():
        step, before, limit = _MIN_REQUEST[resource], requests.get(resource, 0), limits.get(resource, 0)
        after = max(1, math.ceil(round(amount / step, 6))) * step
        (least, most), unit = ranges.find_allowed_range(resource, limit), MIB if resource == "memory" else 1
        why = reason
        if not least <= after <= most:
            after = math.ceil(least / unit) * unit if after < least else int(most // unit) * unit
            why += f"; the namespace's LimitRange allows no {'less' if after - unit < least else 'more'}"
        after = min(after, limit) if limit and resource == "cpu" else after
        is_tight = resource == "memory" and 0 < limit < after
        if is_tight or not before or abs(after - before) >= max(_MIN_CHANGE[resource], before / 4):
            found.append(
                Resize(container=name, resource=resource, before=before, after=after, limit=after if is_tight else None, why=why)
            )
    return found


def _recommend_memory(days: Sequence[ContainerDay], request: int, limit: int, killed_at: int | None) -> tuple[float, str]:
    working_set = max(each.working_set for each in days)
    peak = max(working_set, *(each.peak for each in days))
    if killed_at is not None:
        least = max(killed_at, working_set) if killed_at else max(request, working_set)
        return max(least * HEADROOM, request), f"it was killed for lack of memory, at {least / MIB:.0f}Mi or more"
    if peak * HEADROOM <= request:
        return peak * HEADROOM, f"its highest peak is {peak / MIB:.0f}Mi"
    # Page cache fills whatever room there is and counts for the kernel's peak, so only the working set justifies more.
    if working_set * HEADROOM <= request:
        return request, ""
    used = min(peak, 2 * working_set)
    wanted = (
        used * HEADROOM
        if not limit or working_set * HEADROOM > limit
        else min(used * HEADROOM, limit // _MIN_REQUEST["memory"] * _MIN_REQUEST["memory"])
    )
    return wanted, f"its working set reached {working_set / MIB:.0f}Mi, its peak with page cache {peak / MIB:.0f}Mi"


def _find_oom_kill_limit(name: str, pods: Sequence[Pod]) -> int | None:
    """Return the highest memory limit at which the container was OOM-killed: 0 if it had no limit, None if it was not killed."""
    limits = [
        read_amounts(part(part(container, "resources"), "limits")).get("memory", 0)
        for pod in pods
        for status in (*parts(pod.status, "containerStatuses"), *parts(pod.status, "initContainerStatuses"))
        if status.get("name") == name
        and any(part(part(status, each), "terminated").get("reason") == "OOMKilled" for each in ("state", "lastState"))
        for container in list_long_running_containers(pod.spec)
        if container.get("name") == name
    ]
    return max(limits, default=None)


def recommend_autoscaler(spec: Map, replicas: int, days: Sequence[ContainerDay]) -> Autoscaler | None:
    """Recommend an autoscaler for several replicas whose daily peak load comes near their requests, or return None.

    A workload with one replica may be unable to share its load. Pass the `spec` of a real pod if possible, because an injected
    sidecar without a request keeps an autoscaler from working.
    """
    requests = [
        read_amounts(part(part(each, "resources"), "requests")).get("cpu", 0) for each in list_long_running_containers(spec)
    ]
    pods: dict[tuple[int, str], list[float]] = defaultdict(lambda: [0.0, 0.0])
    for each in {(x.day, x.pod, x.container): x for x in days if x.cpu_high is not None}.values():
        pods[each.day, each.pod][0] += each.cpu_mean or 0
        pods[each.day, each.pod][1] += each.cpu_high or 0
    if replicas < 2 or not pods or not all(requests) or count_full_days(days) < MIN_DAYS:
        return None
    quiet, busy = (median(each[at] for each in pods.values()) for at in (0, 1))
    each_pod = TARGET * sum(requests) / 1000
    if busy < max(2 * quiet, each_pod):
        return None
    least = min(replicas, max(2, math.ceil(replicas * quiet / each_pod)))
    return Autoscaler(least=least, most=math.ceil(replicas * busy * HEADROOM / each_pod), quiet=quiet, busy=busy)
