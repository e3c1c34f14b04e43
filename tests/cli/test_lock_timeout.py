"""Commands wait for the lock of unattended runs by default, and for any lock with `--lock-timeout`."""

import time
from types import SimpleNamespace

import pytest

from sloth.state.lock_owner import make_current_owner
from tests.unit.commands import toy_state

COVERS = ("sloth/runtime/lock_retry.py", "sloth/model/lock_wait.py")
COMMANDS = ["up --replace work-1 --yes", "nodes cordon work-1", "backup create", "certs rotate --yes"]


@pytest.fixture
def clock(world, sloth, monkeypatch):
    assert sloth("up", "--yes").exit_code == 0
    made = SimpleNamespace(now=1.0, frees_at=None, free=None, monotonic=lambda: made.now)

    def sleep(seconds):
        made.now += seconds
        if made.frees_at and made.now >= made.frees_at:
            made.free()

    made.sleep = sleep
    monkeypatch.setattr("sloth.runtime.lock_retry.time", made)
    monkeypatch.setattr("sloth.runtime.lock_retry._RETRY_SECONDS", 100.0)
    return made


def lock_state(world, clock, verb):
    state = world.state
    state.lock(verb)
    clock.free = state.unlock


@pytest.mark.parametrize("line", COMMANDS)
def test_every_command_waits_for_a_colleague_only_on_request(world, sloth, clock, line):
    lock_state(world, clock, "upgrade")
    assert (sloth(*line.split()).exit_code, clock.now) == (16, 1)
    assert (sloth(*line.split(), "--lock-timeout", "150s").exit_code, clock.now) == (16, 151)
    clock.free()


@pytest.mark.parametrize("verb", ["autoscaler", "backup", "maintain"])
def test_the_wait_for_an_unattended_run_is_bounded_and_says_why(world, sloth, clock, verb):
    lock_state(world, clock, verb)
    assert (sloth("nodes", "cordon", "work-1", "--lock-timeout", "0").exit_code, clock.now) == (16, 1)
    assert (sloth("up").exit_code, clock.now) == (16, 601)
    clock.frees_at = 800
    done = sloth("nodes", "cordon", "work-1")
    assert done.exit_code == 0 and done.output.count("waiting up to 10 min") == 1 and f"`sloth {verb}`" in done.output


def test_any_step_of_a_maintenance_window_on_a_node_is_waited_for(world, sloth, clock, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("SLOTH_NODE", "cp-1")
        holder = make_current_owner("nodes-update").in_words()
    lock = toy_state.lock_of(world.host("cp-1"))
    lock.write_text(f"{int(time.time())} other {holder}\n")
    clock.free, clock.frees_at = lock.unlink, 300
    assert (sloth("nodes", "cordon", "work-1").exit_code, clock.now) == (0, 301)
