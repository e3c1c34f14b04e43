"""Uploads and downloads large objects with the obstore library, using a bounded amount of memory."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, wait
from contextlib import suppress
from queue import Full, Queue
from typing import TYPE_CHECKING, TypeVar

from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from obstore import GetOptions, GetResult
    from obstore.store import ObjectStore as Bucket

T = TypeVar("T")
PARTS_AT_ONCE = 2
RETRY_PAUSES = (0.2, 1, 2, 4, 8, 15, 30)  # seconds before each further attempt after a break
_PIECE = 1 << 18  # bytes; what has arrived of a piece is lost in a break
_ABORT_SECONDS = 10


class SourceFailed(Exception):
    """Carries an exception of the caller's iterator past the code that explains the store's errors."""

    def __init__(self, error: Exception) -> None:
        super().__init__("the source failed")
        self.error = error


def mark_source_errors(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the chunks of `pieces`, and wrap any exception of that iterator in SourceFailed."""
    try:
        yield from pieces
    except Exception as error:
        raise SourceFailed(error) from None


def start_thread(work: Callable[[], T]) -> Future[T]:
    """Run `work` in a daemon thread, which, unlike an executor's threads, does not delay the exit of the process."""
    future: Future[T] = Future()

    def call() -> None:
        try:
            future.set_result(work())
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=call, name="object-store", daemon=True).start()
    return future


def run_interruptibly(work: Callable[[], T]) -> T:
    """Run `work` in a thread so that Ctrl-C still works: obstore blocks its caller until an unresponsive store times out."""
    return start_thread(work).result() if threading.current_thread() is threading.main_thread() else work()


def download(bucket: Bucket, path: str, version: str) -> Iterator[bytes]:
    """Yield an object in chunks, and resume after a broken connection.

    Raises obstore's errors, and ValueError if the object is replaced meanwhile.
    """
    import obstore
    from obstore.exceptions import GenericError

    options: GetOptions = {"version": version} if version else {}

    def ask() -> GetResult:
        return run_interruptibly(lambda: obstore.get(bucket, path, options=options))

    answer = ask()
    tag, size = answer.meta["e_tag"], answer.meta["size"]
    done = failures = 0
    while done < size:
        try:
            if failures:
                options["range"] = (done, size)
                answer = ask()
            # Not a condition of the request, which some stores ignore.
            if (answer.meta["e_tag"], answer.meta["size"]) != (tag, size):
                raise ValueError(f"{path} was replaced during its download")
            for piece in _read_body(answer):
                done += len(piece)
                failures = 0
                yield piece
            return
        except GenericError:
            if failures == len(RETRY_PAUSES):
                raise
            time.sleep(stretched(RETRY_PAUSES[failures]))
            failures += 1


def _read_body(answer: GetResult) -> Iterator[bytes]:
    stream = iter(answer.stream(min_chunk_size=_PIECE))
    while (piece := run_interruptibly(lambda: next(stream, None))) is not None:
        yield bytes(piece)


def upload(bucket: Bucket, path: str, pieces: Iterable[bytes], part_size: int, count: Callable[[int], None]) -> None:
    """Upload an object in parts.

    `pieces` is iterated in the caller's thread. If `pieces` raises an exception, obstore aborts the upload.
    """
    import obstore

    queue: Queue[bytes | None] = Queue(4)
    cancelled = threading.Event()

    def take() -> Iterator[bytes]:
        while (piece := queue.get()) is not None and not cancelled.is_set():
            yield piece
        if cancelled.is_set():
            raise InterruptedError

    def give(piece: bytes | None) -> None:
        while not sending.done():
            with suppress(Full):
                return queue.put(piece, timeout=0.2)
        sending.result()

    sending = start_thread(lambda: obstore.put(bucket, path, take(), chunk_size=part_size, max_concurrency=PARTS_AT_ONCE))
    given = 0
    try:
        for piece in pieces:
            give(piece)
            given += len(piece)
            count(max(0, given - PARTS_AT_ONCE * part_size))  # the rest may still be in memory
        give(None)
    except BaseException as error:
        cancelled.set()
        with suppress(Full):
            queue.put_nowait(None)
        wait([sending], None if isinstance(error, Exception) else _ABORT_SECONDS)
        raise
    sending.result()
    count(given)
