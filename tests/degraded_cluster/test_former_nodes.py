"""A restore forgets a node that the spec lacks only if nothing is left of it."""

import re
from dataclasses import replace

import pytest

from tests.degraded_cluster import toy
from tests.degraded_cluster.test_after_restore import RESTORE, list_recorded

COVERS = ("sloth/operations/backup/forget_lost_nodes_on_restore.py",)


@pytest.mark.parametrize("state", ["runs", "is stopped", "is gone, but had a disk"])
def test_node_that_may_still_cost_money_stays_in_the_record_and_is_named(world, state):
    world.edit("count: 2", "count: 1")
    if state == "is stopped":
        world.machines.stop("work-2")
    elif state != "runs":
        world.machines.delete(["work-2"])
        world.state.save(world.state.load().with_placements("local", {"work-2": {"volumes": [{"name": "data", "size": 10}]}}))
    machines = set(world.living())
    done = world.must(RESTORE)
    assert "work-2" in done.stdout and done.stdout.endswith("next: sloth plan\n")
    assert set(world.living()) == machines and "work-2" in list_recorded(world)
    assert "work-2" not in world.host("cp-1").members()


@pytest.mark.parametrize(
    ("state", "stays"), [("answers", True), ("has no known key", True), ("is off", False), ("has another key", False)]
)
def test_host_that_left_the_spec_is_dropped_unless_it_answers(world, state, stays):
    record, host = world.state.load(), world.host("work-2")
    if state != "has no known key":
        known = record.node(host.name)
        record = record.with_node(host.name, host={**known.host, "hostKey": known.host_keys[0]})
    leases = tuple(replace(lease, ordinal=0) if lease.name == host.name else lease for lease in record.leases)
    world.state.save(replace(record, leases=leases))
    world.edit("count: 2", "count: 1")
    if state == "is off":
        world.off.add(host.name)
    elif state == "has another key":
        host.facts["active"] = "ssh-ed25519 AAAA"
    done = world.must(RESTORE)
    assert (host.name in list_recorded(world)) == stays
    assert re.search(f"work-2.*{'sloth up' if stays else 'uninstall'}", done.stdout)
    assert ("its host still runs" in done.stdout) == (state == "answers")
    assert toy.data_of(host) == toy.FIRST
