"""A node leaves the load balancers before its pods are evicted, and returns with its uncordon."""

import asyncio
import subprocess
from types import SimpleNamespace

import pytest

from sloth.fleet.plans.plan_node_maintenance import plan_maintenance_by_api
from sloth.health import nodes as health
from sloth.kube import AsyncClient, Client
from sloth.kube._sync import balancers
from sloth.kube.wire import Answer
from sloth.kube.workloads.balancer_targets import get_exclusion_label
from sloth.kube.workloads.drain_rules import Rules, silent
from sloth.kube.workloads.triage import Allow
from sloth.model.node import BY_DRAIN, NO_BALANCERS_LABEL, TO_BE_DELETED
from sloth.node_setup.kubectl.uncordon import uncordon_step
from sloth.operations.autoscaler.phase_keep_protected_node import undo_autoscaler_cordon
from sloth.phases.drain import build_drain_rules, drain_nodes
from tests.kube.real import RealKube
from tests.kube.workloads.conftest import make_node
from tests.kube.workloads.things import pod

COVERS = (
    "sloth/kube/_async/balancers.py",
    "sloth/kube/_async/drain.py",
    "sloth/kube/workloads/balancer_targets.py",
    "sloth/node_setup/kubectl/uncordon.py",
)

A, B, C = NODES = ("target-a", "target-b", "target-c")
DELETING = {"spec": {"taints": [{"key": TO_BE_DELETED, "effect": "NoSchedule"}]}}


@pytest.fixture(scope="module")
def real_server(tmp_path_factory):
    """A server without the nodes of other tests, which would be targets."""
    server = RealKube(tmp_path_factory.mktemp("kube"))
    yield server
    server.stop()


@pytest.fixture
def fake_server(fake):
    return fake


@pytest.fixture(autouse=True)
def pauses(client, space, monkeypatch):
    """Put the nodes behind a balancer, with endpoints on A and B. Yield the excluded nodes and the pods' count at each pause."""
    for name in NODES:
        make_node(client, name)
        set_ready(client, name, "True")
    spec = {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "ports": [{"port": 80}]}
    client.create({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec}, space)
    set_address(client, space, [{"ip": "203.0.113.80"}])
    set_endpoints(client, space, {A: True, B: True})
    seen = []
    monkeypatch.setattr(balancers, "sleep", lambda _: seen.append((list_excluded(client), len(client.list("pods", space)))))
    yield seen
    client.delete("services", "web", space)
    for name in NODES:
        client.delete("nodes", name)


def set_ready(client, name, ready):
    status = {"conditions": [{"type": "Ready", "status": ready}], "addresses": [{"type": "InternalIP", "address": "10.0.0.9"}]}
    client.patch("nodes", name, {"status": status}, subresource="status")


def set_address(client, space, ingress):
    client.patch("services", "web", {"status": {"loadBalancer": {"ingress": ingress}}}, space, subresource="status")


def set_endpoints(client, space, ready):
    metadata = {"name": "web", "namespace": space, "labels": {"kubernetes.io/service-name": "web"}}
    head = {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata, "addressType": "IPv4"}
    endpoints = [{"addresses": ["10.244.0.2"], "nodeName": name, "conditions": {"ready": ready[name]}} for name in ready]
    client.apply({**head, "endpoints": endpoints})


def label(client, name, value):
    client.patch("nodes", name, {"metadata": {"labels": {NO_BALANCERS_LABEL: value}}})


def list_excluded(client):
    return [node["metadata"]["name"] for node in client.list("nodes") if get_exclusion_label(node) == BY_DRAIN]


def test_the_other_targets_get_time_then_the_node_leaves_and_then_its_pods(client, space, pauses):
    client.create(pod("web", A), space)
    client.maintenance.drain(A, Rules(Allow(unmanaged=True), grace=0))
    assert (pauses[0], pauses[-1]) == (([], 1), ([A], 1))
    assert not client.list("pods", space)


def test_a_dead_node_leaves_at_once(client, pauses):
    client.maintenance.drain(A, Rules(dead=True))
    assert (list_excluded(client), pauses) == ([A], [])


@pytest.mark.parametrize(
    "spoil",
    [
        lambda client, _: set_ready(client, B, "Unknown"),
        lambda client, _: client.drain(B),
        lambda client, _: label(client, B, ""),
        lambda client, _: label(client, B, "false"),
        lambda client, _: client.patch("nodes", B, DELETING),
        lambda client, space: set_endpoints(client, space, {A: True, B: False}),
    ],
    ids=["not Ready", "drained", "excluded", "labelled false", "scaled down", "no ready pod"],
)
def test_the_last_target_stays(client, space, spoil):
    spoil(client, space)
    client.drain(A)
    assert A not in list_excluded(client)


def test_with_the_policy_cluster_any_node_is_a_target(client, space):
    client.patch("services", "web", {"spec": {"externalTrafficPolicy": "Cluster"}}, space)
    for name in NODES:
        client.drain(name)
    assert list_excluded(client) == [A, B]


def test_nodes_that_are_drained_together_do_not_rely_on_each_other(client):
    drain_nodes(dict.fromkeys((A, B), build_drain_rules(5)), "upgrade", "", client, silent)
    assert list_excluded(client) == []


