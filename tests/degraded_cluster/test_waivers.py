"""On a terminal, commands ask instead of demanding a flag. An answer permits only what was shown."""

import time
from dataclasses import replace

import pytest

from sloth.kube import Client
from sloth.runtime.spec_location import remember_spec_location
from sloth.runtime.terminal_prompts_and_progress import TerminalUser
from tests.degraded_cluster import props
from tests.degraded_cluster.world import DegradedCluster, build
from tests.screen import run_on_screen

COVERS = (
    "sloth/runtime/prompt_for_override_flags.py",
    "sloth/runtime/confirmation.py",
    "sloth/runtime/refuse_wrong_spec.py",
    "sloth/cluster/data_loss_consent.py",
    "sloth/model/overridable_refusal.py",
)

REMOVE = "nodes remove work-2"


@pytest.fixture
def world(world):
    remember_spec_location(
        world.directory / "data", "shop", [world.spec]
    )  # or each command would first ask about the copied spec
    return world


def test_a_loss_needs_the_name_and_is_one_question(world):
    props.add_volumes(world)
    for flags, questions in (("", 1), ("-vy", 0), ("--json", 0), ("--dry-run", 0)):
        screen = run_on_screen(f"{REMOVE} {flags}", ["y"])
        assert len(screen.questions) == questions
        assert "volumes/would-be-lost" in "".join(screen.lines)
        assert "work-2" in world.living()
    screen = run_on_screen(REMOVE, ["shop"])
    (question,) = screen.questions
    assert all(words in "".join(question) for words in ("default/orders", props.STRAY, "deleted"))
    assert screen.exit_code == 0, screen.text
    assert "work-2" not in world.living()


def test_a_volume_that_comes_during_the_question_is_not_lost(world, monkeypatch):
    def answer_late(_user, _question):
        with Client(world.api.fake.connection) as client:
            props.Storage(client, None).volume("late", {"local": {"path": "/srv/late"}, **props.affinity("work-2")})
        return "shop"

    props.add_volumes(world)
    monkeypatch.setattr(TerminalUser, "ask_text", answer_late)
    assert "not listed before" in run_on_screen(REMOVE).text
    assert "work-2" in world.living()


@pytest.mark.parametrize("answer", ["y", "shop"])
def test_a_volume_with_a_backup_is_reset_only_after_the_name(world, answer):
    props.add_volume_backup(world)
    screen = run_on_screen("volumes reset default/orders", [answer])
    assert (len(screen.questions), screen.exit_code) == (1, 0 if answer == "shop" else 15), screen.text


def test_the_outage_of_a_single_control_plane_is_a_question(tmp_path, monkeypatch):
    world = DegradedCluster(build(tmp_path, monkeypatch, control=1)).install(monkeypatch)
    try:
        for line in ("nodes reboot cp-1", "nodes update"):
            assert "etcd/quorum" in run_on_screen(line, ["n"]).text
            screen = run_on_screen(line, ["y", "y"])
            assert "The API is down" in screen.questions[0][-1]
            assert screen.exit_code == 0, screen.text
    finally:
        world.api.close()


def test_a_quorum_that_a_failed_member_endangers_is_no_question(world):
    world.off.add("cp-3")
    screen = run_on_screen("nodes reboot cp-2", ["y"])
    assert not screen.questions
    assert "etcd/quorum" in screen.text


def test_an_import_is_trusted_only_after_a_yes(world):
    world.state.save(replace(world.state.load(), imported_at=int(time.time())))
    for answer in ("n", "y"):
        screen = run_on_screen("up", [answer])
        assert len(screen.questions) == 1, screen.text
        assert bool(world.state.load().imported_at) == (answer == "n")
