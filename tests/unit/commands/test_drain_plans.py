"""Which pods the drain of a returning node evicts, and which budgets stop it beforehand."""

from dataclasses import replace

import pytest

from sloth.analytics.drain_planner import DrainPlanner
from sloth.analytics.node_and_pod_model import Node, Pod, Snapshot
from sloth.kube.workloads.find_pod_workload import Key

COVERS = ("sloth/analytics/drain_planner.py", "sloth/phases/nodes/temporary_drain.py")

LABELS = {"app": "db"}
STATEFUL_SET = {"metadata": {"namespace": "shop"}, "spec": {"template": {"metadata": {"labels": LABELS}}}}
TAINT = {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}


def node(name, **more):
    return Node(name=name, allocatable={"pods": 9}, labels={"host": name}, **more)


def pod(on, *, pinned=False, owner="StatefulSet"):
    selector = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "host", "operator": "In", "values": [on]}]}]}
    volumes = {"data": selector} if pinned else {}
    return Pod(
        name="db", workload=Key("pods", "shop", "db"), requests={"pods": 1}, labels=LABELS, node=on, owner=owner, volumes=volumes
    )


def budget(expected, desired, allowed, *, operated=False):
    about = {"namespace": "shop", "name": "db", **({"ownerReferences": [{"kind": "Cluster"}]} if operated else {})}
    status = {"expectedPods": expected, "desiredHealthy": desired, "disruptionsAllowed": allowed}
    return {"metadata": about, "spec": {"selector": {"matchLabels": LABELS}}, "status": status}


def make_planner(others, pods, budgets=()):
    nodes = {each.name: each for each in (node("a"), *others)}
    return DrainPlanner(Snapshot(nodes=nodes, pods=pods, budgets=budgets), [STATEFUL_SET])


B, AWAY, TAINTED = node("b"), node("b", cordoned=True), node("b", taints=[TAINT])
REPLICAS = [pod("a", pinned=True), pod("b", pinned=True), pod("b", pinned=True)]
CASES = {
    "another node has room": ([B], [pod("a")], [], "evicted"),
    "the only node": ([], [pod("a")], [], "kept"),
    "the only worker": ([TAINTED], [pod("a")], [], "kept"),
    "the other node is cordoned": ([AWAY], [pod("a")], [], "kept"),
    "a local volume": ([B], [pod("a", pinned=True)], [], "kept"),
    "no controller, which the drain refuses": ([], [pod("a", owner="")], [], "evicted"),
    "two replicas on the only node": ([], [pod("a"), pod("a")], [budget(2, 1, 1)], "kept"),
    "a pinned pod that must always run": ([B], [pod("a", pinned=True)], [budget(1, 1, 0)], "kept"),
    "a movable pod that must always run": ([B], [pod("a")], [budget(1, 1, 0)], "blocked"),
    "the budget can be met when the other node returns": ([AWAY], [pod("a"), pod("a")], [budget(2, 1, 1)], "blocked"),
    "a budget that protects nothing": ([], [pod("a")], [budget(1, 0, 1)], "kept"),
    "a budget without a status": ([B], [pod("a", pinned=True)], [budget(0, 0, 0)], "blocked"),
    "a replicated database": ([B], REPLICAS, [budget(3, 2, 1)], "evicted"),
    "a replicated database that lacks a member": ([B], REPLICAS, [budget(3, 2, 0)], "blocked"),
    "an operator can switch over": ([B], [pod("a", pinned=True)], [budget(1, 1, 0, operated=True)], "evicted"),
    "an operator has a node of its own": (
        [TAINTED],
        [replace(pod("a", pinned=True), spec={"tolerations": [TAINT]})],
        [budget(1, 1, 0, operated=True)],
        "evicted",
    ),
    "an operator has no other node": ([TAINTED], [pod("a", pinned=True)], [budget(1, 1, 0, operated=True)], "kept"),
}


@pytest.mark.parametrize("case", CASES)
def test_the_fate_of_a_pod(case):
    *cluster, fate = CASES[case]
    planner = make_planner(*cluster)
    plan = planner.plan(["a"])
    assert (bool(plan.kept), bool(plan.evicted), bool(plan.blocked)) == (fate == "kept", fate != "kept", fate == "blocked")
    assert bool(planner.list_unaffected_budgets(["shop/db"])) == (fate == "kept" and bool(cluster[2]))


def test_a_budget_is_measured_by_the_replicas():
    """With a fixed `minAvailable`, `expectedPods` counts ended pods too, and no missing ones."""
    for replicas, expected, desired, is_kept in ((1, 2, 1, True), (3, 2, 2, False)):
        workload = {**STATEFUL_SET, "spec": {**STATEFUL_SET["spec"], "replicas": replicas}}
        planner = replace(make_planner([B], [pod("a", pinned=True)], [budget(expected, desired, 0)]), workloads=[workload])
        assert bool(planner.plan(["a"]).kept) == is_kept


@pytest.mark.parametrize(("healthy", "policy", "is_blocked"), [(0, None, True), (1, None, False), (0, "AlwaysAllow", False)])
def test_a_pod_that_is_not_ready_may_block_too(healthy, policy, is_blocked):
    guard = budget(2, 1, 0)
    guard["status"]["currentHealthy"], guard["spec"]["unhealthyPodEvictionPolicy"] = healthy, policy
    crashing = replace(pod("a"), ready=False, status={"phase": "Running"})
    assert bool(make_planner([B], [crashing], [guard]).plan(["a"]).blocked) == is_blocked


@pytest.mark.parametrize("instances", [1, 2])
def test_cloudnativepg_switches_over_only_to_a_second_instance(instances):
    pods = [replace(pod(on, pinned=True), labels={**LABELS, "cnpg.io/cluster": "db"}) for on in "ab"[:instances]]
    plan = make_planner([B], pods, [budget(1, 1, 0, operated=True)]).plan(["a"])
    assert (bool(plan.kept), plan.blocked) == (instances == 1, {})


def test_no_node_reboots_below_the_users_of_longhorn():
    labels, guard = {"longhorn.io/component": "instance-manager"}, budget(1, 1, 0, operated=True)
    guard["spec"]["selector"] = {"matchLabels": labels}
    manager, local = replace(pod("a"), labels=labels), pod("a", pinned=True)
    user = replace(pod("a"), spec={"volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]})
    plan = make_planner([], [manager, user, local], [guard]).plan(["a"])
    assert (plan.kept, list(plan.blocked)) == ([local], [manager])


@pytest.mark.parametrize(("owner", "is_blocked"), [("Job", True), ("ReplicaSet", False)])
def test_the_room_that_a_job_takes_makes_no_budget_void(owner, is_blocked):
    large = replace(pod("b", owner=owner), labels={}, requests={"pods": 9})
    plan = make_planner([B], [pod("a"), pod("a"), large], [budget(2, 1, 1)]).plan(["a"])
    assert (bool(plan.blocked), bool(plan.kept)) == (is_blocked, not is_blocked)


def test_a_batch_does_not_make_a_budget_void():
    pods = [pod("a", pinned=True), pod("b", pinned=True), pod("c", pinned=True)]
    planner = make_planner([B, node("c")], pods, [budget(3, 2, 1)])
    assert len(planner.plan(["a", "b"]).blocked) == 2
    assert len(planner.plan(["a", "b"], forced=["shop/db"]).kept) == 2


def test_pods_stay_if_no_other_node_exists():
    movable, pinned = pod("a"), pod("a", pinned=True)
    plan = make_planner([], [movable, pinned]).plan(["a"])
    assert (plan.evicted, plan.kept) == ([], [movable, pinned])
