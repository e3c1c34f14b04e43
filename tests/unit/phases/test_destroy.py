"""The end: existing hosts are cleaned, made machines deleted, and what is left is an error."""

from dataclasses import replace

import pytest

from sloth.errors import MachinesError
from sloth.model.phase_and_request_types import DestroyMachines, UpdateRecord
from sloth.model.secret import Secret
from sloth.phases.destroy import Destroy
from sloth.phases.hosts.uninstall import CleanHosts
from tests.unit.phases.driving import Driver
from tests.unit.phases.orders import Player, cluster, lease

COVERS = ("sloth/phases/destroy.py",)


def test_everything_goes_and_is_forgotten():
    start = cluster("cp-1", "work-1", joined=("cp-1",))
    start = replace(start, record=replace(start.record, kubeconfig=Secret("k", known=False)))
    player = Player({DestroyMachines: ()})
    end = player.play(Destroy(), start)
    assert [type(order) for order in player.orders] == [DestroyMachines, UpdateRecord]
    assert (end.nodes, end.record.leases, dict(end.record.nodes), end.record.kubeconfig) == ((), (), {}, None)


def test_every_provider_is_emptied_and_what_is_left_is_listed():
    start = cluster("cp-1")
    record = replace(start.record, leases=(*start.record.leases, replace(lease("old-1"), provider="ssh")))
    left = {"local": ("container a", "network b"), "ssh": ()}
    player = Player({DestroyMachines: lambda order: left[order.provider]})
    with pytest.raises(MachinesError) as caught:
        player.play(Destroy(), replace(start, record=record))
    assert [order.provider for order in player.of(DestroyMachines)] == ["local", "ssh"]
    assert caught.value.code == "machines/left-over"
    assert caught.value.detail == "container a\nnetwork b"
    assert player.record == record  # nothing is forgotten while something is there


def test_existing_hosts_are_cleaned_workers_first():
    start = cluster("cp-1", "work-1", "work-2")
    kept = {"cp-1", "work-1"}
    nodes = tuple(replace(node, machine=replace(node.machine, existing=node.name in kept)) for node in start.nodes)
    driver = Driver(record=start.record)
    driver.follow(CleanHosts(None).run(replace(start, nodes=nodes)))
    assert [list(order.scripts) for order in driver.orders] == [["cp-1", "work-1"], ["work-1"], ["cp-1"]]


def test_where_nodes_were_is_forgotten_with_them():
    start = cluster("cp-1")
    record = replace(start.record.with_placements("local", {"cp-1": {"size": "s"}}))
    end = Player({DestroyMachines: ()}).play(Destroy(), replace(start, record=record))
    assert end.record.placements("local") == {}
