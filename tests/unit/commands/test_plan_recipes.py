"""`sloth plan` stops where `up` would find no recipe for a build."""

import pytest

from sloth.cluster.plan_action import show_plan
from sloth.errors import MachinesError
from tests.unit.commands.world import World

COVERS = ("sloth/runtime/fetch_node_artifacts.py", "sloth/cluster/plan_action.py")


def test_addon_that_cannot_be_built_fails_the_plan(tmp_path, monkeypatch):
    world = World(tmp_path).install(monkeypatch)
    world.spec.write_text(f"{world.spec.read_text()}  artifacts: {{source: build}}\n")
    show_plan(world.options)
    world.spec.write_text(f"{world.spec.read_text()}  addons: [{{name: traefik}}]\n")
    with pytest.raises(MachinesError, match="cannot build traefik"):
        show_plan(world.options)
