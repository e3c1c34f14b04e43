"""Whole runs at a provider that refuses what its catalogue offers."""

from dataclasses import replace

import pytest

from sloth.clouds.capacity_refusals import Choice, NoCapacity, refused_choices
from sloth.clouds.choose_size_location_image import PlacementHistory, choose_placements, pool_of
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import ConfigError, MachinesError
from sloth.model.phase_and_request_types import ChoosePlacements, MakeMachines, Say, SurveyMachines
from sloth.model.user_interaction import User
from sloth.phases.machines.choose_cloud_placements import LocateSuccessors, Preflight
from sloth.phases.machines.create import Machines
from sloth.runtime.build_ssh_logins import generate_ssh_key
from sloth.testing import FakeMachines
from tests.unit.clouds.toy import TOY, catalogue, pool, spec
from tests.unit.commands.world import World
from tests.unit.phases.orders import Player, cluster

COVERS = (
    "sloth/phases/machines/no_capacity_fallback.py",
    "sloth/phases/machines/choose_cloud_placements.py",
    "sloth/phases/machines/announce_costs.py",
)

SPEC = spec(pool("cp"), pool("work"), size=["small", "big"], location=["north", "south"])
FULL = MachinesError("cloud/capacity", "no capacity available", hint="sloth up")


class Scarce(FakeMachines):
    def __init__(self, world):
        super().__init__(world.directory, after=world.tick)
        self.world = world
        self.sold_out = {"small"}
        self.tried = []

    def preflight(self, new, known, inherited):
        attempts = PlacementHistory(refused=refused_choices(self.world.state.load(), "local"))
        placements, _ = choose_placements(TOY, SPEC, catalogue(), new, known, attempts=attempts)
        return {name: {**placement, "pool": pool_of(name)} for name, placement in placements.items()}

    def apply(self, wanted):
        existing = {machine.name for machine in self.survey()}
        new = [request for request in wanted if request.name not in existing]
        for request in new:
            if request.placement["size"] in self.sold_out:
                self.tried.append(Choice.of(request.placement))
                raise NoCapacity(FULL, provider="local", refused=[request.name], waiting=[other.name for other in new])
        return super().apply(wanted)


@pytest.fixture
def world(tmp_path, monkeypatch):
    world = World(tmp_path).install(monkeypatch)
    world.machines = Scarce(world)
    world.write(workers=1)
    return world


def sizes(world):
    return [placement["size"] for _, placement in sorted(world.state.load().placements("local").items())]


def test_each_choice_is_tried_once_and_later_nodes_begin_with_the_first(world):
    bring_up(world.options, yes=True)
    assert sorted(world.machines.tried) == [(name, "small", place) for name in ("cp", "work") for place in ("north", "south")]
    world.machines.sold_out = set()
    world.write(workers=2)
    bring_up(world.options, yes=True)
    assert sizes(world) == ["big", "big", "small"]


class Refusing(User):
    can_answer = True


@pytest.mark.parametrize("user", [Refusing(), User()])
def test_more_expensive_size_of_the_spec_needs_no_answer(world, user):
    bring_up(replace(world.options, user=user), yes=False)
    assert sizes(world) == ["big", "big"]


def test_a_run_with_targets_falls_back_too(world):
    bring_up(world.options, yes=True, targets=["cp-1"])
    assert sizes(world) == ["big"]


def test_when_nothing_is_left_the_error_lists_it_and_the_next_run_starts_over(world):
    world.machines.sold_out = {"small", "big"}
    for _ in range(2):
        with pytest.raises(NoCapacity) as caught:
            bring_up(world.options, yes=True)
    assert "big in north, small in north, small in south" in caught.value.detail
    assert world.machines.tried == [("cp", "small", "north"), ("cp", "small", "south"), ("cp", "big", "north")] * 2


def test_a_saved_plan_gets_no_other_machine_and_the_next_plan_goes_on(world):
    file = world.directory / "plan.json"
    for _ in range(2):
        show_plan(world.options, out=file)
        with pytest.raises(NoCapacity) as caught:
            bring_up(world.options, yes=True, plan=file)
        assert caught.value.hint == "sloth plan"
    assert world.machines.tried == [("cp", "small", "north"), ("cp", "small", "south")]


def test_the_price_is_announced_and_the_architecture_saved_before_the_next_attempt():
    old = {"pool": "cp", "size": "arm", "location": "north", "price": 4.5, "currency": "EUR"}
    start = cluster("cp-1")
    record = start.record.with_placements("local", {"cp-1": old}).with_architectures({"cp-1": "arm64"})
    failures = [NoCapacity(FULL, provider="local", refused=["cp-1"], waiting=["cp-1"]), RuntimeError("cut off")]

    def fail(order):
        raise failures.pop(0)

    chosen = {"local": {"cp-1": old | {"size": "big", "price": 20.0}}}
    player = Player({SurveyMachines: (), MakeMachines: fail, ChoosePlacements: chosen})
    with pytest.raises(RuntimeError):
        player.play(Machines(generate_ssh_key, None), cluster("cp-1", record=record))
    assert "20.00 instead of 4.50 EUR" in player.of(Say)[0].text
    assert player.record.placements("local") == chosen["local"]
    assert player.record.node("cp-1").architecture == ""


def test_a_node_stays_if_its_successor_has_no_image(world, monkeypatch):
    def refuse(new, known, inherited):
        raise ConfigError("cloud/unknown-image", "retired", hint="sloth up")

    bring_up(world.options, yes=True)
    before = list(world.machines.survey())
    monkeypatch.setattr(world.machines, "preflight", refuse)
    with pytest.raises(ConfigError, match="retired"):
        bring_up(world.options, yes=True, to_replace=["work-1"])
    assert list(world.machines.survey()) == before


OLD = {"size": "small", "location": "north", "image": "12", "image_name": "debian-12"}


def placed():
    record = cluster("cp-1").record.with_placements("local", {"cp-1": OLD}).with_node("cp-1", host_keys=("key",))
    return cluster("cp-1", record=record)


def test_a_full_quota_does_not_stop_a_replacement():
    player = Player({ChoosePlacements: {"local": ConfigError("cloud/quota", "full", hint="sloth up")}})
    assert player.play(LocateSuccessors(["cp-1"]), placed()).record.placements("local") == {"cp-1": OLD}
    assert [order.names for order in player.of(ChoosePlacements)] == [{"local": ("cp-01",)}]


@pytest.mark.parametrize(("more", "image"), [({}, "13"), ({"architecture": "arm64"}, "12"), ({"image_name": "own@south"}, "12")])
def test_a_vanished_server_gets_the_present_image_in_its_old_place(more, image):
    new = {"size": "big", "location": "south", "image": "13", "image_name": "debian-13", **more}
    player = Player({SurveyMachines: (), ChoosePlacements: {"local": {"cp-1": new}}})
    record = player.play(Preflight(renews_images=True), placed()).record
    assert record.placements("local")["cp-1"] == OLD | {"image": image, "image_name": f"debian-{image}"}
