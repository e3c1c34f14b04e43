"""Drains on a real API server with its controllers and scheduler: the prediction comes true, and operators' budgets pass."""

import subprocess
import threading
from contextlib import contextmanager
from dataclasses import replace

import pytest

from sloth.errors import KubernetesError
from sloth.kube import Client
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import CORDONED_ANNOTATION
from sloth.model.phase_and_request_types import Api
from sloth.model.plan import Plan
from sloth.model.predicted_outage_types import list_drain_steps
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.operations.upgrade.inspect_api import inspect_through_api
from sloth.phases.drain import build_drain_rules, drain_nodes
from sloth.phases.nodes.predict_workload_outages import FindPendingPods, PredictOutages
from sloth.phases.nodes.rolling.build_preflight_findings import get_severity_label
from sloth.phases.nodes.rolling.preflight_checks import check_budgets
from sloth.phases.nodes.rolling.read_cluster_status import build_overview_script, parse_overview, split_sections
from tests.kube.real import binary
from tests.kube.workloads.cluster import ControlledKube, Hand
from tests.kube.workloads.conftest import eventually, make_node
from tests.kube.workloads.things import budget, deployment, owned_by, pod, stateful_set, template
from tests.mirrored import find_newest
from tests.tools import missing

COVERS = (
    "sloth/phases/nodes/rolling/preflight_checks.py",
    "sloth/model/predicted_outage_types.py",
    "sloth/phases/drain.py",
    "sloth/phases/nodes/rolling/read_cluster_status.py",
    "sloth/operations/upgrade/inspect_api.py",
    "sloth/phases/nodes/predict_workload_outages.py",
)

HOST = "kubernetes.io/hostname"
PROGRAMS = ("kube-apiserver", "etcd", "kube-controller-manager", "kube-scheduler", "kubectl")


class ScheduledKube(ControlledKube):
    def start(self):
        super().start()
        flags = (f"--kubeconfig={self.kubeconfig()}", "--leader-elect=false", "--secure-port=0")
        self._spawn(binary("kube-scheduler", self.folder), *flags)


class Kubelets(Hand):
    def _bind(self, name, namespace, node):
        """That is the scheduler's work."""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    if not all(map(find_newest, PROGRAMS)):
        missing(f"the mirror lacks one of {', '.join(PROGRAMS)}: sloth mirror create")
    made = ScheduledKube(tmp_path_factory.mktemp("scheduled"))
    try:
        with Kubelets(made.connection):
            yield made
    finally:
        made.stop()


@pytest.fixture
def client(server):
    with Client(server.connection) as made:
        yield made


def add_node(client, name, **labels):
    make_node(client, name)
    client.patch("nodes", name, {"metadata": {"labels": {HOST: name, **labels}}})


def add_namespace(client, name):
    client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})


def run(phase, client):
    """Carry out a phase's work with the API."""
    orders = phase.run(
        Cluster(spec=ClusterSpec(name="c"), record=Record(cluster="c"), plan=Plan(leases=()), direct=Secret("direct"))
    )
    order = next(orders)
    assert isinstance(order, Api) and not order.changes
    with pytest.raises(StopIteration):
        orders.send(order.work(client, print))
    return phase


def drain(client, node, seconds, say=print):
    """As an upgrade does."""
    drain_nodes(
        {node: replace(build_drain_rules(seconds), every=0.05, again=0.1)}, "upgrade", "sloth upgrade apply --resume", client, say
    )


def count_ready(client, space):
    return {x["metadata"]["name"]: x["status"].get("readyReplicas", 0) for x in client.list("deployments", space)}


