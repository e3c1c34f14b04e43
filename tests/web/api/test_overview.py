"""The overview of a cluster that sloth did not create, and of the demo."""

import json
import threading
import time
from datetime import UTC, datetime, timedelta

import pytest

from sloth.testing.kube import Fault
from sloth.web.overview import cpu_memory_usage, usage_history
from sloth.web.overview.find_problems_in_kube_data import find_node_problems, find_risks
from sloth.web.overview.list_visible_objects import Inventory
from sloth.web.overview.usage_history import History, Reading
from tests.web.overview import await_overview, put, subjects
from tests.web.site import code_of

C = "/clusters/test"
pytestmark = pytest.mark.usefixtures("hurry")

NOW = datetime.now(UTC)  # parameters are built long before their tests run


def stamp(**ago):
    return (NOW - timedelta(**ago)).strftime("%Y-%m-%dT%H:%M:%SZ")


def item(api, kind, name, spec=None, status=None, **meta):
    meta = {"name": name, "uid": name, **({} if kind == "Node" else {"namespace": "default"}), **meta}
    return {"apiVersion": api, "kind": kind, "metadata": meta, "spec": spec or {}, "status": status or {}}


def node(name, ready="True", **spec):
    status = {"allocatable": {"cpu": "2", "memory": "4Gi", "pods": "110"}, "conditions": [{"type": "Ready", "status": ready}]}
    return item("v1", "Node", name, spec, status)


def pod(name, *, on="a", cpu="100m", ready=True, minutes=60, state=None, last=None):
    spec = {"nodeName": on, "containers": [{"name": "app", "resources": {"requests": {"cpu": cpu, "memory": "1Gi"}}}]}
    status = {
        "phase": "Running",
        "conditions": [{"type": "Ready", "status": str(ready), "lastTransitionTime": stamp(minutes=minutes)}],
        "containerStatuses": [{"name": "app", "state": state or {"running": {}}, "lastState": last or {}}],
    }
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web-abc", "uid": "rs", "controller": True}
    return item("v1", "Pod", name, spec, status, labels={"pod-template-hash": "abc"}, ownerReferences=[owner])


def deployment(replicas=1, ready=1, **spec):
    counts = {"replicas": replicas, "updatedReplicas": replicas, "readyReplicas": ready, "availableReplicas": ready}
    spec |= {"replicas": replicas, "template": {"metadata": {"labels": {"app": "web"}}}}
    return item("apps/v1", "Deployment", "web", spec, {**counts, "conditions": [{"type": "Available", "status": "True"}]})


def take(*objects):
    found = Inventory("*", now=NOW)
    for each in objects:
        group = each["apiVersion"].rpartition("/")[0]
        if each["kind"] == "Pod":
            found.count_pod(each)
        else:
            found.objects[f"{each['kind'].lower()}s.{group}".rstrip(".")].append(each)
    return found


SERVICE = item("v1", "Service", "web", {"selector": {"app": "web"}})


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([node("a"), deployment(), pod("one")], []),
        ([node("a", "Unknown")], ["bad a: NotReady"]),
        ([node("a", unschedulable=True)], ["warning a: it is cordoned"]),
    ],
)
def test_problems_of_nodes(objects, expected):
    assert [f"{each.tone} {each.subject}: {each.summary}" for each in find_node_problems(take(*objects))] == expected


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([node("a"), node("b"), deployment(2, 2), SERVICE, pod("one"), pod("two", on="b")], []),
        ([node("a"), pod("one", cpu="1900m")], ["requests"]),
        ([node("a"), node("b"), pod("one", cpu="1200m"), pod("two", on="b", cpu="1")], ["spare-node"]),
        ([deployment(), SERVICE], []),  # only its author knows whether a program may run twice
        ([item("policy/v1", "PodDisruptionBudget", "web", {}, {"expectedPods": 2, "disruptionsAllowed": 0})], ["budget"]),
        ([item("policy/v1", "PodDisruptionBudget", "of-an-operator", {"selector": {}}, {"expectedPods": 1})], []),
        ([item("policy/v1", "PodDisruptionBudget", "web", {}, {"expectedPods": 0, "disruptionsAllowed": 0})], []),
        ([item("v1", "ResourceQuota", "all", {}, {"hard": {"cpu": "1"}, "used": {"cpu": "950m"}})], ["quota"]),
        ([item("v1", "ResourceQuota", "none", {}, {"hard": {"services": "0"}, "used": {"services": "0"}})], []),
        ([pod("one", last={"terminated": {"reason": "OOMKilled", "finishedAt": stamp(hours=1)}})], ["out-of-memory"]),
    ],
)
def test_risks(objects, expected):
    assert [each.rule for each in find_risks(take(*objects))] == expected


