"""Reads container logs for the sync client, either one after the other or by following them concurrently through one queue."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

from sloth.errors import SlothError
from sloth.kube.wire import SILENCE
from sloth.kube.workloads.log_lines import LineSplitter, LogLine, Source

if TYPE_CHECKING:
    from sloth.kube._sync.transport import Body, Transport

ROOM = 1000  # lines that wait for a reader; with more, nothing is read from the server
QUIET = 24 * 3600.0  # seconds: a container that is followed may be silent for long


def found(transport: Transport, find: Callable[[], list[Source]], *, follow: bool) -> Iterator[LogLine]:
    """Find the logs immediately with `find`, and read their lines lazily. Raises the errors of finding and of reading."""
    return read(transport, find(), follow=follow)


def read(transport: Transport, sources: Sequence[Source], *, follow: bool) -> Iterator[LogLine]:
    """Yield log lines until all logs end or the caller stops iterating. Raises ApiError, ConnectError."""
    if follow and len(sources) > 1:
        yield from _MergedLogs(transport, sources)
        return
    for source in sources:
        with transport.stream(source.request, QUIET if follow else SILENCE) as chunks:
            lines = LineSplitter(source)
            for chunk in chunks:
                yield from lines.take(chunk)
            yield from lines.end()


class _MergedLogs:
    """Merges logs through a bounded queue, with one thread for each log. Ending the iteration closes every connection."""

    def __init__(self, transport: Transport, sources: Sequence[Source]) -> None:
        self._transport, self._sources, self._left = transport, sources, len(sources)
        self._turn = threading.Condition()
        self._waiting: deque[LogLine] = deque()
        self._open: set[Body] = set()
        self._error: SlothError | None = None
        self._over = False

    def __iter__(self) -> Iterator[LogLine]:
        for source in self._sources:
            threading.Thread(target=self._follow_log, args=(source,), name=f"log {source.pod}", daemon=True).start()
        try:
            while True:
                with self._turn:
                    self._turn.wait_for(lambda: self._waiting or self._error or not self._left)
                    lines, self._waiting = self._waiting, deque()
                    error, done = self._error, not self._left
                    self._turn.notify_all()
                yield from lines
                if error:
                    raise error
                if done:
                    return
        finally:
            self._close()

    def _close(self) -> None:
        with self._turn:
            self._over = True
            lines, self._open = self._open, set()
            self._turn.notify_all()
        for each in lines:
            each()

    def _follow_log(self, source: Source) -> None:
        try:
            if self._over:
                return
            with self._transport.stream(source.request, QUIET) as chunks:
                if self._register_stream(chunks):
                    self._forward_lines(source, chunks)
        except SlothError as error:
            with self._turn:
                self._error = self._error or error
        finally:
            with self._turn:
                self._left -= 1
                self._turn.notify_all()

    def _register_stream(self, line: Body) -> bool:
        with self._turn:
            if not self._over:
                self._open.add(line)
            return not self._over

    def _forward_lines(self, source: Source, chunks: Body) -> None:
        lines = LineSplitter(source)
        for chunk in chunks:
            if not self._put(list(lines.take(chunk))):
                return
        self._put(list(lines.end()))

    def _put(self, lines: list[LogLine]) -> bool:
        """Wait for space in the queue and add the lines. Return False if the reader has stopped."""
        with self._turn:
            self._turn.wait_for(lambda: self._over or len(self._waiting) < ROOM)
            self._waiting.extend(lines)
            self._turn.notify_all()
            return not self._over
