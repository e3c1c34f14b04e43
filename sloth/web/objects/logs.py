"""Reads the logs of a pod, or of all pods of a workload or Service, concurrently. Reading pauses while nobody consumes lines."""

from __future__ import annotations

import asyncio
import re
import time
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Collection
from contextlib import aclosing, suppress
from datetime import datetime
from itertools import dropwhile, takewhile
from typing import Annotated, NamedTuple

import msgspec

from sloth.errors import KubernetesError, SlothError, UsageError
from sloth.kube import ApiError
from sloth.kube.wire import SILENCE, Object, Request
from sloth.kube.workloads.log_lines import ALL, LineSplitter, LogLine, LogOptions, Source, containers
from sloth.kube.workloads.object_health import find_blocking_init_container
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import Map, part, parts
from sloth.web.objects.find_owned_pods import POD, get_group_kind, has_pods, list_application_pods, list_pods
from sloth.web.objects.resolve_requested_object import Target

MAX_OPEN_LOGS = 20  # each has a connection to the cluster
RESCAN = 2.0  # seconds between looks for new pods and restarted containers
QUIET = 60.0  # seconds after which a silent log is opened again: a connection that died in a laptop's sleep says nothing
_CHUNKS = 8  # that wait for the reader
_UNTIMED = "-"
# ECMA-48: control sequences, operating system commands such as links, and other escapes.
_ESCAPES = re.compile(r"\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[ -/]*[0-~])")
_COLOUR = re.compile(r"\x1b\[[0-9;:]*m")
_MAX_HELD = 100_000  # lines of one log that wait for the end of a time range
_Time = Annotated[datetime, msgspec.Meta(tz=True)]


class LogQuery(msgspec.Struct, kw_only=True):
    """The options for reading logs. `filter` keeps the lines that contain the text, ignoring case.

    `tail` and the times apply before the filter.
    """

    container: str = ""
    process: str = ""  # of the workload's application; `*` for all
    previous: bool = False
    follow: bool = False
    filter: str = ""
    tail: int | None = None
    since: int | None = None
    start: _Time | None = None
    end: _Time | None = None
    colours: bool = False


class Line(NamedTuple):
    """One log line. `source` is `pod/container`.

    A line without a `time` is a remark by sloth, such as why a log is unreadable.
    """

    source: str
    time: str
    text: str


class _ContainerRun(NamedTuple):
    pod: str
    uid: str
    container: str
    restarts: int
    awaited: bool


