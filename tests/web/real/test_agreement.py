"""Tables, pages, overview, assistant, `sloth health` and the upgrade's gate agree, on an API server of their own."""

import json
import shlex
import subprocess
import time
from itertools import product

import pytest
from typer.testing import CliRunner

from sloth.assistant.diagnosis import list_other_unhealthy_objects
from sloth.cli.main import app
from sloth.health import system_pods
from sloth.health.rule_input_types import PODS
from sloth.kube import Client
from sloth.kube.workloads.object_health import summarize_state
from sloth.model.severity import Severity
from sloth.phases.nodes.rolling.health_gate import wait_for_healthy_nodes, wait_for_healthy_workloads
from tests.kube.real import RealKube
from tests.mirrored import find_newest
from tests.tools import missing
from tests.unit.health.views import healthy_view, told_by_all
from tests.web.objects import event
from tests.web.overview import await_overview, put
from tests.web.rows import TONE, Table
from tests.web.site import manage, serve
from tests.web.states import BROKEN, CLAIM, ODD, TEMPLATE, VELERO, WORKLOAD, Case, define, says
from tests.web.tab import Tab

C = "/clusters/test"
RBAC = "rbac.authorization.k8s.io"
SEVERITIES = {"bad": "critical", "warning": "warning"}
pytestmark = pytest.mark.usefixtures("hurry")


@pytest.fixture(scope="module")
def kube(tmp_path_factory):
    """A healthy cluster full of oddities."""
    if not (find_newest("kube-apiserver") and find_newest("etcd")):
        missing("the mirror has no kube-apiserver and etcd: sloth mirror create")
    server = RealKube(tmp_path_factory.mktemp("kube"))
    try:
        with Client(server.connection) as client:
            install(client, *{case.resource: define(case) for case in BROKEN if "." in case.group}.values())
            put(client, *(case.build() for case in ODD), *list_excused())
            # As its controller would. Who may not read storage classes knows it only from this event.
            client.create({**event(client.get("pvc", "waiting"), "WaitForFirstConsumer", "waiting"), "type": "Normal"})
        yield server
    finally:
        server.stop()


def install(client, *definitions):
    put(client, *definitions)
    wanted = {definition["metadata"]["name"] for definition in definitions}
    for _ in range(600):
        if wanted <= {kind.full_name for kind in client.resources()}:
            return
        time.sleep(0.1)
    pytest.fail("the kinds are not served")


def list_excused():
    """Yield a node, and objects that are marked in their tables but are history or under way."""
    ready = says("Ready=True", nodeInfo={"kubeletVersion": "v1.36.3"})
    yield {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "work-1"}, "status": ready}
    for number, phase in enumerate(("Failed", "Completed", "InProgress")):
        yield Case("", VELERO, "Backup", f"hourly-{number}", {"phase": phase}).build(labels={"velero.io/schedule-name": "hourly"})
    late = {"provisioner": "example.com/disks", "volumeBindingMode": "WaitForFirstConsumer"}
    yield {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "late"}, **late}
    yield Case("", "v1", "PersistentVolumeClaim", "waiting", {}, {**CLAIM, "storageClassName": "late"}).build()


@pytest.fixture
def add(client):
    """Creates objects, and deletes them after the test."""
    added = []

    def create(*objects):
        added.extend(objects)
        put(client, *objects)

    yield create
    for item in reversed(added):
        place = f"{item['apiVersion']}/{item['kind']}", item["metadata"]["name"]
        namespace = item["metadata"].get("namespace")
        live = client.get(*place, namespace)
        client.replace({**live, "metadata": {**live["metadata"], "finalizers": []}})
        client.delete(*place, namespace, grace=0)


def ask(http):
    return http.post(f"{C}/ask", json={"text": "what is wrong"}).raise_for_status().json()["data"]["causes"]


def check_table_and_page(site, case):
    with Tab(site.http) as tab:
        row = Table(tab, case.resource).until().rows[f"default/{case.name}"]
    page = site.http.get(f"{C}/objects/{case.resource}/{case.name}/summary").raise_for_status().json()
    assert (row[TONE], page["tone"]) == (case.tone, case.tone), case


