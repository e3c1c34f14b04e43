"""Slow machines delay an answer only up to a limit, and a terminal sees why."""

import sys
import threading

import pytest

from sloth.assistant import step_progress_and_timeouts
from sloth.assistant.diagnosis import diagnose_machines_over_ssh
from sloth.cli.ask_dialogue import Dialogue
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.engine.script_runner import Kept
from sloth.fleet.request_scope import Scope
from sloth.model.common_command_options import Options
from sloth.model.user_interaction import User
from sloth.operations.health import actions
from tests.assistant.unit import test_diagnosis
from tests.assistant.unit.test_diagnosis import healthy, say
from tests.web import toys

COVERS = ("sloth/cli/ask_dialogue.py",)

load = test_diagnosis.load


@pytest.fixture
def release(monkeypatch):
    """The machines answer only when this is set."""
    released = threading.Event()

    def hang(*values, **options):
        released.wait(60)
        return [], [], []

    monkeypatch.setattr(Scope, "reaches_nodes", True)
    monkeypatch.setattr(diagnose_machines_over_ssh, "diagnose_machines", hang)
    monkeypatch.setattr(actions, "check_cluster", hang)
    yield released
    released.set()


@pytest.mark.parametrize("question", ["what is wrong", "is the cluster healthy"])
def test_machines_that_hang_are_named_as_not_checked(load, release, monkeypatch, question):
    monkeypatch.setattr(step_progress_and_timeouts, "MACHINE_SECONDS", 0.05)
    answer = say(healthy(load), question)
    assert answer.data["verdict"] == "unknown" and not answer.data.get("healthy")
    assert "Not checked: the machines (the check over SSH timed out" in answer.text


@pytest.mark.parametrize("is_terminal", [True, False])
def test_only_a_terminal_sees_the_step(load, release, monkeypatch, is_terminal):
    class Watcher(User):
        def notify(self, text):
            if text.startswith("Checking the machines"):
                release.set()

    monkeypatch.setattr(step_progress_and_timeouts, "MACHINE_SECONDS", 60 if is_terminal else 0.1)
    monkeypatch.setattr(step_progress_and_timeouts, "QUIET_SECONDS", 0.01)
    monkeypatch.setattr(step_progress_and_timeouts, "REPEAT_SECONDS", 0.02)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: is_terminal)
    dialogue = Dialogue(Options(user=Watcher()), "", None, "", "intents")
    healthy(load).run(lambda scope: dialogue._ask("what is wrong", scope))
    assert release.is_set() == is_terminal


@pytest.mark.parametrize("node", ["work-1", "cp-1"])
def test_one_hanging_node_is_named_and_not_taken_for_dead(monkeypatch, tmp_path, node):
    world = toys.install(monkeypatch, tmp_path, "plain")
    bring_up(world.options, yes=True)
    released = threading.Event()
    run = Kept.run

    def hang(session, steps):
        if session.login.node != node:
            return run(session, steps)
        released.wait(60)
        return []

    monkeypatch.setattr(Kept, "run", hang)
    monkeypatch.setattr(diagnose_machines_over_ssh, "NODE_SECONDS", 1)
    try:
        causes, *_ = diagnose_machines_over_ssh.diagnose_machines(world.options, api=True)
    finally:
        released.set()
    silent = [cause for cause in causes if cause.code in ("node-silent", "quorum-lost")]
    assert f"Node {node}" in [cause.subject for cause in silent]
    assert all(cause.doubt and not cause.fix and "sloth health" in cause.advice for cause in silent)
