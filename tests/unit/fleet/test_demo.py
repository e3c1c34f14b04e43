"""The demo cluster behaves as Kubernetes does. Its clock is stopped and moved by the tests."""

import json
import subprocess
import sys
import time
import urllib.request

import pytest

from sloth.analytics.capacity import simulate_node_failure
from sloth.analytics.node_and_pod_model import build_snapshot
from sloth.demo import fake_container_logs, pod_helpers_and_scheduler, run_fake_controllers
from sloth.demo.fake_api_server import DemoKube
from sloth.errors import SlothError
from sloth.kube import ApiError, Client
from sloth.kube.request import Request
from sloth.kube.workloads import revisions
from sloth.kube.workloads.rollout_status import progress
from sloth.web.demo import start_demo

COVERS = ("sloth/demo", "sloth/web/demo.py", "sloth/kube/wire.py")


class Demo:
    def __init__(self, server, client):
        self.cluster, self.client = server.cluster, client

    def wait(self, seconds=60):
        with self.cluster.lock:
            run_fake_controllers.advance_clock(self.cluster, self.cluster.now + seconds)

    def set_image(self, kind, name, image, namespace="shop"):
        patch = {"spec": {"template": {"spec": {"containers": [{"name": name, "image": image}]}}}}
        self.client.patch(kind, name, patch, namespace, how="strategic")
        self.wait()

    def list_pods(self, app):
        return self.client.list("pods", "*", labels=f"app={app}")

    def list_states(self, app):
        states = (pod["status"]["containerStatuses"][0]["state"] for pod in self.list_pods(app))
        return sorted(state.get("waiting", {}).get("reason", next(iter(state))) for state in states)

    def read_revisions(self, kind, name, namespace="shop"):
        item = self.client.get(kind, name, namespace)
        return item, revisions.list_revisions(item, self.client.list(revisions.locate_revisions(item)[0], namespace))

    def undo(self, kind, name, namespace="shop"):
        item, kept = self.read_revisions(kind, name, namespace)
        how, patch = revisions.build_rollback_patch(kept[-2], item)
        self.client.patch(kind, name, patch, namespace, how=how)
        self.wait()


@pytest.fixture
def demo(monkeypatch):
    monkeypatch.setattr(run_fake_controllers, "run_controllers", lambda *_: None)
    with DemoKube() as server, Client(server.connection) as client:
        server.cluster.past = time.time()
        yield Demo(server, client)


def test_all_is_rolled_out_but_the_crash_loop_whose_log_says_how_to_mend_it(demo, monkeypatch):
    monkeypatch.setattr(run_fake_controllers, "_MALFORMED", ())  # no controller stumbles over the demo's own objects
    workloads = [item for kind in ("deploy", "sts", "ds") for item in demo.client.list(kind, "*")]
    assert [item["metadata"]["name"] for item in workloads if not progress(item).done] == ["recommender"]
    name = demo.list_pods("recommender")[0]["metadata"]["name"]
    assert (
        b"MODEL_URL is not set" in demo.client.send(Request("GET", f"/api/v1/namespaces/shop/pods/{name}/log?previous=true")).body
    )
    mended = [{"name": "recommender", "env": [{"name": "MODEL_URL", "value": "s3://models"}]}]
    demo.client.patch("deploy", "recommender", {"spec": {"template": {"spec": {"containers": mended}}}}, "shop", how="strategic")
    demo.wait(300)
    assert demo.list_states("recommender") == ["running"]


@pytest.mark.parametrize(
    ("kind", "name", "namespace"), [("deploy", "catalog", "shop"), ("sts", "postgres", "data"), ("ds", "traefik", "ingress")]
)
def test_pods_come_back_and_rollouts_are_undone(demo, kind, name, namespace):
    first = demo.list_pods(name)[0]
    demo.client.delete("pods", first["metadata"]["name"], namespace)
    demo.wait()
    assert demo.list_states(name) == ["running"] * 2
    assert first["metadata"]["uid"] not in [pod["metadata"]["uid"] for pod in demo.list_pods(name)]

    demo.set_image(kind, name, "other:2.0", namespace)
    assert {pod["spec"]["containers"][0]["image"] for pod in demo.list_pods(name)} == {"other:2.0"}
    demo.undo(kind, name, namespace)
    item, kept = demo.read_revisions(kind, name, namespace)
    assert progress(item).done
    assert [(each.number, each.current) for each in kept] == [(2, False), (3, True)]
    assert [pod["spec"]["containers"] for pod in demo.list_pods(name)] == [first["spec"]["containers"]] * 2

    demo.client.delete(kind, name, namespace)
    demo.wait()
    assert demo.list_pods(name) == []


