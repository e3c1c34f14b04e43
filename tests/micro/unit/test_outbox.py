"""The outbox on SQLite, and the options of `@on` without a server."""

import asyncio
import sqlite3
from contextlib import asynccontextmanager, closing
from types import SimpleNamespace

import pytest
from msgspec import Struct

from sloth.errors import ConfigError
from sloth.micro import Fault, Outbox, Service, current, on, outbox, post, provided, publish
from sloth.micro.brokers import in_memory_message_queue, use_broker
from sloth.micro.brokers.memory import MemoryBroker
from sloth.micro.events import check_events, subscribed_events, wait_for_events
from sloth.micro.testing import serving
from tests.micro.waiting import in_loop, until


class Ordered(Struct):
    item: str


class SqliteOutbox(Outbox):
    def __init__(self, file):
        self.file = file

    @asynccontextmanager
    async def begin(self):
        with closing(sqlite3.connect(self.file)) as db, db:
            db.execute("pragma synchronous = off")
            db.execute("create table if not exists outbox (id text primary key, event text, due real)")
            yield db

    async def run(self, statement, *values):
        async with self.begin() as db:
            return db.execute(statement, values).fetchall()

    async def insert(self, connection, id, event):
        connection.execute("insert into outbox values (?, ?, 0)", (id, event))

    async def claim(self, limit, now, until):
        due = "select id from outbox where due <= ? order by id limit ?"
        return dict(await self.run(f"update outbox set due = ? where id in ({due}) returning id, event", until, now, limit))

    async def delete(self, ids):
        for each in ids:
            await self.run("delete from outbox where id = ?", each)


class Shop(Service):
    def __init__(self, folder):
        self.outbox, self.seen = SqliteOutbox(folder / "db"), []

    async def on_start(self):
        self.outbox.start()

    async def on_stop(self):
        await self.outbox.stop()

    async def transaction(self):
        async with self.outbox.transaction(self.outbox.begin()) as db:
            yield db

    @post("/orders")
    async def order(self, ordered: Ordered, db: object = provided(transaction)) -> None:
        await publish(ordered)
        if ordered.item == "sold out":
            raise Fault(409, "sold out")

    @post("/direct")
    async def announce(self) -> None:
        await publish(Ordered("direct"))

    @on(Ordered)
    async def note(self, ordered: Ordered, db: object = provided(transaction)) -> None:
        self.seen.append(ordered.item)
        self.event_id = current().event_id
        if ordered.item == "hammock":
            await publish(Ordered("rope"))


class AbsentBroker(MemoryBroker):
    is_away = True

    async def publish(self, topic, message):
        if self.is_away:
            raise ConnectionError("refused")
        await super().publish(topic, message)


@in_loop
async def test_only_committed_events_are_sent(tmp_path):
    async with serving(shop := Shop(tmp_path)):
        for item, status in (("sold out", "409"), ("x" * 1_000_000, "413")):
            with pytest.raises(Fault, match=status):
                await Shop.client().order(Ordered(item))
        await Shop.client().order(Ordered("hammock"))
        await wait_for_events()
        assert shop.seen == ["hammock", "rope"] and not await shop.outbox.run("select * from outbox")


@in_loop
async def test_another_replica_sends_what_waited_for_the_broker(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(outbox, "_POLL_SECONDS", 0.01)
    monkeypatch.setattr(outbox, "_CLAIM_SECONDS", 0.05)
    use_broker(broker := AbsentBroker())
    async with serving(first := Shop(tmp_path)):
        await Shop.client().order(Ordered("tea"))
    ((stored_id,),) = await first.outbox.run("select id from outbox")
    broker.is_away = False
    async with serving(second := Shop(tmp_path)):
        await until(lambda: second.seen)
    assert (second.seen, second.event_id) == (["tea"], stored_id) and caplog.text.count("wait in the outbox") == 1


@in_loop
async def test_a_bad_row_stays_and_holds_up_no_other(tmp_path, monkeypatch):
    monkeypatch.setattr(outbox, "_BATCH", 1)
    async with serving(shop := Shop(tmp_path)):
        stored = '{"event": "Ordered", "data": {"item": "tea"}, "headers": {}}'
        await shop.outbox.run("insert into outbox values ('0', 'no JSON', 0), ('1', ?, 0)", stored)
        await wait_for_events()
    assert shop.seen == ["tea"] and await shop.outbox.run("select id from outbox") == [("0",)]


@in_loop
async def test_a_callee_and_a_later_task_are_not_in_the_transaction(tmp_path):
    async with serving(shop := Shop(tmp_path)):
        async with shop.outbox.transaction(shop.outbox.begin()) as db:
            await Shop.client().announce()
            db.rollback()
            later = asyncio.create_task(publish(Ordered("later")))
        await later
    assert shop.seen == ["direct", "later"]


@in_loop
async def test_an_outbox_that_nothing_sends_is_refused(tmp_path):
    with pytest.raises(RuntimeError, match="start"):
        await anext(Shop(tmp_path).transaction())


def create_stuck(**options):
    class Stuck(Service):
        started = 0

        @on(Ordered, **options)
        async def wait(self, ordered: Ordered) -> None:
            self.started += 1
            await asyncio.Event().wait()

    return Stuck()


@pytest.mark.parametrize(
    "options",
    [
        {"concurrency": 0},
        {"attempts": "3"},
        {"attempts": 3, "every_replica": True},
        {"group": "thank"},
        {"group": "a.b", "every_replica": True},
    ],
)
def test_a_wrong_option_stops_the_start(options):
    with pytest.raises(ConfigError) as caught:
        subscribed_events(type(create_stuck(**options)))
    assert next(iter(options)) in caught.value.detail


def test_two_handlers_cannot_share_a_group():
    assert any("only one of them" in text for _, text in check_events([Shop, type(create_stuck(group="shop.note"))]))


@in_loop
async def test_the_options_work_on_a_broker_of_the_user(monkeypatch):
    monkeypatch.setattr(in_memory_message_queue, "DRAIN_SECONDS", 0)
    inner = MemoryBroker()
    use_broker(SimpleNamespace(publish=inner.publish, subscribe=inner.subscribe))
    replicas = [create_stuck(concurrency=3, every_replica=True) for _ in range(2)]
    async with serving(*replicas):
        for _ in range(4):
            await publish(Ordered("tea"))
        await until(lambda: [each.started for each in replicas] == [3, 3])


@in_loop
async def test_each_dropped_event_is_logged(monkeypatch, caplog):
    monkeypatch.setattr(in_memory_message_queue, "DRAIN_SECONDS", 0)
    monkeypatch.setattr(in_memory_message_queue, "_MAX_BYTES", 25_000)
    async with serving(create_stuck()):
        for _ in range(4):
            await publish(Ordered("x" * 10_000))
    await publish(Ordered("late"))
    for text in ("1 events Ordered: too many", "3 events Ordered: the replica stopped", "1 events Ordered: the service has"):
        assert f"dropped {text}" in caplog.text
