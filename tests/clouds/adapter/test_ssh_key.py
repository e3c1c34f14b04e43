"""The `up` after a rotation of the SSH key: new servers get only the new key, and no existing one is touched."""

import shutil

import pytest

from sloth.pulumi import replace_rotated_ssh_key
from tests.clouds.adapter.test_life import lose
from tests.clouds.adapter.world import failing
from tests.clouds.plugins import CLOUDS
from tests.clouds.specs import KEY, with_new_ssh_key

KEY_NAMES = {"key", "ssh-key"}


def plan(world):
    machines = world.machines()
    return [(change.action, change.name) for change in machines.preview(world.requests(machines), ())]


def list_holders(world, key):
    return {item.name for item in list(world.fake.items.values()) if key in str(item.inputs)}


def assert_only_the_key_has_changed(world):
    assert {name for _, name in world.calls()} <= KEY_NAMES
    assert not list_holders(world, KEY)
    assert list_holders(world, world.record.ssh_public_key)
    assert plan(world) == []


@pytest.mark.parametrize("cloud", CLOUDS)
def test_only_new_servers_are_affected(elsewhere, cloud):
    world = elsewhere(cloud, work=0)
    world.up()
    world.calls()
    keys = list_holders(world, KEY) & KEY_NAMES
    world.record = with_new_ssh_key(with_new_ssh_key(world.record))
    assert plan(world) == [("update", name) for name in keys]
    assert world.calls() == []

    holders = {}
    world.on_create = lambda name, _: holders.setdefault(name, list_holders(world, KEY))
    world.work = 1
    world.up()
    assert {name for _, name in world.calls() if not name.startswith("work-1")} == keys
    assert holders["work-1"] | list_holders(world, KEY) <= {"control-1"}
    assert keys <= list_holders(world, world.record.ssh_public_key)
    assert not [event.title for event in world.events if "changed at the cloud" in event.title]
    assert plan(world) == []
    assert world.down() == []


@pytest.mark.parametrize(("cloud", "call"), [("hcloud", "delete"), ("hcloud", "create"), ("digitalocean", "create")])
def test_a_run_that_is_killed_before_the_clouds_answer_is_continued(elsewhere, monkeypatch, cloud, call):
    world = elsewhere(cloud, work=0)
    world.up()
    world.calls()
    world.record = with_new_ssh_key(world.record)
    act = getattr(world.fake, call)

    def act_and_kill(*args):
        answer = act(*args)
        world.kill()
        return answer

    with monkeypatch.context() as patch:
        patch.setattr(world.fake, call, act_and_kill)
        failing(world.up)
    world.up()
    assert_only_the_key_has_changed(world)
    assert world.down() == []


def test_an_older_record_does_not_bring_the_old_key_back(world):
    world.begin()
    older = with_new_ssh_key(world.record)
    world.record = with_new_ssh_key(older)
    world.up()
    assert_only_the_key_has_changed(world)
    world.record = older
    assert failing(world.up).code == "cloud/would-replace"
    assert world.calls() == []


def test_no_server_is_created_while_the_cloud_has_the_old_key(world, monkeypatch):
    world.begin()
    world.record = with_new_ssh_key(world.record)
    world.work += 1
    monkeypatch.setattr(replace_rotated_ssh_key, "import_and_destroy", lambda *_: None)
    assert "the old SSH key is still there" in failing(world.up).summary
    assert world.calls() == []


@pytest.mark.parametrize("cloud", ["hcloud", "gcp"])
def test_a_cloud_is_added_after_a_rotation_and_loses_a_node_after_the_next(elsewhere, cloud):
    world = elsewhere(cloud, work=1)
    world.record = with_new_ssh_key(world.record)
    assert len(world.up()) == 2
    world.calls()
    world.record = with_new_ssh_key(world.record)
    world.work = 0
    world.delete("work-1")
    assert {name for _, name in world.calls() if not name.startswith("work-1")} <= KEY_NAMES
    assert plan(world) == []


def test_a_second_recovery_from_one_export_replaces_the_key_of_the_first(elsewhere, tmp_path_factory):
    world = elsewhere("hcloud", work=0)
    world.up()
    exported, stacks = world.record, tmp_path_factory.mktemp("export") / "stacks"
    shutil.copytree(world.folder, stacks, symlinks=True)
    for _ in range(2):
        former = world.record.ssh_public_key
        lose(world, "control-1")
        shutil.rmtree(world.folder)
        shutil.copytree(stacks, world.folder, symlinks=True)
        world.record = with_new_ssh_key(exported)
        assert len(world.up()) == 1
        assert not list_holders(world, former)


def test_a_key_pair_that_another_project_has_replaced_reaches_no_server(elsewhere):
    """Nova's key pairs belong to the user (Compute API, "Keypairs"), so a restore into another project replaces this one."""
    world = elsewhere("openstack", work=0)
    world.up()
    world.calls()
    other = with_new_ssh_key(world.record).ssh_public_key
    (pair,) = world.fake.all("Keypair")
    pair.inputs["publicKey"] = pair.outputs["publicKey"] = other
    world.up()
    world.work = 1
    assert failing(world.up).code == "cloud/foreign-key"
    assert world.calls() == []

    del world.fake.items[pair.token, pair.id]
    assert len(world.up()) == 2
    assert {name for _, name in world.calls() if not name.startswith("work-1")} == {"ssh-key"}
    assert not list_holders(world, other)
    assert plan(world) == []