def test_missing_image_stalls_the_rollout_and_old_pods_stay(demo):
    demo.set_image("deploy", "storefront", "storefront:typo")
    assert demo.list_states("storefront") == ["ImagePullBackOff", "running", "running", "running"]
    assert any("storefront:typo: not found" in event["message"] for event in demo.client.list("events", "shop"))
    demo.wait(600)
    assert progress(demo.client.get("deploy", "storefront", "shop")).failed
    demo.undo("deploy", "storefront")
    assert demo.list_states("storefront") == ["running"] * 3
    assert progress(demo.client.get("deploy", "storefront", "shop")).done


def test_operator_keeps_the_printer_columns_true(demo):
    demo.client.patch("caches", "sessions", {"spec": {"replicas": 3}}, "data")
    demo.wait()
    accept = "application/json;as=Table;v=v1;g=meta.k8s.io"
    table = demo.client.ask(Request("GET", "/apis/shop.example/v1/caches", headers={"Accept": accept}))
    assert [each["name"] for each in table["columnDefinitions"]] == ["Name", "Version", "Replicas", "Ready", "Age"]
    assert table["rows"][0]["cells"] == ["sessions", "9.0.1", 3, 3, "21d"]


def test_mistakes_are_refused_or_stop_nothing(demo):
    with pytest.raises(ApiError, match="not valid"):
        demo.client.patch("deploy", "catalog", {"spec": {"replicas": -1}}, "shop")
    demo.client.patch("caches", "sessions", {"spec": {"replicas": "many"}}, "data")
    demo.client.patch("deploy", "catalog", {"spec": {"replicas": 10**9}}, "shop")
    demo.wait(5)
    assert len(demo.client.list("pods", "*")) == pod_helpers_and_scheduler.MAX_PODS
    assert any("Insufficient cpu" in event["message"] for event in demo.client.list("events", "shop"))


def test_memory_is_bounded_while_metrics_move(demo, monkeypatch):
    for module, name in (
        (run_fake_controllers, "KEPT_EVENTS"),
        (run_fake_controllers, "KEPT_CHANGES"),
        (fake_container_logs, "KEPT_LINES"),
    ):
        monkeypatch.setattr(module, name, 20)
    cluster, before = demo.cluster, demo.client.get("nodes.metrics.k8s.io", "worker-1")["usage"]
    demo.wait(600)
    assert demo.client.get("nodes.metrics.k8s.io", "worker-1")["usage"] != before
    objects = len(cluster.objects)
    demo.wait(1200)
    cluster.past = None
    for _ in range(400):
        fake_container_logs.write_traffic_logs(cluster)
    for number in range(50):
        demo.client.patch("configmaps", "settings", {"data": {"number": str(number)}}, "shop")
    run_fake_controllers.reconcile(cluster)
    assert len(cluster.objects) <= objects + 2  # a Job with its pod
    assert max(len(cluster.history), len(cluster.find("Event")), *map(len, cluster.logs.values())) <= 20
    assert {key[1] for key in cluster.logs} <= {pod["metadata"]["name"] for pod in cluster.find("Pod")}


def test_streams_are_simulated(demo, tmp_path):
    done = demo.client.exec("postgres-0", ["touch", str(tmp_path / "ran")], namespace="data")
    assert (done.code, b"simulated" in done.stdout, (tmp_path / "ran").exists()) == (127, True, False)
    assert demo.client.exec("postgres-0", ["sh"], namespace="data", stdin=b"hostname\nexit\n").stdout.endswith(b"postgres-0\n")
    with demo.client.forward("postgres-0", "0:5432", namespace="data") as forward:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{forward.ports[0]}") as page:
            assert b"Hello from postgres-0" in page.read()


def test_process_ends_with_its_input_and_imports_no_test_tool():
    program = "import runpy, sys; runpy.run_module('sloth.demo'); print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], input="", capture_output=True, text=True, check=True, timeout=120)
    address, modules = done.stdout.splitlines()
    assert json.loads(address)["server"].startswith("http://127.0.0.1:")
    assert not {"pytest", "hypothesis", "h2", "fastapi", "paramiko", "pulumi", "playwright"} & set(modules.split())


def test_failed_start_is_an_error(monkeypatch):
    monkeypatch.setattr(sys, "executable", "false")
    with pytest.raises(SlothError) as failure, start_demo():
        pass
    assert failure.value.code == "web/demo-failed"


def test_database_cannot_leave_the_node_of_its_volume(demo):
    snapshot = build_snapshot({kind: demo.client.list(kind, "*") for kind in ("nodes", "pods", "persistentvolumes")}, {})
    server = next(pod for pod in snapshot.pods if "sloth.dev/postgres" in pod.labels)
    failure = simulate_node_failure(snapshot, [server.node])
    assert f"{server.namespace}/{server.name}" in [each.pod for each in failure.stranded]
    assert [each.returns for each in failure.outages if each.name == server.workload.name] == [False]
