"""`sloth upgrade` on toy machines when only containerd has a patch, and its advice to older clusters."""

from dataclasses import replace

import pytest

from sloth.cluster.create_or_update_cluster import bring_up
from sloth.errors import SlothError, UsageError
from sloth.model.missed_changes import UPGRADE, add_missed_change
from sloth.model.node_step_types import Put
from sloth.operations.upgrade.actions import show_plan
from sloth.runtime import find_containerd_runc_patches
from sloth.runtime.run_context import RunContext
from tests.unit.commands import toy_upgrade
from tests.unit.commands.test_upgrade import break_at, upgrade
from tests.unit.commands.upgrade_flow import world_at_old

COVERS = (
    "sloth/operations/upgrade/phase_patch_container_runtime.py",
    "sloth/operations/upgrade/actions.py",
    "sloth/runtime/find_containerd_runc_patches.py",
)

FILE, LISTED, PATCH = "/etc/toy.containerd", "v2.4.2", "v2.4.9"


class ToyWithRuntime(toy_upgrade.UpgradableToy):
    def default_components(self, version):
        return {"containerd": LISTED}

    def named_components(self, version, run):
        return {}

    def with_etcd(self, components, etcd):
        return components

    def needs_with(self, version, components):
        return self.needs(version)

    def prepare(self, node, cluster):
        return [*super().prepare(node, cluster), Put(path=FILE, content=cluster.delivery.components["containerd"])]


@pytest.fixture
def world(tmp_path, monkeypatch):
    monkeypatch.setattr(toy_upgrade, "UpgradableToy", ToyWithRuntime)
    monkeypatch.setattr(
        find_containerd_runc_patches, "_find_patch", lambda loaded, name, current: PATCH if current == LISTED else ""
    )
    return world_at_old(tmp_path, monkeypatch, control=1, workers=2)


def list_patched(world):
    return sorted(name for name, host in world.living().items() if host.text(FILE) == PATCH)


def test_patch_is_asked_for_stops_at_a_sick_node_and_continues(world):
    plan = show_plan(world.options, to="1.35", exit_code=True)
    assert (plan.exit, plan.data["runtime"]) == (3, {"containerd": PATCH})
    with pytest.raises(UsageError):
        upgrade(world, yes=False)
    assert list_patched(world) == []
    break_at(world, "cp-1", "custom-columns")
    with pytest.raises(SlothError):
        upgrade(world)
    assert list_patched(world) == ["work-1"]
    assert upgrade(world).data["changed"] == ["cp-1", "work-2"]
    assert upgrade(world).data["changed"] == bring_up(world.options, yes=True).data["changed"] == []
    assert len(list_patched(world)) == 3


def test_node_that_missed_an_upgrade_is_left_to_up(world):
    world.state.save(add_missed_change(world.state.load(), ["work-2"], UPGRADE))
    upgrade(world)
    assert list_patched(world) == ["cp-1", "work-1"]


def test_upgrade_of_kubernetes_brings_the_patch_along(world):
    upgrade(world, to="1.36")
    assert len(list_patched(world)) == 3
    assert world.state.load().components[toy_upgrade.NEW]["containerd"] == PATCH


def test_only_the_plan_for_a_minor_tells_an_older_cluster_of_the_reserve(world, monkeypatch):
    said = []
    monkeypatch.setattr(RunContext, "warn", lambda self, text: said.append(text))
    show_plan(world.options, to="1.36")
    world.state.save(replace(world.state.load(), reserves_memory=False))
    bring_up(world.options, yes=True)
    show_plan(world.options, to="1.35")
    assert not any("systemReserved" in text for text in said)
    show_plan(world.options, to="1.36")
    assert sum("systemReserved" in text for text in said) == 1


def test_patch_leaves_other_edits_to_up(world, monkeypatch):
    before, seen, prepare = world.state.load().document, set(), ToyWithRuntime.prepare
    monkeypatch.setattr(ToyWithRuntime, "prepare", lambda *args: seen.add(args[2].spec.maintenance) or prepare(*args))
    world.spec.write_text(world.spec.read_text().replace("  pools:", '  maintenance: {window: "@weekly"}\n  pools:'))
    upgrade(world)
    assert (len(list_patched(world)), seen, world.state.load().document) == (3, {None}, before)
