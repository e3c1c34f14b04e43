"""Raises the limit on open files, so that sloth can keep one connection to each node."""

from __future__ import annotations

import resource
from contextlib import suppress

_WANTED_LIMIT = 10_240  # OPEN_MAX of macOS, which refuses more even without a hard limit (its setrlimit(2))


def raise_open_file_limit() -> None:
    """Raise the soft limit, usually 1,024 on Linux and 256 on macOS, as far as the hard limit allows."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = _WANTED_LIMIT if hard == resource.RLIM_INFINITY else min(_WANTED_LIMIT, hard)
    if soft != resource.RLIM_INFINITY and soft < wanted:
        with suppress(ValueError, OSError):  # a connection that finds no room says so
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
