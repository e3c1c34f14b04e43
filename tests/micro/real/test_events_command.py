"""`sloth micro events` on real JetStream. For a cluster, the pod's command runs as a process."""

import asyncio
import json
import subprocess
import sys
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.errors import UsageError
from sloth.micro import kept_events, publish
from sloth.micro.brokers import nats
from sloth.micro.testing import serving
from sloth.operations.micro import query_waiting_and_failed_events
from tests.micro import peers
from tests.micro.real.test_event_delivery import create_mail
from tests.micro.real.test_events import Paid, publish_all
from tests.micro.server import clean_environment
from tests.micro.unit.test_subscriptions import check
from tests.micro.waiting import until

SUBSCRIPTION = "mail-thank-Paid"


@pytest.fixture(autouse=True)
def broker(tmp_path, monkeypatch):
    """It has three failed events and one that waits, and the project's `.env` names it."""

    async def fail():
        async with serving(mail := create_mail(failures=3, attempts=1)):
            await publish_all([1, 2, 3])
            await until(lambda: mail.started == 3)
        await publish(Paid(4))

    (tmp_path / "pyproject.toml").write_text('[project]\nname = "shop"\n[tool.sloth.micro]\nservices = ["shop:Mail"]\n')
    monkeypatch.chdir(tmp_path)
    with peers.nats(tmp_path) as peer:
        peer.url = f"nats://127.0.0.1:{peer.port}?jetstream=true"
        monkeypatch.setenv("SLOTH_BROKER", peer.url)
        asyncio.run(fail())
        monkeypatch.delenv("SLOTH_BROKER")
        (tmp_path / ".env").write_text(f"SLOTH_BROKER={peer.url}\n")
        yield peer


def run(*words, error=""):
    done = CliRunner().invoke(app, ["micro", "events", *words])
    assert bool(done.exit_code) == bool(error) and error in done.output, done.output
    return done.stdout


def read_state():
    data = json.loads(run("list", "-o", "json"))["data"]
    return [each["count"] for each in data["waiting"]], [each["number"] for each in data["failed"]]


def test_failed_events_are_listed_and_sent_again(monkeypatch):
    assert '"order"' not in run("list") and '{"order":2' in run("list", "--data")
    assert "1 event sent again" in run("retry", "2", "2")
    assert read_state() == ([2], [1, 3])
    monkeypatch.setattr(kept_events, "_LISTED", 1)
    assert "and 1 more" in run("list")
    assert "2 events sent again" in run("retry", "--all")
    assert read_state() == ([4], [])


def test_nothing_is_deleted_unasked():
    for words in ([], ["1", "--all"], ["1", "9"], ["0"], [SUBSCRIPTION]):
        run("retry", *words, error="micro/unknown-event")
    run("discard", "1", SUBSCRIPTION, error="micro/events-lost")
    run("discard", "1", SUBSCRIPTION, "typo", "--allow-data-loss", error="micro/unknown-event")
    assert "2 events would be deleted" in run("discard", "1", SUBSCRIPTION, "--allow-data-loss", "--dry-run")
    assert read_state() == ([1], [1, 2, 3])
    run("discard", "1", SUBSCRIPTION, "--allow-data-loss")
    run("retry", "--all", error="2 left")
    assert read_state() == ([], [2, 3])


def test_a_pod_asks_the_deployed_broker(broker, monkeypatch):
    def create_pod(name, container, state):
        status = {"containerStatuses": [{"name": container, "state": {state: {}}}]}
        return {"metadata": {"name": name, "creationTimestamp": "2026-01-01T00:00:00Z"}, "status": status}

    def execute(pod, command, namespace, *, container):
        assert (pod, namespace, container) == ("mail", "staging", "service")
        env = clean_environment(SLOTH_BROKER=broker.url)
        done = subprocess.run([sys.executable, *command[1:]], env=env, capture_output=True, check=False)
        return SimpleNamespace(code=done.returncode, stdout=done.stdout, stderr=done.stderr)

    pods = [create_pod("nats", "nats", "running"), create_pod("crashed", "service", "waiting")]
    client = SimpleNamespace(list=lambda *_, **__: pods, exec=execute)
    monkeypatch.setattr(
        query_waiting_and_failed_events, "open_target", lambda *_: nullcontext(SimpleNamespace(client=client, name="lab"))
    )
    run("list", "-n", "staging", error="micro/broker-unreachable")
    pods.append(create_pod("mail", "service", "running"))
    assert "next: sloth micro events retry --all --namespace staging" in run("list", "-n", "staging")


def test_a_deploy_sees_the_backlog_of_a_removed_handler(broker, monkeypatch):
    with pytest.raises(UsageError) as caught:
        check(monkeypatch, asyncio.run(kept_events.answer_request(broker.url, kept_events.Request("list"))))
    assert caught.value.detail == "mail.thank: it has 1 waiting event"


def test_no_broker_is_never_an_empty_list(broker, monkeypatch):
    broker.kill()
    monkeypatch.setattr(nats, "WAIT_SECONDS", 0.2)
    run("list", error="micro/broker-unreachable")
    monkeypatch.setenv("SLOTH_BROKER", "memory")
    run("list", error="micro/events-not-kept")
