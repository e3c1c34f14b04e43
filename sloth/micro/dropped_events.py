"""Logs the events that reach no broker or no subscriber. A line has the event's name, and never its fields."""

from __future__ import annotations

import logging
import time
from collections import Counter
from collections.abc import Iterable

from sloth.micro.loop_resources import resources

log = logging.getLogger("sloth.micro")
_REPEAT_SECONDS = 60


def report_unsent(names: Iterable[str], reason: str, level: int = logging.WARNING) -> None:
    """Log one line for each distinct event name, with the number of dropped events."""
    for name, count in Counter(names).items():
        log.log(level, "dropped %d events %s: %s", count, name, reason)


def report_no_subscriber(name: str, reason: str) -> None:
    """Log that an event has no subscriber. Logs each name at most once a minute, as nobody may need the event yet."""
    next_times: dict[str, float] = resources().share(report_no_subscriber, dict)
    now = time.monotonic()
    if now >= next_times.get(name, now):
        next_times[name] = now + _REPEAT_SECONDS
        log.warning("events %s are lost: %s", name, reason)
