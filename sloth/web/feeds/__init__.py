"""Registers the feeds, which are the named streams of live updates that a browser can subscribe to at /api/live."""

from __future__ import annotations

from sloth.web.feeds.logs import follow_logs
from sloth.web.feeds.object import follow_object
from sloth.web.feeds.rows import follow_rows
from sloth.web.feeds.run import follow_run
from sloth.web.live_feed_types import Feed

FEEDS: dict[str, Feed] = {
    "logs": follow_logs,
    "object": follow_object,
    "rows": follow_rows,
    "run": follow_run,
}
