"""An informer that stores table rows. `sloth.kube.AsyncInformer` stores whole objects, which for pods are 100 times as large."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, aclosing, suppress
from datetime import UTC, datetime
from itertools import islice
from typing import Any

from sloth.errors import SlothError
from sloth.kube import ApiError, AsyncClient, Resource
from sloth.kube.selectors_patches_and_pages import PAGE, Select, parse_list_page
from sloth.kube.watch import Watch
from sloth.kube.wire import Object, Request, loads, ok
from sloth.kube.workloads.find_pod_workload import WORKLOADS, find_workload, format_key
from sloth.kube.workloads.object_health import RESTARTING, summarize_state
from sloth.web import short_watches
from sloth.web.failures import Refusal, serialize_error
from sloth.web.tables.convert_objects_to_rows import Column, Layout, Row, is_restarting, mark_restarting

MAX_ROWS = 200_000
FRAME_ROWS = 5000
POLL = 10.0  # seconds between lists of a kind that cannot be watched
_MOST_PAUSES = 5
_REST = 20  # times as long as judging the pods took, until the next time
_LONGEST_REST = 60  # seconds; below `watched.LINGER`, or their watch would end in between
_CRASHING = (RESTARTING, "CrashLoopBackOff")  # the latter may be ready before they are judged again
MAX_REFUSALS_AFTER_OUTAGE = 6
FollowLists = Callable[[AsyncClient], AsyncClient]  # returns a copy whose lists follow watches


class RowInformer:
    """The rows of one kind in one namespace, as one user sees them."""

    def __init__(
        self,
        open_client: Callable[[], AbstractAsyncContextManager[AsyncClient]],
        resource: Resource,
        namespace: str,
        select: Select,
        follow: FollowLists,
    ) -> None:
        self._open_client, self._resource, self._namespace = open_client, resource, namespace
        self._version, self._failures = "", 0
        self._select, self._follow = select, follow
        self._refusals = 0
        self._restarting_pods: dict[str, Object] = {}
        self._unmarked: dict[str, Row | None] = {}  # the own rows of workloads with a restarting pod
        self.layout = Layout(resource)
        self.rows: dict[str, Row] = {}
        self.readers: set[Reader] = set()
        self.loading, self.polled = True, False
        self.lost: SlothError | None = None  # while the rows may be out of date
        self.failure: Exception | None = None  # what ended it

    async def run(self) -> None:
        """Keep the rows current, until a failure occurs that waiting cannot fix."""
        crashes = asyncio.create_task(self._refresh_crash_states())
        try:
            while True:
                await self._list_and_watch()
        except Exception as error:
            self.failure = error
            self.rows.clear()
            self._wake_readers()
        finally:
            crashes.cancel()

    async def _refresh_crash_states(self) -> None:
        """Periodically refresh the state of pods that are between two crashes.

        No event ends that state, and a workload's status does not show it.
        """
        while True:
            began = time.monotonic()
            for pod in list(self._restarting_pods.values()):
                self._store(pod)
            if self._resource.full_name in WORKLOADS.values():
                await self._mark_crashing_workloads()
            await asyncio.sleep(min(max(POLL, _REST * (time.monotonic() - began)), _LONGEST_REST))

    async def _mark_crashing_workloads(self) -> None:
        owners = set()
        with suppress(SlothError):  # who cannot list pods sees the workloads' own states
            async with self._open_client() as client:
                now = datetime.now(UTC)
                pods = self._follow(client).each("pods", self._namespace)
                owners = {find_workload(pod) async for pod in pods if summarize_state(pod, now)[1] in _CRASHING}
        keys = {format_key(owner) for owner in owners if owner.kind == self._resource.full_name}
        own_rows = {key: self.rows.get(key) for key in keys} | self._unmarked
        self._unmarked = dict.fromkeys(keys)
        for key, row in own_rows.items():
            self._set_row(key, row)

    async def _list_and_watch(self) -> None:
        try:
            async with self._open_client() as client:
                if not self._version:
                    await self._list(client)
                if self._version and await self._apply_watch_events(client):
                    return
            self._version = ""
            if self.polled:
                await asyncio.sleep(POLL)
            self.polled = True  # the first time, list at once: it may be forbidden, too
        except SlothError as error:
            self._version = ""  # a cluster that was away may come back from a backup
            status = error.status if isinstance(error, ApiError) else 0
            if status == 403 and self.lost and self._refusals < MAX_REFUSALS_AFTER_OUTAGE:
                self._refusals += 1  # a starting API server refuses everybody until it has read its roles
            elif status != 410:
                if not short_watches.is_temporary_error(error):
                    raise
                self.lost = error
                self._refusals = 0
                self._wake_readers()
            self._failures += 1
            await asyncio.sleep(short_watches.RETRY_SECONDS * min(self._failures, _MOST_PAUSES))

    async def _list(self, client: AsyncClient) -> None:
        layout, token, seen = self.layout, "", set[str]()
        while True:
            request = Request("GET", self._resource.path(self._namespace), (*self._select.query(PAGE, token), *layout.query))
            async with short_watches.limit_time(short_watches.LIST_TIMEOUT):
                answer = await client.send(request.with_headers({"Accept": layout.accept}))
            page = parse_list_page(loads(ok(answer, request).body, layout.decoder))
            for document in [page.document] if "rows" in page.document else page.items:
                seen.update(self._store(document))
            if not (token := page.token):
                break
        for key in self.rows.keys() - seen:
            self._set_row(key, None)
        self._version, self.loading, self.lost = page.version, False, None
        self._wake_readers()

    async def _apply_watch_events(self, client: AsyncClient) -> bool:
        """Apply the events of one watch request. Return False if this kind cannot be watched, or not by this user."""
        watch, columns = Watch(self._resource, self._namespace, self._select), self.layout.columns
        watch.version = self._version
        try:
            async with aclosing(short_watches.run_short_watch(client, watch, self.layout.accept, self.layout.query)) as batches:
                async for events in batches:
                    self.polled = False
                    for event in events:
                        self._store(event.object, deleted=event.type == "DELETED")
                    if self.layout.columns != columns:  # its definition was changed
                        self._version = ""
                        return True
        except ApiError as error:
            if error.status in (403, 405):
                return False
            raise
        self._version, self._failures = watch.version, 0
        return True

    def _store(self, document: Object, *, deleted: bool = False) -> list[str]:
        columns, rows = self.layout.columns, dict(self.layout.read(document))
        if self.layout.columns != columns:
            self.loading = True
            for key in list(self.rows):
                self._set_row(key, None)
        for key, row in rows.items():
            self._set_row(key, None if deleted else row)
            if not deleted and is_restarting(row) and self._resource.full_name == "pods":
                self._restarting_pods[key] = document
        if len(self.rows) > MAX_ROWS:
            summary = f"there are more than {MAX_ROWS:,} {self._resource.plural}"
            raise Refusal(422, "web/too-many-objects", summary, hint="choose one namespace")
        return list(rows)

    def _set_row(self, key: str, row: Row | None) -> None:
        self._restarting_pods.pop(key, None)
        if key in self._unmarked:
            self._unmarked[key] = row
            row = row and mark_restarting(row)
        if self.rows.get(key) == row:
            return
        if row is None:
            del self.rows[key]
        else:
            self.rows[key] = row
        for reader in self.readers:
            reader.mark(key)

    def _wake_readers(self) -> None:
        for reader in self.readers:
            reader.changed.set()


class Reader:
    """Tracks the rows that one tab has, and which rows are outdated. No changes are queued, so a tab may be arbitrarily slow."""

    def __init__(self, informer: RowInformer) -> None:
        self._informer = informer
        self._sent: dict[str, Row] = {}
        self._stale = dict.fromkeys(informer.rows)
        self._columns: list[Column] = []
        self._state: dict[str, Any] = {}
        self.changed = asyncio.Event()
        self.changed.set()

    @property
    def is_behind(self) -> bool:
        """Whether enough outdated rows are waiting to fill a frame."""
        return len(self._stale) >= FRAME_ROWS

    def mark(self, key: str) -> None:
        if key in self._sent or key in self._informer.rows:
            self._stale[key] = None
            self.changed.set()
        else:
            self._stale.pop(key, None)  # it came and went unseen

    def make_frame(self) -> dict[str, Any]:
        """Return a frame with the changes that the tab lacks, which may be empty. Raises the error that ended the informer."""
        informer, frame = self._informer, dict[str, Any]()
        if informer.failure:
            raise informer.failure
        if self._columns != informer.layout.columns:  # the page starts again with these
            frame["columns"] = self._columns = informer.layout.columns
            self._sent, self._stale, self._state = {}, dict.fromkeys(informer.rows), {}
        frame |= self._take_changes()
        state = {
            "loading": informer.loading or (bool(self._stale) and self._state.get("loading", True)),
            "polled": informer.polled,
            "lost": informer.lost and serialize_error(informer.lost),
        }
        if state != self._state:
            frame["state"] = self._state = state
        if not self._stale:
            self.changed.clear()
        return frame

    def _take_changes(self) -> dict[str, Any]:
        added, changed, gone = [], {}, []
        for key in list(islice(self._stale, FRAME_ROWS)):
            del self._stale[key]
            old, new = self._sent.pop(key, None), self._informer.rows.get(key)
            if new is None:
                gone.append(key)
                continue
            self._sent[key] = new
            if old is None:
                added.append(new)
            elif new != old:
                changed[key] = {at: cell for at, (cell, before) in enumerate(zip(new, old, strict=True)) if cell != before}
        return {name: value for name, value in (("add", added), ("change", changed), ("gone", gone)) if value}
