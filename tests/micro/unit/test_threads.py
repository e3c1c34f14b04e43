"""`def` handlers and providers. SQLite is the judge of threads: it refuses a connection that another thread has opened."""

import asyncio
import queue
import sqlite3
import sys
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import aclosing, closing, contextmanager, nullcontext
from contextvars import ContextVar

import pytest
from msgspec import Struct

from sloth.errors import ConfigError
from sloth.micro import (
    Fault,
    Service,
    blocked_loop,
    blocking_handlers,
    current,
    get,
    on,
    provided,
    publish,
    run_async,
    stream,
    threads,
)
from sloth.micro.app import App
from sloth.micro.events import wait_for_events
from sloth.micro.outbox import Outbox
from sloth.micro.testing import serving
from tests.micro.asgi import ask, call
from tests.micro.waiting import in_loop, until

TENANT = ContextVar("tenant")


class Sold(Struct):
    count: int


class LazyRow:
    def __init__(self, db):
        self.db = db

    @property
    def count(self):
        return self.db.execute("select 1").fetchone()[0]


@contextmanager
def tenant(context):
    token = TENANT.set(context.headers.get("x-request-id"))
    yield
    TENANT.reset(token)


async def refuse():
    raise Fault(403)


class Till(Service):
    threads_per_handler = 3

    def __init__(self, pause_at=""):
        self.steps, self.heard = [], []
        self.pause_at, self.resume = pause_at, threading.Event()
        self.pool, self.async_pool = queue.Queue(1), asyncio.Lock()

    def note(self, step):
        self.steps.append(step)
        if step == self.pause_at:
            assert self.resume.wait(60)

    async def on_stop(self):
        self.steps.append("stop")

    def transaction(self):
        self.pool.put("taken", timeout=60)
        with closing(sqlite3.connect(":memory:")) as db:
            try:
                self.note("begin")
                yield db
                self.note("commit")
            except BaseException:
                self.note("rollback")
            finally:
                self.pool.get()

    async def connection(self):
        async with self.async_pool:
            yield

    @get("/sell")
    def sell(self, how: str = "", db=provided(transaction)) -> Sold:
        run_async(publish(Sold(1)))
        self.note("handle")
        failures = {"fault": lambda: run_async(refuse()), "empty": lambda: next(iter(())), "exit": sys.exit}
        return failures[how]() if how else LazyRow(db)

    @get("/mixed")
    def mixed(self, a=provided(tenant), b=provided(connection), c=provided(transaction)) -> None: ...

    @get("/tenant")
    async def read_tenant(self, _=provided(tenant)) -> str:
        return TENANT.get()

    @get("/relay")
    def relay(self, _=provided(tenant)) -> list[str]:
        current().status = 202
        client = Till.client()
        assert client.sell() == run_async(client.sell()) == Sold(1)
        return [TENANT.get(), run_async(client.read_tenant())]

    @get("/slow")
    def slow(self) -> None:
        self.note("handle")
        run_async(publish(Sold(2)))

    @get("/closed")
    def closed(self, _=provided(lambda: refuse())) -> None: ...  # noqa: PLW0108

    @stream("/double")
    def double(self, numbers: Iterator[int], db=provided(transaction)) -> Iterator[int]:
        try:
            for number in numbers:
                yield db.execute("select 2 * ?", [number]).fetchone()[0]
        finally:
            self.note("close")

    @stream("/watch")
    async def watch(self, user=provided(lambda: "ann")) -> AsyncIterator[str]:
        yield user
        await asyncio.Future()

    @on(Sold)
    def hear(self, event, _=provided(tenant)):
        self.heard.append(run_async(asyncio.sleep(0, event.count)))


@pytest.mark.parametrize(("how", "status"), [("", 200), ("fault", 403), ("empty", 500), ("exit", 500)])
@in_loop
async def test_only_a_success_commits_and_publishes(how, status):
    till = Till()
    async with serving(till):
        assert (await ask(App(till), "GET", f"/sell?how={how}")).status == status
        await wait_for_events()
        assert (till.steps[-1], till.heard) == (("rollback", []) if how else ("commit", [1]))


@in_loop
async def test_more_requests_than_threads_and_connections_all_end_with_their_own_context():
    app = App(Till())
    async with serving(app.service):
        paths = ["/relay", "/sell", "/mixed"] * 15
        answers = await asyncio.gather(*(ask(app, "GET", path, x_request_id=str(n)) for n, path in enumerate(paths)))
    assert [it.status for it in answers] == [202, 200, 204] * 15
    assert [it.json for it in answers[::3]] == [[str(n)] * 2 for n in range(0, 45, 3)]


@pytest.mark.parametrize(
    ("path", "pause_at", "rest", "heard"),
    [
        ("/sell", "begin", ["rollback"], []),
        ("/sell", "handle", ["rollback"], []),
        ("/sell", "commit", [], [1]),
        ("/slow", "handle", [], []),
    ],
)
@in_loop
async def test_a_cancelled_request_ends_its_providers_after_its_thread(path, pause_at, rest, heard):
    till = Till(pause_at)
    async with serving(till):
        request = asyncio.create_task(ask(App(till), "GET", path))
        await until(lambda: pause_at in till.steps)
        request.cancel()
        await asyncio.wait([request])
        await asyncio.sleep(0.02)
        assert till.steps[-1] == pause_at
        till.resume.set()
        await blocking_handlers.find_threads(till).stop()
        await wait_for_events()
    assert (till.steps[till.steps.index(pause_at) + 1 :], till.heard) == ([*rest, "stop"], heard)


