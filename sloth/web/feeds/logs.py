"""The feed `logs`, which streams container logs. Each frame has `lines`, and each line is `[source, time, text]`."""

from __future__ import annotations

import asyncio
from contextlib import aclosing

from sloth.web.live_feed_types import FeedRequest, Frames
from sloth.web.objects.logs import LogQuery, LogReader, strip_terminal_codes
from sloth.web.objects.resolve_requested_object import TargetMessage, find_target

MAX_LINE_LENGTH = 8000  # characters; the download has the rest
_PAUSE = 0.05  # seconds, in which lines gather


async def follow_logs(request: FeedRequest) -> Frames:
    """Stream the logs of a pod, or of a workload's pods. Takes `cluster`, `kind`, `name` and `namespace`.

    The options are `container`, `process`, `previous`, `follow`, `filter`, `tail`, `since`, `start`, `end`, and `colours`, which
    keeps colour codes. A frame contains `lines`, each with a source, time and text. While following, `unread` counts the logs
    that are not being read.
    """
    message, query = request.parse(TargetMessage), request.parse(LogQuery)
    async with request.open_client(message.cluster) as client:
        target = await find_target(client, message.kind, message.name, message.namespace)
        reader = LogReader(target, query)
        async with aclosing(reader.read()) as batches:
            async for lines in batches:
                shown = [
                    (source, time, _truncate_line(strip_terminal_codes(text, colours=query.colours)))
                    for source, time, text in lines
                ]
                yield {"lines": shown, "unread": reader.unread}
                await asyncio.sleep(_PAUSE if lines else 0)


def _truncate_line(text: str) -> str:
    return text if len(text) <= MAX_LINE_LENGTH else f"{text[:MAX_LINE_LENGTH]}…"
