"""Retries a Pulumi operation while the cloud refuses it for a temporary reason."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import TypeVar

from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import MachinesError
from sloth.model.progress_event_types import Activity, Event
from sloth.pulumi.workspace import Engine

T = TypeVar("T")
TRIES = 6  # while a resource is in use: clouds release them slowly
PAUSE = 10.0  # seconds between them
BUSY_PAUSE = 30.0  # seconds between tries while another operation runs, such as a cluster's own upgrade


def retry_while_busy(act: Callable[[], T], engine: Engine, stop: Stop) -> T:
    """Call `act`, retrying for a minute while a resource is in use, and up to the operation timeout while it is busy."""
    waits = {
        "cloud/in-use": ("a resource is still in use; trying again", PAUSE, TRIES),
        "cloud/busy": ("another operation is in progress; waiting for it", BUSY_PAUSE, engine.pulse.longest_wait / BUSY_PAUSE),
    }
    tries: Counter[str] = Counter()
    while True:
        try:
            return act()
        except MachinesError as error:
            text, pause, most = waits.get(error.code, ("", 0.0, 0))
            tries[error.code] += 1
            if tries[error.code] >= most:
                raise
            engine.emit(Event(kind="note", title=Activity(f"{engine.cloud}: {text}"), detail=error.detail))
        stop.wait(pause)
        stop.check()
