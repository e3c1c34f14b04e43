"""When the mover lets old pods go, and how it reads NATS. With real servers: tests/micro/real/test_event_move.py."""

import asyncio
from contextlib import closing

import pytest

from sloth.micro.brokers.broker_protocol import Message
from sloth.micro.mover import track_old_pod_backlogs as counting
from sloth.micro.mover.intercept_old_nats_events import Handler, Listener
from sloth.micro.mover.track_old_pod_backlogs import Backlogs
from tests.micro.waiting import in_loop


@pytest.mark.parametrize(
    ("counts", "is_busy"),
    [([0], True), ([0, 0, 0], False), ([5, 5, 5, 5], True), ([2, 0, -2, -4], True), ([-2, -4, -3, -4], False)],
    ids=["just seen", "idle", "slow handler", "connected twice, working", "connected twice, idle"],
)
def test_a_pod_is_idle_only_without_a_backlog_and_without_progress(counts, is_busy):
    backlogs = Backlogs(quiet_seconds=20)
    answers = [backlogs.list_busy_pods({"pod": count}, now=10 * step) for step, count in enumerate(counts)]
    assert bool(answers[-1]) == is_busy


@pytest.mark.parametrize(("own_count", "held"), [("", 2), ("sloth_events_in_memory 40.0", 40)], ids=["older pod", "took over"])
def test_the_count_of_a_pod_comes_before_that_of_the_server(monkeypatch, own_count, held):
    monkeypatch.setattr(counting, "fetch_http_page", lambda *_: f'sloth_events_handled_total{{result="ok"}} 3.0\n{own_count}')
    assert counting._count_unhandled_events("pod", 8080, sent=5) == held


@in_loop
async def test_events_that_arrive_while_the_mover_leaves_are_taken():
    async def play_server(reader, writer):
        with closing(writer):
            await reader.readuntil(b"PING\r\n")
            writer.write(b"INFO {}\r\nPONG\r\nPING\r\n")
            await reader.readuntil(b"UNSUB 999\r\nPING\r\n")
            writer.write(b"MSG sloth.events.Paid 7 6\r\nPONG\r\n\r\n")
            writer.write(b"HMSG sloth.events.Paid 8 reply 20 22\r\nNATS/1.0\r\na: b:c\r\n\r\n{}\r\nPONG\r\n")
            await reader.read()

    handler, taken, stop = Handler("mail.send", "Paid"), [], asyncio.Event()
    stop.set()
    async with await asyncio.start_server(play_server, "127.0.0.1") as server:
        await Listener([handler], lambda *event: taken.append(event)).listen(*server.sockets[0].getsockname(), stop)
    assert taken == [(handler, Message(b"PONG\r\n")), (handler, Message(b"{}", {"a": "b:c"}))]
