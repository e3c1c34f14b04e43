"""The template's outbox on real NATS and PostgreSQL, while replicas are replaced and killed and the broker is away."""

import http.client
import itertools
import json
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from tests.e2e.cluster import eventually
from tests.micro import peers
from tests.micro.postgres import run_postgres
from tests.micro.real.test_projects import run
from tests.micro.server import clean_environment, command_for
from tests.ports import free_port

ORDERS, OUTAGE_SECONDS, CALLERS = 1000, 30, 4


class Shop:
    """Two replicas of each service, and the status that each order got: 0 if its connection broke."""

    def __init__(self, folder, module, broker, variables, stack):
        self._module = module
        self.folder, self.broker, self._variables, self._stack = folder, broker, variables, stack
        self.replicas = {name: [self._start(name), self._start(name)] for name in ("Orders", "Payments")}
        self.statuses, self.closing, self._numbers = {}, threading.Event(), itertools.count(1)

    def _start(self, name):
        port = free_port()
        command = [self.folder / ".venv/bin/python", "-P", *command_for(f"shop.{self._module}:{name}", port)[1:]]
        return self._stack.enter_context(peers.Peer(self.folder, port, command, self._variables))

    def roll_out(self):
        for name, replicas in self.replicas.items():
            for place, old in enumerate(replicas):
                replicas[place] = self._start(name)
                old.process.terminate()
                assert old.process.wait(60) == 0

    def kill(self, name, place):
        self.replicas[name][place].kill()
        self.replicas[name][place] = self._start(name)

    def ask(self, method, path, place=0):
        with closing(http.client.HTTPConnection("127.0.0.1", self.replicas["Orders"][place].port, timeout=60)) as connection:
            connection.request(method, path)
            answer = connection.getresponse()
            return answer.status, answer.read()

    def keep_ordering(self):
        while not self.closing.wait(0.15):
            number = next(self._numbers)
            try:
                self.statuses[number] = self.ask("POST", f"/orders/{number}", number % 2)[0]
            except (OSError, http.client.HTTPException):
                self.statuses[number] = 0

    def list_orders(self, status):
        return {number for number, got in self.statuses.copy().items() if got == status}

    def read_books(self):
        return json.loads(self.ask("GET", "/books")[1])


@pytest.fixture(params=["sync_saga", "saga"])
def shop(request, tmp_path):
    run(tmp_path, "sloth", "micro", "new", "shop", "--template", "app")
    folder = tmp_path / "shop"
    run(folder, "sloth", "micro", "install")
    for source in Path(__file__).parent.glob("*.py.txt"):
        shutil.copy(source, folder / "shop" / source.stem)
    with run_postgres("shop") as database, peers.nats(tmp_path) as broker, ExitStack() as stack:
        url = f"nats://127.0.0.1:{broker.port}?jetstream=true"
        (folder / ".env").write_text(f"SLOTH_BROKER={url}\n")
        variables = {"DATABASE_URL": f"postgresql://{database}/shop", "SLOTH_BROKER": url, "PYTHONPATH": str(folder)}
        env = clean_environment(**variables)
        subprocess.run([folder / ".venv/bin/python", "-m", "shop.saga"], cwd=folder, env=env, check=True)
        yield Shop(folder, request.param, broker, variables, stack)


def disturb(shop):
    shop.kill("Orders", 0)
    shop.kill("Payments", 0)
    shop.roll_out()
    shop.broker.kill()
    back = time.monotonic() + OUTAGE_SECONDS
    time.sleep(5)
    shop.kill("Orders", 1)
    shop.kill("Payments", 1)
    time.sleep(max(0, back - time.monotonic()))
    assert shop.read_books()["unsent"] > 0
    shop.broker.start()
    time.sleep(1)  # the relays are at work, and a backlog grows
    shop.kill("Orders", 0)
    shop.kill("Payments", 0)
    shop.roll_out()


def test_each_committed_order_is_charged_exactly_once_and_no_other(shop):
    def has_enough_orders():
        assert len(shop.list_orders(201)) >= ORDERS

    def is_settled():
        assert shop.read_books()["unsent"] == 0
        time.sleep(3)
        events = json.loads(run(shop.folder, "sloth", "micro", "events", "list", "-o", "json"))["data"]
        assert [each["count"] for each in events["waiting"]] == [0] and not events["failed"]

    with ThreadPoolExecutor(CALLERS) as callers:
        for _ in range(CALLERS):
            callers.submit(shop.keep_ordering)
        try:
            disturb(shop)
            eventually(has_enough_orders, timeout=300)
        finally:
            shop.closing.set()
    eventually(is_settled, timeout=300)

    books = shop.read_books()
    accepted, refused, broken = map(shop.list_orders, (201, 409, 0))
    repeats = sum(log.read_text().count("ignored a repeat") for log in shop.folder.glob("*.log"))
    print(f"{len(books['orders'])} committed, {len(refused)} rolled back, {len(broken)} without an answer, {repeats} repeats")
    assert books["charges"] == books["orders"]
    assert accepted <= set(books["orders"]) <= accepted | broken
    assert set(shop.statuses.values()) == {201, 409, 0}
