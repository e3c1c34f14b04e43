"""A cluster whose spec names no version keeps its own when a newer one becomes the default."""

import pytest

from sloth import registry
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.delete_cluster import take_down
from sloth.cluster.plan_action import show_plan
from sloth.fleet.spec_source import choose_spec_source
from sloth.operations.backup.action_restore import restore_backup
from sloth.operations.upgrade.actions import apply_upgrade
from tests.unit.commands import restore_flow
from tests.unit.commands.toy import VERSION
from tests.unit.commands.toy_upgrade import NEW, NODE, OLD
from tests.unit.commands.upgrade_flow import UpgradeWorld
from tests.unit.commands.world import World
from tests.version_data import NEWEST

COVERS = ("sloth/runtime/kubernetes_version.py",)


def release(patch, *versions, pause="1.0"):
    """Make the toy distribution that of a sloth with these versions, and with one component."""
    methods = {
        "versions": lambda _: versions,
        "default_components": lambda *_: {"pause": pause},
        "named_components": lambda *_: {},
        "with_etcd": lambda _, components, etcd: components,
        "needs_with": lambda *_: (),
    }
    base = type(registry.distribution("kubeadm"))
    plugin = type("Released", (base,), methods)()
    patch.setattr(registry, "distribution", lambda name: plugin)


def test_it_stays_through_new_and_replaced_nodes_until_an_upgrade(tmp_path, monkeypatch):
    world = UpgradeWorld(tmp_path, control=1, workers=1)
    world.install(monkeypatch)
    World.write(world, workers=1)
    release(monkeypatch, OLD)
    bring_up(world.options, yes=True)
    (tmp_path / "sloth.lock").unlink(missing_ok=True)
    release(monkeypatch, NEW, OLD, pause="2.0")
    assert bring_up(world.options, yes=True).data["changed"] == []
    assert choose_spec_source(world.options, "demo", "applied").loaded
    World.write(world, workers=2)
    world.machines.delete(["work-1"])
    bring_up(world.options, yes=True)
    assert [host.text(NODE) for host in world.living().values()] == [OLD] * 3
    assert world.state.load().components == {OLD: {"pause": "1.0"}}

    same = {"resume": False, "canary": None, "batch": "", "yes": True}
    assert apply_upgrade(world.options, to="", **same).data["to"] == OLD
    assert "spec.kubernetes.version" not in apply_upgrade(world.options, to=NEW, **same).text
    assert world.state.load().components[NEW] == {"pause": "2.0"}
    assert choose_spec_source(world.options, "demo", "applied").loaded
    assert bring_up(world.options, yes=True).data["changed"] == []


def test_it_stays_when_a_node_is_replaced_by_name(tmp_path, monkeypatch):
    world = World(tmp_path, workers=1)
    world.install(monkeypatch)
    bring_up(world.options, yes=True)
    (tmp_path / "sloth.lock").unlink(missing_ok=True)
    release(monkeypatch, NEWEST, "v1.36.9", VERSION)
    assert bring_up(world.options, yes=True, to_replace=["work-1"]).data["kubernetes"] == VERSION


def test_an_upgrade_reaches_an_unlisted_minor_and_the_cluster_stays_there(tmp_path, monkeypatch):
    world = UpgradeWorld(tmp_path, control=1, workers=1)
    world.install(monkeypatch)
    World.write(world, workers=1)
    release(monkeypatch, OLD)
    monkeypatch.setattr(
        type(registry.distribution("kubeadm")),
        "release",
        lambda _, asked: f"v{asked.lstrip('v')}" if asked.count(".") == 2 else "",
    )
    bring_up(world.options, yes=True)
    apply_upgrade(world.options, to=NEW, resume=False, canary=None, batch="", yes=True)
    World.write(world, workers=2)
    bring_up(world.options, yes=True)
    assert [host.text(NODE) for host in world.living().values()] == [NEW] * 3


@pytest.mark.parametrize("deleted", [True, False])
def test_it_stays_through_a_restore_on_new_machines(tmp_path, monkeypatch, deleted):
    world = restore_flow.standing(tmp_path, monkeypatch)
    release(monkeypatch, NEWEST, "v1.36.9", VERSION)
    if deleted:
        take_down(world.options, yes=True)
        assert show_plan(world.options).data["kubernetes"] == NEWEST
    else:
        world.machines.delete(list(world.living()))
    restore_backup(world.options, "", survivor="", yes=True)
    record = world.state.load()
    assert (record.kubernetes_version, record.document["spec"]["kubernetes"]["version"]) == (VERSION, "1.36")