@in_loop
async def test_a_full_handler_refuses_and_leaves_the_others_alone(monkeypatch):
    till = Till("handle")
    app = App(till)
    async with serving(till):
        while len(till.steps) < 3:
            assert (await ask(app, "GET", "/slow", x_sloth_timeout_ms="20")).status == 504
        monkeypatch.setattr(blocking_handlers, "QUEUE_SECONDS", 0.01)
        assert (await ask(app, "GET", "/slow")).json["code"] == "busy"
        assert (await ask(app, "GET", "/mixed")).status == 204
        till.resume.set()
    assert till.steps.count("handle") == 3


def test_a_thread_that_hangs_is_named_and_does_not_hold_up_the_end(monkeypatch, caplog):
    monkeypatch.setattr(blocking_handlers, "STOP_SECONDS", 0.01)
    till = Till("handle")

    async def serve():
        async with serving(till):
            request = asyncio.create_task(ask(App(till), "GET", "/sell"))
            await until(lambda: "handle" in till.steps)
            request.cancel()

    asyncio.run(serve())
    assert till.steps == ["begin", "handle", "stop"]
    assert "in Till.note, and is cut off" in caplog.text
    till.resume.set()
    asyncio.run(until(lambda: till.steps[-1] == "rollback"))


@pytest.mark.parametrize("leaves", [False, True])
@in_loop
async def test_a_stream_ends_before_its_providers(leaves):
    async def numbers():
        yield 21
        if leaves:
            await asyncio.Future()

    till = Till()
    async with serving(till), aclosing(Till.client().double(numbers())) as doubled:
        assert await anext(doubled) == 42
        assert leaves or await anext(doubled, None) is None
    assert till.steps == ["begin", "close", "rollback" if leaves else "commit", "stop"]


@in_loop
async def test_an_async_stream_gives_its_providers_thread_back_and_idle_threads_end(monkeypatch):
    monkeypatch.setattr(threads, "IDLE_SECONDS", 0.001)
    before = set(threading.enumerate())
    async with serving(Till()):
        streams = [Till.client().watch() for _ in range(5)]
        assert [await anext(it) for it in streams] == ["ann"] * 5
        await until(lambda: set(threading.enumerate()) <= before)
        await asyncio.gather(*(it.aclose() for it in streams))


@in_loop
async def test_a_def_handler_publishes_into_the_outbox_of_an_async_provider():
    class Rows(Outbox):
        async def insert(self, connection, id, event):
            connection.append(event)

        async def claim(self, *_):
            return {}

        async def delete(self, ids): ...

    class Stored(Till):
        async def transaction(self):
            async with outbox.transaction(nullcontext(rows)):
                yield

        def slow(self, _=provided(transaction)):
            super().slow()

    outbox, rows = Rows(), []
    outbox.start()
    await Stored.client().slow()
    await outbox.stop()
    assert len(rows) == 1


def test_a_coroutine_that_a_def_provides_is_awaited():
    assert call(Till(), "GET", "/closed").status == 403


@in_loop
async def test_run_async_refuses_to_block_the_loop():
    with pytest.raises(RuntimeError, match="write `await`"):
        run_async(refuse())


@in_loop
async def test_a_blocked_loop_is_logged_once_with_its_place(monkeypatch, caplog):
    def query():
        for _ in range(200):
            was_logged = ".query" in caplog.text
            time.sleep(0.2)
            if was_logged:
                return

    monkeypatch.setattr(blocked_loop, "BLOCKED_SECONDS", 0.02)
    blocked_loop.watch_for_blocked_loop()
    await asyncio.sleep(0)
    query()
    assert caplog.text.count(f"test_threads.py:{query.__code__.co_firstlineno + 3} in ") == 1


def test_a_def_cannot_take_an_async_call_for_true():
    class Rights(Service):
        @get("/rights")
        def is_admin(self) -> bool:
            return False

    class AsyncRights(Rights):
        async def is_admin(self) -> bool:
            return False

    class Vault(Service):
        rights = Rights.client()

        @get("/vault")
        def read(self, locked: bool = True) -> None:
            if locked and not self.rights.is_admin():
                raise Fault(403, "only for admins")

    class OpenVault(Vault):
        rights = AsyncRights.client()

    assert call(Vault(), "GET", "/vault").status == 403
    with pytest.raises(ConfigError) as refusal:
        App(OpenVault())
    assert "run_async(self.rights.is_admin(...))" in refusal.value.detail


@in_loop
async def test_exit_in_an_async_handler_fails_only_its_event():
    counts = []

    class Quitter(Service):
        @on(Sold)
        async def count(self, sold: Sold) -> None:
            counts.append(sold.count)
            sys.exit()

    async with serving(Quitter()):
        await publish(Sold(1))
        await publish(Sold(2))
        await wait_for_events()
    assert counts == [1, 2]