def test_the_last_target_leaves_once_its_pod_has_moved(client, space, monkeypatch):
    set_endpoints(client, space, {A: True})
    monkeypatch.setattr("sloth.kube._sync.drain.Evictions.carry_out", lambda _: set_endpoints(client, space, {B: True}))
    client.drain(A)
    assert list_excluded(client) == [A]


@pytest.mark.parametrize("ingress", [None, [{"ip": "10.0.0.9"}]], ids=["pending", "the nodes' own address"])
def test_without_a_balancer_nothing_waits(client, space, pauses, ingress):
    set_address(client, space, ingress)
    client.drain(A)
    assert (list_excluded(client), pauses) == ([], [])


@pytest.mark.parametrize("how", [Rules(dry_run=True), Rules(labels="app=batch")])
def test_a_dry_run_or_a_partial_drain_excludes_nothing(client, pauses, how):
    client.maintenance.drain(A, how)
    assert (list_excluded(client), pauses) == ([], [])


def test_a_user_who_may_not_list_services_is_warned(server):
    refusal, said = Answer(403, b'{"kind": "Status", "reason": "Forbidden", "code": 403}'), []
    with Client(server.connection) as user:
        answer = user.transport.answer
        user.transport.answer = lambda request, *more: refusal if request.path == "/api/v1/services" else answer(request, *more)
        user.maintenance.drain(A, Rules(), refused=said.append)
    assert f"load balancers may still send traffic to {A}" in said[0]


def keep_for_autoscaler(client, name):
    client.patch("nodes", name, DELETING)
    undo_autoscaler_cordon(name, client)


def uncordon_after_kubectl(client, name):
    client.patch("nodes", name, {"spec": {"unschedulable": None}})
    client.uncordon(name)


@pytest.mark.parametrize("value", [None, "", "false"])
@pytest.mark.parametrize("uncordon", [Client.uncordon, keep_for_autoscaler, uncordon_after_kubectl])
def test_an_uncordon_restores_the_label(client, uncordon, value):
    label(client, A, value)
    client.drain(A)
    assert not client.cordon(A)
    assert get_exclusion_label(client.get("nodes", A)) == (BY_DRAIN if value is None else value)
    uncordon(client, A)
    assert get_exclusion_label(client.get("nodes", A)) == value


def test_the_next_drain_returns_a_node_that_kubectl_has_uncordoned(client):
    client.drain(A)
    client.patch("nodes", A, {"spec": {"unschedulable": None}})
    client.drain(B)
    assert list_excluded(client) == [B]


def test_a_node_returns_after_an_interrupted_drain(client, monkeypatch):
    def interrupt(_seconds):
        if list_excluded(client):
            raise KeyboardInterrupt

    monkeypatch.setattr(balancers, "sleep", interrupt)
    with pytest.raises(KeyboardInterrupt):
        client.drain(A)
    client.drain(A)
    assert client.uncordon(A)
    assert list_excluded(client) == []


@pytest.mark.kube
@pytest.mark.parametrize("server", ["real"], indirect=True)
@pytest.mark.parametrize(("value", "failing"), [("", "none"), (None, "none"), (None, "label"), (None, "annotate")])
def test_the_step_after_a_reboot_returns_only_its_node_also_if_interrupted(request, client, tmp_path, value, failing):
    server, program = request.getfixturevalue("real_server"), request.getfixturevalue("kubectl_path")
    label(client, A, value)
    client.drain(C)
    drain_nodes({A: build_drain_rules(5)}, "reboot", "", client, silent)
    kubectl = f"{program} --server {server.connection.server} --token {server.token} --insecure-skip-tls-verify"
    step = uncordon_step(A, "k")
    for verb in (failing, "none"):
        script = f'k() {{ [ "$1" != {verb} ] && {kubectl} "$@"; }}; {{ {step.unless}; }} || {{ {step.run}; }}'
        done = subprocess.run(["/bin/sh", "-c", script], env={"HOME": str(tmp_path)}, check=False)
        assert (done.returncode == 0) == (verb == "none")
    node = client.get("nodes", A)
    assert (get_exclusion_label(node), node["spec"].get("unschedulable"), list_excluded(client)) == (value, None, [C])


@pytest.mark.kube
@pytest.mark.parametrize("server", ["real"], indirect=True)
def test_the_probe_reads_a_drains_label_and_the_planned_uncordon_removes_it(request, client, tmp_path):
    server, program = request.getfixturevalue("real_server"), request.getfixturevalue("kubectl_path")
    login = ["--server", server.connection.server, "--token", server.token, "--insecure-skip-tls-verify"]
    label(client, A, BY_DRAIN)
    words = [program, *login, "get", "nodes", "-o", f"jsonpath={{range .items[*]}}{health.COLUMNS}{{end}}"]
    seen = health.parse_kube_nodes(subprocess.check_output(words, env={"HOME": str(tmp_path)}, text=True).strip())
    assert {name: node.exclusion for name, node in seen.items()} == {A: BY_DRAIN, B: "", C: ""}

    async def repair():
        async with AsyncClient(server.connection) as user:
            part = await plan_maintenance_by_api(user, "nodes-uncordon", SimpleNamespace(nodes=[A, B], force_budgets=()))
            await part.carry_out(user, ())
        return part.lines

    assert asyncio.run(repair()) == [f"Node {A}: return to the load balancers"]
    assert list_excluded(client) == []
