"""The turns of a replacement, for any choice of nodes, also when they are planned again halfway."""

import random
from dataclasses import replace

import pytest

from sloth.cluster.change.batches import plan_batches
from sloth.cluster.change.pending import with_request, without_deleted_nodes
from sloth.cluster.change.request import Request
from sloth.config.load import load_recorded_spec
from sloth.model.saved_cluster_state import Record
from sloth.phases.plan_node_changes import plan_node_changes

COVERS = ("sloth/cluster/change/batches.py", "sloth/cluster/change/pending.py", "sloth/cluster/change/request.py")

POOLS = [
    {"name": "cp", "role": "control-plane", "provider": "local", "count": 3},
    {"name": "work", "role": "worker", "provider": "local", "count": 4},
]
DOCUMENT = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": {"pools": POOLS}}


def list_events(turns):
    return [(turn.plan.add, turn.going) for turn in turns if turn.plan.changes]


@pytest.mark.parametrize("at_cloud", [False, True])
@pytest.mark.parametrize("seed", range(20))
def test_each_node_is_replaced_once_and_a_cloud_delivers_first(seed, at_cloud):
    chance, spec = random.Random(seed), load_recorded_spec(DOCUMENT).spec
    leases = plan_node_changes(spec, Record(cluster="shop")).leases
    names = [lease.name for lease in leases]
    record = Record(cluster="shop", leases=leases).with_nodes({name: {"joined": True} for name in names})
    if at_cloud:
        record = record.with_placements("local", {name: {"size": "s", "location": "l", "image": "i"} for name in names})
    request = Request(command="nodes replace", replace=chance.sample(names[1:], chance.randint(1, 4)))
    ready = [name for name in names if name not in request.replace or chance.random() < 0.8]
    turns = plan_batches(spec, with_request(spec, record, request), request, ready)

    assert sorted(name for turn in turns for name in turn.going if name in names) == sorted(request.replace)
    assert [lease.name for lease in turns[-1].plan.leases] == names
    for number, turn in enumerate(turns):
        assert len(turn.plan.leases) >= len(ready) - (not at_cloud)
        assert not at_cloud or set(turn.going).intersection(ready) <= set(turn.plan.later)
        begun = replace(turn.record, leases=(*turn.plan.leases, *turn.plan.remove))
        for again in (without_deleted_nodes(request, turn.record), Request()):
            rest = plan_batches(spec, with_request(spec, turn.record, again), again, ready)
            assert list_events(rest) == list_events(turns[number:])
            rest = plan_batches(spec, with_request(spec, begun, again), again, ready)
            assert [each.going for each in rest if each.going] == [each.going for each in turns[number:] if each.going]
