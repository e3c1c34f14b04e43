"""Decides how long a command waits for another run's lock."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from sloth.model.identify_change_author import MAINTENANCE

DEFAULT_SECONDS = 600.0
# Locks describe their holder in the words of `Owner.in_words`, also those of earlier releases.
_UNATTENDED = re.compile(rf"locked by {MAINTENANCE} on |`sloth (autoscaler|maintain|backup|backup prune)`")


@dataclass
class LockWait:
    """The time that a command may spend waiting, shared by all its attempts."""

    timeout: float | None = 0.0  # None waits only for the autoscaler, a backup or maintenance
    end: float | None = field(default=None, init=False)  # by the monotonic clock; set when the wait begins

    def choose_timeout(self, refusal: str) -> float:
        """Return how long to wait for the holder that the summary of a `state/locked` error names."""
        if self.timeout is not None:
            return self.timeout
        return DEFAULT_SECONDS if _UNATTENDED.search(refusal) else 0.0
