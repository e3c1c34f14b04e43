"""A controller: informers fill a work queue, and workers call your function for each object that may need work."""

from __future__ import annotations

import asyncio
import inspect
import logging
import math
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import AsyncExitStack
from copy import deepcopy
from dataclasses import KW_ONLY, dataclass, field
from functools import partial
from numbers import Real

from sloth.fleet.own_status_filter import OwnStatusFilter
from sloth.fleet.work_queue import WorkQueue
from sloth.kube import EVERYWHERE, ApiError, AsyncClient, AsyncInformer, Resource
from sloth.kube.resource import format_object_key
from sloth.kube.watch import Event
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import controller as find_controller

Reconcile = Callable[[str, Object | None], Awaitable[float | None]]
"""Gets `namespace/name` and a copy of the object, or None if it has gone. May return seconds after which to be called again."""

Keys = str | Iterable[str] | None
FindKeys = Callable[[Object], Keys | Awaitable[Keys]]
"""Gets a copy of a watched object, and returns the keys to reconcile."""

_log = logging.getLogger(__name__)
_SYNC_SECONDS = 120  # as controller-runtime waits for its caches


@dataclass
class Controller:
    """Runs a Kubernetes control loop that calls `reconcile` for every object of `kind`.

    `reconcile` is called at the start, after each change, and every `resync` seconds. It is also called for an owner when an
    object that the owner controls changes, if that object's kind is in `owns`. An exception is logged, and the call is repeated
    with back-off. A status that `reconcile` writes to its own object causes no call. `watches` has a function for each further
    kind to follow.

    With a `finalizer`, a deleted object stays until `reconcile` has seen its `deletionTimestamp` and returned None.
    """

    client: AsyncClient
    kind: str
    reconcile: Reconcile
    _: KW_ONLY
    namespace: str = EVERYWHERE
    labels: str = ""
    owns: Sequence[str] = ()
    watches: Mapping[str, FindKeys] = field(default_factory=dict)
    finalizer: str = ""
    workers: int = 2
    resync: float = 600

    async def run(self) -> None:
        """Run until cancelled. Raises SlothError if a kind cannot be watched."""
        resource, queue = await self.client.resource(self.kind), WorkQueue()
        changes = OwnStatusFilter(queue.add)
        main = _ReportingInformer(self.client, resource, self.namespace, self.labels, changes.take)
        find_owner: FindKeys = partial(_find_owner_key, resource=resource)
        related = [*((kind, find_owner) for kind in self.owns), *self.watches.items()]
        others = {AsyncInformer(self.client, kind, self.namespace): find_keys for kind, find_keys in related}

        def add_all() -> None:
            for item in main.store.all():
                queue.add(format_object_key(item))

        def add_known(key: str) -> None:
            if main.store.get(key):
                queue.add(key)

        async with AsyncExitStack() as stack:
            stack.callback(queue.close)
            for informer in (main, *others):
                await stack.enter_async_context(informer)
            for informer in (main, *others):
                await informer.synced(_SYNC_SECONDS)
            await _run_until_first_error(
                [
                    main.wait_for_failure(),
                    *(_enqueue_related_keys(informer, find_keys, add_known, add_all) for informer, find_keys in others.items()),
                    *(self._run_worker(queue, main, changes) for _ in range(self.workers)),
                    _call_periodically(add_all, self.resync),
                ]
            )

    async def _run_worker(self, queue: WorkQueue, main: AsyncInformer, changes: OwnStatusFilter) -> None:
        while True:
            key = await queue.take()
            item = main.store.get(key)
            try:
                with changes.record_writes(key, item):
                    again = await self._reconcile_with_finalizer(key, item)
            except Exception:
                _log.exception("%s %s: reconcile failed; next try in %.3g s", self.kind, key, queue.retry(key))
            else:
                queue.forget(key)
                if isinstance(again, Real) and not math.isnan(again):
                    queue.add_after(key, float(again))
                elif again is not None:  # only its type is logged: it may be a Secret
                    _log.error("%s %s: reconcile must return seconds or None, not %s", self.kind, key, type(again).__name__)
            finally:
                queue.done(key)

    async def _reconcile_with_finalizer(self, key: str, item: Object | None) -> object:
        """Add the finalizer before the first call, and remove it after the last. Return what `reconcile` returns."""
        about = item["metadata"] if item else {}
        is_deleted, is_held = "deletionTimestamp" in about, self.finalizer in about.get("finalizers", ())
        if self.finalizer and item and not (is_deleted or is_held):
            await self._set_finalizer(key, about["uid"], is_wanted=True)
            return None  # that change causes the first call
        again = await self.reconcile(key, deepcopy(item))
        may_have_lost_label = item is None and self.labels  # then nobody would see its deletion
        if self.finalizer and again is None and ((is_deleted and is_held) or may_have_lost_label):
            await self._set_finalizer(key, about.get("uid"), is_wanted=False)
        return again

    async def _set_finalizer(self, key: str, uid: str | None, *, is_wanted: bool) -> None:
        """Add or remove this controller's finalizer, and keep all other finalizers. Raises SlothError."""
        namespace, _, name = key.rpartition("/")
        while True:
            try:
                about = (await self.client.get(self.kind, name, namespace or None))["metadata"]
                names = about.get("finalizers", [])
                is_too_late = uid not in (None, about["uid"]) or (is_wanted and "deletionTimestamp" in about)
                if is_too_late or (self.finalizer in names) == is_wanted:
                    return
                names = [*names, self.finalizer] if is_wanted else [each for each in names if each != self.finalizer]
                patch = {"metadata": {"finalizers": names, "resourceVersion": about["resourceVersion"]}}
                await self.client.patch(self.kind, name, patch, namespace or None, how="merge")
                return
            except ApiError as error:
                if error.status == 404:
                    return
                if error.status != 409:
                    raise


