"""One table for the memory broker, NATS and JetStream; then what each of the last two promises."""

import asyncio
import os
import sys
from dataclasses import dataclass
from typing import ClassVar

import pytest
from msgspec import Struct
from nats import connect

from sloth.errors import ConfigError
from sloth.kube.retry import Policy
from sloth.micro import Service, current, on, publish
from sloth.micro.brokers import Message, jetstream_consumer, nats, open_broker, use_broker
from sloth.micro.brokers.jetstream_stream_setup import STREAM
from sloth.micro.brokers.memory import MemoryBroker
from sloth.micro.context import remaining_seconds
from sloth.micro.events import subscribe_all, subscribed_events, wait_for_events
from sloth.micro.testing import serving
from tests.micro import peers
from tests.micro.call_contract import TRACE, fault_of, handling
from tests.micro.callees import Copied, Note
from tests.micro.waiting import in_loop, until


class Paid(Struct):
    order: int
    note: str = ""


@dataclass
class Shipped:
    event_name: ClassVar[str] = "orders.shipped"
    order: int


class Mail(Service):
    def __init__(self, failures=0):
        self.orders, self.failures, self.gate, self.started = [], failures, asyncio.Event(), 0
        self.gate.set()

    @on(Paid)
    async def thank(self, paid: Paid) -> None:
        self.started += 1
        await self.gate.wait()
        if self.started <= self.failures:
            raise RuntimeError("no ink")
        self.headers, self.left = dict(current().headers), remaining_seconds()
        self.orders.append(paid.order)


class Books(Mail):
    pass


@pytest.fixture
def server(request, tmp_path, monkeypatch):
    """Sets SLOTH_BROKER. None for the memory broker."""
    monkeypatch.setattr(jetstream_consumer, "_REDELIVERY", Policy(first=0.01, longest=0.05))
    if request.param == "memory":
        monkeypatch.delenv("SLOTH_BROKER", raising=False)
        yield None
        return
    with peers.nats(tmp_path) as peer:
        monkeypatch.setenv("SLOTH_BROKER", f"nats://127.0.0.1:{peer.port}?jetstream={str(request.param == 'jetstream').lower()}")
        yield peer


def brokers(*names):
    return pytest.mark.parametrize("server", names or ["memory", "nats", "jetstream"], indirect=True)


async def publish_all(orders):
    for order in orders:
        await publish(Paid(order))


async def publish_until_handled(mail, order):
    async def is_handled():
        await publish(Paid(order))
        return order in mail.orders

    await until(is_handled)


@brokers()
@in_loop
async def test_each_service_gets_each_event_on_one_replica(server):
    first, second, books = Mail(), Mail(), Books()
    async with serving(first, second, books):
        await publish_all(range(60))
        await until(lambda: len(first.orders + second.orders) >= 60 and len(books.orders) >= 60)
    assert sorted(first.orders + second.orders) == books.orders == list(range(60))
    assert first.orders and second.orders


@brokers("memory", "nats")
@in_loop
async def test_an_event_without_a_subscriber_is_logged_once(server, caplog):
    async with serving(mail := Mail()):
        for event in (Shipped(1), Shipped(2), Paid(3)):
            await publish(event)
        await until(lambda: mail.orders and caplog.messages)
    assert [line.partition(":")[0] for line in caplog.messages if "lost" in line] == ["events orders.shipped are lost"]


@brokers()
@in_loop
async def test_events_are_told_apart_by_name(server):
    class Tracker(Mail):
        @on(Shipped)
        async def track(self, shipped: Shipped) -> None:
            self.orders.append(shipped)

    assert subscribed_events(Tracker) == ["Paid", "orders.shipped"]
    async with serving(tracker := Tracker()):
        await publish(Shipped(1))
        await until(lambda: tracker.orders)
    assert tracker.orders == [Shipped(1)]


@brokers("nats", "jetstream")
@in_loop
async def test_a_namesake_from_another_process_is_dropped(server, tmp_path, monkeypatch, caplog):
    (tmp_path / "salaries.py").write_text("import msgspec\nclass Paid(msgspec.Struct): order: int")
    monkeypatch.syspath_prepend(tmp_path)
    script = f"import sys; sys.path[:] = {sys.path}; "
    script += "import asyncio, salaries, sloth.micro as m; asyncio.run(m.publish(salaries.Paid(1)))"
    async with serving(mail := Mail()):
        publisher = await asyncio.create_subprocess_exec(sys.executable, "-c", script)
        assert await publisher.wait() == 0
        await publish(Paid(2))
        await until(lambda: 2 in mail.orders)
    assert mail.orders == [2] and "it is a salaries:Paid" in caplog.text


