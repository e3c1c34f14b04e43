"""Reads objects, events and logs for one diagnosis. Each item is read once, and only when a rule asks for it."""

from __future__ import annotations

import asyncio
import builtins
from collections import defaultdict
from collections.abc import Awaitable, Callable, Coroutine, Hashable, Iterable
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, TypeVar

from sloth.assistant.diagnosis import cpu_pressure
from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.classify_user_complaint import Complaint
from sloth.assistant.object_lookup import Target, find_builtin_resource
from sloth.assistant.probing.check_kubelet_reachable import KUBELET_CONNECTION_ERROR
from sloth.assistant.probing.in_container_network_probes import Socket, list_listening_sockets
from sloth.assistant.step_progress_and_timeouts import read_machines_with_timeout
from sloth.errors import ConnectError, KubernetesError, SlothError
from sloth.fleet.request_scope import Scope
from sloth.health.logs.parse_timestamped_log import LOST_LOG, DatedLine, parse_log
from sloth.kube import EVERYWHERE, ApiError, Resource
from sloth.kube.selectors_patches_and_pages import format_label_selector
from sloth.kube.wire import METADATA, Object, Request
from sloth.kube.workloads.filter_and_format_events import drop_resolved_failures, get_last_seen_time, sort_by_last_seen
from sloth.kube.workloads.object_relations import selects
from sloth.kube.workloads.times import measure_age, read_http_date
from sloth.kube.workloads.typed_view_base import Map, part
from sloth.model.severity import Severity

if TYPE_CHECKING:
    from sloth.health.applications.verdict import Verdict

T = TypeVar("T")
Objects = list[Object]
_API_SECONDS, _LOG_SECONDS, _LOG_BYTES, _PAGE = 10, 10, 1 << 20, 2000
LOG_LINES, _NAMESPACE_LINES, _CLUSTER_LINES, _MOST_PODS = 2000, 500, 100, 40


@dataclass(frozen=True)
class LogCount:
    """The request counts of a log at the Unix time `at`. `code`, `words` and `lines` describe the log's failure, if any."""

    at: float
    is_read: bool = True
    requests: int = 0
    failed: int = 0
    code: str = ""
    words: str = ""
    lines: tuple[DatedLine, ...] = ()


LogCounts = dict[tuple[str, str, int], LogCount]  # by the pod's uid, the container and its restarts


class Ages:
    """How many seconds ago each log line and event was last seen."""

    def __init__(self) -> None:
        self._seconds: dict[str, float] = {}

    def add(self, text: str, age: float | None) -> None:
        if age is not None and age < self._seconds.get(self._shorten(text), float("inf")):
            self._seconds[self._shorten(text)] = age

    def find(self, text: str) -> float | None:
        return self._seconds.get(self._shorten(text))

    def _shorten(self, text: str) -> str:
        """Keep both ends, as a quotation of a long text does."""
        return text.strip()[:100] + text.strip()[-100:]


