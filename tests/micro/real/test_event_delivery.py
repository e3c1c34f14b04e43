"""The options of `@on`, stopping with a backlog, and what JetStream keeps."""

import asyncio
import os
from contextlib import asynccontextmanager

import pytest
from nats import connect
from prometheus_client import REGISTRY

from sloth.micro import Service, current, on, publish
from sloth.micro.brokers import Message, in_memory_message_queue, jetstream_stream_setup, open_broker
from sloth.micro.events import subscribe_all
from sloth.micro.kept_events import Request, answer_request
from sloth.micro.testing import serving
from tests.micro import peers
from tests.micro.call_contract import fault_of
from tests.micro.real.test_events import Books, Mail, Paid, brokers, publish_all, server  # noqa: F401
from tests.micro.waiting import in_loop, until

pytestmark = pytest.mark.usefixtures("server")


def create_mail(*, failures=0, is_stuck=False, **options):
    class Special(Mail, name="mail"):
        @on(Paid, **options)
        async def thank(self, paid: Paid) -> None:
            self.ids.add(current().event_id)
            await super().thank(paid)

    mail = Special(failures)
    mail.ids = set()
    if is_stuck:
        mail.gate.clear()
    return mail


@asynccontextmanager
async def managing():
    async with await connect(os.environ["SLOTH_BROKER"].partition("?")[0]) as client:
        yield client.jetstream()


async def ask(action="list", *names, **more):
    return await answer_request(os.environ["SLOTH_BROKER"], Request(action, list(names), **more))


async def list_failed():
    await asyncio.sleep(0.1)
    return (await ask()).failed


@brokers()
@in_loop
async def test_handlers_run_in_parallel_up_to_their_limit():
    async with serving(mail := create_mail(concurrency=5, is_stuck=True)):
        await publish_all(range(12))
        await until(lambda: mail.started >= 5)
        await asyncio.sleep(0.1)
        assert mail.started == 5
        mail.gate.set()
        await until(lambda: len(mail.orders) >= 12)
    assert sorted(mail.orders) == list(range(12)) and len(mail.ids) == 12


@brokers()
@in_loop
async def test_an_event_goes_to_every_replica_that_runs():
    first, second = create_mail(every_replica=True), create_mail(every_replica=True)
    await publish(Paid(-1))
    async with serving(first, second):
        await publish_all(range(20))
        await until(lambda: len(first.orders + second.orders) >= 40)
    assert first.orders == second.orders == list(range(20))
    if "SLOTH_BROKER" in os.environ:
        assert (await ask()).waiting == []


@brokers("memory", "nats")
@in_loop
async def test_the_last_replica_counts_what_it_drops(monkeypatch, caplog):
    monkeypatch.setattr(in_memory_message_queue, "DRAIN_SECONDS", 0.1)
    async with serving(create_mail(is_stuck=True)):
        await publish_all(range(1200))
    assert "mail.thank: dropped 1200 events Paid" in caplog.text


@pytest.mark.parametrize(("server", "first"), [("nats", 1), ("jetstream", 0)], indirect=["server"])
@in_loop
async def test_another_replica_gets_the_backlog_of_one_that_stops(monkeypatch, caplog, first):
    monkeypatch.setattr(in_memory_message_queue, "DRAIN_SECONDS", 0.1)
    leaving = subscribe_all(stuck := create_mail(is_stuck=True))
    await leaving.__aenter__()
    async with serving(books := Books()):
        await publish_all(range(50))
        await until(lambda: stuck.started and len(books.orders) == 50)
        async with serving(successor := Mail()):
            await leaving.__aexit__(None, None, None)
            await until(lambda: len(successor.orders) >= 50 - first)
    assert sorted(successor.orders) == list(range(first, 50)) and books.orders == list(range(50))
    assert ("dropped 1 events" in caplog.text) == bool(first)


@brokers("nats")
@in_loop
async def test_events_that_were_handed_over_count_as_in_memory(monkeypatch):
    monkeypatch.setattr(in_memory_message_queue, "DRAIN_SECONDS", 0.1)
    before = REGISTRY.get_sample_value(in_memory_message_queue.IN_MEMORY_METRIC)
    leaving = subscribe_all(create_mail(is_stuck=True))
    await leaving.__aenter__()
    await publish_all(range(10))
    async with serving(create_mail(is_stuck=True)):
        await leaving.__aexit__(None, None, None)
        assert REGISTRY.get_sample_value(in_memory_message_queue.IN_MEMORY_METRIC) == before + 9


@brokers("jetstream")
@in_loop
async def test_a_slow_handler_keeps_its_event(monkeypatch):
    monkeypatch.setattr(jetstream_stream_setup, "ACK_WAIT", 2)
    async with serving(mail := create_mail(concurrency=2, is_stuck=True)):
        await publish(Paid(1))
        await asyncio.sleep(5)
        mail.gate.set()
    assert mail.orders == [1]