class _ReportingInformer(AsyncInformer):
    """Reports every change with the object's former state. A subscription would merge changes."""

    def __init__(
        self, client: AsyncClient, kind: Resource, namespace: str, labels: str, report: Callable[[Object | None, Event], None]
    ) -> None:
        super().__init__(client, kind, namespace, labels=labels)
        self._report = report

    def _take(self, event: Event) -> None:
        old = self.store.get(format_object_key(event.object))
        super()._take(event)
        self._report(old, event)

    async def wait_for_failure(self) -> None:
        """Wait until the watch ends, and raise the error that ended the watch."""
        if self._task:
            await asyncio.wait([self._task])
        if self.failure:
            raise self.failure


def _find_owner_key(item: Object, resource: Resource) -> str:
    owner = find_controller(item) or {}
    if (owner.get("kind"), owner.get("apiVersion", "").rpartition("/")[0]) != (resource.kind, resource.group):
        return ""
    return f"{item['metadata'].get('namespace')}/{owner['name']}" if resource.namespaced else str(owner["name"])


async def _enqueue_related_keys(
    informer: AsyncInformer, find_keys: FindKeys, add: Callable[[str], None], add_all: Callable[[], None]
) -> None:
    """Enqueue the keys that each changed object refers to now, and the keys that the object referred to before."""
    changes = informer.subscribe()
    concerned: dict[str, set[str]] = {}
    while True:
        async for event in changes:
            source = format_object_key(event.object)
            try:
                keys = await _list_keys(find_keys, event.object)
            except Exception:
                _log.exception("the function in `watches` failed for %s, so all objects are reconciled", source)
                add_all()
                continue
            for key in keys | concerned.pop(source, set()):
                add(key)
            if keys and event.type != "DELETED":
                concerned[source] = keys
        if informer.failure:
            raise informer.failure
        if not changes.behind():
            return
        add_all()


async def _list_keys(find_keys: FindKeys, item: Object) -> set[str]:
    """Call a plain or async function of `watches`. Raises TypeError if it returns something else than keys."""
    result = find_keys(deepcopy(item))
    found = (await result if inspect.isawaitable(result) else result) or ()
    keys = [found] if isinstance(found, str | dict) else list(found)
    if not all(isinstance(key, str) for key in keys):
        raise TypeError('it must return keys such as "namespace/name"')
    return set(map(str, keys))


async def _call_periodically(call: Callable[[], None], seconds: float) -> None:
    while True:
        await asyncio.sleep(seconds)
        call()


async def _run_until_first_error(works: Iterable[Awaitable[None]]) -> None:
    """Run `works` concurrently like a TaskGroup, but raise the first error unwrapped, so that `except SlothError` catches it."""
    tasks = [asyncio.ensure_future(each) for each in works]
    try:
        await asyncio.gather(*tasks)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
