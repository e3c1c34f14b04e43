"""Feed `object`: the summary of one object, as it changes.

The first frame with an object has `actions`. A frame has `summary` if that changed, or `gone` while the object does not exist.
"""

from __future__ import annotations

import asyncio
from contextlib import aclosing, suppress
from typing import Any

from sloth.errors import SlothError
from sloth.fleet.request_scope import open_scope
from sloth.kube import ApiError
from sloth.kube.workloads.object_health import is_sick
from sloth.web.live_feed_types import FeedRequest, Frames
from sloth.web.objects.diagnosis import LiveDiagnosis
from sloth.web.objects.find_owned_pods import escape_field_selector
from sloth.web.objects.resolve_requested_object import Target, TargetMessage, find_target
from sloth.web.objects.summary import list_permitted_actions, summarize_object
from sloth.web.overview.data_sources import Sources

# Seconds. The object itself is watched; its events are read again after this time, and so is all without a watch.
WHILE_SICK, WHILE_HEALTHY, _SHORTEST = 2.0, 5.0, 0.25


async def follow_object(request: FeedRequest) -> Frames:
    """Watch one object. Takes `cluster`, `kind`, `name` and `namespace`.

    A frame contains `summary` if the summary has changed, or `gone` while the object does not exist. The first frame with a
    summary also lists the `actions` that you may perform.
    """
    message = request.parse(TargetMessage)
    async with open_scope(request.server.clusters, message.cluster, request.caller.actor) as scope:
        target = await find_target(scope.client, message.kind, message.name, message.namespace)
        changed = asyncio.Event()
        watching = asyncio.create_task(_watch_for_changes(target, changed))
        diagnosis = LiveDiagnosis(scope, Sources(request.server, request.caller, scope.cluster, request.state.overview))
        try:
            async with aclosing(_generate_frames(diagnosis, target, changed, read_only=request.server.read_only)) as frames:
                async for frame in frames:
                    yield frame
        finally:
            watching.cancel()
            diagnosis.cancel()


async def _watch_for_changes(target: Target, changed: asyncio.Event) -> None:
    fields = f"metadata.name={escape_field_selector(target.name)}"
    with suppress(SlothError):  # who may get an object need not be allowed to watch it
        async with aclosing(target.client.watch(target.resource, target.namespace, fields=fields)) as events:
            async for _ in events:
                changed.set()


async def _generate_frames(diagnosis: LiveDiagnosis, target: Target, changed: asyncio.Event, *, read_only: bool) -> Frames:
    last, actions = None, None
    while True:
        changed.clear()
        frame: dict[str, Any] = {}
        try:
            item = await target.read()
        except ApiError as error:
            if error.status != 404:
                raise
            last, frame["gone"] = None, True
        else:
            if actions is None:
                actions = await list_permitted_actions(target, item)
                frame["actions"] = [action for action in actions if action == "logs" or not read_only]
            summary = await summarize_object(target, item, await diagnosis.read(item))
            if summary != last:
                last, frame["summary"] = summary, summary.model_dump()
        yield frame  # also an empty one: a hidden tab does not draw it, and so stops the reading
        await asyncio.sleep(_SHORTEST)
        with suppress(TimeoutError):
            async with asyncio.timeout(WHILE_SICK if last and is_sick(last.tone) else WHILE_HEALTHY):
                await changed.wait()