class LogReader:
    """Reads the logs of one target. Each reader can be used only once."""

    def __init__(self, target: Target, query: LogQuery) -> None:
        if query.start and not 1970 <= query.start.year < 9999:  # UTC has no room for the first and last hours
            raise UsageError("web/invalid-request", "`start` is out of range", hint="choose a time since 1970")
        self._target, self._query = target, query
        self._follow = query.follow and not query.previous and not query.end
        self._queue: asyncio.Queue[list[Line]] = asyncio.Queue(_CHUNKS)
        self._tasks: dict[_ContainerRun, asyncio.Task[None]] = {}
        self._failed: dict[_ContainerRun, SlothError] = {}
        self._cut: set[_ContainerRun] = set()
        self._last_times: dict[_ContainerRun, str] = {}
        self._restarts: dict[tuple[str, str], int] = {}  # by the pod's uid and the container
        self._more = self._follow  # whether there will be another scan
        self._remarks: list[Line] = []
        self._connections = asyncio.Semaphore(MAX_OPEN_LOGS)
        self.unread = 0  # logs that are not followed, for lack of connections
        self.several = False  # whether lines may come from more than one container

    async def read(self) -> AsyncGenerator[list[Line], None]:
        """Yield batches of lines; the first when the logs are open. Batches may be empty. Raises SlothError.

        Following goes on with new pods, restarted containers and cut connections, until the object is gone or the pod has ended.
        """
        item = await self._target.read()
        if not has_pods(item):
            raise KubernetesError("kube/no-pods", f"this {item['kind']} has no logs", hint="choose a pod or a workload")
        self.several = get_group_kind(item) != POD or self._query.container == ALL
        try:
            self._more = await self._open_new_logs(item)
            self._raise_if_all_failed()
            scanned = time.monotonic()
            yield self._take_pending_lines()
            while self._more or self._count_open_logs() or self._remarks or not self._queue.empty():
                batch = []
                with suppress(TimeoutError):
                    async with asyncio.timeout(RESCAN):
                        batch = await self._queue.get()
                if self._more and time.monotonic() - scanned >= RESCAN:
                    self._more, scanned = await self._rescan_pods(), time.monotonic()
                yield batch + self._take_pending_lines()
        finally:
            for task in self._tasks.values():
                task.cancel()

    def _take_pending_lines(self) -> list[Line]:
        lines, self._remarks = self._remarks, []
        while not self._queue.empty():
            lines += self._queue.get_nowait()
        return lines

    def _count_open_logs(self) -> int:
        return sum(not task.done() for task in self._tasks.values())

    def _raise_if_all_failed(self) -> None:
        """Raise the error if no log could be opened.

        When following, wait instead for containers that have not started, for which the kubelet responds with 400.
        """
        if self._failed and len(self._failed) == len(self._tasks):
            error = next(iter(self._failed.values()))
            if not (self._follow and isinstance(error, ApiError) and error.status == 400):
                raise error

    async def _rescan_pods(self) -> bool:
        try:
            return await self._open_new_logs(await self._target.read())
        except ApiError as error:
            if error.status != 404:
                raise
            return False

    async def _open_new_logs(self, item: Object) -> bool:
        """Open the logs that are not being read yet. Return whether more logs may appear."""
        if self._query.process:
            pods = await list_application_pods(self._target.client, item, self._query.process)
        else:
            pods = await list_pods(self._target.client, item, whole=not self._follow)
        pods.sort(key=_is_ready)  # if not all can be followed, the sick ones are
        runs = {run: running for pod in pods for run, running in self._list_container_runs(pod).items()}
        if not runs and not self._follow:
            raise KubernetesError("kube/no-pods", "no pod has such a log", hint="choose another container, or follow the log")
        self._mark_restarts(pods, runs)
        self._tasks = {run: task for run, task in self._tasks.items() if run in runs or not task.done()}
        self._failed = {run: error for run, error in self._failed.items() if run in self._tasks}
        self._last_times = {run: last for run, last in self._last_times.items() if run in self._tasks}
        self._cut &= self._tasks.keys()
        # Proxies and container runtimes also end the log of a running container, and without an error.
        wanted = [
            run
            for run, running in runs.items()
            if run not in self._tasks or (self._tasks[run].done() and (running or run in self._failed or run in self._cut))
        ]
        room = MAX_OPEN_LOGS - self._count_open_logs() if self._follow else len(wanted)
        if len(wanted) > room and not self.unread:
            self._remarks.append(Line("", "", f"only {MAX_OPEN_LOGS} of {len(runs)} logs are followed"))
        self.unread = len(wanted[room:])
        opened = {run: asyncio.Event() for run in wanted[:room]}
        for run in (each for each in opened if each.awaited and each not in self._tasks):
            self._remarks.append(Line(f"{run.pod}/{run.container}", "", f"the pod waits for the init container {run.container}"))
        self._tasks |= {run: asyncio.create_task(self._stream_log(run, event)) for run, event in opened.items()}
        for index, event in enumerate(opened.values()):
            if index >= MAX_OPEN_LOGS and len(self._failed) < index:  # the others get a connection only when lines are taken
                break
            await event.wait()
        ended = get_group_kind(item) == POD and part(item, "status").get("phase") in ("Succeeded", "Failed")
        return self._follow and not ended

    def _mark_restarts(self, pods: list[Object], runs: Collection[_ContainerRun]) -> None:
        """Add a remark for each container that has restarted since the last scan."""
        for run in runs:
            if run.restarts > self._restarts.get((run.uid, run.container), run.restarts):
                pod = next(each for each in pods if each["metadata"]["uid"] == run.uid)
                end = part(part(_map_container_statuses(pod)[run.container], "lastState"), "terminated")
                why = f" after exit code {end.get('exitCode')}" if end else ""
                why += f" ({end['reason']})" if end.get("reason", "Error") != "Error" else ""
                text = f"container {run.container} restarted{why}; this is restart {run.restarts}"
                self._remarks.append(Line(f"{run.pod}/{run.container}", "", text))
        self._restarts = {(run.uid, run.container): run.restarts for run in runs}

    def _list_container_runs(self, pod: Object) -> dict[_ContainerRun, bool]:
        """Map each container run to whether it is running. By default, an init container that blocks the pod is included."""
        states, meta = _map_container_statuses(pod), pod["metadata"]
        awaited = "" if self._query.container else find_blocking_init_container(pod)
        runs = {}
        for name in (each for each in (awaited, *containers(pod, self._query.container)) if each in containers(pod, ALL)):
            state = states.get(name, {})
            runs[_ContainerRun(meta["name"], meta["uid"], name, state.get("restartCount", 0), name == awaited)] = (
                "running" in part(state, "state")
            )
        return runs

    async def _stream_log(self, run: _ContainerRun, opened: asyncio.Event) -> None:
        query, client = self._query, self._target.client
        known = self._last_times.get(run, "")
        tail, since = (None, when(known)) if known else (None if query.end else query.tail, query.start or query.since)
        options = LogOptions(run.container, self._follow, query.previous, True, tail, since)
        pods, namespace = await client.resource("pods"), self._target.namespace
        path, words = pods.path(namespace, run.pod, "log"), pods.words("log of", namespace, run.pod)
        source = Source(run.pod, run.container, Request("GET", path, options.query(run.container), what=words))
        try:
            async with self._connections, client.open(source.request, QUIET if self._follow else SILENCE) as chunks:
                self._failed.pop(run, None)
                self._cut.discard(run)
                opened.set()
                async with aclosing(_read_lines(source, chunks, query)) as batches:
                    async for lines in batches:
                        await self._enqueue_lines(run, lines, known)
        except SlothError as failure:
            error = failure
            if query.previous and isinstance(failure, ApiError) and failure.status == 400:
                error = KubernetesError("kube/no-pods", "there is no previous run", hint="read the log of the current run")
            remark = Line(f"{run.pod}/{run.container}", "", error.detail or error.summary)
            if not opened.is_set():
                self._remarks += [] if run in self._failed else [remark]
                self._failed[run] = error
            elif self._more:
                self._cut.add(run)
            else:
                await self._queue.put([remark])
        finally:
            opened.set()

    async def _enqueue_lines(self, run: _ContainerRun, lines: list[Line], known: str) -> None:
        """Queue the new lines that match the filter.

        `known` is the time of the last line before the log was reopened, because a reopened log begins at a whole second.
        """
        wanted = self._query.filter.casefold()
        if known and self._last_times.get(run) == known:
            lines = list(dropwhile(lambda line: line.time <= known, lines))
        if last := next((line.time for line in reversed(lines) if line.time != _UNTIMED), ""):
            self._last_times[run] = last
        await self._queue.put([line for line in lines if not wanted or wanted in strip_terminal_codes(line.text).casefold()])


