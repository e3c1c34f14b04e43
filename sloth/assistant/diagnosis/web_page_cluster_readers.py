"""Readers for web pages, which run diagnoses repeatedly without a user's question. These readers open no SSH connection."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Hashable
from typing import Any, TypeVar

from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.cluster_reader import LogCounts, Objects, Reader, get_labels
from sloth.assistant.diagnosis.pod_context_and_fix_builders import WORKLOADS
from sloth.assistant.object_lookup import Target
from sloth.errors import SlothError
from sloth.fleet.list_permitted_objects import list_if_permitted
from sloth.fleet.request_scope import Scope
from sloth.health.applications.verdict import Verdict
from sloth.health.logs.parse_timestamped_log import DatedLine
from sloth.kube.wire import Object, dumps
from sloth.kube.workloads.object_health import summarize_state
from sloth.kube.workloads.typed_view_base import Map, part

T = TypeVar("T")
EXACT_PODS = 2000  # of further pods, one stands for those that are alike
SINGLE_READS = 100  # further owners and events come from one list for each kind
_OWNERS = (*WORKLOADS, "replicasets.apps", "jobs.batch", "cronjobs.batch")


class PassiveReader(Reader):
    """Reads only objects, events and logs. In the diagnosis of a single object, also reads the listening ports."""

    def __init__(self, scope: Scope) -> None:
        super().__init__(scope, "health")  # who opens a page reports no trouble

    async def check_api(self) -> SlothError | None:
        """Raise the error of an API outage instead of returning it, because pages report outages themselves."""
        if outage := await super().check_api():
            raise outage
        return None

    async def attempt(self, what: str, work: Callable[[], Coroutine[Any, Any, T]], key: Hashable = None) -> T | None:
        self.limits.append(what)
        return None

    async def read_machines(self, node: str = "", *, api: bool = True) -> list[Cause]:
        return []

    async def read_verdicts(self) -> list[Verdict]:
        return []


class SurveyReader(PassiveReader):
    """Reads a whole cluster or namespace, without one request for each of many unhealthy workloads."""

    def __init__(self, scope: Scope, counts: LogCounts | None = None) -> None:
        """Create a reader. `counts` are the log counts from this user's last survey of the same cluster or namespace.

        The reader updates `counts`, so that successive surveys rotate through the logs.
        """
        super().__init__(scope)
        self.counts = {} if counts is None else counts
        self._single_reads: set[Hashable] = set()

    @property
    def is_thorough(self) -> bool:
        return False

    def concerns(self, target: Target) -> bool:
        """Return False, so that no logs or warnings are read unless a rule asks for them."""
        return False

    async def get(self, kind: str, namespace: str, name: str) -> Object | None:
        if kind not in _OWNERS or self._allow_single_read((kind, namespace, name)):
            return await super().get(kind, namespace, name)
        return next((item for item in await self.list(kind, namespace) if item["metadata"]["name"] == name), None)

    async def list_events(self, item: Map) -> Objects:
        uid = item["metadata"].get("uid")
        if self._allow_single_read(uid):
            return await super().list_events(item)
        return (await self.once("warnings by uid", self._index_warnings)).get(uid, [])

    async def read_dated_log(self, pod: Map, container: str, *, previous: bool = False) -> list[DatedLine]:
        return await super().read_dated_log(pod, container, previous=previous) if self.may_read_logs(pod) else []

    def _allow_single_read(self, key: Hashable) -> bool:
        if len(self._single_reads) < SINGLE_READS:
            self._single_reads.add(key)
        return key in self._single_reads

    async def _index_warnings(self) -> dict[object, Objects]:
        index: dict[object, Objects] = {}
        for event in reversed(await self.list_warnings(self.surveyed)):
            index.setdefault(part(event, "involvedObject").get("uid"), []).append(event)
        return index

    async def _read(self, kind: str, namespace: str, **options: Any) -> Objects | None:
        if kind != "pods" or options:
            return await super()._read(kind, namespace, **options)
        pods: Objects = []
        seen: set[Hashable] = set()
        shared: dict[bytes, Any] = {}
        refused: list[str] = []
        async for pod in list_if_permitted(self.client, kind, namespace, refused):
            pod["metadata"].pop("managedFields", None)
            likeness = pod["metadata"]["namespace"], frozenset(get_labels(pod).items()), summarize_state(pod, self.now)
            if len(pods) < EXACT_PODS or likeness not in seen:
                pods.append(_deduplicate_spec_parts(pod, shared))
            seen.add(likeness)
        return None if refused else pods


def _deduplicate_spec_parts(pod: Object, shared: dict[bytes, Any]) -> Object:
    """Save memory by storing equal lists of variables, volumes and so on once for all pods. Replicas differ in few of them."""
    spec = pod.get("spec") or {}
    for holder in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ()), spec):
        for key, value in holder.items():
            if isinstance(value, list | dict) and key not in ("containers", "initContainers"):
                holder[key] = shared.setdefault(dumps(value), value)
    return pod