class Reader:
    """Reads and caches cluster data for one diagnosis.

    Data that the user may not read is returned as None or empty, and its kind is noted in `unread`. Other failures raise
    SlothError.
    """

    def __init__(self, scope: Scope, complaint: str = "") -> None:
        self.scope, self.client, self.now = scope, scope.client, datetime.now(UTC)
        self.unread: set[str] = set()
        self.failed: dict[str, str] = {}  # unread kinds that the user may list, and why they failed
        self.notes: builtins.list[str] = []
        # Set when no one object is asked about: a namespace, or EVERYWHERE. Each kind is then listed once for all rules.
        self.surveyed = ""
        self.complaint = Complaint(complaint)
        self.asked: Target | None = None
        self.subject: Object | None = None  # the object that was asked about
        self.ages = Ages()
        self.has_caller = False  # the question names both ends of a call
        self.examined: dict[Target, Object] = {}
        self.checked: builtins.list[str] = []  # probes and reviews that have answered
        self.verdicts: builtins.list[Verdict] = []  # on the applications that the question is about
        self.gaps: builtins.list[str] = []  # checks that were due and failed
        self.trusted_ports: builtins.list[str] = []  # failed probes of ports about which there is no doubt
        self.limits: builtins.list[str] = []  # what is left out by design
        self.logs_read: set[tuple[str, str, str]] = set()
        self.counts: LogCounts = {}
        self.coverage = ""  # a sentence, if a survey has not counted in all logs
        self.silent_kubelets: set[str] = set()
        self._heard_kubelets: set[str] = set()
        self._chosen_pods: set[tuple[str, str]] = set()
        self._tasks: dict[Hashable, asyncio.Task[Any]] = {}

    @property
    def is_thorough(self) -> bool:
        """Whether to search for faults that Kubernetes does not detect. False in a routine check of the whole cluster."""
        return self.surveyed != EVERYWHERE or self.complaint.reports_trouble

    @property
    def log_lines(self) -> int:
        return {"": LOG_LINES, EVERYWHERE: _CLUSTER_LINES}.get(self.surveyed, _NAMESPACE_LINES)

    def concerns(self, target: Target) -> bool:
        """Return whether the target's logs and warnings count.

        Kubernetes' own pods always log some errors, so they count only if the user asks about them.
        """
        if target.namespace != "kube-system":
            return True
        return bool(
            self.asked and {"kube-system", "dns", "control-plane"} & {self.asked.namespace, self.asked.name, self.asked.kind}
        )

    def may_read_logs(self, pod: Map) -> bool:
        """Return whether the pod's logs may be read, and count the pod against the limit for one answer."""
        key = pod["metadata"]["namespace"], pod["metadata"]["name"]
        if key not in self._chosen_pods and len(self._chosen_pods) >= _MOST_PODS:
            self.gaps.append(f"the logs of more than {_MOST_PODS} pods: ask about a namespace or a workload")
            return False
        self._chosen_pods.add(key)
        return True

    async def attempt(self, what: str, work: Callable[[], Coroutine[Any, Any, T]], key: Hashable = None) -> T | None:
        """Run a check that may be refused or may fail, and record whether the check succeeded."""
        try:
            result = await self.once((what, key), work)
        except SlothError as error:
            self.gaps.append(f"{what} ({error.summary})")
            return None
        self.checked.append(what)
        return result

    async def list_sockets(self, pod: Map) -> builtins.list[Socket]:
        """Run the probe `ports` in a pod."""
        return await list_listening_sockets(self.client, pod)

    async def aclose(self) -> None:
        """Cancel the requests that are no longer awaited."""
        for task in self._tasks.values():
            task.cancel()
        await asyncio.gather(*self._tasks.values(), return_exceptions=True)

    async def once(self, key: Hashable, work: Callable[[], Coroutine[Any, Any, T]]) -> T:
        """Run `work` once, and share its result with all callers that use the same key."""
        if key not in self._tasks:
            self._tasks[key] = asyncio.create_task(work())
        result: T = await self._tasks[key]
        return result

    async def check_api(self) -> SlothError | None:
        """Return the error that makes the API unreadable, or None. From then on, ages are measured by the server's clock."""
        try:
            async with asyncio.timeout(2 * _API_SECONDS):  # also for the way through SSH
                answer = await self.client.with_timeout(_API_SECONDS).send(Request("GET", "/readyz", what="get /readyz"))
        except TimeoutError:
            return ConnectError("fleet/timeout", f"the API server timed out after {2 * _API_SECONDS} s", hint="sloth health")
        except (ConnectError, KubernetesError) as error:
            return error
        except SlothError as error:
            if not self.scope.reaches_nodes:
                raise
            return error  # no way to the API without a running node
        self.now = read_http_date(answer.headers.get("date", "")) or self.now
        if answer.status < 500:
            return None
        try:  # a busy server fails a check now and then, and answers all the same
            await self.client.with_timeout(_API_SECONDS).get("namespaces", "default")
        except SlothError as error:
            if not isinstance(error, ApiError) or error.status >= 500:
                failed = "; ".join(line for line in answer.body.decode(errors="replace").splitlines() if line.startswith("[-]"))
                return KubernetesError("kubernetes/not-ready", "the API server is not ready", detail=failed, hint="sloth health")
        return None

    def note_failure(self, kind: str, why: str) -> None:
        """Note a kind that the server could not list."""
        self.unread.add(kind)
        self.failed[kind] = why
        self.notes.append(f"{kind} could not be listed: {why}")

    def measure_age(self, time: object) -> float:
        """Return the seconds since `time`, or infinity if `time` is not a timestamp."""
        return measure_age(time, self.now)

    async def try_list(self, kind: str, namespace: str = EVERYWHERE, selector: Map | None = None) -> Objects | None:
        """List the objects of a kind, or return None if they cannot be read. `selector` is a LabelSelector."""
        found = await self._list(kind, namespace, selector)
        if found is None:
            self.unread.add(kind.partition(".")[0])
        return found

    async def list(self, kind: str, namespace: str = EVERYWHERE, selector: Map | None = None) -> Objects:
        """List the objects of a kind, or return an empty list if the objects cannot be read.

        Use this method only in rules that conclude nothing from a missing object.
        """
        return [*(await self.try_list(kind, namespace, selector) or ())]

    async def list_names(self, kind: str, namespace: str = EVERYWHERE, fields: str = "") -> builtins.list[str] | None:
        found = await self.list_metadata(kind, namespace, fields)
        return None if found is None else [each["metadata"]["name"] for each in found]

    async def list_metadata(self, kind: str, namespace: str, fields: str = "") -> Objects | None:
        found = await self.once(
            ("names", kind, namespace, fields), lambda: self._read(kind, namespace, accept=METADATA, fields=fields)
        )
        if found is None:
            self.unread.add(kind.partition(".")[0])
        return found

    async def find_namespaces(self, kind: str, name: str) -> builtins.list[str]:
        """Return the namespaces that have an object of this name, or none if the user may not list all namespaces."""
        fields = f"metadata.name={name}"
        found = await self.once(("places", kind, name), lambda: self._read(kind, EVERYWHERE, accept=METADATA, fields=fields))
        return sorted(filter(None, (each["metadata"].get("namespace") for each in found or ())))

    async def get(self, kind: str, namespace: str, name: str) -> Object | None:
        """Return the object, or None if it is not found or may not be read."""

        async def read() -> Object | None:
            try:
                return await self.client.get(await self._find(kind), name, namespace or None)
            except ApiError as error:
                if error.status not in (403, 404):
                    raise
                self.unread.update([kind.partition(".")[0]] if error.status == 403 else [])
                return None

        return await self.once(("get", kind, namespace, name), read) if name else None

    async def list_events(self, item: Map) -> Objects:
        """Return the object's events, newest first.

        Omits the events of an earlier object of the same name, and failures that have been resolved.
        """
        fields = f"involvedObject.uid={item['metadata'].get('uid')}"
        found = await self.once(fields, lambda: self._read("events", item["metadata"]["namespace"], fields=fields))
        if found is None:
            self.unread.add("events")
        for event in found or ():
            self.ages.add(event.get("message") or "", self.measure_age(get_last_seen_time(event)))
        return drop_resolved_failures(sort_by_last_seen(found or ())[::-1])

    async def list_warnings(self, namespace: str) -> Objects:
        """Return the Warning events of a namespace, oldest first."""
        found = await self.once(("warnings", namespace), lambda: self._read("events", namespace, fields="type=Warning"))
        if found is None:
            self.unread.add("events")
        return sort_by_last_seen(found or ())

    async def read_log(self, pod: Map, container: str, *, previous: bool = False) -> builtins.list[str]:
        """Return the last lines of a container's log, or an empty list if the node does not respond."""
        return [line.text for line in await self.read_dated_log(pod, container, previous=previous)]

    async def read_dated_log(self, pod: Map, container: str, *, previous: bool = False) -> builtins.list[DatedLine]:
        return await self.read_tail(pod, container, self.log_lines, previous=previous)

    async def read_tail(self, pod: Map, container: str, count: int, *, previous: bool = False) -> builtins.list[DatedLine]:
        """Read the last `count` lines, or fewer if they are long."""
        name, namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
        node = part(pod, "spec").get("nodeName", "")

        async def read(tail: int) -> builtins.list[DatedLine]:
            if self.surveyed and node in self.silent_kubelets - self._heard_kubelets:  # each try would wait as long
                return []
            lines = self.client.with_timeout(2 * _LOG_SECONDS).logs(
                name, namespace, container=container, previous=previous, timestamps=True, tail=tail, limit=_LOG_BYTES
            )
            try:
                async with asyncio.timeout(_LOG_SECONDS):
                    texts = [line.text async for line in lines]
            except TimeoutError:
                self._note_unread_log(pod, None)
            except SlothError as error:
                if not (previous and isinstance(error, ApiError) and error.status == 400):  # there was no earlier run
                    self._note_unread_log(pod, error)
            else:
                self._heard_kubelets.add(node)
                self.logs_read.add((namespace, name, container))
                is_cut = len("\n".join(texts).encode()) > 0.95 * _LOG_BYTES  # then the newest lines are missing
                if is_cut and tail == count and len(texts) > _CLUSTER_LINES:
                    return await read(len(texts) // 3)
                if is_cut:
                    self.gaps.append(f"the end of the log of {namespace}/{name}, whose lines are very long")
                return await self._parse_dated_lines(texts, f"{namespace}/{name}", previous=previous)
            return []

        return await self.once(("log", namespace, name, container, previous, count), lambda: read(count))

    async def _parse_dated_lines(self, texts: builtins.list[str], label: str, *, previous: bool) -> builtins.list[DatedLine]:
        log = await asyncio.to_thread(parse_log, texts, self.now)
        if not log and not previous and any(LOST_LOG in line for line in texts):
            self.gaps.append(f"the log of {label}, which its node no longer has")
        for line in log:
            self.ages.add(*line)
        return log

    def _note_unread_log(self, pod: Map, error: SlothError | None) -> None:
        """Record why a pod's log could not be read. `error` is None after a timeout."""
        node = part(pod, "spec").get("nodeName", "")
        if error is None or KUBELET_CONNECTION_ERROR.search(f"{error.summary} {error.detail}"):
            self.silent_kubelets.add(node)
            self.gaps.append(f"logs on node {node}, whose kubelet does not respond")
        elif isinstance(error, ApiError) and error.status == 403:
            self.unread.add("logs")
        else:
            self.gaps.append(f"some logs on node {node}, which the API server did not give")

    async def read_machines(self, node: str = "", *, api: bool = True) -> builtins.list[Cause]:
        """Return the causes found on the machines over SSH, if the user has access.

        `node` is a node's name, `control-plane`, or empty for all nodes. `api` says whether the API server responds.
        """
        if not self.scope.reaches_nodes:
            self.limits.append("disks, mesh, etcd, certificates and clocks: sloth has no access to these machines")
            return []

        def read() -> tuple[builtins.list[Cause], builtins.list[str], builtins.list[Verdict]]:
            from sloth.assistant.diagnosis.diagnose_machines_over_ssh import (
                diagnose_machines,
            )  # slow to import, and most questions do without

            return diagnose_machines(self.scope.options, api=api)

        try:
            causes, servers, verdicts = await self.once("machines", lambda: read_machines_with_timeout(read))
        except SlothError as error:
            self.gaps.append(f"the machines ({error.summary}): `sloth health` checks disks, mesh, etcd, certificates and clocks")
            return []
        self.checked.append("the machines")
        if self.surveyed == EVERYWHERE:
            self.verdicts = verdicts
        self.gaps += [f"{each.subject} ({each.summary})" for each in causes if each.severity == Severity.UNKNOWN]
        if self.complaint.is_about_speed:
            causes = [replace(each, weight="suspicion") if each.code == cpu_pressure.CODE else each for each in causes]
        wanted = {f"Node {name}" for name in (servers if node == "control-plane" else [node])}
        wanted |= {each.subject for each in causes if node == "control-plane" and each.subject.startswith("etcd")}
        return [each for each in causes if not node or wanted & {each.subject, *each.affects}]

    async def read_verdicts(self) -> builtins.list[Verdict]:
        """Return the verdict of `sloth health` on each application, if the user may run that command."""

        def read() -> builtins.list[Verdict]:
            from sloth.assistant.diagnosis.diagnose_machines_over_ssh import read_verdicts  # slow to import

            return read_verdicts(self.scope.options)

        try:
            if self.scope.reaches_nodes:
                return await self.once("verdicts", lambda: read_machines_with_timeout(read))
            if self.scope.read_shared_verdicts and (shared := await self.scope.read_shared_verdicts()) is not None:
                return shared
            self.notes.append("No request was sent to the application: that needs the cluster's state.")
        except SlothError as error:
            self.gaps.append(f"the application ({error.summary})")
        return []

    async def _find(self, kind: str) -> Resource:
        return find_builtin_resource(kind) or await self.client.resource(kind)

    async def _list(self, kind: str, namespace: str, selector: Map | None) -> Objects | None:
        if self.surveyed in (EVERYWHERE, namespace) and (
            index := await self.once(("all", kind, self.surveyed), lambda: self._index(kind))
        ):
            label = next(iter(part(selector or {}, "matchLabels").items()), None)
            items = index.get((namespace, label), [])
            return items if selector is None else [x for x in items if selects(dict(selector), get_labels(x))]
        labels = format_label_selector(dict(selector)) if selector else ""
        return await self.once(("some", kind, namespace, labels), lambda: self._read(kind, namespace, labels=labels))

    async def _index(self, kind: str) -> dict[tuple[str, tuple[str, str] | None], Objects] | None:
        """List all objects of a kind, and index them by namespace and by each label."""
        items = await self._read(kind, self.surveyed)
        if items is None:
            return None
        index: dict[tuple[str, tuple[str, str] | None], Objects] = defaultdict(builtins.list, {(EVERYWHERE, None): items})
        for item in items:
            for label in (None, *get_labels(item).items()):
                index[item["metadata"].get("namespace", ""), label].append(item)
        return index

    async def _read(self, kind: str, namespace: str, **options: Any) -> Objects | None:
        try:
            pages = self.client.pages(await self._find(kind), namespace, limit=_PAGE, **options)
            return [item async for page in pages for item in page.items]
        except ApiError as error:
            if error.status >= 500:  # such as a kind whose conversion webhook is down
                self.note_failure(kind, error.detail or error.summary)
            elif error.status not in (403, 404):
                raise
            return [] if error.status == 404 else None


def get_labels(item: Map) -> dict[str, str]:
    return dict(part(part(item, "metadata"), "labels"))


async def gather_lists(work: Iterable[Awaitable[list[T]]]) -> list[T]:
    """Await all tasks concurrently, and concatenate the lists that they return."""
    return [each for some in await asyncio.gather(*work) for each in some]
