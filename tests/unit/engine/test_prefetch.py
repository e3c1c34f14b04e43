"""Reading ahead: the answer is used only where asking now would give the same, and nobody waits for one that is not used."""

import threading
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.engine.adapters import Adapters
from sloth.engine.phase_runner import run_phases
from sloth.errors import KubernetesError
from sloth.kube.threads import sleep, together
from sloth.model.node import Login
from sloth.model.phase_and_request_types import Api, Prefetch, UseLogins
from tests.fakes.state import MemoryState
from tests.unit.engine.test_api_requests import START, Session

LATE = Api(title="read", node="cp-1", servers=START.nodes[:1], work=lambda *_: "late", changes=False, inputs="a")
EARLY = Prefetch(replace(LATE, work=lambda *_: "early"))
CHANGE = replace(LATE, work=lambda *_: True, changes=True, inputs=None)


class OwnSession(Session):
    def version(self):
        return self.ask("version")


def carry_out(*orders, **settings):
    """Return the last answer, and the run's notes and warnings."""
    answers, events = [], []

    def run(cluster):
        yield UseLogins(logins=tuple(Login(node=node.name, address="192.0.2.1") for node in cluster.nodes))
        for order in orders:
            answer = yield order
            answers.append(answer)
        return cluster

    api = SimpleNamespace(open=lambda *args, **options: OwnSession().open(*args, **options))
    adapters = Adapters(transport=None, state=MemoryState(), machines=None, emit=events.append, api=api, **settings)
    run_phases([SimpleNamespace(title="Test", run=run)], START, adapters)
    return answers[-1], [event for event in events if event.kind in ("note", "warning")]


@pytest.mark.parametrize(
    ("orders", "answer"),
    [
        ([LATE], "early"),
        ([replace(CHANGE, work=lambda *_: False), LATE], "early"),
        ([CHANGE, LATE], "late"),
        ([LATE, LATE], "late"),
        ([replace(LATE, inputs="b")], "late"),
        ([replace(LATE, servers=START.nodes[1:])], "late"),
    ],
)
def test_the_answer_serves_one_equal_order_while_nothing_has_changed(orders, answer):
    assert carry_out(EARLY, *orders) == (answer, [])


def fail(client, say):
    raise KubernetesError("kube/owned", "refused", hint="sloth up")


@pytest.mark.parametrize("work", [fail, lambda client, say: [say("note")], lambda client, say: [client.warn("old")]])
def test_what_the_user_must_hear_is_left_to_the_later_order(work):
    assert carry_out(Prefetch(replace(LATE, work=work)), LATE) == ("late", [])


def test_a_rehearsal_reads_ahead_as_a_dry_run():
    answer, _ = carry_out(Prefetch(replace(LATE, work=lambda client, say: client.dry_run)), LATE, rehearsing=True)
    assert answer is True


def test_it_sends_two_requests_at_a_time():
    def request():
        sleep(0.01)
        return threading.get_ident()

    senders, _ = carry_out(Prefetch(replace(LATE, work=lambda *_: together([request] * 16))), LATE)
    assert len(senders) == 16
    assert len(set(senders)) <= 2


def test_a_run_ends_while_the_server_hangs_and_no_request_follows():
    asked, released, seen = threading.Event(), threading.Event(), SimpleNamespace()

    def hang(client, say):
        seen.thread, seen.client = threading.current_thread(), client
        asked.set()
        released.wait(60)
        client.ask("more")

    carry_out(Prefetch(replace(LATE, work=hang)), replace(LATE, inputs=None, work=lambda *_: asked.wait(60)))
    assert seen.thread.is_alive()
    released.set()
    seen.thread.join()
    assert seen.client.requests == ["version"]
