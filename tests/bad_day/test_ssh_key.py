"""A record from before a rotation neither takes the new SSH key away, nor gives machines the old one."""

import time
from dataclasses import replace
from itertools import combinations

import pytest

from sloth.model.record import Record
from sloth.runtime.logins import make_key
from sloth.state.ssh_keys import with_newer_ssh_keys
from tests.bad_day.test_returning import RESTORE, ROTATE_SSH_KEY, assert_only_present_key_opens

TRUST = "up --yes --trust-import --allow-data-loss"


def describe_keys(record):
    nodes = {name: (node.ssh_key, dict(node.missed)) for name, node in record.nodes.items()}
    return nodes, {name: value for name, value in vars(record).items() if name.startswith("ssh_")}


def import_old_export_alone(world):
    exported = world.state.load()
    world.must(ROTATE_SSH_KEY)
    world.state.save(replace(exported, revision=world.state.load().revision, imported_at=int(time.time())))


def test_of_any_two_revisions_the_later_keys_stay(world, monkeypatch):
    history, save = [world.state.load()], type(world.state).save
    monkeypatch.setattr(type(world.state), "save", lambda store, record: history.append(record) or save(store, record))
    for then in ("up", ROTATE_SSH_KEY):
        world.off.add("work-1")
        world.sloth(ROTATE_SSH_KEY)
        world.bring_back()
        world.must(then)
    assert len(history[-1].ssh_retired_public) == 3
    for earlier, later in combinations(history, 2):
        assert describe_keys(with_newer_ssh_keys(earlier, later)) == describe_keys(later)
        assert with_newer_ssh_keys(later, earlier) == later
    private, public = make_key("sloth-shop")
    for other in (Record(cluster="shop"), Record(cluster="shop", ssh_key=private, ssh_public_key=public)):
        assert with_newer_ssh_keys(other, history[-1]) == other


def test_after_a_rollback_old_and_new_machines_have_only_the_new_key(world):
    before = world.state.load()
    world.off.add("cp-1")
    world.sloth(ROTATE_SSH_KEY)
    world.bring_back()
    world.must(f"state rollback {before.revision} --yes")
    world.must("nodes add work --yes")
    assert_only_present_key_opens(world)
    assert not world.opens(before.ssh_key, "work-3")


@pytest.mark.parametrize(("line", "is_stopped"), [("up --yes", False), (TRUST, False), (TRUST, True), (RESTORE, False)])
def test_an_old_export_creates_no_machine(world, line, is_stopped):
    import_old_export_alone(world)
    world.machines.delete(["work-1"])
    if is_stopped:
        world.machines.stop_all()
    done = world.sloth(f"{line} --output json")
    assert "work-1" not in world.living()
    assert ("work-1 would be created" if is_stopped else "does not open cp-1") in done.stdout


def test_one_node_that_refuses_the_key_can_be_given_up(world):
    world.state.save(replace(world.state.load(), imported_at=int(time.time())))
    world.host("work-1").facts["ssh keys"].clear()
    assert "does not open work-1" in world.sloth(f"{TRUST} --output json").stdout
    world.must(f"{TRUST} --replace work-1")
    assert world.opens(world.state.load().ssh_key, "work-1")


def test_a_key_that_no_machine_can_confirm_is_announced(world):
    import_old_export_alone(world)
    world.machines.delete(list(world.living()))
    for line in (f"{RESTORE} --dry-run", "up --yes"):
        assert "sloth certs rotate --ssh-key" in " ".join(world.sloth(line).output.split()), line
