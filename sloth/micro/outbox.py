"""The transactional outbox: stores events in the database transaction of their request, then sends them to the broker."""

from __future__ import annotations

import asyncio
import logging
import time
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, asynccontextmanager, contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial
from typing import Any, ClassVar, Generic, TypeVar

import msgspec
from prometheus_client import Counter

from sloth.kube.tasks import sleep
from sloth.micro.brokers import Message, open_broker
from sloth.micro.brokers.broker_protocol import ID_HEADER
from sloth.micro.context import CONTEXT, Context
from sloth.micro.dropped_events import report_unsent
from sloth.micro.faults import Fault
from sloth.micro.loop_resources import cancel, resources, spawn_detached_task
from sloth.micro.startup_state import is_starting
from sloth.micro.threads import find_worker

log = logging.getLogger("sloth.micro")
C = TypeVar("C")
PUBLISHED = Counter("sloth_events_published", "Events that the broker accepted.", ["event"])
_FAILURES = Counter("sloth_outbox_failures", "Times that an outbox could not send its events.")
_BATCH = 100
_POLL_SECONDS = 1  # for the rows that other replicas have left
_CLAIM_SECONDS = 15  # then another replica may send a claimed row
_STOP_SECONDS = 2


class _Row(msgspec.Struct):
    """An event as stored in users' outbox tables, in JSON. Later releases must be able to read this format."""

    event: str
    data: msgspec.Raw
    headers: dict[str, str]


@dataclass
class Writer:
    """Adds events to one open transaction."""

    insert: Callable[[str, str], Awaitable[None]]
    max_bytes: int
    session: object  # the connection, if it is its own context manager
    written: list[str]  # the names of its events
    context: Context | None = field(default_factory=CONTEXT.get)
    last_transaction: Any = None
    is_open: bool = True
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)  # a connection runs one statement at a time

    async def write(self, name: str, message: Message) -> None:
        """Insert an event into the outbox table. Raises Fault (413) if it is too large, or the database's error."""
        row = msgspec.json.encode(_Row(name, msgspec.Raw(message.data), message.headers))
        if len(row) > self.max_bytes:
            report_unsent([name], "too large for the outbox", logging.ERROR)
            raise Fault(413, f"the event {name} is too large: it has {len(row)} bytes, and the outbox takes {self.max_bytes}")
        async with self.turn:
            await self.insert(message.headers[ID_HEADER], row.decode())
        self.written.append(name)
        self.last_transaction = _find_transaction(self.session)

    @contextmanager
    def collect_events(self) -> Iterator[None]:
        """Write the events published in the block to this transaction. Raises RuntimeError if they stay uncommitted."""
        outer = _WRITER.get()
        _WRITER.set(self)
        try:
            yield
        finally:
            self.is_open = False
            _WRITER.set(outer)
        if getattr(self.last_transaction, "is_active", False):
            raise RuntimeError("an event was not committed, and is lost: call publish before the session's commit()")


@contextmanager
def _reporting_rollback() -> Iterator[list[str]]:
    """Yield a list for the names of a transaction's events, and log them if the block fails."""
    written: list[str] = []
    try:
        yield written
    except BaseException as error:
        if written:
            text = "the events %s are dropped, unless they were committed: their transaction ended with %s"
            log.warning(text, ", ".join(dict.fromkeys(written)), type(error).__name__)
        raise


def _find_transaction(session: object) -> object:
    """Return the open transaction of an SQLAlchemy session or connection, whose own `with` block ends in a rollback."""
    inner: Any = getattr(session, "sync_session", None) or getattr(session, "sync_connection", session)
    return inner.get_transaction() if hasattr(inner, "get_transaction") else None


_WRITER: ContextVar[Writer | None] = ContextVar("sloth.micro.outbox", default=None)


def find_writer() -> Writer | None:
    """Return the writer of the current request's open transaction, or None.

    An in-process callee or a later task merely inherits the writer, and gets None.
    """
    writer = _WRITER.get()
    return writer if writer and writer.is_open and writer.context is CONTEXT.get() else None


def list_outboxes() -> list[_Relay]:
    """Return the outboxes that are running on the current event loop."""
    return resources().share(_Relay, list)