def test_all_call_a_cluster_full_of_oddities_healthy(site):
    overview = await_overview(site.http, C)
    assert (overview["problems"], overview["sentence"], ask(site.http)) == ([], "test is healthy.", [])
    for case in ODD:
        check_table_and_page(site, case)


def test_all_name_the_same_broken_objects_with_the_same_severity(site, add):
    backend = {"defaultBackend": {"service": {"name": "gone", "port": {"number": 80}}}}
    by_relation = [
        Case("warning", "v1", "Service", "lonely", {}, {"selector": {"tier": "nothing"}, "ports": [{"port": 80}]}),
        Case("warning", "networking.k8s.io/v1", "Ingress", "dangling", {}, backend),
    ]
    add(*(case.build() for case in (*BROKEN, *by_relation)))
    expected = {f"default/{case.name}": SEVERITIES[case.tone] for case in (*BROKEN, *by_relation)}
    assert {problem["subject"]: problem["severity"] for problem in await_overview(site.http, C)["problems"]} == expected
    assert {cause["subject"].split()[-1]: cause["severity"] for cause in ask(site.http)} == expected
    for case in by_relation:
        assert site.http.get(f"{C}/objects/{case.kind}/{case.name}/summary").json()["tone"] == case.tone
    for case in BROKEN:
        check_table_and_page(site, case)


