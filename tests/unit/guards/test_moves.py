"""Which volumes of leaving nodes get a receiver, and why the others get none."""

from dataclasses import replace

import pytest

from sloth.errors import ConnectError
from sloth.model.local_volume_types import HOSTNAME, PROVISIONED_BY, build_local_volume_fields, parse_persistent_volume
from sloth.model.node_step_types import Result
from sloth.model.phase_and_request_types import Api, Each, UseLogins
from sloth.model.plan import Plan
from sloth.phases.volumes.migration.move_plan import PlanMoves
from sloth.phases.volumes.migration.read_objects_for_pvc_restore import Objects
from tests.unit.phases.orders import Player, cluster

COVERS = (
    "sloth/phases/volumes/migration/move_plan.py",
    "sloth/phases/volumes/migration/read_objects_for_pvc_restore.py",
    "sloth/phases/volumes/migration/choose_node_for_pvc.py",
)

MEMBERS = ("cp-1", "work-1", "work-2", "work-3")
CLUSTER = cluster(*MEMBERS, "work-4", joined=MEMBERS)


def turn(leaving, *staying, after=()):
    """Return the plan in which a node leaves, `after` these have joined."""
    leases = tuple(CLUSTER.node(name).lease for name in ("cp-1", *staying, *after))
    return Plan(leases=leases, remove=(CLUSTER.node(leaving).lease,), later=(leaving,) if after else (), successors=after)


class World(Player):
    """work-1 has claims with these KiB. Disks have 1000 KiB, of which the kubelet wants 50 free."""

    def __init__(self, **sizes):
        super().__init__({})
        self.sizes, self.pods = sizes, []
        self.results = {}  # by a part of the command
        self.free = dict.fromkeys(MEMBERS, 550)
        self.nodes = {name: {"metadata": {"name": name}, "spec": {}} for name in MEMBERS}
        self.nodes["cp-1"]["spec"]["taints"] = [{"key": "reserved", "effect": "NoSchedule"}]
        self.volumes = {
            name: {
                "metadata": {"name": name, "annotations": {PROVISIONED_BY: "local-path"}},
                "spec": {"claimRef": {"namespace": "shop", "name": name}, **build_local_volume_fields("work-1", f"/{name}")},
            }
            for name in sizes
        }

    def add_pod(self, *claims, **spec):
        volumes = [{"persistentVolumeClaim": {"claimName": claim}} for claim in claims]
        self.pods.append({"metadata": {"name": "db", "namespace": "shop", "uid": "1-2"}, "spec": {"volumes": volumes, **spec}})

    def break_kubelet(self, results):
        self.add_pod("a")
        self.nodes["work-1"]["status"] = {"conditions": [{"type": "Ready", "status": "False"}]}
        self.results = {**results, "mountinfo": Result()}

    def plan(self, *turns):
        phase = PlanMoves(
            list(map(parse_persistent_volume, self.volumes.values())), turns or [turn("work-1", "work-2", "work-3")], None
        )
        self.play(phase, replace(CLUSTER, spec=replace(CLUSTER.spec, pools=())))
        self.obstacles = phase.result.obstacles
        self.left = [volume.path for volume in phase.result.list_unmoved_volumes(phase.volumes)]
        return [(move.volume.name, move.receiver) for move in phase.result.moves]

    def _answer(self, order):
        if isinstance(order, Api):
            assert not order.changes
            claims = {f"shop/{name}": {"spec": {"volumeName": name}} for name in self.volumes}
            return Objects(nodes=self.nodes, volumes=self.volumes, claims=claims, pods=self.pods, workloads=[])
        if isinstance(order, Each):
            return {name: self._ask(name, next(script)) for name, script in order.scripts.items()}
        assert isinstance(order, UseLogins)
        return None

    def _ask(self, node, steps):
        if node not in self.free:
            return ConnectError("connect/unreachable", "timed out", hint="sloth status")
        return [self._run(node, step) for step in steps]

    def _run(self, node, step):
        usual = Result(out=str(self.sizes.get(step.title.rpartition("/")[2], f"1000 {self.free[node]}")))
        return next((result for words, result in self.results.items() if words in step.run), usual)


OBSTACLES = {
    "work-1 is unreachable": lambda world: world.free.pop("work-1"),
    "work-1 is not in Kubernetes": lambda world: world.nodes.pop("work-1"),
    "cut off from the mesh": lambda world: world.break_kubelet({"ping ": Result(exit=1)}),
    "no drain ends its containers": lambda world: world.break_kubelet({"pod1[-_]2": Result(out="4711")}),
    "its directory is gone": lambda world: world.sizes.update(a=""),
    "no provisioner's directory": lambda world: world.volumes["a"]["metadata"].pop("annotations"),
    "tolerates the cordon": lambda world: world.add_pod("a", tolerations=[{"operator": "Exists"}]),
    "work-2: pod db selects other nodes": lambda world: world.add_pod("a", nodeSelector={HOSTNAME: "work-1"}),
    "work-2: it is cordoned": lambda world: world.nodes["work-2"]["spec"].update(unschedulable=True),
    "work-2: its disk could not be checked": lambda world: world.free.pop("work-2"),
    "work-2: it has": lambda world: world.free.update({"work-2": 549}),
}


@pytest.mark.parametrize("words", OBSTACLES)
def test_obstacle_is_named(words):
    world = World(a=500)
    assert world.plan(turn("work-1", "work-2")) == [("a", "work-2")]
    OBSTACLES[words](world)
    assert world.plan(turn("work-1", "work-2")) == [] and words in world.obstacles["a"]


def test_room_is_promised_only_once():
    world = World(a=300, b=400, c=500)
    assert world.plan() == [("c", "work-2"), ("b", "work-3")] and list(world.obstacles) == ["a"]


def test_earlier_data_gets_only_the_room_that_claims_leave():
    world = World(a=300, b=100)
    first, second = "/a.before-20270101T000000Z", "/a.before-20270102T000000Z"
    world.results["/a.before-"] = Result(out=f"100\t{first}/.\n100\t{second}/.\n1\t{first}.unpacking/.")
    assert [name for name, _ in world.plan(turn("work-1", "work-2"))] == ["a", "b", f"work-1:{first}"]
    assert world.left == [second]


def test_claims_that_pods_tie_together_share_a_node_or_none_moves():
    world = World(a=100, b=100, c=100)
    world.add_pod("a", "b")
    world.add_pod("b", "c", nodeSelector={HOSTNAME: "work-3"})
    assert world.plan() == [(name, "work-3") for name in "abc"]
    world.free["work-3"] = 349
    assert world.plan() == []


def test_new_node_counts_only_if_it_joins_before_the_old_one_leaves():
    assert World(a=1).plan(turn("work-1", "work-2", after=("work-4",))) == [("a", "work-4")]
    assert World(a=1).plan(turn("work-1", "work-4")) == []


def test_volume_needs_a_receiver_at_every_turn():
    there = turn("work-1", after=("work-4",))
    assert World(a=1).plan(there, turn("work-4", after=("work-1",))) == [("a", "work-4"), ("a", "work-1")]
    assert World(a=1).plan(there, turn("work-4")) == []


@pytest.mark.parametrize("is_ready", [True, False])
def test_no_move_is_planned_from_a_full_disk(is_ready):
    world = World(a=1)
    if not is_ready:
        world.break_kubelet({"ping": Result()})
    world.results["echo full"] = Result(out="full\n")
    assert world.plan() == [] and "full or read-only" in world.obstacles["a"]
