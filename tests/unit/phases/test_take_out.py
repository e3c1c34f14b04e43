"""A control-plane node whose etcd cannot go on leaves like any other: under the guard, after a snapshot, its data put aside."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from sloth.errors import KubernetesError, UsageError
from sloth.model.node_inspection_facts import Facts
from sloth.model.phase_and_request_types import Api, Each, Say
from sloth.operations.recover.diagnose_and_repair_phases import RemoveDamagedMembers
from sloth.phases.find_control_plane_node import find_working_server
from tests.unit.phases.orders import Named, Player, cluster
from tests.unit.phases.test_quorum import Group, WithEtcd

COVERS = ("sloth/operations/recover/diagnose_and_repair_phases.py", "sloth/phases/find_control_plane_node.py")

NAMES = ("cp-1", "cp-2", "cp-3")
STATES = dict.fromkeys(NAMES, "joined")


class WithBackups(WithEtcd):
    """Declares what backups need: from Python 3.12 on, `isinstance` with a protocol does not ask `__getattr__`."""

    backup_paths = restore = force_alone = revive = scratch_etcd = Mock(side_effect=AssertionError("not needed here"))

    def halt(self, node, cluster):
        return ("halt", node.name)


def test_its_member_goes_and_its_data_stays_on_the_node():
    player = Group({1: "ill", 2: "well", 3: "well"})
    end = player.play(RemoveDamagedMembers(WithBackups(), ["cp-1"]), cluster(*NAMES, states=STATES))
    (said,) = player.of(Say)
    assert said.text == "etcd: 3 voting members, 2 healthy, 2 needed; without cp-1: 2 voting, 2 healthy, 2 needed: quorum stays"
    assert [(order.title, *order.scripts) for order in player.of(Each)] == [
        ("count etcd members", "cp-2"),
        ("save an etcd snapshot on cp-2", "cp-2"),
        ("check whether cp-1 is alive", "cp-2"),
        ("remove the member of cp-1", "cp-2"),
        ("move the data of cp-1 aside", "cp-1"),
    ]
    assert [script for script in player.scripts if isinstance(script, tuple)] == [("evict", "cp-2", "cp-1"), ("halt", "cp-1")]
    _, drain = player.of(Api)
    assert (drain.title, [node.name for node in drain.servers]) == ("drain cp-1", ["cp-2"])
    assert end.changed == {"cp-1"}


def test_a_second_run_finds_no_member_and_saves_no_snapshot():
    player = Group({2: "well", 3: "well"})
    player.play(RemoveDamagedMembers(WithBackups(), ["cp-1"]), cluster(*NAMES, states=STATES))
    assert [order.title for order in player.of(Each)] == [
        "count etcd members", "check whether cp-1 is alive", "remove the member of cp-1", "move the data of cp-1 aside",
    ]  # fmt: skip


def test_without_a_majority_nothing_is_begun():
    player = Group({1: "ill", 2: "ill", 3: "well"})
    with pytest.raises(KubernetesError) as caught:
        player.play(RemoveDamagedMembers(WithBackups(), ["cp-1"]), cluster(*NAMES, states=STATES))
    assert caught.value.code == "etcd/quorum"
    assert [order.title for order in player.of(Each)] == ["count etcd members"]


def test_a_distribution_that_cannot_put_data_aside_says_so():
    with pytest.raises(UsageError) as caught:
        Player().play(RemoveDamagedMembers(Named(), ["cp-1"]), cluster(*NAMES, states=STATES))
    assert caught.value.code == "backup/not-able"


def test_the_node_that_is_worked_through_is_one_whose_etcd_and_api_are_ready():
    start = cluster(*NAMES, states=STATES)
    ill = Facts(values={"kube.state": "joined", "kube.etcd": "down", "kube.api": "down"})
    assert find_working_server(start).name == "cp-1"
    assert find_working_server(replace(start, facts={**start.facts, "cp-1": ill})).name == "cp-2"
    assert find_working_server(replace(start, facts=dict.fromkeys(NAMES, ill))).name == "cp-1", (
        "all are down: somebody must be asked"
    )
