"""Routes for the details of one object beyond its own fields: its health, events, logs and related objects."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing
from datetime import UTC, datetime
from typing import Annotated

from fastapi import APIRouter, Query
from fastapi.responses import PlainTextResponse, StreamingResponse
from pydantic import AwareDatetime, BaseModel
from starlette.background import BackgroundTask

from sloth.errors import SlothError
from sloth.fleet.request_scope import open_scope
from sloth.kube.describing.describe_object import add_facts
from sloth.kube.describing.description_blocks import Block, Text
from sloth.kube.describing.related_objects import read_related_objects
from sloth.kube.wire import Object
from sloth.web.objects.describe_application import WholeApplication, read_workload_application
from sloth.web.objects.diagnosis import diagnose
from sloth.web.objects.events import list_events
from sloth.web.objects.logs import Line, LogQuery, LogReader
from sloth.web.objects.pod_totals import Totals, compute_pod_totals
from sloth.web.objects.related_objects import Family, find_related_objects
from sloth.web.objects.resolve_requested_object import TargetDep
from sloth.web.objects.summary import Summary, summarize_object
from sloth.web.overview.data_sources import SourcesDep
from sloth.web.route_dependencies import Page, PagingDep

router = APIRouter(prefix="/clusters/{cluster}/objects/{kind}/{name}", tags=["objects"])
_LARGEST = 2**31 - 1


@router.get("/summary")
async def get_object_summary(sources: SourcesDep, target: TargetDep) -> Summary:
    """Report whether an object is healthy, and diagnose any problem from the pods, events and logs."""
    async with open_scope(sources.server.clusters, sources.cluster.name, sources.caller.actor) as scope:
        item = await target.read()
        return await summarize_object(target, item, await diagnose(scope, item, sources.caches.sockets, sources))


class Description(BaseModel):
    """The output of `sloth kube describe`, as structured data."""

    blocks: list[Block]


@router.get("/description")
async def describe_object(target: TargetDep) -> Description:
    """Describe an object and the related objects that you may list. The values of Secrets are omitted."""
    item = await target.read()
    around = await target.client.run(read_related_objects(item))
    facts = Text()
    await asyncio.to_thread(add_facts, item, around, facts, datetime.now(UTC))
    return Description(blocks=facts.blocks)


@router.get("/totals")
async def get_object_totals(target: TargetDep) -> Totals:
    """Return the readiness, restarts, images, CPU and memory of a pod, or of the pods of a workload, node, Service or PVC."""
    return await compute_pod_totals(target.client, await target.read())


@router.get("/application")
async def get_object_application(target: TargetDep) -> WholeApplication:
    """Return the application to which this site, worker or job belongs, with addresses, workloads, versions and PVCs."""
    return await read_workload_application(target.client, await target.read())


@router.get("/events")
async def list_object_events(target: TargetDep, paging: PagingDep) -> Page[Object]:
    """List an object's events, newest first."""
    return paging.cut(await list_events(target.client, await target.read()))


@router.get("/family")
async def get_object_family(target: TargetDep) -> Family:
    """List an object's owners and children, the objects that select it, and the objects that it mounts."""
    return await find_related_objects(target.client, await target.read())


@router.get("/logs", response_class=PlainTextResponse)
async def read_object_logs(
    target: TargetDep,
    *,
    container: Annotated[
        str, Query(max_length=253, description="`*` for all containers. Default: the pod's main container.")
    ] = "",
    process: Annotated[str, Query(max_length=63, description="Another process of the workload's application; `*` for all.")] = "",
    previous: Annotated[bool, Query(description="Return the log from before the last restart.")] = False,
    follow: Annotated[bool, Query(description="Keep streaming, including new pods and restarted containers.")] = False,
    contains: Annotated[
        str, Query(alias="filter", max_length=1000, description="Only lines that contain this text, ignoring case.")
    ] = "",
    tail: Annotated[
        int | None, Query(ge=0, le=_LARGEST, description="Read this many lines from the end of each log, before filtering.")
    ] = None,
    since: Annotated[int | None, Query(ge=1, le=_LARGEST, description="Only lines from this many recent seconds.")] = None,
    start: Annotated[AwareDatetime | None, Query(description="Omit earlier lines. Overrides `since`.")] = None,
    end: Annotated[AwareDatetime | None, Query(description="Omit later lines. `tail` then counts back from this time.")] = None,
    timestamps: bool = False,
    download: Annotated[bool, Query(description="Make the browser save the log as a file.")] = False,
) -> StreamingResponse:
    """Return a pod's log. For a workload or Service, return all pods' logs, with `[pod/container]` in each line."""
    query = LogQuery(
        container=container,
        process=process,
        previous=previous,
        follow=follow,
        filter=contains,
        tail=tail,
        since=since,
        start=start,
        end=end,
    )
    reader = LogReader(target, query)
    batches = reader.read()
    first = await anext(batches)  # so that a refusal is still a status
    file = re.sub(r"[^A-Za-z0-9.-]", "_", target.name)
    return StreamingResponse(
        _format_log_batches(first, batches, sources=reader.several, timestamps=timestamps),
        media_type="text/plain",
        headers={"content-disposition": f'attachment; filename="{file}.log"'} if download else None,
        background=BackgroundTask(_close_log_stream, batches),
    )


async def _close_log_stream(batches: AsyncGenerator[list[Line], None]) -> None:
    """Close the log generator, which stays unfinished if the caller disconnects early."""
    await batches.aclose()


async def _format_log_batches(
    first: list[Line], rest: AsyncGenerator[list[Line], None], *, sources: bool, timestamps: bool
) -> AsyncIterator[str]:
    def format_line(line: Line) -> str:
        source = f"[{line.source}] " if sources and line.source else ""
        start = "sloth: " if not line.time else f"{line.time} " if timestamps else ""
        return f"{source}{start}{line.text}\n"

    async with aclosing(rest):
        yield "".join(map(format_line, first))
        try:
            async for lines in rest:
                yield "".join(map(format_line, lines))
        except SlothError as error:
            yield f"sloth: {error.summary} ({error.code})\n"
