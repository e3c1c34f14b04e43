"""Operations as a server calls them: in a thread, with its own user or none, and without the standard streams."""

import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.delete_cluster import take_down
from sloth.cluster.plan_action import show_plan
from sloth.errors import UsageError
from sloth.model.user_interaction import User
from sloth.operations.backup.action_list import list_backups
from sloth.operations.health.actions import show_status
from sloth.operations.nodes.action_add_remove import remove_nodes
from sloth.operations.nodes.action_cordon_drain_reboot import cordon_nodes
from sloth.operations.nodes.action_list import list_nodes
from sloth.operations.recover.actions import recover_cluster
from sloth.operations.state.actions import list_versions, roll_back
from tests.unit.commands.world import World

COVERS = ("sloth/model/user_interaction.py", "sloth/runtime/confirmation.py")


class Tripwire:
    """A stream that records every use."""

    def __init__(self):
        self.uses = []

    def __getattr__(self, name):
        self.uses.append(name)
        raise AssertionError(f"a standard stream was asked for {name}")


class Browser(User):
    """Collects events and questions, and agrees."""

    can_answer = True

    def __init__(self):
        self.events, self.questions = [], []

    def make_listeners(self):
        return [self]

    def take(self, event):
        self.events.append(event)

    def close(self):
        pass

    def ask(self, question):
        self.questions.append(question)
        return True


@pytest.fixture
def world(tmp_path, monkeypatch):
    return World(tmp_path).install(monkeypatch)


@pytest.fixture
def call(world, capfd):
    """Return the data of an operation, which must use no stream, not even by its descriptor."""

    def run(operation, *arguments, user=None, **settings):
        options, stream = replace(world.options, user=user or User()), Tripwire()
        try:
            with pytest.MonkeyPatch.context() as patch, ThreadPoolExecutor(1) as thread:
                for name in ("stdin", "stdout", "stderr"):
                    patch.setattr(sys, name, stream)
                return thread.submit(operation, options, *arguments, **settings).result().data
        finally:
            assert (stream.uses, *capfd.readouterr()) == ([], "", "")

    return run


def test_operations_return_data_and_use_no_stream(world, call):
    assert call(show_plan)["cluster"] == "demo"
    assert call(bring_up, yes=False)["nodes"] == ["cp-1", "work-1", "work-2"]
    assert [node["machine"] for node in call(list_nodes)["nodes"]] == ["running"] * 3
    assert [node["ready"] for node in call(show_status)["nodes"]] == ["Ready"] * 3
    assert call(recover_cluster, dry_run=True)["found"] == []
    assert call(cordon_nodes, ["work-1"])["nodes"] == ["work-1"]
    assert call(list_backups)["backups"] == []
    revision = call(list_versions)["versions"][0]["revision"]
    assert call(roll_back, revision, yes=True)["from"] == revision
    assert call(take_down, yes=True)["left"] == []
    assert world.living() == {}


def test_question_is_raised_or_goes_to_the_user(world, call):
    call(bring_up, yes=False)
    with pytest.raises(UsageError) as caught:
        call(remove_nodes, ["work-2"], yes=False)
    assert caught.value.code == "usage/no-terminal"
    assert "work-2" in world.living()

    browser = Browser()
    assert call(remove_nodes, ["work-2"], yes=False, user=browser)["nodes"] == ["cp-1", "work-1"]
    assert browser.questions == [caught.value.detail]
    assert "Remove nodes" in {event.phase for event in browser.events}