class _Relay(ABC):
    """The base class of outboxes, which sends the rows of an outbox table to the broker."""

    max_event_bytes: ClassVar[int] = 1_000_000  # a row that the broker refuses would stay for ever
    _loop: asyncio.AbstractEventLoop | None = None  # while it is started

    @abstractmethod
    async def _claim_rows(self, now: float) -> Mapping[str, str]: ...

    @abstractmethod
    async def _delete_rows(self, ids: Sequence[str]) -> None: ...

    def start(self) -> None:
        """Start sending the table's rows, including the rows of other replicas. Raises ConfigError."""
        self._broker = open_broker()
        self._wake, self._sending = asyncio.Event(), asyncio.Lock()
        self._is_stopping = False
        self._problem = ""
        self._relay = spawn_detached_task(self._keep_sending())
        self._loop = asyncio.get_running_loop()
        list_outboxes().append(self)

    async def stop(self) -> None:
        """Send the remaining rows and stop. Rows that take too long to send stay in the table."""
        list_outboxes().remove(self)
        self._loop = None
        self._is_stopping = True
        self._wake.set()
        await asyncio.wait([self._relay], timeout=_STOP_SECONDS)
        await cancel(self._relay)

    def _require_started(self) -> asyncio.AbstractEventLoop:
        if self._loop is None:
            raise RuntimeError("nothing would send the events: call the outbox's start() in on_start")
        return self._loop

    async def flush(self) -> None:
        """Send the rows that are due. Raises ConnectionError, or the database's error."""
        async with self._sending:
            claimed = _BATCH
            while claimed >= _BATCH:
                rows = await self._claim_rows(time.time())
                await self._send_rows(rows)
                claimed = len(rows)

    async def _send_rows(self, rows: Mapping[str, str]) -> None:
        sent = []
        try:
            for key, text in sorted(rows.items()):
                try:
                    row = msgspec.json.decode(text, type=_Row)
                    await self._broker.publish(row.event, Message(bytes(row.data), row.headers))
                except (ValueError, msgspec.DecodeError) as error:  # it must not hold up the others
                    _FAILURES.inc()
                    log.error("the event %s stays in the outbox: %s", key, error)
                else:
                    PUBLISHED.labels(row.event).inc()
                    sent.append(key)
        finally:
            if sent:
                await self._delete_rows(sent)

    async def _keep_sending(self) -> None:
        is_last = False
        while not is_last:
            await sleep(_POLL_SECONDS, self._wake)
            self._wake.clear()
            is_last = self._is_stopping
            if is_starting():  # with the memory broker, the handlers of this process are not subscribed yet
                continue
            try:
                await self.flush()
                self._problem = ""
            except Exception as error:
                self._note_problem(error)
                await asyncio.sleep(0 if self._is_stopping else _POLL_SECONDS)

    def _note_problem(self, error: Exception) -> None:
        _FAILURES.inc()
        if type(error).__name__ != self._problem:
            self._problem = type(error).__name__
            log.warning("events wait in the outbox: %s: %s", self._problem, error)


class Outbox(_Relay, Generic[C]):
    """A table of events with the columns id, event and due. Subclasses implement insert, claim and delete for connection `C`."""

    @abstractmethod
    async def insert(self, connection: C, id: str, event: str) -> None:
        """Add a row that is due at 0, without a commit."""

    @abstractmethod
    async def claim(self, limit: int, now: float, until: float) -> Mapping[str, str]:
        """Postpone up to `limit` rows that are due by `now` to `until`, and commit. Return their events by id."""

    @abstractmethod
    async def delete(self, ids: Sequence[str]) -> None:
        """Delete rows, and commit."""

    @asynccontextmanager
    async def transaction(self, begin: AbstractAsyncContextManager[C]) -> AsyncIterator[C]:
        """Enter a transaction in which `publish` writes to this outbox. Raises RuntimeError unless it is started."""
        self._require_started()
        with _reporting_rollback() as written:
            async with begin as connection:
                session = begin if begin is connection else None
                with Writer(partial(self.insert, connection), self.max_event_bytes, session, written).collect_events():
                    yield connection
        if written:
            self._wake.set()

    async def _claim_rows(self, now: float) -> Mapping[str, str]:
        return await self.claim(_BATCH, now, now + _CLAIM_SECONDS)

    async def _delete_rows(self, ids: Sequence[str]) -> None:
        await self.delete(ids)


class SyncOutbox(_Relay, Generic[C]):
    """An Outbox for a synchronous driver. `insert` runs in the transaction's thread, because some drivers require that."""

    @abstractmethod
    def insert(self, connection: C, id: str, event: str) -> None:
        """Add a row that is due at 0, without a commit."""

    @abstractmethod
    def claim(self, limit: int, now: float, until: float) -> Mapping[str, str]:
        """Postpone up to `limit` rows that are due by `now` to `until`, and commit. Return their events by id."""

    @abstractmethod
    def delete(self, ids: Sequence[str]) -> None:
        """Delete rows, and commit."""

    @contextmanager
    def transaction(self, begin: AbstractContextManager[C]) -> Iterator[C]:
        """Enter a transaction in which `publish` writes to this outbox. Raises RuntimeError unless it is started."""
        loop, worker = self._require_started(), find_worker()
        if worker is None:
            raise RuntimeError("the transaction of a SyncOutbox works only in a `def` handler or provider")

        def insert(key: str, event: str) -> None:
            if not writer.is_open:
                raise RuntimeError("the event was not stored, because its transaction has ended")
            self.insert(connection, key, event)

        with _reporting_rollback() as written, begin as connection:
            session = begin if begin is connection else None
            writer = Writer(partial(worker.call_back, insert), self.max_event_bytes, session, written)
            with writer.collect_events():
                yield connection
        if written:
            loop.call_soon_threadsafe(self._wake.set)

    async def _claim_rows(self, now: float) -> Mapping[str, str]:
        return await asyncio.to_thread(self.claim, _BATCH, now, now + _CLAIM_SECONDS)

    async def _delete_rows(self, ids: Sequence[str]) -> None:
        await asyncio.to_thread(self.delete, ids)
