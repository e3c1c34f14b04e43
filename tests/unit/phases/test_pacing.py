"""A drain that evicts in turn leaves a workload a serving pod, wherever its replicas are."""

import json
import re
from types import SimpleNamespace

import pytest

from sloth.errors import KubernetesError
from sloth.kube import Client, threads
from sloth.kube.connection import Connection
from sloth.kube.wire import Answer
from sloth.kube.workloads.drain_rules import Rules
from sloth.phases.nodes.await_replacements import wait_for_daemon_sets

COVERS = ("sloth/kube/_async/pacing.py", "sloth/phases/nodes/await_replacements.py")

STARTUP = 8  # seconds from a pod's creation until it is Ready
NEVER = float("inf")


class Cluster:
    """One controller's pods. The successor of an evicted pod is `starting` on a new node, or what `fate` says."""

    def __init__(self, nodes, *, fate="starting", kind="ReplicaSet"):
        self.now, self.fate, self.kind, self.wanted = 0, fate, kind, len(nodes)
        self.pods = [{"name": f"web-{number}", "node": node, "ready_at": 0} for number, node in enumerate(nodes)]
        self.fewest = len(nodes)  # serving pods at the worst moment
        self.has_budget = False
        self.client = Client(Connection("http://toy"))
        self.client.transport = self

    def sleep(self, seconds):
        self.now += seconds

    def serving(self):
        return [pod for pod in self.pods if pod["ready_at"] <= self.now]

    def answer(self, request, plan=""):
        if evicted := re.search(r"pods/(.+)/eviction", request.path):
            return self._evict(evicted[1])
        if request.path.endswith("/pods"):
            node = dict(request.query).get("fieldSelector", "").removeprefix("spec.nodeName=")
            items = [self._pod(pod) for pod in self.pods if node in ("", pod["node"])]
            return Answer(200, json.dumps({"apiVersion": "v1", "kind": "PodList", "metadata": {}, "items": items}).encode())
        if request.path.endswith("s"):
            return Answer(200, b'{"metadata": {}, "items": []}')
        item = {"metadata": {"name": "web", "uid": "web"}, "spec": {"replicas": self.wanted, "unschedulable": True}}
        return Answer(200, b"ok" if request.path == "/readyz" else json.dumps(item).encode())

    def _evict(self, name):
        if self.has_budget:
            return Answer(429, b'{"kind": "Status", "message": "the budget allows no disruption"}')
        self.pods = [pod for pod in self.pods if pod["name"] != name]
        ready_at = self.now + STARTUP if self.fate == "starting" else NEVER
        node = "" if self.fate == "unschedulable" else "new"
        if self.fate != "refused":
            self.pods.append({"name": f"{name}-next", "node": node, "ready_at": ready_at})
        self.fewest = min(self.fewest, len(self.serving()))
        return Answer(201, b"{}")

    def _pod(self, pod):
        owner = {"apiVersion": "apps/v1", "kind": self.kind, "name": "web", "uid": "web", "controller": True}
        ready = pod in self.serving()
        status = {"phase": "Running" if pod["node"] else "Pending", "conditions": [{"type": "Ready", "status": str(ready)}]}
        if not ready and self.fate == "crashing":
            status["containerStatuses"] = [{"name": "web", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]
        about = {"name": pod["name"], "namespace": "shop", "uid": pod["name"], "ownerReferences": [owner]}
        return {"metadata": about, "spec": {"nodeName": pod["node"]}, "status": status}

    def drain(self, *nodes):
        said = []
        for node in nodes:
            self.client.maintenance.drain(node, Rules(in_turn=True), refused=said.append)
        return said


@pytest.fixture
def make(monkeypatch):
    def make(nodes, **more):
        cluster = Cluster(nodes.split(), **more)
        monkeypatch.setattr(threads, "time", SimpleNamespace(sleep=cluster.sleep))
        monkeypatch.setattr(threads, "WIDE", 1)
        return cluster

    return make


@pytest.mark.parametrize("kind", ["ReplicaSet", "StatefulSet"])
@pytest.mark.parametrize(("nodes", "fewest"), [("a a", 1), ("a b", 1), ("a a b", 2), ("a stays", 1), ("a " * 5 + "b " * 3, 6)])
def test_at_most_a_quarter_of_the_replicas_or_one_is_away(make, kind, nodes, fewest):
    cluster = make(nodes, kind=kind)
    cluster.drain("a", "b")
    assert cluster.fewest == fewest
    assert {pod["node"] for pod in cluster.pods} <= {"new", "stays"}


def test_a_single_replica_is_not_waited_for(make):
    cluster = make("a")
    cluster.drain("a")
    assert cluster.now == 0


@pytest.mark.parametrize("fate", ["crashing", "never-ready"])
@pytest.mark.parametrize("nodes", ["a a", "a b", "a a b"])
def test_the_last_serving_pod_stays_if_its_successors_do_not_work(make, nodes, fate):
    cluster = make(nodes, fate=fate)
    for _ in range(2):  # the repeated command too
        with pytest.raises(KubernetesError) as caught:
            cluster.drain("a", "b")
        assert (caught.value.code, cluster.fewest) == ("node/last-replica", 1)
    assert "sloth nodes drain" in caught.value.detail


@pytest.mark.parametrize("fate", ["unschedulable", "refused"])
def test_pods_that_no_node_takes_go_with_a_warning(make, fate):
    cluster = make("a b", fate=fate)
    assert [text for text in cluster.drain("a", "b") if text.endswith("is down from now on: no other node takes its pods")]
    assert cluster.now < 60


def test_a_budget_that_refuses_is_named_as_in_any_drain(make):
    cluster = make("a a")
    cluster.has_budget = True
    with pytest.raises(KubernetesError) as caught:
        cluster.drain("a")
    assert "the budget allows no disruption" in caught.value.detail
    assert (cluster.fewest, cluster.now) == (2, 300)


@pytest.mark.parametrize(("old_at", "new_at", "waited"), [(0, 0, 0), (0, 30, 30), (0, NEVER, None), (NEVER, NEVER, 0)])
def test_new_nodes_need_the_daemons_that_serve_on_the_old_ones(make, old_at, new_at, waited):
    cluster = make("old new", kind="DaemonSet")
    cluster.pods[0]["ready_at"], cluster.pods[1]["ready_at"] = old_at, new_at
    if waited is None:
        with pytest.raises(KubernetesError) as caught:
            wait_for_daemon_sets(["new"], ["old"], cluster.client, print)
        assert caught.value.code == "node/successor-not-ready"
    else:
        wait_for_daemon_sets(["new"], ["old"], cluster.client, print)
        assert cluster.now == waited
