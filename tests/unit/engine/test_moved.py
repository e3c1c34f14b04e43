"""What is not as a saved plan says is named, all of it, and nothing else."""

from dataclasses import replace

from sloth.engine.build_and_serialize_plan import serialize_plan
from sloth.engine.outdated_plan import describe_changes
from sloth.model.plan import SavedPlan
from sloth.model.up_plan import UpPlan

STEP = {"phase": "Mesh", "node": "cp-1", "title": "apply the peers", "predicted": False}
LEASE = {"node": "cp-1", "role": "control-plane", "provider": "local", "mesh": "10.90.0.1", "pods": "10.42.0.0/24"}
SERVER = {"node": "cp-1", "action": "create", "kind": "server", "name": "cp-1", "provider": "local", "cause": [], "detail": ""}
THEN = SavedPlan(
    cluster="demo",
    sloth="0.1.0",
    created="",
    spec={"a": "1", "b": "2"},
    revision=3,
    kubernetes="v1.36.3",
    artifacts="x",
    world={"local": {"cp-1": {"id": "i", "running": True}}},
    plan={**serialize_plan(UpPlan(cluster="demo")), "steps": [STEP], "leases": [LEASE]},
)


def test_nothing_moved():
    assert describe_changes(THEN, THEN) == []
    assert describe_changes(THEN, replace(THEN, created="later")) == []
    again = {**THEN.plan, "steps": [{**STEP, "predicted": True}]}
    assert describe_changes(THEN, replace(THEN, plan=again)) == []


def test_inputs():
    now = replace(THEN, spec={"a": "9", "c": "3"}, edits=["d"], kubernetes="v1.37.0", artifacts="")
    assert describe_changes(THEN, now) == [
        "spec: a has another value",
        "spec: b is gone",
        "spec: c is new",
        "Kubernetes: planned v1.36.3, now v1.37.0",
        "artifacts: sloth.lock is gone",
        "spec: d was applied with another value since",
    ]
    assert describe_changes(replace(THEN, artifacts=""), THEN) == ["artifacts: sloth.lock is new"]
    assert describe_changes(replace(THEN, artifacts="y"), THEN) == ["artifacts: sloth.lock has changed"]


def test_machines():
    def world(**machines):
        return replace(THEN, world={"local": machines}, plan={**THEN.plan, "add": ["a"]})

    one, off, other = {"id": "i", "running": True}, {"id": "i", "running": False}, {"id": "j", "running": True}
    assert describe_changes(world(a=one), world()) == ["machine a (local): is gone"]
    assert describe_changes(world(), world(a=one)) == ["machine a (local): exists now"]
    assert describe_changes(world(a=one), world(a=other)) == ["machine a (local): was replaced, i before and j now"]
    assert describe_changes(world(a=one), world(a=off)) == ["machine a (local): is stopped now"]
    assert describe_changes(world(a=off), world(a=one)) == ["machine a (local): is running now"]
    assert describe_changes(world(), replace(world(), world={"hcloud": {"a": one}})) == ["machine a (hcloud): exists now"]


def test_what_is_to_be_done():
    def plan(**changes):
        return replace(THEN, plan={**THEN.plan, **changes})

    steps = [STEP, *({**STEP, "node": f"w-{n}", "title": "x"} for n in range(5))]
    assert describe_changes(THEN, plan(steps=steps)) == ["Mesh: x on w-0, w-1, w-2 and 2 more nodes: needed now, not in the plan"]
    assert describe_changes(THEN, plan(steps=[])) == ["Mesh: apply the peers on cp-1: in the plan, not needed now"]
    assert describe_changes(THEN, plan(steps=[STEP, STEP])) == ["Mesh: apply the peers on cp-1: needed now, not in the plan"]
    made = {**STEP, "phase": "Machines", "title": "create machine"}
    assert describe_changes(THEN, plan(machines=[SERVER], steps=[STEP, made])) == [
        "create server cp-1 at local: needed now, not in the plan"
    ]  # the step that stands for it is not told again
    other = {**SERVER, "action": "replace", "cause": ["image"], "detail": "cx22"}
    assert describe_changes(plan(machines=[SERVER]), plan(machines=[other])) == [
        "replace server cp-1 at local (cx22) because of image: needed now, not in the plan",
        "create server cp-1 at local: in the plan, not needed now",
    ]
    assert describe_changes(THEN, plan(leases=[{**LEASE, "mesh": "10.90.0.9"}])) == [
        "cp-1 as control-plane at local with 10.90.0.9 and 10.42.0.0/24: needed now, not in the plan",
        "cp-1 as control-plane at local with 10.90.0.1 and 10.42.0.0/24: in the plan, not needed now",
    ]


def test_only_the_nodes_that_a_plan_touches_must_be_as_they_were():
    machines = {**THEN.world["local"], "work-9": {"id": "scaled", "running": True}}
    now = replace(THEN, revision=9, world={"local": machines}, plan={**THEN.plan, "leases": [LEASE, {**LEASE, "node": "work-9"}]})
    assert describe_changes(THEN, now) == []
    replaced = replace(now, world={"local": {"cp-1": {"id": "j", "running": True}}})
    assert describe_changes(THEN, replaced) == ["machine cp-1 (local): was replaced, i before and j now"]
