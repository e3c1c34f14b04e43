"""The checks before a node leaves with its disk."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from sloth.cluster.predict_volume_loss import (
    Loss,
    find_volume_loss,
    refuse_data_loss,
    require_known_loss,
    warn_of_stray_directories,
)
from sloth.errors import Interrupted, KubernetesError, ManyErrors
from sloth.model.cloud_plugin_types import Found
from sloth.model.common_command_options import Options
from sloth.model.local_volume_types import Volume
from sloth.model.phase_and_request_types import Api, Say, SurveyDisks, SurveyMachines
from sloth.model.user_interaction import digest_losses
from sloth.phases.volumes.guard import guard_volumes
from sloth.phases.volumes.restore_on_replacement_nodes import RestoreKeptVolumes
from tests.unit.guards.refusal import refused
from tests.unit.phases.orders import Named, Player, cluster

COVERS = (
    "sloth/phases/volumes/guard.py",
    "sloth/phases/volumes/restore_on_replacement_nodes.py",
    "sloth/phases/volumes/list_local_volumes.py",
    "sloth/cluster/predict_volume_loss.py",
    "sloth/model/local_volume_types.py",
)

NAMES = ("cp-1", "cp-2", "cp-3", "cp-4", "work-1", "work-2")
CLUSTER = cluster(*NAMES, joined=("cp-1", "cp-2", "cp-3", "work-1", "work-2"))
ORDERS = Volume(name="orders", nodes=("work-1",))
NO_API = KubernetesError("kube/unreachable", "timed out", hint="sloth status")


class World(Player):
    """An API that lists these volumes or raises this error, and a provider that lacks the `deleted` machines."""

    def __init__(self, volumes, deleted=()):
        machines = [node.machine for node in CLUSTER.nodes if node.name not in deleted]
        super().__init__({Api: volumes, SurveyMachines: machines, Say: None})

    def _answer(self, order):
        return self._value(self.answers[type(order)], order)

    def remove(self, *names, **fields):
        phase = SimpleNamespace(run=lambda start: guard_volumes(Named(), start.node("cp-2"), names, start))
        return self.play(phase, replace(CLUSTER, **fields)).lost_volumes


def test_only_copy_is_refused():
    with refused("volumes/would-be-lost"):
        World([ORDERS]).remove("work-1")


@pytest.mark.parametrize("deleted", [[], ["work-1"]])
def test_pools_disk_that_a_volume_names_is_refused_even_without_its_machine(deleted):
    volume = {"metadata": {"name": "orders"}, "spec": {"csi": {"driver": "toy", "volumeHandle": "7"}}}
    world = World(lambda order: order.work(Mock(each=lambda kind: [volume]), None), deleted)
    world.answers[SurveyDisks] = [Found(kind="volume", id="7", name="shop-work-1-data", node="work-1")]
    record = CLUSTER.record.with_placements("toy", {name: {"volumes": [{"name": "data"}]} for name in NAMES})
    assert world.remove("work-2", record=record) == ()
    with refused("volumes/would-be-lost"):
        world.remove("work-1", record=record)


def test_unknown_volumes_are_refused():
    with refused("volumes/unknown"):
        World(NO_API).remove("work-1")


@pytest.mark.parametrize(("volumes", "lost"), [([ORDERS], (ORDERS,)), (NO_API, ())])
def test_flag_turns_the_refusal_into_a_warning(volumes, lost):
    world = World(volumes)
    assert world.remove("work-1", lose_volumes=True) == lost
    assert [said.warning for said in world.of(Say)] == [True]


def test_flag_of_an_approved_plan_covers_only_what_it_has_shown():
    shown = frozenset(digest_losses([Loss([ORDERS]).text]))
    assert World([ORDERS]).remove("work-1", lose_volumes=True, shown_losses=shown) == (ORDERS,)
    for answer, code in (([ORDERS, replace(ORDERS, name="later")], "volumes/would-be-lost"), (NO_API, "volumes/unknown")):
        with refused(code):
            World(answer).remove("work-1", lose_volumes=True, shown_losses=shown)
    with refused("volumes/would-be-lost"):
        warn_of_stray_directories(Mock(options=Options(shown_losses=shown)), Loss([replace(ORDERS, name="work-1:/opt/stray")]))


def test_flag_of_an_approved_plan_gives_up_no_waiting_copy():
    copies = Mock(open=Mock(side_effect=NO_API))
    approved = replace(CLUSTER, lose_volumes=True, shown_losses=frozenset())
    with pytest.raises(KubernetesError):
        list(RestoreKeptVolumes(copies)._put_back(copies, Mock(copy=Mock(id="shop/orders"), hint="sloth up"), approved))


def test_flag_does_not_swallow_ctrl_c():
    interrupted = Interrupted("run/interrupted", "stopped", hint="sloth up")
    with refused("run/interrupted"):
        World(interrupted).remove("work-1", lose_volumes=True)
    with refused("run/interrupted"):
        require_known_loss(context(interrupted), ["work-1"], allowed=True)


def test_replicated_volume_is_refused_only_with_its_last_node():
    replicated = replace(ORDERS, nodes=("work-1", "work-2"))
    assert World([replicated]).remove("work-1") == ()
    with refused("volumes/would-be-lost"):
        World([replicated], deleted=["work-1"]).remove("work-1", "work-2")


def test_volume_of_a_deleted_machine_is_named_and_needs_no_flag():
    assert World([ORDERS], deleted=["work-1"]).remove("work-1") == (replace(ORDERS, gone=True),)


def test_volume_that_is_carried_over_is_not_lost():
    assert World([ORDERS]).remove("work-1", kept_volumes={"orders"}) == ()


def test_existing_host_that_is_no_longer_listed_still_has_its_data():
    hosts = tuple(replace(lease, ordinal=0) for lease in CLUSTER.record.leases)
    with refused("volumes/would-be-lost"):
        World([ORDERS], deleted=["work-1"]).remove("work-1", record=replace(CLUSTER.record, leases=hosts))


def test_any_member_may_answer_also_in_a_rehearsal():
    world = World([])
    world.remove("work-1")
    [order] = world.of(Api)
    assert [node.name for node in order.servers] == ["cp-2", "cp-1", "cp-3"]
    assert not order.changes


def context(answer, stopped=()):
    """Return a command's context whose API lists these volumes or raises this error."""

    def attempt(phases, start):
        assert "work-1" in [node.name for node in start.nodes]
        if isinstance(answer, Exception):
            raise answer
        phases[-1].report(answer)

    return SimpleNamespace(
        record=CLUSTER.record,
        tools=Mock(reach=()),
        cluster=lambda as_recorded: CLUSTER if as_recorded else cluster("cp-1"),  # the spec has lost the leaving nodes
        run=lambda _, start: replace(start, stopped={node.name for node in start.nodes} & set(stopped)),
        attempt=attempt,
        warn=Mock(),
    )


@pytest.mark.parametrize(
    ("answer", "code"),
    [([ORDERS], "volumes/would-be-lost"), (NO_API, "volumes/unknown"), (ManyErrors("nodes", [NO_API]), "volumes/unknown")],
)
def test_command_refuses_before_any_change(answer, code):
    with refused(code):
        refuse_data_loss(require_known_loss(context(answer, stopped=["work-1"]), ["work-1"], allowed=False))
    assert "work-1" in require_known_loss(context(answer), ["work-1"], allowed=True).text


def test_stopped_control_plane_leaves_the_refusal_to_the_last_check():
    stopped = context(NO_API, stopped=["cp-2"])
    assert require_known_loss(stopped, ["work-1"], allowed=False).error
    assert "stray directories on work-1" in stopped.warn.call_args.args[0]


def test_node_that_never_joined_needs_no_api():
    assert find_volume_loss(context(NO_API), ["cp-4"]).error is None
