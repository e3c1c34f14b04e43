"""Disks grow in place and never shrink, and the record follows where cloud and spec agree; with the real engine."""

from __future__ import annotations

import copy

import pytest

from sloth.model.phase_and_request_types import ChoosePlacements, MeasureMachines, Say, SurveyMachines
from sloth.model.plan import Plan
from sloth.phases.machines.choose_cloud_placements import Preflight
from sloth.phases.machines.track_size_changes import CheckSizes, save_new_sizes
from tests.clouds.adapter.world import failing
from tests.clouds.plugins import CLOUDS
from tests.unit.phases.orders import Player, cluster, lease

# Google's grows through its API: tests/providers/test_kept.py.
DISKS = {
    "aws": "rootBlockDevice.volumeSize",
    "azure": "osDisk.diskSizeGb",
    "openstack": "blockDevices.0.volumeSize",
}


def volumes(size):
    return {"volumes": [{"name": "data", "size": f"{size}Gi", "mount": "/data"}]}


def play(world, phase):
    """Run a phase for the world's spec, keep its record, and return its warnings."""
    machines = world.machines()
    answers = {
        MeasureMachines: lambda order: machines.measure(order.names),
        SurveyMachines: lambda order: machines.survey(),
        ChoosePlacements: lambda order: {
            world.cloud: machines.preflight(order.names[world.cloud], order.known[world.cloud], order.inherited)
        },
    }
    plan = Plan(leases=tuple(lease(name, provider=world.cloud) for name in world.names))
    player = Player(answers)
    world.record = player.play(phase, cluster(spec=world.spec, plan=plan, record=world.record)).record
    return [said.text for said in player.of(Say)]


class Follow:
    run = staticmethod(save_new_sizes)


def plan(world):
    machines = world.machines()
    return [(change.action, change.name, change.detail) for change in machines.preview(world.requests(machines), ())]


def part(world, name):
    [item] = [item for item in world.fake.items.values() if item.name == name]
    return item


def placement(world):
    return world.record.placements(world.cloud)["work-1"]


def value_at(item, path):
    root, *keys = path.split(".")
    value = item[root]
    for key in keys:
        value = value[int(key) if key.isdigit() else key]
    return value


def start(elsewhere, cloud, **options):
    world = elsewhere(cloud, work=1, options=options)
    world.up()
    world.calls()
    return world


@pytest.mark.parametrize("cloud", [name for name in CLOUDS if CLOUDS[name].sizing.volume])
def test_a_volume_grows_in_place_and_nothing_else_changes(elsewhere, cloud):
    world = start(elsewhere, cloud, **volumes(50))
    ident = part(world, "work-1-data").id
    world.options = volumes(100)
    assert play(world, Follow) == []
    assert plan(world) == [("update", "work-1-data", "volume data grows from 50 to 100 GiB")]
    world.up()
    assert world.calls() == [("Update", "work-1-data")]
    volume = part(world, "work-1-data")
    assert (volume.id, volume[CLOUDS[cloud].sizing.volume]) == (ident, 100)
    assert cloud != "openstack" or volume["enableOnlineResize"]  # else the plugin refuses an attached volume
    assert placement(world)["growing"] == {"data": 50}
    world.record = world.record.with_placements(cloud, {"work-1": {**placement(world), "growing": {}}})
    assert plan(world) == []


@pytest.mark.parametrize("cloud", ["hcloud", "gcp"])
def test_what_is_larger_at_the_cloud_is_never_shrunk(elsewhere, cloud):
    world = start(elsewhere, cloud, **volumes(50))
    world.fake.edit(part(world, "work-1-data"), size=200)
    world.options = volumes(40)
    assert failing(lambda: play(world, CheckSizes(()))).code == "cloud/shrink"
    world.options, world.labels = volumes(100), {"team": "shop"}
    assert play(world, Follow) == ["work-1: volume data keeps its 200 GiB, because no disk can shrink"]
    world.up()
    assert part(world, "work-1-data")["size"] == 200
    assert [action for action, _, _ in plan(world)] == ["keep"]


def test_the_record_follows_where_cloud_and_spec_agree_and_nothing_is_ordered_again(elsewhere, monkeypatch):
    monkeypatch.setenv("DIGITALOCEAN_TOKEN", "token-k2Jx81qPz")  # for the price list
    world = start(elsewhere, "digitalocean", **volumes(50))
    price = placement(world)["price"]
    world.fake.edit(part(world, "work-1-data"), size=100)
    world.fake.edit(part(world, "work-1"), size="s-4vcpu-8gb")
    world.options = {**volumes(100), "size": "s-4vcpu-8gb"}
    assert play(world, Follow) == []
    assert (placement(world)["size"], placement(world)["growing"]) == ("s-4vcpu-8gb", {"data": 100})
    assert placement(world)["price"] > price
    assert plan(world) == []
    world.up()
    assert world.calls() == []


@pytest.mark.parametrize("cloud", DISKS)
def test_a_pools_disk_grows_or_the_way_is_named(elsewhere, cloud):
    world = start(elsewhere, cloud, disk=70)
    assert value_at(part(world, "work-1"), DISKS[cloud]) == 70
    world.options = {"disk": 90}
    warnings = play(world, Follow)
    world.up()
    disk = CLOUDS[cloud].sizing.system_disk
    if not disk.obstacle:
        assert (warnings, world.calls()) == ([], [("Update", "work-1")])
        assert value_at(part(world, "work-1"), DISKS[cloud]) == 90
        return
    assert (warnings, world.calls()) == ([f"work-1: system disk does not grow to 90 GiB: {disk.obstacle}"], [])
    if disk.path:
        root, *keys, last = disk.path.split(".")
        block = holder = copy.deepcopy(part(world, "work-1")[root])
        for key in keys:
            holder = holder[key]
        holder[last] = 90
        world.fake.edit(part(world, "work-1"), **{root: block})
        assert play(world, Follow) == []
        assert placement(world)["growing"] == {"/": 90}
        assert plan(world) == []


def test_a_vanished_server_comes_back_in_the_specs_type_with_its_volume(elsewhere):
    world = start(elsewhere, "hcloud", **volumes(50))
    world.record = world.record.with_node("work-1", host_keys=("key",))
    ident = part(world, "work-1-data").id
    attachments = [item for item in world.fake.all("ServerNetwork") if item.name.startswith("work-1")]
    world.fake.forget([part(world, "work-1"), *attachments])
    world.fake.edit(part(world, "work-1-data"), serverId=None)
    world.fake.catch_up()
    world.options = {**volumes(100), "size": "cx33"}
    play(world, Preflight(renews_images=True))
    assert placement(world)["size"] == "cx33"
    play(world, Follow)
    world.up()
    assert part(world, "work-1")["serverType"] == "cx33"
    assert (part(world, "work-1-data").id, part(world, "work-1-data")["size"]) == (ident, 100)
    assert placement(world)["growing"] == {"data": 50}
