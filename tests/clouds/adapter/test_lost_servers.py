"""Other nodes come and go, with the real engine, while a member's server is deleted."""

import pytest

from sloth.pulumi.stack import PulumiStack
from tests.clouds.adapter.test_drift import VOLUME, delete, resources
from tests.clouds.adapter.world import failing
from tests.clouds.plugins import CLOUDS


def lose(world, node):
    world.up()
    world.record = world.record.with_nodes({name: {"joined": True} for name in world.names})
    for name, item in resources(world).items():
        if name in (node, f"{node}-network", f"{node}-target"):  # clouds detach a deleted server
            delete(world, item)
    world.calls()


@pytest.mark.parametrize("cloud", CLOUDS)
def test_worker_comes_and_goes_beside_a_deleted_control_plane_server(elsewhere, cloud):
    world = elsewhere(cloud, control=3, work=1, balancer=CLOUDS[cloud].abilities.balancer)
    lose(world, "control-2")
    world.up(["work-2"])
    world.delete("work-1")
    assert [call for call in world.calls() if call[1].startswith("control")] == []
    assert sorted(machine.name for machine in world.machines().survey()) == ["control-1", "control-3", "work-2"]
    assert len(world.up(["control-1", "control-2", "control-3", "work-2"])) == 4


def test_volume_of_a_server_that_the_state_lacks_stops_other_changes(elsewhere):
    world = elsewhere("hcloud", options=VOLUME)
    lose(world, "work-1")
    stack = PulumiStack(world.engine, "hcloud")
    stack.refresh([resource["urn"] for resource in stack.resources()])  # as by an `up` that is then killed
    for change in (lambda: world.up(["work-3"]), lambda: world.delete("work-2")):
        assert failing(change).code == "autoscaler/machine-missing"
    assert world.calls() == []
