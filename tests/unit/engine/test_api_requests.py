"""Talks to the API as orders of a run: what is shown and journalled, Ctrl-C between two requests, and rehearsals."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.engine.adapters import Adapters
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.engine.phase_runner import run_phases
from sloth.errors import Interrupted, KubernetesError, UsageError
from sloth.model.node import Login
from sloth.model.phase_and_request_types import Api, UseLogins
from sloth.model.secret import Secret
from tests.fakes.state import MemoryState
from tests.unit.phases.orders import cluster

START = cluster("cp-1", "work-1", joined=("cp-1",))
START = replace(START, record=replace(START.record, kubeconfig=Secret("kind: Config")))


class Session:
    """A client that answers every request with its number, after a check."""

    def __init__(self):
        self.requests, self.client = [], self

    def open(self, _kubeconfig, _endpoints, *, dry_run, check):
        self.dry_run, self._check = dry_run, check
        return self

    def with_warnings(self, warn):
        self.warn = warn
        return self

    def ask(self, request):
        self._check()
        self.requests.append(request)
        return len(self.requests)

    def close(self):
        pass


class Ask:
    """A phase of one order."""

    title = "Ask"

    def __init__(self, work, **settings):
        self.work, self.settings, self.answer = work, settings, None

    def run(self, cluster):
        server = cluster.node("cp-1")
        yield UseLogins(logins=(Login(node="cp-1", address="192.0.2.1"),))
        self.answer = yield Api(title="ask", node="work-1", servers=(server,), work=self.work, **self.settings)
        return cluster


def carried_out(phase, record=START.record, **settings):
    """The session and the events of a run of that phase."""
    session, events, state = Session(), [], MemoryState()
    state.save(record)
    adapters = Adapters(transport=SimpleNamespace(), state=state, machines=None, emit=events.append, api=session, **settings)
    try:
        run_phases([phase], replace(START, record=record), adapters)
    finally:
        phase.session, phase.steps = session, [event for event in events if event.kind == "step-finished"]
        phase.notes = [event for event in events if event.kind == "note"]
    return phase


def three(client, say):
    say("three letters")
    return [client.ask(letter) for letter in "abc"]


def test_an_order_gets_its_answers_and_is_shown_as_a_step_of_its_node():
    phase = carried_out(Ask(three))
    assert phase.answer == [1, 2, 3]
    (step,) = phase.steps
    assert (step.node, step.title, step.ok, step.changed) == ("work-1", "ask", True, False)
    assert [(event.node, event.title) for event in phase.notes] == [("work-1", "three letters")]


def test_ctrl_c_ends_it_between_two_requests():
    stop, ended = Stop(), []

    def work(client, _say):
        try:
            client.ask("a")
            stop.request()
            client.ask("b")
        finally:
            ended.append(True)

    phase = Ask(work)
    with pytest.raises(Interrupted):
        carried_out(phase, stop=stop)
    assert (phase.session.requests, ended) == (["a"], [True])
    assert [step.ok for step in phase.steps] == [False]


def test_a_kubeconfig_that_has_run_out_is_recreated_by_certs_rotate():
    def refused(_client, _say):
        raise KubernetesError("kube/unauthorized", "the cluster does not accept these credentials", hint="sloth kubeconfig")

    with pytest.raises(KubernetesError) as caught:
        carried_out(Ask(refused))
    assert caught.value.hint == "sloth certs rotate"


def test_an_order_may_bring_the_kubeconfig_that_the_record_does_not_have():
    bare = replace(START.record, kubeconfig=None)
    with pytest.raises(UsageError) as caught:
        carried_out(Ask(three), bare)
    assert caught.value.code == "kubeconfig/none"
    assert carried_out(Ask(three, kubeconfig=Secret("kind: Config")), bare).answer == [1, 2, 3]


def test_what_awaits_its_own_changes_is_only_named_in_a_rehearsal():
    phase = carried_out(Ask(three, awaits=True), rehearsing=True)
    assert (phase.answer, phase.session.requests) == (True, [])
    (step,) = phase.steps
    assert (step.title, step.changed, step.predicted) == ("ask", True, True)
    asked = carried_out(Ask(three), rehearsing=True)
    assert (asked.answer, asked.session.dry_run) == ([1, 2, 3], True), "others ask, and the server only tries"
