"""Shows the bytes and the time left of a transfer, inside a phase or outside."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

from sloth.backup.copy_volume_between_nodes import TransferView
from sloth.engine.upload_progress import ByteReporter
from sloth.model.progress_event_types import TRANSFER, Event


@contextmanager
def show_transfer(
    emit: Callable[[Event], None], title: str, node: str = "", *, clock: Callable[[], float] = time.monotonic
) -> Iterator[Callable[[int, int], None]]:
    """Yield `report(done, total)`, in bytes; a total of 0 is unknown. A transfer that takes less than a second shows nothing."""
    reporter = ByteReporter(emit, Event(kind="progress", phase=TRANSFER, node=node, title=title), clock)
    ok = False
    try:
        yield reporter.observe
        ok = True
    finally:
        reporter.close(ok=ok)


def make_transfer_view(emit: Callable[[Event], None]) -> TransferView:
    """Return the view for transfers between nodes."""
    return TransferView(show=partial(show_transfer, emit), note=lambda text: emit(Event(kind="note", title=text)))