def test_api_service_without_its_service_is_a_problem(site, add):
    spec = {"group": "gone.example.org", "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 100}
    spec |= {"service": {"namespace": "default", "name": "gone"}, "insecureSkipTLSVerify": True}
    add(
        {
            "apiVersion": "apiregistration.k8s.io/v1",
            "kind": "APIService",
            "metadata": {"name": "v1.gone.example.org"},
            "spec": spec,
        }
    )
    [problem] = await_overview(site.http, C, lambda found: found["problems"])["problems"]
    assert "ServiceNotFound" in problem["summary"]
    assert [cause["subject"] for cause in ask(site.http)] == [problem["finding"]["subject"]]


@pytest.mark.parametrize("words", ["status", "health --cluster demo"])
def test_commands_say_what_they_leave_out_and_lead_to_the_failed_backup(toy_cluster, add, words):
    def run(line):
        return CliRunner().invoke(app, shlex.split(line.removeprefix("sloth ")))

    add(Case("bad", VELERO, "Backup", "daily", {"phase": "Failed"}).build())
    shown, objects = run(f"{words} --verbose"), json.loads(run(f"{words} --output json").stdout)["data"]["objects"]
    assert (shown.exit_code, objects["checked"]) == (0, False)
    assert f"not checked: your workloads, Jobs and custom objects; see: {objects['hint']}" in shown.stdout
    assert ("--cluster demo" in objects["hint"]) == ("--cluster" in words)
    causes = json.loads(run(f"{objects['hint']} --output json").stdout)["data"]["data"]["causes"]
    assert ("default/daily", "critical") in [(cause["subject"].split()[-1], cause["severity"]) for cause in causes]


def test_a_failed_backup_is_no_healthy_cluster_for_programs(site, add):
    add(Case("bad", VELERO, "Backup", "daily", {"phase": "Failed"}).build())
    assert site.http.post(f"{C}/ask", json={"text": "is the cluster healthy"}).json()["data"]["healthy"] is False


def test_survey_that_is_cut_short_is_not_called_healthy(site, monkeypatch):
    monkeypatch.setattr(list_other_unhealthy_objects, "_SECONDS", 0)
    [problem] = await_overview(site.http, C)["problems"]
    assert (problem["code"], problem["severity"]) == ("not-read", "unknown")
    text = site.http.post(f"{C}/ask", json={"text": "what is wrong"}).json()["text"]
    assert problem["subject"] in text and "is healthy" not in text


def test_hidden_kinds_are_named_and_not_called_healthy(kube, add, tmp_path):
    role = {"apiGroup": RBAC, "kind": "ClusterRole", "name": "system:aggregate-to-view"}
    binding = {"roleRef": role, "subjects": [{"apiGroup": RBAC, "kind": "User", "name": "sloth:viewer"}]}
    add({"apiVersion": f"{RBAC}/v1", "kind": "ClusterRoleBinding", "metadata": {"name": "viewer"}, **binding}, BROKEN[0].build())
    with serve(manage(tmp_path, test=kube.connection), team=True) as site:
        overview = await_overview(site.log_in("viewer"), C, lambda found: found["namespace"] == "*")
    assert overview["problems"] == []
    assert (overview["tone"], overview["sentence"]) == ("neutral", "No problem in what you may see of test.")
    assert BROKEN[0].resource in overview["unread"]


def test_kind_that_the_server_cannot_list_is_a_problem(site, client):
    case = Case("", "example.org/v1", "Gadget", "one", {})
    definition = define(case)
    install(client, definition)
    put(client, case.build())
    old = definition["spec"]["versions"][0]
    webhook = {"conversionReviewVersions": ["v1"], "clientConfig": {"service": {"namespace": "default", "name": "gone"}}}
    broken = {
        "versions": [old, {**old, "name": "v2", "storage": False}],
        "conversion": {"strategy": "Webhook", "webhook": webhook},
    }
    live = client.get("customresourcedefinitions", case.resource)
    client.replace({**live, "spec": {**live["spec"], **broken}})
    try:
        [problem] = await_overview(site.http, C, lambda found: found["problems"])["problems"]
    finally:
        client.replace({**client.get("customresourcedefinitions", case.resource), "spec": live["spec"]})
        await_overview(site.http, C, lambda found: not found["problems"])
    assert (problem["subject"], problem["code"], problem["severity"]) == (case.resource, "not-read", "unknown")


@pytest.fixture
def kubectl(kube, tmp_path):
    program = find_newest("kubectl") or missing("the mirror has no kubectl: sloth mirror create")
    server = f"--server=https://127.0.0.1:{kube.port} --token={kube.token} --insecure-skip-tls-verify"
    return f"{program} --kubeconfig=/dev/null --cache-dir={tmp_path} {server}"


def shell(text):
    return subprocess.run(["sh", "-c", text], capture_output=True, text=True, check=False)


def build_system_pod(name, owner, state):
    phase = state if state in ("Succeeded", "Failed") else "Running"
    container = {"name": "app", "image": "app:1", "imageID": "", "restartCount": 0, "ready": state == "ready"}
    container["state"] = {"waiting": {"reason": state}} if state == "CrashLoopBackOff" else {}
    status = says(f"Ready={state == 'ready'}", phase=phase, containerStatuses=[container])
    reference = {"apiVersion": "apps/v1", "kind": owner, "name": f"dns-{name}", "uid": name, "controller": True}
    pod = Case("", "v1", "Pod", name, status, {**TEMPLATE["spec"], "nodeName": "work-1"})
    return pod.build("kube-system", ownerReferences=[reference])


@pytest.mark.parametrize(("owner", "state"), list(product(("ReplicaSet", "DaemonSet"), ("ready", "CrashLoopBackOff", "Failed"))))
def test_health_gate_and_overview_agree_about_system_pods(site, add, kubectl, owner, state):
    add(build_system_pod("new", owner, "ready"), build_system_pod("old", owner, state))
    listed = shell(f"{kubectl} get pods -n kube-system -o jsonpath='{{range .items[*]}}{system_pods.COLUMNS}{{end}}'").stdout
    [finding] = system_pods.check_system_pods(told_by_all(healthy_view(), PODS, listed))
    verdicts = {
        "health": finding.severity == Severity.HEALTHY,
        "gate": shell(wait_for_healthy_nodes(kubectl, ["work-1"], "").until).returncode == 0,
        "overview": not await_overview(site.http, C)["problems"],
        "assistant": not ask(site.http),
    }
    assert verdicts == dict.fromkeys(verdicts, state == "ready" or (owner, state) == ("ReplicaSet", "Failed"))


@pytest.mark.parametrize("ready", [0, 1, 2])
def test_gate_counts_workloads_as_the_judge_does(add, kubectl, ready):
    status = says("Available=True", replicas=2, updatedReplicas=2, readyReplicas=ready, availableReplicas=ready)
    deployment = Case("", "apps/v1", "Deployment", "web", status, {**WORKLOAD, "replicas": 2}).build()
    add(deployment)
    passes = shell(wait_for_healthy_workloads(kubectl, 0, 1).until).returncode == 0
    assert passes == (summarize_state(deployment)[0] == "good") == (ready == 2)
