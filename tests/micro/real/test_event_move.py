"""The move to JetStream and the deployed server's configuration, with real NATS and services as processes."""

import itertools
import json
import re
import sys
import threading
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

import pytest

from sloth.micro.brokers import jetstream_stream_setup
from sloth.micro.brokers.broker_protocol import Message
from sloth.micro.brokers.nats import NatsBroker
from sloth.micro.events import list_handlers
from sloth.operations.micro.deployment.broker_objects import render_jetstream_config
from tests.e2e.cluster import curl, eventually
from tests.micro.moving import Payments
from tests.micro.peers import Peer, serve
from tests.micro.waiting import in_loop, until
from tests.ports import free_port
from tests.tools import debian


def create_server(folder, *flags, **env):
    port, program = free_port(), debian("nats-server") / "usr/sbin/nats-server"
    return Peer(folder, port, [program, "--addr", "127.0.0.1", "--port", port, *flags], env)


def create_jetstream(folder, limit=10**8):
    (folder / "nats.conf").write_text(render_jetstream_config(str(folder / "data")))
    server = create_server(folder, "--config", folder / "nats.conf", STORE_BYTES=str(limit))
    return server, f"nats://127.0.0.1:{server.port}?jetstream=true"


class Customer:
    def __init__(self):
        self.accepted, self._numbers = [], itertools.count()
        self.failed = {}

    def order(self, url):
        number = next(self._numbers)
        try:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{url}/orders/{number}", b"", 60).close()
        except urllib.error.HTTPError as error:  # `check` fails for it, after it has counted the charges
            with error:
                self.failed[number] = f"{time.strftime('%H:%M:%S')} {error.code} {error.read().decode()}"
        else:
            self.accepted.append(number)

    @contextmanager
    def ordering(self, url, pause=0.05):
        over = threading.Event()

        def keep_ordering():
            while not over.wait(pause):
                self.order(url)

        with ThreadPoolExecutor() as pool:
            running = pool.submit(keep_ordering)
            try:
                yield
            finally:
                over.set()
                running.result()

    def check(self, log):
        for verb in ("charged", "thanked"):
            handled = map(int, re.findall(rf"{verb} (\d+)\.", log))
            assert sorted(number for number in handled if number not in self.failed) == sorted(self.accepted)
        assert not self.failed, f"each accepted order was charged, but these orders failed: {self.failed}"


def stop(peer):
    peer.process.terminate()
    assert peer.process.wait(60) == 0, peer.log.read_text()


def test_each_event_is_handled_once_although_the_move_is_disturbed(tmp_path):
    customer, monitor = Customer(), free_port()
    with ExitStack() as stack:

        def start_service(name, url, **env):
            return stack.enter_context(serve(tmp_path, f"tests.micro.moving:{name}", SLOTH_BROKER=url, **env))

        def start_mover():
            port = free_port()
            move = {"old_host": "127.0.0.1", "old_port": plain.port, "monitor_port": monitor, "new_url": new_url}
            move |= {"handlers": list_handlers(Payments), "metrics_port": old_payments.port, "quiet_seconds": 1}
            argument = json.dumps({**move, "host": "127.0.0.1", "port": port})
            return stack.enter_context(Peer(tmp_path, port, [sys.executable, "-m", "sloth.micro.mover", "carry", argument]))

        plain = stack.enter_context(create_server(tmp_path, "--http_port", monitor))
        jetstream, new_url = create_jetstream(tmp_path)
        old_payments = start_service("Payments", f"nats://127.0.0.1:{plain.port}", PAYMENT_SECONDS="0.1")
        old_orders = start_service("Orders", f"nats://127.0.0.1:{plain.port}")
        for _ in range(300):  # more than a stopping replica handles
            customer.order(old_orders.url)
        with customer.ordering(old_orders.url):  # twice as fast as the payments
            first = start_mover()
            stack.enter_context(jetstream)
            eventually(lambda: curl(first.url), timeout=180, every=0.5)
            jetstream.kill()
            second = start_mover()
            jetstream.start()
            eventually(lambda: curl(second.url), timeout=60, every=0.5)
            stop(first)
            new_orders = start_service("Orders", new_url)
            with customer.ordering(new_orders.url):
                stop(old_payments)  # for a while no pod handles events
                new_payments = start_service("Payments", new_url)
        stop(second)
        plain.kill()
        eventually(lambda: customer.check(old_payments.log.read_text() + new_payments.log.read_text()), timeout=90, every=1)
        print(len(customer.accepted), "orders")


@in_loop
async def test_a_full_store_refuses_events_and_delivers_all_others_after_a_kill(tmp_path):
    server, url = create_jetstream(tmp_path, limit=10 * 2**20)
    stored, handled = [], []

    async def fill():
        for number in range(20):
            await broker.publish("Large", Message(bytes([number]) * 2**20))
            stored.append(number)

    async def handle(message):
        handled.append(message.data[0])
        return True

    with server:
        broker = NatsBroker(url)
        async with broker.subscribe("Large", "reader.read", handle), broker.connected() as client:
            await client.jetstream().delete_consumer(
                jetstream_stream_setup.STREAM, f"{jetstream_stream_setup.LATE}-Large"
            )  # as after its 15 minutes
        with pytest.raises(ConnectionError, match="resource"):
            await fill()
        server.kill()
        server.start()
        async with broker.subscribe("Large", "reader.read", handle):
            await until(lambda: len(handled) >= len(stored))
        assert handled == stored != []
        await broker.publish("Large", Message(b"there is room again"))
