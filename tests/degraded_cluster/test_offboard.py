"""`sloth offboard`: its plan, its refusals, and its continuation. tests/e2e/long/test_team.py runs the command on real hosts."""

import json
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from sloth.backup.read_key_certificate import is_successor_of
from sloth.backup.state_entries import get_current_keys
from sloth.backup.track_offboarding_progress import Offboarding, find_offboarding, with_offboarding, without_backup_step
from sloth.certificates.unfinished_rotations import list_unfinished_rotations
from sloth.cli.offboard import remove_ssh_keys, run_colleague_removal
from sloth.errors import StateError, StepError
from sloth.model import secrets_at_rest_key_rotation
from sloth.model.saved_cluster_state import Record
from sloth.operations.certificates import actions
from sloth.phases import apply_custom_host_setup
from sloth.ssh.keys import generate_key_pair

COVERS = ("sloth/cli/offboard", "sloth/backup/track_offboarding_progress.py", "sloth/certificates/unfinished_rotations.py")
ANA, BOB = generate_key_pair("ana@laptop"), generate_key_pair("bob")
LINES = f'  host:\n    authorizedKeys:\n      - "{ANA.public}"\n      - "{BOB.public}"  # stays\n'
ROTATIONS = [f"certs rotate --{name}" for name in ("ssh-key", "ca", "service-account-key", "join-tokens", "encryption-key")]


@pytest.fixture
def team(world):
    """Toy hosts have no host set-up. `found` is what the search for the key prints on each node."""
    team = SimpleNamespace(found="")
    world.monkeypatch.setattr(apply_custom_host_setup, "has_setup", lambda *_: False)
    for host in world.living().values():
        host.on(r"(?s)getent passwd .*authorized_keys.*", lambda *_: team.found)
    world.edit("  pools:\n", f"{LINES}  pools:\n")
    world.must("up")
    return team


def ask(world, line):
    return json.loads(world.sloth(f"{line} --json").stdout)


def assert_refused(world, line, code):
    before = world.picture(), world.spec.read_text(), world.state.load().ssh_public_key
    (error,) = ask(world, line)["errors"]
    assert error["code"] == code
    assert (world.picture(), world.spec.read_text(), world.state.load().ssh_public_key) == before
    return error


def test_one_question_names_the_key_and_all_steps(world, team):
    question = assert_refused(world, "offboard ana", "usage/no-terminal")["detail"]
    assert "ana@laptop" in question and "bob" not in question and all(step in question for step in ROTATIONS)
    assert ANA.public in world.spec.read_text()


def test_backup_key_is_always_replaced(world, team):
    world.must("backup create")
    known = get_current_keys(world.state.load())
    world.must("offboard ana --yes")
    assert is_successor_of(get_current_keys(world.state.load()).certificate, known.certificate)


def test_interrupted_removal_continues_with_the_unfinished_step(world, team):
    world.must("backup create")
    first_key, rotate = world.state.load().ssh_public_key, actions._run_rotation

    def fail_at_authorities(options, name, spared):
        if name == "ca":
            raise StepError("step/failed", "cp-1: failed", hint="sloth health")
        return rotate(options, name, spared)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(actions, "_run_rotation", fail_at_authorities)
        assert "then run `sloth offboard ana --yes`" in world.sloth("offboard ana --yes").output
    second_key = world.state.load().ssh_public_key
    assert second_key != first_key and ANA.public not in world.spec.read_text()
    assert f'"{BOB.public}"  # stays' in world.spec.read_text()
    data = ask(world, "offboard ana --yes")["data"]
    assert data["steps"] == [*ROTATIONS[1:], "backup create"] and "clouds" in data["still_valid"][0]
    assert [text.split()[-1] for text in data["still_valid"] if "SSH key" in text] == ["bob"]
    assert world.state.load().ssh_public_key == second_key
    assert_refused(world, "offboard ana --yes", "offboard/unknown-key")


def list_unfinished(world, options=""):
    status = ask(world, f"status {options}")
    return [(each["summary"], each["hint"]) for each in status["data"]["findings"] if each["code"] == "operation-unfinished"]


def kill_in_ssh_rotation(world):
    assert world.kill("offboard ana --yes", lambda ticks: ticks[-1] == "saved" and bool(world.state.load().ssh_next))


def test_killed_removal_is_reported_until_it_is_finished(world, team):
    kill_in_ssh_rotation(world)
    for _ in range(2):
        status = world.sloth("status")
        assert status.exit_code and "next: sloth offboard ana" in status.output
        ((summary, _),) = list_unfinished(world)
        assert summary.startswith("the removal of ana is not finished") and all(step in summary for step in ROTATIONS)
        world.must("certs rotate --ssh-key --yes")
    world.must("offboard ana --yes")
    assert not list_unfinished(world) and world.state.load().rotated_at


def test_another_computer_with_an_outdated_checkout_finishes_the_removal(world, team):
    other, checkout = world.copy_home(), world.spec.read_text()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            run_colleague_removal, "rotate_keys", Mock(side_effect=StepError("step/failed", "cp-1: failed", hint="sloth health"))
        )
        assert world.sloth("offboard ana --yes").exit_code
    world.spec.write_text(checkout)
    ((_, hint),) = list_unfinished(world, other)
    assert hint == f"sloth offboard {other} ana"
    steps = ask(world, f"offboard ana --yes {other}")["data"]["steps"]
    assert steps[0] == ROTATIONS[0] and ANA.public not in world.spec.read_text()
    assert not list_unfinished(world, other)


def test_second_removal_also_checks_the_keys_of_the_first(world, team):
    team.found = "/root/.ssh/authorized_keys\n"
    assert world.sloth("offboard ana --yes").exit_code and world.sloth("offboard bob --yes").exit_code
    assert set(find_offboarding(world.state.load()).keys.values()) == {"ana@laptop", "bob"}


