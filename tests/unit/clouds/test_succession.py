"""Which location a new node inherits, and what the choice makes of it."""

import random
from collections import Counter
from dataclasses import replace

import pytest

from sloth.clouds.capacity_refusals import Choice
from sloth.clouds.choose_size_location_image import PlacementHistory, choose_placements, pool_of
from sloth.clouds.inherit_predecessor_location import inherit_locations, predict_locations
from sloth.clouds.match_pool_to_catalogue import INHERITED
from sloth.model.node import Lease
from sloth.model.pending_change import PendingChange
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from tests.unit.clouds.toy import TOY, catalogue, pool, spec

POOLS = (pool("work"), pool("next"), pool("narrow", location="c"), pool("cp", role="control-plane"))
SPEC = spec(*POOLS, size="small", location=["a", "b", "c"])


def lease(name):
    role = SPEC.pool(pool_of(name)).role
    return Lease(name=name, pool=pool_of(name), role=role, provider="toy", mesh_address="", pod_cidr="", ordinal=1)


def build(members, leaving, new, *, is_gone=False, **goal):
    """Return record and plan. `members` are locations by name."""
    record = Record(cluster="demo", leases=tuple(map(lease, members)), goal=PendingChange(add=tuple(new), **goal))
    record = record.with_placements("toy", {name: {"location": place} for name, place in members.items()})
    record = record.with_nodes({name: {"joined": True, "host_keys": ("key",)} for name in members})
    for name in leaving if is_gone else ():
        record = record.without_node(name)
    names = dict.fromkeys([*(name for name in members if name not in leaving), *new])
    return record, Plan(leases=tuple(map(lease, names)), add=tuple(new), remove=() if is_gone else tuple(map(lease, leaving)))


CASES = {  # the nodes that leave, and what the new ones inherit
    "the same name": ({"work-1": "c", "work-2": "b"}, {"work-1": "c", "work-2": "b"}),
    "the own pool first": ({"work-1": "a", "next-1": "b"}, {"next-2": "b", "work-2": "a"}),
    "a pool with one location first": ({"work-1": "c"}, {"next-1": "", "narrow-1": "c"}),
    "a location that the spec has dropped": ({"work-1": "d"}, {"work-1": ""}),
    "another role": ({"cp-1": "b"}, {"work-1": ""}),
    "more successors": ({"work-1": "c"}, {"next-1": "c", "next-2": ""}),
    "fewer successors": ({"work-1": "a", "work-2": "a", "work-3": "c"}, {"next-1": "a", "next-2": "c"}),
}


@pytest.mark.parametrize("is_gone", [False, True])
@pytest.mark.parametrize("case", CASES)
def test_who_inherits_what(case, is_gone):
    old, new = CASES[case]
    inherited = inherit_locations(SPEC, *build(old, old, new, is_gone=is_gone), new)
    assert {name: inherited.get(name, "") for name in new} == new


def test_a_spare_stands_where_its_node_is():
    old, spares = {"work-1": "b", "work-2": "c"}, {"work-3": "work-2", "work-4": "work-1"}
    assert inherit_locations(SPEC, *build(old, old, spares, spares=spares), spares) == {"work-3": "c", "work-4": "b"}


def test_a_vanished_server_starts_over_in_its_own_location():
    record, plan = build({"work-1": "c"}, [], [])
    assert inherit_locations(SPEC, record, plan, ["work-1"]) == {"work-1": "c"}
    record = record.with_node("work-1", host_keys=()).with_placements("toy", {"work-1": {"location": "a", INHERITED: "c"}})
    assert inherit_locations(SPEC, record, plan, ["work-1"]) == {"work-1": "c"}


@pytest.mark.parametrize("seed", range(30))
def test_choice_prediction_and_a_continued_run_agree(seed):
    chance = random.Random(seed)
    old = {f"work-{number}": chance.choice("abc") for number in range(1, chance.randint(2, 7))}
    new = [f"next-{number}" for number in range(1, chance.randint(2, 8))]
    record, plan = build(old, old, new, is_gone=chance.random() < 0.5)
    expected = predict_locations(SPEC, record, plan, new)
    attempts = PlacementHistory(inherited=inherit_locations(SPEC, record, plan, new))
    chosen, _ = choose_placements(TOY, SPEC, catalogue(locations=frozenset("abc")), new, {}, attempts=attempts)
    assert {name: placement["location"] for name, placement in chosen.items()} == expected
    assert (Counter(old.values()) & Counter(expected.values())).total() == min(len(old), len(new))

    record = replace(record.with_placements("toy", chosen), leases=(*plan.leases, *plan.remove))
    missing = chance.sample(new, chance.randint(1, len(new)))
    continued = expected | predict_locations(SPEC, record, replace(plan, add=()), missing)
    assert Counter(continued.values()) == Counter(expected.values())


def test_every_size_is_tried_in_the_inherited_location_first():
    wanted, tried = spec(pool(), size=["small", "big"], location=["south", "north"]), {}
    for _ in range(3):
        attempts = PlacementHistory(refused=frozenset(tried), inherited={"work-1": "north"})
        placement = choose_placements(TOY, wanted, catalogue(), ["work-1"], {}, attempts=attempts)[0]["work-1"]
        tried[Choice.of({**placement, "pool": "work"})] = placement.get(INHERITED)
    assert [(*choice[1:], missed) for choice, missed in tried.items()] == [
        ("small", "north", None),
        ("big", "north", None),
        ("small", "south", "north"),
    ]