@brokers("memory")
@pytest.mark.parametrize("origin", [None, "moved:Paid", "another.project:Paid", f"{__name__}:Paid:named", "../%00"])
@in_loop
async def test_events_of_older_releases_and_other_projects_are_handled(server, tmp_path, monkeypatch, origin):
    (tmp_path / "moved.py").write_text(f"from {__name__} import Paid")
    monkeypatch.syspath_prepend(tmp_path)
    async with serving(mail := Mail()):
        await open_broker().publish("Paid", Message(b'{"order": 1}', {"x-sloth-class": origin} if origin else {}))
    assert mail.orders == [1] and "moved" not in sys.modules


@brokers()
@in_loop
async def test_subscription_outlives_invalid_events_and_failures(server, caplog):
    async with serving(mail := Mail(failures=1)):
        for data in (b"\xff", b'{"order": "x"}', b""):
            await open_broker().publish("Paid", Message(data))
        await publish_all([1, 2])
        await until(lambda: 2 in mail.orders)
    assert caplog.text.count("skipped an invalid event") == 3 and "no ink" in caplog.text


@brokers()
@in_loop
async def test_trace_travels_but_neither_token_nor_deadline(server):
    with handling(traceparent=TRACE, authorization="Bearer ann"):
        async with serving(mail := Mail()):
            await publish(Paid(1))
            await until(lambda: mail.orders)
    assert (mail.headers, mail.left) == ({"traceparent": TRACE}, None)


@brokers()
@in_loop
async def test_replica_that_stops_loses_no_event(server):
    leaving, successor = Mail(), Mail()
    leaving.gate.clear()
    subscription = subscribe_all(leaving)
    await subscription.__aenter__()
    await publish_all(range(20))
    await until(lambda: leaving.started)
    async with serving(successor):
        stopping = asyncio.create_task(subscription.__aexit__(None, None, None))
        await publish_all(range(20, 40))
        assert not stopping.done()
        leaving.gate.set()
        await stopping
        await until(lambda: len(leaving.orders + successor.orders) >= 40)
    assert sorted(leaving.orders + successor.orders) == list(range(40))


@brokers("nats")
@in_loop
async def test_served_replica_handles_what_it_has_before_it_exits(server, tmp_path):
    class Archive(Mail):
        @on(Copied)
        async def keep(self, copied: Copied) -> None:
            self.orders.append(copied.id)

    with peers.serve(tmp_path, "tests.micro.callees:Copier", "--drain", "0", SLOTH_BROKER=os.environ["SLOTH_BROKER"]) as replica:
        await until(lambda: "serving on" in replica.log.read_text())
        async with serving(archive := Archive()):
            await asyncio.gather(*(publish(Note(number, "")) for number in range(50)))
            replica.process.terminate()
            assert await asyncio.to_thread(replica.process.wait) == 0
    assert sorted(archive.orders) == list(range(50))
    assert "Traceback" not in replica.log.read_text()


@brokers("memory", "nats")
@in_loop
async def test_at_most_once(server):
    async with serving(Mail()):
        pass
    await publish(Paid(1))  # nobody listens
    async with serving(mail := Mail(failures=1)):
        await publish_all([2, 3])
    assert mail.orders == [3]


@brokers("jetstream")
@in_loop
async def test_at_least_once(server):
    async with serving(Mail()):
        pass
    await publish(Paid(1))  # nobody listens
    server.kill()
    await asyncio.to_thread(server.start)
    async with serving(mail := Mail(failures=2)):
        await until(lambda: mail.orders)
    assert (mail.orders, mail.started) == ([1], 3)


@brokers("nats", "jetstream")
@in_loop
async def test_recovers_after_the_broker_is_killed_and_comes_back_empty(server, tmp_path, monkeypatch):
    async with serving(mail := Mail()):
        await publish_until_handled(mail, 1)
        server.kill()
        with monkeypatch.context() as patch:
            patch.setattr(nats, "WAIT_SECONDS", 0.3)
            assert (await fault_of(publish(Paid(2)))).code == "no-broker"
        if (store := tmp_path / "jetstream").exists():
            store.rename(tmp_path / "lost")
        await asyncio.to_thread(server.start)
        await publish_until_handled(mail, 3)
    assert 2 not in mail.orders


