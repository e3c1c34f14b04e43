"""Which workloads a sequence of drains takes down, and for how long."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from sloth.analytics import simulate_pod_scheduling
from sloth.analytics.drain_outages import predict_outages
from sloth.analytics.node_and_pod_model import Node, Pod, Snapshot, build_snapshot
from sloth.analytics.predict_pod_restart_outages import predict_restart_outages
from sloth.cluster.predict_volume_loss import shorten_outages
from sloth.kube.workloads.find_pod_workload import Key
from sloth.model.local_volume_types import Volume
from sloth.model.predicted_outage_types import Join, Leave, Outages, list_rolling_steps, parse_outages

COVERS = ("sloth/analytics/drain_outages.py", "sloth/model/predicted_outage_types.py", "sloth/cluster/predict_volume_loss.py")

HOST, POOL = "kubernetes.io/hostname", "sloth.dev/pool"
GPU = {"key": "gpu", "effect": "NoSchedule"}


def node(name, **fields):
    labels = {HOST: name, POOL: "work", "topology.kubernetes.io/zone": "z"}
    return Node(name=name, allocatable={"cpu": 1000, "pods": 110}, labels=labels, **fields)


def pod(where, name="web", cpu=100, **fields):
    key = Key("deployments.apps", "shop", name)
    fields = {"owner": "ReplicaSet", "labels": {"app": name}, **fields}
    return Pod(name=f"{name}-{where}", workload=key, requests={"cpu": cpu, "pods": 1}, node=where, **fields)


def bound(where, key=HOST, value=""):
    term = {"matchExpressions": [{"key": key, "operator": "In", "values": [value or where]}]}
    return pod(where, volumes={"data": {"nodeSelectorTerms": [term]}})


def budget(allowed=1):
    status = {"disruptionsAllowed": allowed, "desiredHealthy": 1}
    about = {"namespace": "shop", "name": "web"}
    return {"metadata": about, "spec": {"selector": {"matchLabels": {"app": "web"}}}, "status": status}


def predict(nodes, pods, steps, budgets=(), **more):
    nodes = [node(each) if isinstance(each, str) else each for each in nodes]
    return predict_outages(Snapshot(nodes={x.name: x for x in nodes}, pods=pods, budgets=budgets), steps, **more)


DRAIN, REBOOT = Leave(nodes=("a",)), Leave(nodes=("a",), returns=True)
REMOVE, REPLACE = replace(DRAIN, wipes=True), replace(REBOOT, wipes=True)
BOTH, NEW = Leave(nodes=("a", "b")), Join(name="n", labels={POOL: "work"}, taints=())
PAIR = [pod("a"), pod("b")]
CASES = {
    "one replica": ("ab", [pod("a")], [DRAIN], "moves"),
    "another replica stays": ("ab", PAIR, [DRAIN], None),
    "both replicas on the node": ("ab", [pod("a"), pod("a")], [DRAIN], "moves"),
    "the other replica is not ready": ("ab", [pod("a"), pod("b", ready=False)], [DRAIN], "moves"),
    "it was down before": ("ab", [pod("a", ready=False)], [DRAIN], None),
    "a DaemonSet": ("ab", [pod("a", owner="DaemonSet")], [DRAIN], None),
    "a Job serves nobody": ("ab", [pod("a", owner="Job")], [DRAIN], None),
    "a bare pod": ("ab", [pod("a", owner="")], [REBOOT], "stays-down"),
    "a volume, drained": ("ab", [bound("a")], [DRAIN], "stays-down"),
    "a volume, rebooted": ("ab", [bound("a")], [REBOOT], "waits-for-node"),
    "a volume, replaced under the same name": ("ab", [bound("a")], [REPLACE], "stays-down"),
    "a volume of the zone, replaced": ("a", [bound("a", "topology.kubernetes.io/zone", "z")], [REPLACE], "waits-for-node"),
    "a volume, and a new node": ("ab", [bound("a")], [NEW, REMOVE], "stays-down"),
    "one of two has a volume": ("ab", [bound("a"), bound("b")], [REMOVE], "fewer-pods"),
    "two volumes in turn": ("ab", [bound("a"), bound("b")], list_rolling_steps(["a", "b"]), None),
    "no room": ("ab", [pod("a", cpu=600), pod("b", "other", 600)], [REMOVE], "stays-down"),
    "room on a node that joins first": ("a", [pod("a")], [NEW, REMOVE], "moves"),
    "room on a node that joins later": ("a", [pod("a")], [REMOVE, NEW], "waits-for-node"),
    "the new node has a taint": ("a", [pod("a")], [replace(NEW, taints=["gpu:NoSchedule"]), REMOVE], "stays-down"),
    "a member loses its taint": (["a", node("b", taints=[GPU])], [pod("a")], [Join(name="b", taints=()), REMOVE], "moves"),
    "the other node is cordoned": (["a", node("b", cordoned=True)], [pod("a")], [DRAIN], "stays-down"),
    "the other node is not ready": (["a", node("b", ready=False)], [pod("a")], [DRAIN], "stays-down"),
    "it stays cordoned after its reboot": ([node("a", cordoned=True)], [pod("a")], [REBOOT], "stays-down"),
    "a resumed run uncordons it": ([node("a", cordoned=True, held=True)], [pod("a")], [REBOOT], "waits-for-node"),
    "nodes leave together": ("abc", PAIR, [BOTH], "moves"),
    "pods are handed over": ("abc", PAIR, [replace(BOTH, hands_over=True)], None),
    "there is nobody to hand over to": ("ab", PAIR, [replace(BOTH, hands_over=True)], "stays-down"),
    "a batch has both": ("abc", PAIR, list_rolling_steps(["ab", "c"]), "moves"),
    "the first turn moves both to one node": ("ab", PAIR, list_rolling_steps(["a", "b"]), "moves"),
    "an unknown node": ("b", [pod("b")], [DRAIN], None),
}


@pytest.mark.parametrize("case", CASES)
def test_the_fate_of_a_workload(case):
    nodes, pods, steps, fate = CASES[case]
    outages = predict(nodes, pods, steps)
    assert {each.name: each.fate for each in outages.workloads} == ({"web": fate} if fate else {})
    assert parse_outages(outages.as_dict()).lines == outages.lines
    is_job = any(each.owner == "Job" for each in pods)
    assert (bool(outages.text), "may end the Job's pod" in outages.text) == (bool(fate) or is_job, is_job)


def test_a_bare_pod_is_neither_given_up_nor_promised_back():
    expected = ["Pod shop/web is down until its manifest is applied again: no controller recreates it"]
    bare = replace(bound("a"), owner="", workload=Key("pods", "shop", "web"))
    assert predict("ab", [bare], [REBOOT]).lines == expected
    volume = Volume(name="pv", claim="shop/data", nodes=("a",), bound=True)
    loss = Mock(volumes=[volume], copied=[Mock(volume=volume, lacks_key=False)], moving=[], rebuilt=[])
    assert shorten_outages(predict("ab", [bare], [REMOVE]), loss).lines == expected


def test_a_budget_prevents_the_outage_unless_it_is_overruled():
    assert not predict("abc", PAIR, [BOTH], [budget()]).workloads
    assert predict("abc", PAIR, [replace(BOTH, forced_budgets=["shop/web"])], [budget()]).workloads
    assert predict("abc", PAIR, [BOTH], [budget(allowed=0)]).workloads, "its operator may lift it"


def test_a_node_that_is_off_counts_although_kubernetes_has_not_noticed():
    (found,) = predict("ab", PAIR, [DRAIN], off=["b"]).workloads
    assert str(found) == "Deployment shop/web is down and stays down: no node is ready"


def test_the_size_of_a_new_pool_is_named_as_a_guess():
    outages = predict("a", [pod("a")], [replace(NEW, labels={POOL: "large"}), REMOVE])
    assert outages.lines[-1] == "this assumes that the new nodes of pool large have the size and zone of a"


def test_an_unknown_outage_is_never_none():
    assert Outages(unknown="no API server responds").text == "Outage:\n  the outage is unknown: no API server responds\n"


def test_long_lists_are_cut_but_name_all_that_stay_down():
    pods = [*(pod("a", f"brief-{x}", 1) for x in range(30)), *(pod("a", f"bare-{x}", 1, owner="") for x in range(15))]
    lines = predict("ab", pods, [DRAIN]).lines
    assert (sum("applied again" in line for line in lines), len(lines)) == (15, 26)
    assert lines[-1] == "20 more workloads will be down for a while"


def test_the_work_for_a_pod_does_not_grow_with_the_cluster(monkeypatch):
    tried, find_refusal = [], simulate_pod_scheduling._find_node_obstacle
    monkeypatch.setattr(simulate_pod_scheduling, "_find_node_obstacle", lambda *asked: tried.append(1) or find_refusal(*asked))
    names = [f"work-{number}" for number in range(1000)]
    batches = [names[start : start + 250] for start in range(0, 1000, 250)]
    assert len(predict(names, [pod(name, name) for name in names], list_rolling_steps(batches)).workloads) == 1000
    assert len(tried) < 20 * 1000


@pytest.mark.parametrize(
    ("kind", "spec", "is_down"),
    [
        ("Deployment", {"replicas": 1}, False),
        ("Deployment", {"replicas": 3, "strategy": {"type": "Recreate"}}, True),
        ("Deployment", {"replicas": 1, "strategy": {"rollingUpdate": {"maxSurge": 0}}}, True),
        ("Deployment", {"replicas": 2, "strategy": {"rollingUpdate": {"maxUnavailable": "100%"}}}, True),
        ("Deployment", {"replicas": 2, "strategy": {"rollingUpdate": {"maxUnavailable": 1}}}, False),
        ("Deployment", {"paused": True, "strategy": {"type": "Recreate"}}, False),
        ("StatefulSet", {"replicas": 1}, True),
        ("StatefulSet", {"replicas": 2}, False),
        ("StatefulSet", {"replicas": 1, "updateStrategy": {"type": "OnDelete"}}, False),
        ("DaemonSet", {}, True),
        ("DaemonSet", {"updateStrategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}}, False),
    ],
)
def test_a_restart_takes_down_what_has_no_pod_meanwhile(kind, spec, is_down):
    status = {"readyReplicas": 1, "desiredNumberScheduled": 1}
    item = {"metadata": {"namespace": "shop", "name": "web"}, "spec": spec, "status": status}
    assert bool(predict_restart_outages({kind: [item]}).workloads) == is_down


def test_a_pod_that_moves_away_from_its_host_path_is_named():
    claim = {"namespace": "shop", "name": "data"}
    spec = {"nodeName": "a", "containers": [], "volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}
    objects = {
        "persistentvolumes": [{"spec": {"claimRef": claim, "hostPath": {"path": "/mnt/data"}}}],
        "pods": [{"metadata": {"namespace": "shop", "name": "db"}, "spec": spec}],
    }
    (read,) = build_snapshot(objects, {}).pods
    pods = [pod("a", folders=read.folders), pod("b")]
    assert predict("ab", pods, [DRAIN]).lines == [
        "on another node, Deployment shop/web starts without the data of PVC data, which is a hostPath on a"
    ]
    assert predict("abc", pods, [Leave(nodes=("c",))]).lines == []