async def _read_lines(source: Source, chunks: AsyncIterator[bytes], query: LogQuery) -> AsyncGenerator[list[Line], None]:
    """Yield batches of lines up to the query's end time. The kubelet supports no end time, so the tail is then counted here."""
    splitter, end = LineSplitter(source), query.end
    held = deque[Line](maxlen=max(0, min(query.tail or 0, _MAX_HELD)))
    while True:
        chunk = await anext(chunks, None)
        read = list(map(_split_timestamp, splitter.end() if chunk is None else splitter.take(chunk)))
        lines = list(takewhile(lambda line: (when(line.time) or end) <= end, read)) if end else read
        if end and query.tail is not None:
            held += lines
        else:
            yield lines
        if chunk is None or len(lines) < len(read):
            break
    if end:
        yield list(held)


def _map_container_statuses(pod: Object) -> dict[str, Map]:
    kinds = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")
    return {each["name"]: each for kind in kinds for each in parts(part(pod, "status"), kind)}


def _is_ready(pod: Object) -> bool:
    return all(container.get("ready") for container in parts(part(pod, "status"), "containerStatuses"))


def strip_terminal_codes(text: str, *, colours: bool = False) -> str:
    """Remove the terminal control codes from a line. Text that a carriage return would overwrite gets a line of its own."""
    kept = _ESCAPES.sub(lambda found: found[0] if colours and _COLOUR.fullmatch(found[0]) else "", text)
    return kept.strip("\r").replace("\r", "\n")


def _split_timestamp(line: LogLine) -> Line:
    """Split the timestamp from a log line. The kubelet's own errors and the later parts of a very long line have no timestamp."""
    stamp, _, text = line.text.partition(" ")
    timed = stamp[:4].isdigit() and stamp[10:11] == "T" and len(stamp) < 40
    return Line(f"{line.pod}/{line.container}", stamp if timed else _UNTIMED, text if timed else line.text)