def test_steps_of_a_later_removal_are_not_ticked_off(world, team):
    later, rotate = Offboarding(name="bob", keys={}, steps=ROTATIONS), run_colleague_removal.rotate_keys

    def begin_later_removal(options, what, *, yes):
        if what == ["ca"]:
            run_colleague_removal._save_progress(options, later)
        return rotate(options, what, yes=yes)

    world.monkeypatch.setattr(run_colleague_removal, "rotate_keys", begin_later_removal)
    world.must("offboard ana --yes")
    assert find_offboarding(world.state.load()) == later


def test_removal_in_the_file_of_an_earlier_release_is_reported_and_finished(world, team):
    file = world.directory / "data/clusters/shop/offboarding.json"
    steps = ["kubeconfig --merge", *ROTATIONS[2:]]
    file.write_text(json.dumps({"name": "carol", "keys": {"AAAA": "carol"}, "steps": steps, "backup_key": False}))
    assert [hint for _, hint in list_unfinished(world)] == ["sloth offboard carol"]
    assert ask(world, "offboard carol --yes")["data"]["steps"] == ROTATIONS[2:]
    assert not file.exists() and not list_unfinished(world)


def test_rollback_of_the_state_keeps_the_removal(world, team):
    revision, team.found = world.state.load().revision, "/root/.ssh/authorized_keys\n"
    assert world.sloth("offboard ana --yes").exit_code
    world.must(f"state rollback {revision} --yes")
    assert find_offboarding(world.state.load()).name == "ana"


@pytest.mark.parametrize(("steps", "remains"), [(["backup create"], False), ([ROTATIONS[-1], "backup create"], True)])
def test_state_in_the_final_backup_has_no_removal(steps, remains):
    record = with_offboarding(Record(cluster="shop"), Offboarding(name="ana", keys={}, steps=steps))
    assert bool(find_offboarding(without_backup_step(record))) == remains


def test_killed_rotation_of_the_encryption_key_is_reported(world):
    line = "certs rotate --encryption-key"
    assert world.kill(f"{line} --yes", lambda _: not secrets_at_rest_key_rotation.parse(world.state.load().encryption).settled)
    assert [hint for _, hint in list_unfinished(world)] == [f"sloth {line}"]
    world.must(f"{line} --yes")
    assert not list_unfinished(world)


@pytest.mark.parametrize("line", ["certs rotate", "certs rotate --mesh-keys"])
def test_killed_rotation_without_keys_in_the_state_is_reported(world, line):
    assert world.kill(f"{line} --yes", lambda _: bool(list_unfinished_rotations(world.state.load())))
    world.must("up")
    assert [hint for _, hint in list_unfinished(world)] == [f"sloth {line}"]
    world.must(f"{line} --yes")
    assert not list_unfinished(world)


def test_a_lock_between_two_steps_repeats_only_the_next_step(world, team):
    rotate, holders = actions._run_rotation, ["`sloth autoscaler`"]

    def meet_a_lock(options, name, spared):
        if name == "ca" and holders:
            raise StateError("state/locked", f"demo is locked by {holders.pop()}", hint="wait")
        return rotate(options, name, spared)

    world.monkeypatch.setattr(actions, "_run_rotation", meet_a_lock)
    world.monkeypatch.setattr("sloth.runtime.lock_retry._RETRY_SECONDS", 0.0)
    done = world.must("offboard ana --yes --json")
    steps = ["up", ROTATIONS[0], "certs rotate --backup-key", *ROTATIONS[1:]]
    assert json.loads(done.stdout)["data"]["steps"][: len(steps)] == steps
    assert "not finished" not in done.output and not holders


@pytest.mark.parametrize("name", ["carol", "''"])
def test_unknown_name_is_refused(world, team, name):
    assert ask(world, f"offboard {name} --yes")["errors"] and ANA.public in world.spec.read_text()


@pytest.mark.parametrize(("old", "new"), [("count: 2", "count: 1"), (f'      - "{BOB.public}"  # stays\n', "")])
def test_other_edits_of_the_spec_are_not_applied(world, team, old, new):
    world.edit(old, new)
    assert_refused(world, "offboard ana --yes", "offboard/other-changes")


def test_operators_own_key_is_not_removed(world, team):
    world.edit(ANA.public, f"{' '.join(world.state.load().ssh_public_key.split()[:2])} ana")
    world.must("up")
    assert_refused(world, "offboard ana --yes", "offboard/own-key")


def test_no_key_is_replaced_while_a_node_admits_the_colleague(world, team):
    team.found, before = "/root/.ssh/authorized_keys\n", world.state.load().ssh_public_key
    for _ in range(2):  # the second run knows the key, although the spec no longer has the key
        (error,) = ask(world, "offboard ana --yes")["errors"]
        assert error["code"] == "offboard/key-remains" and "cp-1: /root/.ssh/authorized_keys" in error["detail"]
    assert world.state.load().ssh_public_key == before


def test_keys_of_pools_and_keys_with_options_are_removed():
    text = f"spec:\n  pools:\n    - name: a\n      host:\n        authorizedKeys:\n          - no-pty {ANA.public}\n"
    found = remove_ssh_keys.select_keys(
        remove_ssh_keys.list_keys({"spec": {"host": {"authorizedKeys": [f"no-pty {ANA.public}", BOB.public]}}}), "ana"
    )
    assert list(found.values()) == ["ana@laptop"]
    assert remove_ssh_keys.YamlEditor(remove_ssh_keys._without_keys(text, found)).get("spec", "pools", 0, "host") == {
        "authorizedKeys": []
    }
