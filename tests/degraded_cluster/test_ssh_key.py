"""A record from before a rotation neither takes the new SSH key away, nor gives machines the old one."""

import time
from dataclasses import replace
from itertools import combinations
from types import SimpleNamespace

import pytest

from sloth.model.saved_cluster_state import Record
from sloth.phases import rotate_ssh_keys
from sloth.runtime.build_ssh_logins import generate_ssh_key
from sloth.state.keep_ssh_key_on_rollback import with_newer_ssh_keys
from tests.degraded_cluster import props
from tests.degraded_cluster.test_returning import RESTORE, ROTATE_SSH_KEY, assert_only_present_key_opens
from tests.degraded_cluster.world import AT_HOME

COVERS = (
    "sloth/phases/machines/outdated_ssh_key_guard.py",
    "sloth/phases/rotate_ssh_keys.py",
    "sloth/operations/state/keep_new_keys_on_rollback.py",
    "sloth/state/keep_ssh_key_on_rollback.py",
    "sloth/runtime/build_ssh_logins.py",
)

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
    private, public = generate_ssh_key("sloth-shop")
    for other in (Record(cluster="shop"), Record(cluster="shop", ssh_key=private, ssh_public_key=public)):
        assert with_newer_ssh_keys(other, history[-1]) == other


def test_after_a_rollback_old_and_new_machines_have_only_the_new_key(world):
    before = world.state.load()
    world.off.add("cp-1")
    world.sloth(ROTATE_SSH_KEY)
    world.bring_back()
    assert "newer SSH key" not in world.must(f"state rollback {before.revision} --yes").output
    world.must("nodes add work --yes")
    assert_only_present_key_opens(world)
    assert not world.opens(before.ssh_key, "work-3")


@pytest.mark.parametrize(("line", "name"), [("nodes add work", "work-3"), ("nodes replace work-1 --allow-data-loss", "work-1")])
def test_a_rollback_keeps_the_key_of_a_later_machine_that_has_missed_the_rotation(world, line, name):
    before = world.state.load()
    world.must(f"{line} --yes")
    world.off.add(name)
    world.sloth(ROTATE_SSH_KEY)
    world.bring_back()
    world.state.restore(before)
    world.must("state refresh")
    world.must("up --yes")
    assert_only_present_key_opens(world)


@pytest.mark.parametrize(("line", "is_stopped"), [(TRUST, False), (TRUST, True), (RESTORE, False)])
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


def copy_old_record(world, off=()):
    """Put back the record from before a rotation, without an import. Return its key."""
    copied = world.state.load()
    world.off.update(off)
    world.sloth(ROTATE_SSH_KEY)
    world.bring_back()
    world.state.save(replace(copied, revision=world.state.load().revision))
    return copied.ssh_key


@pytest.mark.parametrize("line", ["up --yes", "plan", RESTORE])
def test_a_copied_record_creates_no_machine_although_one_node_accepts_its_key(world, line):
    copy_old_record(world, off=["cp-1"])
    world.machines.delete(["work-1"])
    assert "SSH key does not open cp-2" in world.sloth(f"{line} --output json").stdout
    assert "work-1" not in world.living()


def test_a_copied_record_invites_no_host(world):
    copy_old_record(world, off=["cp-1"])
    props.add_home_host(world)
    assert "SSH key does not open cp-2" in world.sloth("nodes invite pi --via cp-1 --output json").stdout
    assert not world.state.load().invitations


def test_a_node_that_has_missed_the_rotation_does_not_confirm_the_old_key(world):
    stolen = copy_old_record(world, off=["cp-1"])
    world.machines.delete(["work-1"])
    for name in ("cp-2", "cp-3"):
        world.machines.stop(name)
    world.sloth(RESTORE)
    assert not world.opens(stolen, "work-1")