def add_claim(client, space, node):
    size, modes = {"storage": "1Gi"}, ["ReadWriteOnce"]
    here = {"nodeSelectorTerms": [{"matchExpressions": [{"key": HOST, "operator": "In", "values": [node]}]}]}
    volume = {"capacity": size, "accessModes": modes, "hostPath": {"path": "/d"}, "nodeAffinity": {"required": here}}
    volume["claimRef"] = {"namespace": space, "name": "data"}
    client.create({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "data"}, "spec": volume})
    about = {"name": "data", "annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    claim = {"accessModes": modes, "resources": {"requests": size}, "volumeName": "data"}
    client.create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": about, "spec": claim}, space)


def test_the_scheduler_does_what_was_predicted(client):
    add_namespace(client, "shop")
    add_node(client, "old", disk="ssd", rack="a")
    add_claim(client, "shop", "old")
    large = [{"name": "app", "image": "app:1", "resources": {"requests": {"memory": "4Gi"}}}]
    specs = {
        "free": {},
        "volume": {"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]},
        "selector": {"nodeSelector": {"disk": "ssd"}},
        "taint": {"nodeSelector": {"rack": "a"}},
        "room": {"containers": large},
    }
    for name, spec in specs.items():
        client.create(deployment(name, 1, template=template(name, **spec)), "shop")
    eventually(lambda: count_ready(client, "shop") == dict.fromkeys(specs, 1))
    add_node(client, "full")
    add_node(client, "tainted", rack="a")
    client.patch("nodes", "tainted", {"spec": {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}})
    client.create(deployment("other", 1, template=template("other", containers=large)), "shop")
    eventually(lambda: count_ready(client, "shop")["other"])

    outages = run(PredictOutages(list_drain_steps(["old"])), client).outages
    lasting = {"volume": "its volume data", "selector": "node selector", "taint": "taint gpu", "room": "too little memory"}
    assert {x.name: x.fate for x in outages.workloads} == {**dict.fromkeys(lasting, "stays-down"), "free": "moves"}
    assert all(lasting[each.name] in each.why for each in outages.lasting)

    drain(client, "old", 60)
    eventually(lambda: count_ready(client, "shop") == {**dict.fromkeys(lasting, 0), "free": 1, "other": 1})
    pending = run(FindPendingPods(lambda: outages), client).pending
    assert sorted(name.removeprefix("shop/").partition("-")[0] for name in pending.pods) == sorted(lasting)
    eventually(
        lambda: all("nodes are available" in x for x in run(FindPendingPods(lambda: outages), client).pending.pods.values())
    )


def owner(api_version, kind):
    return {"apiVersion": api_version, "kind": kind, "name": "x", "uid": "1" * 32, "controller": True}


def add_guarded_pod(client, space, node, controller, budget_owner=None):
    client.create(pod("operand", node, {"app": "operand"}, controller), space)
    guard = budget("operand", {"app": "operand"}, minAvailable=1)
    guard["metadata"]["ownerReferences"] = [budget_owner] if budget_owner else []
    client.create(guard, space)
    await_budget(client, space)


def await_budget(client, space):
    eventually(lambda: client.get("pdb", "operand", space)["status"].get("currentHealthy") == 1)


def add_longhorn(client, space, node):
    add_guarded_pod(client, space, node, owner("longhorn.io/v1beta2", "InstanceManager"))


def add_cloudnative_pg(client, space, node):
    """Strimzi and KubeVirt have the same shape, with other kinds."""
    cluster = owner("postgresql.cnpg.io/v1", "Cluster")
    add_guarded_pod(client, space, node, cluster, cluster)


def add_zalando(client, space, node):
    """Patroni labels the pod that is the primary."""
    members = stateful_set("operand", 1)
    members["spec"]["template"]["spec"]["nodeName"] = node
    client.create(members, space)
    eventually(lambda: client.list("pods", space))
    client.patch("pods", "operand-0", {"metadata": {"labels": {"spilo-role": "master"}}}, space)
    client.create(budget("operand", {"app": "operand", "spilo-role": "master"}, minAvailable=1), space)
    await_budget(client, space)


def add_deployment(client, space, node, owners=()):
    workload = deployment("operand", 1, template=template("operand", nodeName=node))
    workload["metadata"]["ownerReferences"] = list(owners)
    client.create(workload, space)
    client.create(budget("operand", {"app": "operand"}, maxUnavailable=0), space)
    await_budget(client, space)


def add_rook(client, space, node):
    stand_in = client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "ceph-cluster"}}, space)
    add_deployment(client, space, node, [owned_by(stand_in)])


SHAPES = {"longhorn": add_longhorn, "cnpg": add_cloudnative_pg, "zalando": add_zalando, "rook": add_rook, "plain": add_deployment}


def test_only_a_budget_that_nobody_lifts_is_refused_in_advance(server, client):
    for name, add in SHAPES.items():
        add_namespace(client, name)
        add_node(client, f"node-{name}", purpose="budgets")
        add(client, name, f"node-{name}")
    question = build_overview_script(f"{server.tool} --kubeconfig {server.kubeconfig()}", [])
    home = {"HOME": str(server.folder), "PATH": "/usr/bin:/bin"}
    answer = subprocess.run(["sh", "-c", question], capture_output=True, text=True, check=True, env=home).stdout
    for budgets in (parse_overview(split_sections(answer), "upgrade").budgets, inspect_through_api(client).budgets):
        findings = check_budgets([each for each in budgets if each.name.partition("/")[0] in SHAPES])
        levels = {each.summary.split()[1].partition("/")[0]: get_severity_label(each) for each in findings}
        assert levels == {**dict.fromkeys(SHAPES, "warns"), "plain": "blocks"}
        assert all("looser" not in each.hint for each in findings if get_severity_label(each) == "warns")


@contextmanager
def operator(server, space, node, refused):
    """Deletes the budget once the node is cordoned, as Longhorn does; only after a refusal, so that the drain must retry."""
    stop = threading.Event()

    def work():
        with Client(server.connection) as own:
            for event in own.watch("nodes", fields=f"metadata.name={node}", stop=stop):
                if event.object["spec"].get("unschedulable") and refused.wait(60):
                    own.delete("pdb", "operand", space)
                    return

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join(5)


def test_a_drain_waits_for_an_operator_and_can_be_repeated_after_its_timeout(server, client):
    add_namespace(client, "storage")
    add_node(client, "store")
    add_longhorn(client, "storage", "store")
    with pytest.raises(KubernetesError) as caught:  # no operator runs yet
        drain(client, "store", 0.3)
    error, node = caught.value, client.get("nodes", "store")
    assert error.code == "node/drain-blocked" and "budget storage/operand" in error.summary
    assert error.hint == "sloth kube events --namespace storage; then sloth upgrade apply --resume"
    assert (node["spec"]["unschedulable"], node["metadata"]["annotations"][CORDONED_ANNOTATION]) == (True, "upgrade")
    assert not client.get("pods", "operand", "storage")["metadata"].get("deletionTimestamp")

    client.uncordon("store")  # so that the operator acts only if the drain cordons before it evicts
    refused = threading.Event()
    with operator(server, "storage", "store", refused):
        drain(client, "store", 60, lambda text: text.startswith("refused for now") and refused.set())
    assert refused.is_set() and client.list("pods", "storage") == []
