"""Routes with which scripts watch Kubernetes objects, as server-sent events (html.spec.whatwg.org, section 9.2)."""

from __future__ import annotations

import asyncio
import re
from collections import Counter
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import AsyncExitStack, aclosing, asynccontextmanager
from dataclasses import dataclass
from functools import partial
from typing import Annotated, Literal

import msgspec
from fastapi import APIRouter, Depends, FastAPI, Header, Path, Query, Request
from fastapi.responses import StreamingResponse

from sloth.kube import ApiError, AsyncClient, Resource
from sloth.kube.applying.extract_and_encrypt_secrets import mask_secret_values
from sloth.kube.selectors_patches_and_pages import PAGE, Page, Select
from sloth.kube.watch import Watch
from sloth.kube.wire import Object
from sloth.web import short_watches
from sloth.web.failures import Refusal, serialize_error
from sloth.web.route_dependencies import CallerDep, ClientDep

MAX_WATCHES = 16  # for each user


@asynccontextmanager
async def _provide_watch_counter(app: FastAPI) -> AsyncIterator[dict[str, Counter[str]]]:
    yield {"watches": Counter()}


router = APIRouter(prefix="/clusters/{cluster}", tags=["watches"], lifespan=_provide_watch_counter)


class EventStream(StreamingResponse):
    """Server-sent events."""

    media_type = "text/event-stream"


@dataclass(frozen=True)
class _WatchOptions:
    namespace: Annotated[
        str | None,
        Query(pattern=short_watches.NAMESPACE, description="`*` for all namespaces. Default: the connection's namespace."),
    ] = None
    labels: Annotated[str, Query(max_length=4096, description="A label selector, such as `app=web,tier!=db`.")] = ""
    fields: Annotated[str, Query(max_length=4096, description="A field selector, such as `status.phase=Running`.")] = ""
    name: Annotated[str, Query(max_length=253, description="Only the object of this name.")] = ""
    types: Annotated[
        list[Literal["ADDED", "MODIFIED", "DELETED"]] | None, Query(alias="type", description="Only these events. Repeatable.")
    ] = None
    rate: Annotated[
        int,
        Query(ge=1, le=1000, description="The maximum number of changes per second. Further changes are delayed, not dropped."),
    ] = 100
    seconds: Annotated[float, Query(gt=0, le=86400, description="End the stream after this many seconds.")] = 86400
    version: Annotated[
        str, Header(alias="Last-Event-ID", pattern=r"^[0-9]{0,19}$", description="Resume after the event with this id.")
    ] = ""

    @property
    def select(self) -> Select:
        name = self.name and "metadata.name=" + re.sub(r"[\\,=]", r"\\\g<0>", self.name)
        return Select(self.labels, ",".join(filter(None, (self.fields, name))))

    def takes(self, event: str) -> bool:
        return not self.types or event in self.types


async def _reserve_watch(request: Request, caller: CallerDep) -> AsyncIterator[AsyncExitStack]:
    """Reserve one of the user's watches, and yield an exit stack that is closed after the response. Raises Refusal (429)."""
    watches: Counter[str] = request.state.watches
    if watches[caller.name] >= MAX_WATCHES:
        summary = f"you have {MAX_WATCHES} watches open"
        raise Refusal(429, "web/rate-limit", summary, hint="close one of them", headers={"Retry-After": "10"})
    watches[caller.name] += 1
    try:
        async with AsyncExitStack() as stack:
            yield stack
    finally:
        watches -= Counter([caller.name])


@router.get("/watch/{kind}", response_class=EventStream)
async def watch_objects(
    kind: Annotated[str, Path(description="Any name that kubectl takes: `pods`, `deploy`, `widgets.example.com`.")],
    wanted: Annotated[_WatchOptions, Depends()],
    client: ClientDep,
    stack: Annotated[AsyncExitStack, Depends(_reserve_watch)],
) -> EventStream:
    """Watch objects, as server-sent events.

    The stream starts with an `ADDED` event for every object, followed by `SYNCED`. Each later change is an `ADDED`, `MODIFIED` or
    `DELETED` event. The event's data is the object, with `***` for the values of a Secret. From `SYNCED` on, events have IDs. An
    `ERROR` event contains an error, and ends the stream. After `kube/expired`, reconnect without `Last-Event-ID`.
    """
    resource = await client.resource(kind)
    stream = _stream_watch_events(client, resource, client.place(resource, wanted.namespace), wanted)
    await anext(await stack.enter_async_context(aclosing(stream)))  # so that a refusal has its HTTP status
    return EventStream(_send_errors_as_events(stream))


async def _send_errors_as_events(stream: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    try:
        async for block in stream:
            yield block
    except Exception as error:
        expired = isinstance(error, ApiError) and error.status == 410
        yield encode_event("ERROR", serialize_error(error), "" if expired else None)  # an empty id makes EventSource start again


async def _stream_watch_events(
    client: AsyncClient, resource: Resource, namespace: str, wanted: _WatchOptions
) -> AsyncGenerator[bytes, None]:
    """Yield a watch as server-sent events. The first block is a comment, sent once the cluster has accepted the request."""
    read_page = partial(_read_page, client, resource, namespace, wanted.select)
    clock, version, token = asyncio.get_running_loop().time, wanted.version, ""
    end, due, quiet = clock() + wanted.seconds, clock(), False
    while not version or token:
        page = await read_page(limit=PAGE if wanted.takes("ADDED") else 1, token=token)
        if not page.version:
            raise Refusal(405, "kube/not-possible", f"{resource.full_name} cannot be watched", hint="list them instead")
        version, token = page.version, page.token if wanted.takes("ADDED") else ""
        yield b":\n\n"
        yield b"".join(encode_event("ADDED", mask_secret_values(item)) for item in page.items if wanted.takes("ADDED"))
    if not wanted.version:
        yield encode_event("SYNCED", {}, version)
    while True:
        # Kinds without a watch cache, such as events, have no bookmarks, so the version of a quiet watch would expire.
        # A whole round without a change shows that nothing happened up to a version that was read before it.
        latest = (await read_page(limit=1)).version if quiet else version
        watch, start = Watch(resource, namespace, wanted.select), clock()
        watch.version = version
        async with aclosing(short_watches.run_short_watch(client, watch, end=end)) as batches:
            async for events in batches:
                if not events:
                    yield f":\nid: {watch.version}\n\n".encode()  # keeps proxies awake, and the place to resume at recent
                for event in (each for each in events if wanted.takes(each.type)):
                    due = max(due + 1 / wanted.rate, clock() - 1)  # a quiet second may be made up for
                    if due > end:
                        return
                    await asyncio.sleep(due - clock())
                    yield encode_event(
                        event.type, mask_secret_values(event.object), event.object["metadata"].get("resourceVersion")
                    )
        quiet = watch.version == version and clock() - start > short_watches.WATCH_SECONDS / 2
        version = latest if quiet else watch.version
        if clock() >= end:
            return


async def _read_page(client: AsyncClient, kind: Resource, namespace: str, select: Select, *, limit: int, token: str = "") -> Page:
    async with short_watches.limit_time(short_watches.LIST_TIMEOUT):
        return await client.page(kind, namespace, select=select, token=token, limit=limit)


def encode_event(event: str, data: Object, version: str | None = None) -> bytes:
    head = f"event: {event}\n" if version is None else f"event: {event}\nid: {version}\n"
    return b"%sdata: %s\n\n" % (head.encode(), msgspec.json.encode(data))
