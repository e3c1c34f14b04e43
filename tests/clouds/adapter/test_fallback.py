"""The phases Preflight and Machines over the real engine, at clouds that refuse what their catalogues offer."""

from dataclasses import replace

import pytest

from sloth.errors import MachinesError
from sloth.model.common_command_options import Options
from sloth.model.phase_and_request_types import ChoosePlacements, MakeMachines, SurveyMachines
from sloth.model.plan import Plan
from sloth.phases.machines.choose_cloud_placements import Preflight
from sloth.phases.machines.create import Machines
from sloth.runtime.build_ssh_logins import generate_ssh_key
from sloth.runtime.load_spec_and_state import state_of
from tests.clouds.adapter.test_drift_commands import fake, sloth  # noqa: F401  a fixture
from tests.clouds.plugins import CLOUDS
from tests.unit.phases.orders import Player, cluster, lease

VOLUMES = [{"name": "data", "size": "50Gi"}]
ZONES = {"aws": ["eu-central-1a", "eu-central-1b"], "gcp": ["europe-west3-a", "europe-west3-b"]}


def up(world):
    """Create `work-1`; return its size and location."""
    machines = world.machines()
    player = Player(
        {
            SurveyMachines: lambda order: machines.survey(),
            ChoosePlacements: lambda order: {
                world.cloud: machines.preflight(order.names[world.cloud], order.known[world.cloud], order.inherited)
            },
            MakeMachines: lambda order: machines.apply(order.wanted),
        }
    )
    machines.record = lambda: player.record
    start = replace(cluster(), spec=world.spec, record=world.record, plan=Plan(leases=(lease("work-1", provider=world.cloud),)))
    world.record = player.play(Machines(generate_ssh_key, None), player.play(Preflight(), start)).record
    placement = world.record.placements(world.cloud)["work-1"]
    return placement["size"], placement["location"]


def named(world, name):
    return [item for item in world.fake.items.values() if item.name == name]


@pytest.mark.parametrize("name", sorted(CLOUDS.keys() - {"azure", *ZONES}))
def test_the_next_size_is_created_in_the_same_run(elsewhere, name):
    world = elsewhere(name)
    size = CLOUDS[name].example["size"]
    world.options = {"size": [world.fake.scarce, size], "volumes": VOLUMES}
    assert up(world)[0] == size
    assert [call.name for call in world.fake.calls if call.method == "Create" and call.refused] == ["work-1"]
    assert len(named(world, "work-1")) == len(named(world, "work-1-data")) == 1


@pytest.mark.parametrize("name", ZONES)
def test_a_new_volume_moves_with_its_node_and_an_old_one_keeps_it_in_its_zone(elsewhere, name):
    world = elsewhere(name)
    size = CLOUDS[name].example["size"]
    first, second = ZONES[name]
    world.options = {"size": [size, world.fake.scarce], "location": ZONES[name], "volumes": VOLUMES}
    world.fake.faults.sold_out = {first}
    assert up(world) == (size, second)
    (volume,) = named(world, "work-1-data")

    world.fake.forget([*named(world, "work-1"), *named(world, "work-1-data-attachment")])
    world.fake.faults.sold_out = {f"{size}@{second}"}
    assert up(world) == (world.fake.scarce, second)
    assert [item.id for item in named(world, "work-1-data")] == [volume.id]


def test_a_refused_server_that_the_cloud_keeps_makes_room_for_the_next(elsewhere):
    world = elsewhere("azure")
    world.options = {"location": ["westeurope-1", "westeurope-2"], "volumes": VOLUMES}
    refusals = [world.fake.refuse("capacity", size="Standard_D2s_v5", location="westeurope")]

    def refuse_late(name, made):
        if name == "work-1" and made and refusals:
            raise refusals.pop()

    world.on_create = refuse_late
    assert up(world)[1] == "westeurope-2"
    assert [item["zone"] for item in (*named(world, "work-1"), *named(world, "work-1-data"))] == ["2", "2"]


def test_nodes_keep_a_retired_image_and_new_ones_get_the_next(elsewhere):
    world = elsewhere("digitalocean", work=0)
    world.up()
    (old,) = named(world, "control-1")
    world.fake.faults.retired.add(old["image"])
    world.calls()
    world.work = 1
    world.up()
    assert world.calls() == [("Create", "work-1")]
    assert named(world, "work-1")[0]["image"] != old["image"]


def test_a_server_without_tags_keeps_its_keys_and_a_deleted_one_returns_with_a_new_image(fake):  # noqa: F811
    sloth("up --yes")
    state = state_of(Options(), "shop")
    state.lock("test")
    state.save(state.load().with_node("control-1", host_keys=("ssh-ed25519 known",)))
    state.unlock()
    (server,) = fake.all("Server")
    fake.edit(server, labels={})
    assert "cloud/not-listed" in sloth("up --yes -o json", MachinesError.exit)
    assert state.load().node("control-1").host_keys == ("ssh-ed25519 known",)

    fake.forget([server, *fake.all("ServerNetwork")])
    fake.faults.retired.add(server["image"])
    sloth("up --yes")
    assert fake.all("Server")[0]["image"] != server["image"]
