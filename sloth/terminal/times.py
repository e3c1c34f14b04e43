"""Times and ages as people read them."""

from __future__ import annotations

import time

AHEAD = "the last one has a time in the future: a node's clock or this machine's is wrong"


def age(seconds: int) -> str:
    """`3 d`, `5 h`, `12 min`, `40 s`."""
    for size, unit in ((86400, "d"), (3600, "h"), (60, "min")):
        if seconds >= 2 * size:
            return f"{seconds // size} {unit}"
    return f"{seconds} s"


def format_time(seconds: int) -> str:
    """A time of day in UTC, or `never`."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds)) if seconds else "never"
