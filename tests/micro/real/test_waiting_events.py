"""Events that wait long in real JetStream: for a handler that is away, late, renamed or unknown."""

import asyncio
from datetime import timedelta

import pytest
from prometheus_client import REGISTRY

from sloth.kube.retry import Policy
from sloth.micro import Service, on, publish
from sloth.micro.brokers import jetstream_consumer, jetstream_stream_setup, open_broker, stream_maintenance
from sloth.micro.brokers.broker_protocol import format_handlers
from sloth.micro.testing import serving
from sloth.operations.micro.query_waiting_and_failed_events import _format_answer
from tests.micro.real.test_event_delivery import ask, managing
from tests.micro.real.test_events import Books, Mail, Paid, Shipped, brokers, publish_all, server  # noqa: F401
from tests.micro.waiting import in_loop, until

pytestmark = [pytest.mark.usefixtures("server"), brokers("jetstream")]
WEEK = 604_800


async def count_waiting():
    return {each.subscription: each.count for each in (await ask()).waiting}


async def establish(*services):
    """Leave the subscriptions as they are long after their first start."""
    async with serving(*services), managing() as manager:
        await manager.delete_consumer(jetstream_stream_setup.STREAM, "_late-Paid")


@pytest.mark.parametrize(
    ("earlier", "age"),
    [({}, 0), ({"max_age": WEEK}, 0), ({"max_age": WEEK, "description": "ours"}, WEEK), ({"max_age": 600}, 600)],
)
@in_loop
async def test_only_an_age_limit_of_the_owner_stays_and_is_named(earlier, age, caplog):
    async with managing() as manager:
        if earlier:
            await manager.add_stream(
                name=jetstream_stream_setup.STREAM, subjects=["sloth.events.>"], retention="interest", **earlier
            )
        await publish(Paid(1))
        assert (await manager.stream_info(jetstream_stream_setup.STREAM)).config.max_age == age
    assert ("deletes events that have waited" in caplog.text) == bool(age)


@in_loop
async def test_old_events_of_a_handler_are_reported_and_stay(monkeypatch, caplog):
    def read_metric():
        return REGISTRY.get_sample_value("sloth_events_overdue", {"subscription": "mail-thank-Paid"})

    monkeypatch.setattr(stream_maintenance, "INTERVAL_SECONDS", 0.05)
    await establish(Mail())
    await publish_all(range(3))
    await publish(Shipped(1))
    async with open_broker().connected() as client:
        await stream_maintenance.inspect_stream(client)
    assert list((await count_waiting()).values()) == [1, 3] and read_metric() is None
    monkeypatch.setattr(stream_maintenance, "_OVERDUE", timedelta())
    monkeypatch.setattr(stream_maintenance, "_UNCLAIMED_AGE", timedelta())
    await until(lambda: read_metric() == 3 and "_unclaimed-orders-shipped: deleted 1 events" in caplog.text)
    assert "mail-thank-Paid: 3 events wait" in caplog.text
    async with serving(mail := Mail()):
        await until(lambda: mail.orders == [0, 1, 2] and read_metric() is None)


@in_loop
async def test_the_first_handler_gets_what_was_too_young_to_drop():
    await publish_all(range(70))
    await asyncio.sleep(0.05)
    await publish_all([70, 71])
    async with open_broker().connected() as client:
        limit = (await client.jetstream().get_msg(jetstream_stream_setup.STREAM, 71)).time - timedelta(milliseconds=20)
        assert await stream_maintenance.drop_events(client, "_unclaimed-Paid", before=limit) == 70
    async with serving(mail := Mail()):
        await until(lambda: 71 in mail.orders)
    assert mail.orders == [70, 71]


@in_loop
async def test_a_handler_of_the_project_may_start_at_any_time(monkeypatch):
    monkeypatch.setenv("SLOTH_HANDLERS", format_handlers([("books.thank", "Paid"), ("books.note", "orders.shipped")]))
    await establish(mail := Mail())
    async with serving(mail):
        await publish_all(range(3))
        await until(lambda: len(mail.orders) == 3)
    assert await count_waiting() == {"books-thank-Paid": 3, "mail-thank-Paid": 0}
    async with serving(books := Books()):
        await until(lambda: books.orders == [0, 1, 2])


@in_loop
async def test_a_renamed_handler_keeps_its_events_and_a_discard_takes_none_of_them():
    class Letters(Service):
        @on(Paid, group="mail.thank")
        async def confirm(self, paid: Paid) -> None:
            orders.append(paid.order)

    orders = []
    await establish(Mail(), Books())
    await publish_all(range(3))
    await ask("discard", "books-thank-Paid")
    async with serving(Letters()):
        await until(lambda: orders == [0, 1, 2])
    assert await count_waiting() == {"mail-thank-Paid": 0}


@pytest.mark.parametrize(("owner", "named"), [("shop", ["mail"]), ("*", ["books", "mail"]), ("", [])])
@in_loop
async def test_a_running_version_names_and_keeps_the_events_of_its_former_handlers(monkeypatch, caplog, owner, named):
    class Letters(Mail):
        pass

    def read_metrics():
        return [REGISTRY.get_sample_value("sloth_events_stranded", {"subscription": name}) for name in stranded]

    stranded = [f"{service}-thank-Paid" for service in named]
    monkeypatch.setattr(stream_maintenance, "INTERVAL_SECONDS", 0.05)
    await establish(Mail(), Books())  # as an earlier release left them
    for project, service in (("bank", Books()), (owner, Mail())):
        monkeypatch.setenv("SLOTH_SUBSCRIPTION_OWNER", project)
        async with serving(service):
            pass
    await publish_all(range(3))
    await publish(Shipped(1))
    monkeypatch.setenv("SLOTH_HANDLERS", "letters.thank:Paid")
    async with serving(Letters()):
        await until(lambda: read_metrics() == [3] * len(stranded))
        answer = await ask()
    assert [each.subscription for each in answer.waiting if each.stranded] == stranded
    assert ("mail-thank-Paid: 3 events are kept" in caplog.text) == ("no handler" in _format_answer(answer)[-1]) == bool(named)
    async with serving(mail := Mail(), Books()):
        await until(lambda: mail.orders == [0, 1, 2] and set(read_metrics()) <= {None})


@pytest.mark.parametrize("is_existing", [False, True])
@in_loop
async def test_over_a_thousand_failing_events_hold_up_no_other(monkeypatch, caplog, is_existing):
    monkeypatch.setattr(jetstream_consumer, "_REDELIVERY", Policy(draw=lambda _: 300))
    await publish_all(range(1101))
    if is_existing:
        async with managing() as manager:
            await manager.add_consumer(
                jetstream_stream_setup.STREAM, durable_name="mail-thank-Paid", filter_subject="sloth.events.Paid"
            )
    async with serving(mail := Mail(failures=1100)):
        await until(lambda: mail.orders == [1100])
    assert "mail-thank-Paid: stopping while 1100 events wait" in caplog.text


@in_loop
async def test_slow_failures_that_are_always_due_leave_time_for_new_events():
    class Slow(Service):
        @on(Paid, attempts=1000)
        async def thank(self, paid: Paid) -> None:
            tried.append(paid.order)
            if paid.order < 10:
                await asyncio.sleep(0.06)  # longer than any backoff here
                raise TimeoutError

    tried = []
    await publish_all(range(30))
    async with serving(Slow()):
        await until(lambda: (29 in tried and tried.count(9) > 1) or len(tried) > 200)
    assert set(tried) == set(range(30))
