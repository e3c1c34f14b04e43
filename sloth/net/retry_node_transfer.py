"""Retries a transfer while its node is unreachable, up to a time limit."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass

from sloth.errors import SlothError, is_silence
from sloth.model.timeout_factor import stretched

_MAX_BREAK = 600.0  # seconds
_PAUSE = 2.0  # seconds between two attempts


@dataclass
class Reconnect:
    """Tracks the retries of one request. `announce` is called after the first failed attempt."""

    announce: Callable[[], None] = lambda: None
    _deadline: float | None = None

    def wait_or_raise(self, error: SlothError) -> None:
        """Pause before the next attempt. Raises `error` unless it means an unreachable node, or after the time limit."""
        if not is_silence(error):
            raise error
        if self._deadline is None:
            self._deadline = time.monotonic() + stretched(_MAX_BREAK)
            self.announce()
        if time.monotonic() >= self._deadline:
            raise error
        time.sleep(_PAUSE)