@brokers("jetstream")
@in_loop
async def test_a_deleted_consumer_or_stream_is_created_again(server):
    async with await connect(f"nats://127.0.0.1:{server.port}") as client:
        streams = client.jetstream()
        await publish(Paid(0))
        await streams.delete_stream(STREAM)
        await publish(Paid(0))
        async with serving(mail := Mail()):
            await streams.delete_consumer(STREAM, "mail-thank-Paid")
            await publish_until_handled(mail, 1)
            await streams.delete_stream(STREAM)
            await publish_until_handled(mail, 2)


@brokers("nats", "jetstream")
@in_loop
async def test_service_starts_before_the_broker(server, monkeypatch):
    server.kill()
    monkeypatch.setattr(nats, "WAIT_SECONDS", 0.1)
    async with serving(mail := Mail()):
        monkeypatch.setattr(nats, "WAIT_SECONDS", 30)
        await asyncio.to_thread(server.start)
        await publish_until_handled(mail, 1)


@brokers("nats", "jetstream")
@in_loop
async def test_large_event_is_refused(server):
    async with serving(mail := Mail()):
        with handling(traceparent=TRACE):  # which tips it over
            assert (await fault_of(publish(Paid(1, "x" * (2**20 - 40))))).status == 413
        await publish(Paid(2, "x" * 1_000_000))
        await until(lambda: mail.orders == [2])


@in_loop
async def test_password_is_used_and_never_shown(tmp_path, monkeypatch, caplog):
    with peers.nats(tmp_path, "--user", "ann", "--pass", "hunter2/+") as peer:
        monkeypatch.setenv("SLOTH_BROKER", f"nats://ann:hunter2%2F+@127.0.0.1:{peer.port}")
        await publish(Paid(1))
        monkeypatch.setattr(nats, "WAIT_SECONDS", 2)
        with pytest.raises(ConnectionError) as caught:
            await nats.NatsBroker(f"nats://ann:hunter3@127.0.0.1:{peer.port}").publish("Paid", Message(b""))
    assert "Authorization Violation" in str(caught.value) and "hunter" not in caplog.text + str(caught.value)


@pytest.mark.parametrize("secret", ["ann:hunter2/x", "ann:hunter2,x", "ann:1?hunter2", "hunter2/x"])
@in_loop
async def test_password_that_is_not_encoded_is_refused_and_not_shown(monkeypatch, secret):
    monkeypatch.setenv("SLOTH_BROKER", f"nats://{secret}@127.0.0.1")
    with pytest.raises(ConfigError) as caught:
        open_broker()
    assert "hunter2" not in caught.value.detail


@in_loop
async def test_a_test_can_wait_for_a_chain_of_events():
    class Shipper(Service):
        @on(Shipped)
        async def charge(self, shipped: Shipped) -> None:
            await asyncio.sleep(0)
            await publish(Paid(shipped.order))

    use_broker(MemoryBroker())
    async with serving(mail := Mail(), Shipper()):
        await publish(Shipped(4))
        await wait_for_events()
        assert mail.orders == [4]


def test_mistakes_are_told_with_file_and_line():
    class Wrong(Service):
        @on(Paid)
        def yielding(self, paid: Paid):
            yield

        @on(Paid)
        async def deaf(self) -> None: ...

        @on
        async def bare(self, paid: Paid) -> None: ...

    with pytest.raises(ConfigError) as caught:
        subscribed_events(Wrong)
    problems = caught.value.problems
    assert [each.summary.partition(":")[0] for each in problems] == ["Wrong.yielding", "Wrong.deaf", "Wrong.bare"]
    assert all("test_events.py:" in each.where for each in problems)


@pytest.mark.parametrize("url", ["kafka://127.0.0.1", "nats://", "nats://127.0.0.1?jetsream=true"])
@in_loop
async def test_wrong_url_is_refused(url, monkeypatch):
    monkeypatch.setenv("SLOTH_BROKER", url)
    with pytest.raises(ConfigError, match="SLOTH_BROKER"):
        await publish(Paid(1))