def test_foreign_cluster_gets_what_the_api_gives(site, client):
    put(client, node("a"), deployment(), SERVICE, pod("one", cpu="500m"))
    overview = await_overview(site.http, C)
    assert (overview["sentence"], overview["facts"][:2]) == ("test is healthy.", ["1 of 1 nodes ready", "1 of 1 pods ready"])
    assert "checked only on their pages" in overview["facts"][2]
    assert overview["caveats"] == overview["facts"][2:]
    assert overview["risks"] == []
    assert site.http.get(f"{C}/nodes").json()["items"][0]["cpu"] == {"total": 2, "requested": 0.5, "used": None}
    usage = site.http.get(f"{C}/usage").json()
    assert (usage["source"], usage["total"]["cpu"][-1], usage["total"]["cpu_total"]) == ("requests", 0.5, 2)
    assert code_of(site.http.get(f"{C}/mesh")) == (409, "web/no-record")


def test_silent_metrics_server_leaves_what_pods_request(site, kube, client, monkeypatch):
    put(client, node("a"), pod("one", cpu="500m"))
    answer, over = kube.answer, threading.Event()

    def hang(method, target, *rest):
        if "metrics.k8s.io" in target:
            over.wait()
        return answer(method, target, *rest)

    monkeypatch.setattr(kube, "answer", hang)
    monkeypatch.setattr(cpu_memory_usage, "API_TIMEOUT", 0.1)
    monkeypatch.setattr(cpu_memory_usage, "PAGE_WAIT_SECONDS", None)
    found = site.http.get(f"{C}/usage")
    over.set()
    assert found.raise_for_status().json()["total"]["cpu"] == [0.5]


def test_failing_etcd_is_an_outage_and_a_refused_token_is_none(site, kube):
    for status, expected in ((500, "The API server of test is down."), (401, "test cannot be read.")):
        kube.faults.clear()
        kube.faults.extend([Fault(status=status)] * 1000)
        overview = await_overview(site.http, C, lambda found, expected=expected: found["sentence"] == expected)
        assert (overview["outage"], overview["tone"]) == (status == 500, "bad")
        for error in (overview["api_error"], site.http.get(f"{C}/objects/pods").json()["errors"][0]):
            assert not error["hint"].startswith("sloth"), "these commands need a cluster that sloth created"


def test_demo_has_a_mesh_warnings_and_metrics(demo):
    overview = await_overview(demo.http, "/clusters/demo")
    assert subjects(overview["problems"]) == [("workload", "shop/recommender")]
    assert subjects(overview["risks"])[:2] == [("certificates", "control-1"), ("disk", "worker-2")]
    assert overview["risks"][0]["others"] == ["control-2", "control-3"]
    assert "etcd has its quorum, with 1 member to spare" in overview["facts"]
    links = demo.http.get("/clusters/demo/mesh").json()["links"]
    assert len(links) == 10 and all(each["answers"] and each["milliseconds"] > 0 for each in links)
    usage = demo.http.get("/clusters/demo/usage", params={"nodes": 2}).json()
    assert (usage["source"], len(usage["nodes"]), usage["total"]["cpu_total"]) == ("metrics", 2, 14)
    assert 0 < demo.http.get("/clusters/demo/usage", params={"namespace": "shop"}).json()["total"]["cpu"][-1] < 14


def test_time_line_has_changes_rollouts_and_warnings_newest_first(demo):
    patch = {"spec": {"template": {"spec": {"containers": [{"name": "catalog", "image": "registry.example/shop/catalog:9.9"}]}}}}
    headers = {"content-type": "application/strategic-merge-patch+json"}
    address = "/clusters/demo/objects/deployments.apps/catalog?namespace=shop"
    demo.http.patch(address, content=json.dumps(patch), headers=headers).raise_for_status()
    for _ in range(600):
        changes = demo.http.get("/clusters/demo/timeline").json()["items"]
        if any(each["source"] == "rollout" and "→ 9.9" in each["summary"] for each in changes):
            break
        time.sleep(0.1)
    else:
        pytest.fail(f"no rollout in {changes}")
    assert [(each["subject"], each["summary"]) for each in changes if each["source"] == "audit"] == [("shop/catalog", "changed")]
    assert any(each["tone"] == "warning" and each["about"]["kind"] == "pods" for each in changes)
    times = [datetime.fromisoformat(each["at"]) for each in changes]
    assert times == sorted(times, reverse=True)
    assert not any("shop/" in each["subject"] for each in demo.http.get("/clusters/demo/timeline?namespace=data").json()["items"])


def test_history_is_bounded_by_time_and_size_and_has_one_source():
    few, many = History(), History()
    for step in range(600):
        few.add("metrics", step * 4, {"a": Reading(1, 1, 2, 2)})
    for step in range(30):
        many.add("metrics", step, dict.fromkeys(map(str, range(5000)), Reading(1, 1, 2, 2)))
    assert few.samples[-1].at - few.samples[0].at == usage_history.SPAN
    assert len(many.samples) * 5000 <= usage_history.MOST_VALUES + 5000
    few.add("requests", 5000, {"a": Reading(3, 3, 4, 4)})
    assert [each.sum_readings() for each in few.samples] == [Reading(3, 3, 4, 4)]
