"""Which sizes the record gets, and when a node's file systems grow."""

import itertools
from dataclasses import replace

import pytest

from sloth import registry
from sloth.clouds.decide_machine_and_disk_sizes import PoolSizes, resize_placement
from sloth.model.disk_sizes import MeasuredSizes, Sizing, is_disk_growth_requested, list_disks
from sloth.model.node_inspection_facts import Untouched
from sloth.model.node_step_types import Result
from sloth.model.phase_and_request_types import Each, MeasureMachines, Say, SurveyMachines
from sloth.model.plan import Plan
from sloth.model.spec import ClusterSpec, PoolSpec
from sloth.phases.machines.create import Machines
from sloth.phases.machines.grow_file_systems import GrowFileSystems
from sloth.phases.machines.track_size_changes import save_new_sizes
from tests.unit.guards.refusal import refused
from tests.unit.phases.orders import Player, cluster, lease

COVERS = (
    "sloth/phases/machines/track_size_changes.py",
    "sloth/phases/machines/grow_file_systems.py",
    "sloth/model/disk_sizes.py",
)


def volumes(size):
    return {"volumes": [{"name": "data", "size": f"{size}Gi", "mount": "/data"}]}


def test_no_disk_is_ordered_smaller_or_larger_than_the_spec_says():
    for recorded, present, target, applied, can_grow in itertools.product(*[(10, 20, 30)] * 4, (True, False)):
        if recorded == target:
            continue
        sizing = Sizing(volume="size" if can_grow else "")
        wanted = PoolSizes(sizing=sizing, machine_types=("s",), disks={"data": target}, applied_disks={"data": applied})
        result = resize_placement({"size": "s", **volumes(recorded)}, wanted, MeasuredSizes(size="s", disks={"data": present}))
        size = list_disks(result.placement)["data"]
        grows = can_grow and present < target
        assert size == target if grows or present == target else size <= present
        assert is_disk_growth_requested(result.placement, "data") == grows
        assert bool(result.shrinking) == (target < min(present, applied))
        assert bool(result.shrinking or result.staying) == (present != target and not grows)
        assert ("growing" in result.placement) == (grows or size > recorded)


@pytest.mark.parametrize(
    ("machine_type", "present", "wanted", "is_online"),
    [
        ("Standard_D2s_v5", 100, 4095, True),
        ("Standard_E4-2ads_v5", 4097, 8000, True),
        ("Standard_D2s_v5", 4096, 5000, False),
        ("Standard_B2ms", 10, 20, True),
        ("Standard_DS2_v2", 10, 20, True),
        ("Standard_D2s_v5", 4095, 4096, False),
        ("Standard_D2_v3", 10, 20, False),
        ("Standard_A2m_v2", 10, 20, False),
    ],
)
def test_azure_enlarges_only_what_needs_no_stop(machine_type, present, wanted, is_online):
    assert (not registry.provider("azure").sizing.volume_obstacle(machine_type, present, wanted)) == is_online


def at_aws(provider, pool):
    """Return two nodes of an earlier release: their placements lack `disk`, and the spec said 60."""
    names = ("work-1", "work-2")
    pools = (PoolSpec(name="work", role="worker", provider="aws", count=2, options=pool),)
    spec = ClusterSpec(name="demo", pools=pools, providers={"aws": {"size": "s", **provider}})
    record = cluster("cp-1", joined=("cp-1",)).record.with_placements("aws", {name: {"size": "s"} for name in names})
    record = replace(record, document={"spec": {"providers": {"aws": {"disk": 60}}, "pools": [{"name": "work"}]}})
    return cluster(spec=spec, record=record, plan=Plan(leases=tuple(lease(name, provider="aws") for name in names)))


def follow(start, targets=()):
    class Follow:
        run = staticmethod(lambda cluster: save_new_sizes(cluster, targets))

    player = Player({MeasureMachines: lambda order: dict.fromkeys(order.names, MeasuredSizes(size="s", disks={"/": 60}))})
    return player.play(Follow, start).record.placements("aws"), player.of(MeasureMachines)


def test_an_existing_cluster_keeps_its_disks_and_no_cloud_is_asked():
    placements, asked = follow(at_aws({"disk": 60}, {}))
    assert (placements["work-1"], asked) == ({"size": "s", "disk": 60}, [])


@pytest.mark.parametrize(("provider", "pool"), [({"disk": 80}, {}), ({"disk": 50}, {"disk": 80})])
def test_only_targets_grow(provider, pool):
    placements, _ = follow(at_aws(provider, pool), ["work-2"])
    assert placements == {"work-1": {"size": "s", "disk": 60}, "work-2": {"size": "s", "disk": 80, "growing": {"/": 60}}}


def test_shrinking_is_refused_before_the_record_or_a_machine_changes():
    start = at_aws({"disk": 60}, {"disk": 50})
    player = Player({SurveyMachines: (), MeasureMachines: {"work-1": MeasuredSizes(size="s", disks={"/": 60})}})
    with refused("cloud/shrink"):
        player.play(Machines(None, None, strict=True), start)
    assert [type(order) for order in player.orders] == [SurveyMachines, MeasureMachines]


class Nodes(Player):
    """Nodes on which grow.sh prints this."""

    def __init__(self, out=""):
        super().__init__()
        self.out = out

    def _one(self, script, gather):
        return [Result(out=self.out, changed=True) for _ in next(script)]


def growing(**fields):
    start = cluster("work-1", "work-2")
    placements = {"work-1": {**volumes(20), "disk": 60, "growing": {"data": 10, "/": 40}}, "work-2": volumes(20)}
    return replace(start, record=start.record.with_placements("local", placements), **fields)


@pytest.mark.parametrize(
    ("out", "is_over"), [("", True), ("left it is btrfs", True), ("small 10 GiB", False), ("unmounted x", False)]
)
def test_a_file_system_is_tried_until_nothing_more_can_be_done(out, is_over):
    nodes = Nodes(out)
    end = nodes.play(GrowFileSystems(), growing())
    assert [list(order.scripts) for order in nodes.of(Each)] == [["work-1"]]
    assert len(nodes.of(Say)) == (2 if out else 0)
    again = Nodes()
    again.play(GrowFileSystems(), end)
    assert (again.orders == []) == is_over


def test_a_silent_node_and_one_that_is_no_target_grow_later():
    silent = growing().with_silent({"work-1": TimeoutError()})
    for start in (silent, growing(facts={"work-1": Untouched()})):
        nodes = Nodes()
        assert nodes.play(GrowFileSystems(), start).record == start.record
        assert nodes.orders == []
    assert Nodes().play(GrowFileSystems(), silent).waiting == {"work-1": ("its larger file systems",)}