@brokers("jetstream")
@in_loop
async def test_events_wait_for_the_first_start_of_each_handler():
    await publish_all(range(3))
    assert [(each.subscription, each.count) for each in (await ask()).waiting] == [("_unclaimed-Paid", 3)]
    async with serving(mail := Mail()):
        await until(lambda: len(mail.orders) == 3)
    async with serving(books := Books()):
        await until(lambda: len(books.orders) == 3)
    assert [each.count for each in (await ask()).waiting] == [0, 0]


@brokers("jetstream")
@in_loop
async def test_the_wait_for_late_handlers_ends_and_frees_only_handled_events(monkeypatch):
    monkeypatch.setattr(jetstream_stream_setup, "_LATE_SECONDS", 3)

    async def is_freed():
        state = (await manager.stream_info(jetstream_stream_setup.STREAM)).state
        return (state.messages, state.consumer_count) == (1, 1)

    async with serving(mail := Mail()):
        await publish_all(range(3))
        await until(lambda: len(mail.orders) == 3)
    await publish(Paid(3))
    async with managing() as manager:
        await until(is_freed)
    async with serving(books := Books(), mail):
        await publish(Paid(4))
        await until(lambda: books.orders and 4 in mail.orders)
    assert (mail.orders, books.orders) == ([0, 1, 2, 3, 4], [4])


@brokers("memory")
@in_loop
async def test_a_full_server_refuses_and_drops_nothing(tmp_path, monkeypatch, caplog):
    (config := tmp_path / "small.conf").write_text("jetstream { max_file_store: 1MB }")
    with peers.nats(tmp_path, "--config", config) as peer:
        monkeypatch.setenv("SLOTH_BROKER", f"nats://127.0.0.1:{peer.port}?jetstream=true")
        accepted = []

        async def fill():
            for order in range(20):
                await publish(Paid(order, "x" * 100_000))
                accepted.append(order)

        async with serving(create_mail()):
            pass
        assert (await fault_of(fill())).status == 503 and "resource" in caplog.text
        async with serving(mail := Mail()):
            await until(lambda: accepted and mail.orders == accepted)


@brokers("jetstream")
@in_loop
async def test_a_failing_event_is_kept_counted_and_sent_again_to_its_handler_alone():
    def count():
        return REGISTRY.get_sample_value("sloth_events_kept_total", {"service": "mail", "event": "Paid"})

    async with serving(mail := create_mail(failures=3, attempts=3), books := Books()):
        before = count()
        await publish(Paid(1))
        (failed,) = await until(list_failed)
        assert (failed.handler, failed.reason, failed.attempts, failed.data) == ("mail.thank", "RuntimeError", 3, None)
        assert (await ask("retry", everything=True)).failed == [failed]
        await publish(Paid(2))
        await until(lambda: len(mail.orders) == 2 and 2 in books.orders)
    assert mail.orders == books.orders == [1, 2] and count() == before + 1
    assert len(mail.ids) == 2 and failed.id in mail.ids and not await list_failed()


@brokers("jetstream")
@in_loop
async def test_an_unreadable_event_is_kept_at_once():
    async with serving(Mail()):
        await open_broker().publish("Paid", Message(b'{"order": "x"}'))
        (failed,) = await until(list_failed)
    assert (failed.reason, failed.attempts) == ("invalid", 1)


@brokers("jetstream")
@in_loop
async def test_an_event_that_cannot_be_set_aside_stays(caplog):
    async with managing() as manager:
        await manager.add_stream(name=jetstream_stream_setup.FAILED_STREAM, subjects=["sloth.failed.>"], max_msg_size=1)
    async with serving(mail := create_mail(failures=6, attempts=1)):
        await publish(Paid(1))
        await until(lambda: mail.orders)
    assert "cannot set the event Paid" in caplog.text


@brokers("jetstream")
@in_loop
async def test_stream_and_consumer_of_an_earlier_release_go_on():
    class Broken(Service, name="mail"):
        @on(Paid)
        async def thank(self, paid: Paid) -> None:
            handled.append(1 / paid.order)

    handled = []
    async with managing() as manager:
        await manager.add_stream(name="SLOTH_EVENTS", subjects=["sloth.events.>"], retention="interest", max_age=604_800)
        settings = {"ack_wait": 30, "max_deliver": 20, "deliver_policy": "new", "filter_subject": "sloth.events.Paid"}
        await manager.add_consumer("SLOTH_EVENTS", name="mail-thank-Paid", durable_name="mail-thank-Paid", **settings)
        for data in (b'{"order": 0}', b'{"order": 1}'):
            await manager.publish("sloth.events.Paid", data)
    async with serving(Broken()):
        (failed,) = await until(list_failed)
    assert handled == [1] and failed.reason == "ZeroDivisionError" and failed.id