@pytest.mark.parametrize("off", [[], ["cp-1"]])
def test_a_copied_record_joins_no_node_to_a_stopped_cluster(world, off):
    copy_old_record(world, off=off)
    world.machines.stop_all()
    world.write(workers=3)
    for _ in range(2):
        assert "connect/auth-refused" in world.sloth("up --yes --output json").stdout
        node = world.state.load().node("work-3")
        assert not node.joined and not node.mesh_public_key


def test_exports_still_open_a_cluster_that_has_grown_while_it_was_stopped(world):
    exported = world.state.load().ssh_key
    world.machines.stop_all()
    world.write(workers=3)
    world.must("up --yes")
    assert world.opens(exported, "cp-1") and world.opens(exported, "work-3")


@pytest.mark.parametrize("go_back", [import_old_export_alone, copy_old_record])
def test_after_a_total_loss_machines_get_a_fresh_key(world, go_back):
    go_back(world)
    stolen = world.state.load().ssh_key
    world.machines.delete([name for name in world.living() if name != AT_HOME])
    assert "gets a new one" in " ".join(world.sloth(f"{RESTORE} --dry-run").output.split())
    assert world.state.load().ssh_key == stolen
    world.must(RESTORE)
    assert_only_present_key_opens(world)
    assert not world.opens(stolen, "cp-1")


def test_a_resumed_restore_keeps_its_fresh_key(world):
    world.machines.delete([name for name in world.living() if name != AT_HOME])
    assert world.kill(RESTORE, lambda _: bool(world.machines.survey()))
    world.must(RESTORE)
    assert_only_present_key_opens(world)
    assert len(world.state.load().ssh_retired_public) == 1


def test_stopped_machines_follow_the_fresh_key_and_lose_that_of_an_unfinished_rotation(world):
    assert world.kill(ROTATE_SSH_KEY, lambda _: len(world.host("cp-1").facts["ssh keys"]) == 2)
    before = world.state.load()
    world.machines.stop_all()
    world.machines.delete(["work-1"])
    world.must(RESTORE)
    world.must("up --yes")
    assert_only_present_key_opens(world)
    assert world.state.load().ssh_key not in (before.ssh_key, before.ssh_next)


def test_a_confirmed_key_stays_while_nodes_are_off(world):
    key = world.state.load().ssh_key
    world.off.update(["cp-1", "work-1"])
    world.sloth("nodes add work --yes")
    assert world.opens(key, "work-3")


def test_the_key_stays_at_a_cloud_that_cannot_change_it(world, monkeypatch):
    monkeypatch.setattr(rotate_ssh_keys, "find_cloud", lambda name: SimpleNamespace(name=name, ssh_keys=None))
    key = world.state.load().ssh_key
    world.machines.delete([name for name in world.living() if name != AT_HOME])
    world.must(RESTORE)
    assert world.opens(key, "cp-1")


def test_a_restore_onto_other_machines_does_not_take_the_key_of_the_first_ones(world):
    exported = world.state.load()
    private, public = generate_ssh_key("sloth-shop")
    others = exported.with_nodes({name: {"host_keys": (public,)} for name in exported.nodes if name != AT_HOME})
    world.state.save(replace(others, ssh_key=private, ssh_public_key=public, ssh_retired_public=(exported.ssh_public_key,)))
    assert "moves them to that key" in " ".join(world.sloth(f"state rollback {exported.revision} --dry-run").output.split())
    record = world.state.restore(exported)
    assert record.ssh_key == private
    assert all(world.opens(record.ssh_key_for(name), name) for name in world.living())
    world.must("up --yes")
    assert_only_present_key_opens(world)


def test_a_copied_record_invites_no_member_again(world):
    copy_old_record(world, off=["cp-1"])
    props.add_home_host(world)
    world.state.save(world.state.load().with_node("home-pi", joined=True))
    assert "SSH key does not open cp-2" in world.sloth("nodes invite home-pi --via cp-1 --output json").stdout
    assert not world.state.load().invitations
