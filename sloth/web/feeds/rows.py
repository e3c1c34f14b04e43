"""The feed `rows`, which sends the cells of a table and then the cells that change."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Annotated

import msgspec

from sloth.kube.selectors_patches_and_pages import Select
from sloth.web.live_feed_types import FeedRequest, Frames
from sloth.web.overview.watched_object_cache import WatchedLists
from sloth.web.short_watches import NAMESPACE
from sloth.web.tables.share_informers_between_tabs import InformerHub, Source

_FRAME_INTERVAL = 0.2  # seconds between frames: nobody reads faster, and each costs the tab a sort


class _Wanted(msgspec.Struct):
    cluster: str
    kind: str
    namespace: Annotated[str, msgspec.Meta(pattern=NAMESPACE)] = "*"
    labels: Annotated[str, msgspec.Meta(max_length=8000)] = ""
    fields: Annotated[str, msgspec.Meta(max_length=8000)] = ""


async def follow_rows(request: FeedRequest) -> Frames:
    """Watch a table of objects. Takes `cluster`, `kind`, `namespace` (default `*`), and the selectors `labels` and `fields`.

    A frame contains only the changes. `kind` names the kind. `columns` resets the table, and gives each column's `title`, `form`
    and `at`, which is the position of the cell in a row. `add` contains new rows: name, namespace, tone, state, labels, creation
    time, and then the kind's own cells. `change` contains changed cells by `namespace/name` and position, and `gone` contains the
    keys of deleted rows. `state` says whether the list is still `loading`, or is `polled` because the kind cannot be watched. If
    the list is outdated, `lost` contains the error.
    """
    wanted = request.parse(_Wanted)
    cluster = await request.server.clusters.find(wanted.cluster)
    async with request.open_client(cluster.name) as client:
        resource = await client.resource(wanted.kind)
    hub: InformerHub = request.state.tables
    lists: WatchedLists = request.state.overview.lists
    select = Select(wanted.labels, wanted.fields)
    source = Source(cluster.name, resource, wanted.namespace if resource.namespaced else "", request.caller.actor, select)
    follow = partial(lists.attach, clusters=request.server.clusters, cluster=source.cluster, actor=source.actor)
    with hub.read(source, follow) as reader:
        kind = {"name": resource.full_name, "kind": resource.kind, "namespaced": resource.namespaced}
        yield {"kind": kind, **reader.make_frame()}
        while await reader.changed.wait():
            if frame := reader.make_frame():
                yield frame
            await asyncio.sleep(0 if reader.is_behind else _FRAME_INTERVAL)
