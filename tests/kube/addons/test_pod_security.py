"""A real API server with the flags and files of `hardening: cis` judges sloth's own verdicts, and the pods of every addon."""

import json
import os
from dataclasses import replace

import pytest
import yaml
from typer.testing import CliRunner

from sloth import registry
from sloth.cli.main import app
from sloth.kube import ApiError, Client
from sloth.kube.pod_security_violations import ENFORCE, find_violating_workloads, get_pod_template, list_pod_violations
from sloth.model.common_command_options import Options
from sloth.model.secret import Secret
from sloth.node_setup.audit_log import AUDIT_FOLDER
from sloth.node_setup.hardening import api_server_files, component_flags
from sloth.operations.tenants.actions import create_tenant
from sloth.phases.pod_security_warnings import warn_refused_workloads
from tests.e2e.cluster import eventually
from tests.kube.addons.contract import installation
from tests.kube.addons.helm import helm
from tests.kube.addons.test_bundled import OURS, newest
from tests.kube.addons.test_upstream import VALUES
from tests.kube.addons.toy import AddonWorld, only_hello
from tests.kube.real import MINORS, RealKube
from tests.mirrored import find_newest
from tests.tools import missing
from tests.unit.distributions.kubeadm.clusters import cluster, kubernetes

pytestmark = pytest.mark.kube
WORKLOADS = ("Deployment", "DaemonSet", "StatefulSet", "Job", "CronJob", "Pod")
POD = {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
CONTAINER = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
# Changes of a pod that meets the standard: of its spec, its security context, its container, and that one's security context.
CASES = yaml.safe_load("""
- [{}, {}, {}, {}]
- [{hostNetwork: true}, {}, {}, {}]
- [{hostPID: true}, {}, {}, {}]
- [{hostIPC: true}, {}, {}, {}]
- [{volumes: [{name: a, hostPath: {path: /}}]}, {}, {}, {}]
- [{volumes: [{name: a, nfs: {server: a, path: /}}]}, {}, {}, {}]
- [{volumes: [{name: a, emptyDir: {}}, {name: b, secret: {secretName: b}}, {name: c, image: {reference: c}}]}, {}, {}, {}]
- [{initContainers: [{name: first, image: a}]}, {}, {}, {}]
- [{hostUsers: false}, {runAsUser: 0, runAsNonRoot: null}, {}, {}]
- [{hostUsers: false}, {}, {}, {procMount: Unmasked}]
- [{}, {runAsUser: 0}, {}, {}]
- [{}, {runAsNonRoot: null}, {}, {}]
- [{}, {runAsNonRoot: null}, {}, {runAsNonRoot: true}]
- [{}, {runAsNonRoot: false}, {}, {runAsNonRoot: true}]
- [{}, {seccompProfile: null}, {}, {}]
- [{}, {seccompProfile: null}, {}, {seccompProfile: {type: RuntimeDefault}}]
- [{}, {sysctls: [{name: net.ipv4.tcp_rmem, value: "1"}, {name: net.ipv4.tcp_keepalive_time, value: "1"}]}, {}, {}]
- [{}, {sysctls: [{name: net.core.somaxconn, value: "1"}]}, {}, {}]
- [{}, {seLinuxOptions: {type: spc_t}}, {}, {}]
- [{}, {seLinuxOptions: {type: container_t, level: s0}}, {}, {}]
- [{}, {appArmorProfile: {type: Unconfined}}, {}, {}]
- [{}, {}, {ports: [{containerPort: 80, hostPort: 80}]}, {}]
- [{}, {}, {livenessProbe: {httpGet: {host: a, port: 80}}}, {}]
- [{}, {}, {}, {seccompProfile: {type: Unconfined}}]
- [{}, {}, {}, {allowPrivilegeEscalation: null}]
- [{}, {}, {}, {allowPrivilegeEscalation: true, privileged: true}]
- [{}, {}, {}, {capabilities: {drop: [ALL], add: [NET_BIND_SERVICE]}}]
- [{}, {}, {}, {capabilities: {drop: [ALL], add: [CHOWN]}}]
- [{}, {}, {}, {capabilities: {drop: [NET_RAW]}}]
""")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    if not find_newest("kube-apiserver"):
        missing("the mirror has no kube-apiserver: sloth mirror create")
    small = {"audit-log-maxsize": "1", "audit-log-maxbackup": "2"}
    folder, made = tmp_path_factory.mktemp("cis"), cluster(spec=kubernetes(args={"apiServer": small}))
    made = replace(made, record=replace(made.record, hardening="cis"))
    for each in api_server_files(made):
        (folder / each.path.rpartition("/")[2]).write_text(each.content)
    flags = [f"--{name}={value}" for name, value in component_flags("apiServer", made).items()]
    here = [flag.replace("/etc/sloth/apiserver", str(folder)).replace(AUDIT_FOLDER, str(folder)) for flag in flags]
    started = RealKube(folder, flags=tuple(here))
    yield started
    started.stop()


@pytest.fixture
def client(server, monkeypatch):
    monkeypatch.setenv("PATH", f"{helm()}:{os.environ['PATH']}")
    with Client(server.connection) as made:
        yield made


def refusal(client, template, namespace):
    """What Pod Security says about a dry run; "" if it has no objection."""
    spec = {name: value for name, value in template["spec"].items() if name != "priorityClassName"}  # an addon may bring its own
    notes = template.get("metadata", {}).get("annotations") or {}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "judged", "annotations": notes}, "spec": spec}
    try:
        client.create(pod, namespace, dry_run=True)
    except ApiError as error:
        assert "violates PodSecurity" in error.detail
        return error.detail
    return ""


def make_pod(spec, context, container, own):
    first = {"name": "a", "image": "a", "securityContext": CONTAINER | own, **container}
    return {"spec": {"containers": [first], "securityContext": POD | context, **spec}}


def test_own_verdicts_are_those_of_the_api_server(client):
    made = [make_pod(*case) for case in CASES]
    assert [pod for pod in made if bool(list_pod_violations(pod, MINORS[0])) != bool(refusal(client, pod, "default"))] == []
    assert refusal(client, made[1], "default") and not refusal(client, made[1], "kube-system")


@pytest.mark.parametrize("sysctl", ["net.ipv4.tcp_slow_start_after_idle", "net.ipv4.tcp_notsent_lowat"])
@pytest.mark.parametrize("pinned", [None, "latest", "v1.9", "v1.36", "v1.37", "v1.99"])
def test_newer_sysctls_are_judged_by_the_version_of_the_standard(client, monkeypatch, sysctl, pinned):
    labels = {f"{ENFORCE}-version": pinned} if pinned else {}
    space = client.create({"metadata": {"generateName": "pinned-", "labels": labels}}, kind="namespaces")["metadata"]["name"]
    pod = make_pod({}, {"sysctls": [{"name": sysctl, "value": "1"}]}, {}, {})
    workload = loose_workload("Deployment", "web", space)
    workload["spec"]["template"] |= pod
    client.create(workload)
    try:
        is_named = f"Deployment {space}/web" in find_violating_workloads(client, ())
        assert is_named == bool(refusal(client, pod, space)) == (pinned in ("v1.9", "v1.36"))
        monkeypatch.setattr(client, "version", lambda: {"gitVersion": "v1.36.4+k3s1"})
        assert find_violating_workloads(client, ())[f"Deployment {space}/web"] == ["sysctls"]
    finally:
        client.delete("deployments", "web", space)


def test_workloads_are_named_once_unless_their_namespace_has_a_level(client):
    loose = {"metadata": {"labels": {"app": "a"}}, "spec": {"containers": [{"name": "a", "image": "a"}]}}
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": "a"}}, "template": loose}
    for name, labels in (("plain", {}), ("labelled", {ENFORCE: "baseline"})):
        client.create({"metadata": {"name": name, "labels": labels}}, kind="namespaces")
    for namespace in ("plain", "labelled", "kube-system"):
        web = client.create({"metadata": {"name": "web"}, "spec": spec}, namespace, kind="deployments")
        owner = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "uid": web["metadata"]["uid"]}
        client.create({"metadata": {"name": "web-1", "ownerReferences": [owner]}, "spec": spec}, namespace, kind="replicasets")
    job = {"spec": {"template": make_pod({"restartPolicy": "Never", "hostPID": True}, {}, {}, {})}}
    client.create({"metadata": {"name": "nightly"}, "spec": {"schedule": "@daily", "jobTemplate": job}}, "plain", kind="cronjobs")
    assert find_violating_workloads(client, ["kube-system"]) == {
        "Deployment plain/web": ["allowPrivilegeEscalation", "capabilities", "runAsNonRoot", "seccompProfile"],
        "CronJob plain/nightly": ["hostPID"],
    }


def test_what_counts_as_refused_under_baseline_is_refused(client):
    client.create({"metadata": {"name": "base", "labels": {ENFORCE: "baseline"}}}, kind="namespaces")
    for number, case in enumerate(CASES):
        template = {"metadata": {"labels": {"app": "a"}}, **make_pod(*case)}
        spec = {"replicas": 0, "selector": {"matchLabels": {"app": "a"}}, "template": template}
        client.create({"metadata": {"name": f"case-{number}"}, "spec": spec}, "base", kind="replicasets")
    named = [int(name.rpartition("-")[2]) for name in find_violating_workloads(client, ()) if " base/" in name]
    for number in range(len(CASES)):
        client.delete("replicasets", f"case-{number}", "base")
    assert named and all(refusal(client, make_pod(*CASES[number]), "base") for number in named)


@pytest.mark.parametrize(("hardening", "label"), [("cis", None), ("standard", "restricted")])
def test_a_drain_names_the_workloads_whose_pods_would_not_come_back(client, hardening, label):
    space = f"drain-{hardening}"
    client.create({"metadata": {"name": space, "labels": {ENFORCE: "privileged"}}}, kind="namespaces")
    for name, kind, node in (("db", "StatefulSet", space), ("far", "StatefulSet", "other"), ("agent", "DaemonSet", space)):
        owner = client.create(loose_workload(kind, name, space))
        meta = {
            "name": name,
            "ownerReferences": [{"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": owner["metadata"]["uid"]}],
        }
        client.create({"metadata": meta, "spec": {**get_pod_template(owner)["spec"], "nodeName": node}}, space, kind="pods")
    client.patch("namespaces", space, {"metadata": {"labels": {ENFORCE: label}}})
    made = cluster()
    made = replace(made, record=replace(made.record, hardening=hardening, kubeconfig=Secret("kind: Config")))
    phase = warn_refused_workloads(made.nodes[0], made, draining=[space])
    found = next(phase).work(client, None)
    client.patch("namespaces", space, {"metadata": {"labels": {ENFORCE: "privileged"}}})
    assert list(found) == [f"StatefulSet {space}/db"]
    assert phase.send(found).warning


def loose_workload(kind, name, namespace):
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "a", "image": "a"}]}}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}


@pytest.mark.parametrize("namespace", ["default", "fresh"])
def test_plan_and_up_show_the_servers_warning(server, client, tmp_path, monkeypatch, namespace):
    job = {"spec": {"template": make_pod({"restartPolicy": "Never", "hostPID": True}, {}, {}, {})}}
    meta, spec = {"name": "loose", "namespace": namespace}, {"schedule": "@daily", "jobTemplate": job}
    objects = [{"apiVersion": "batch/v1", "kind": "CronJob", "metadata": meta, "spec": spec}]
    only_hello(tmp_path, monkeypatch)
    world = AddonWorld(tmp_path, lambda _: None, control=1, workers=1).install(monkeypatch).served(server, monkeypatch)

    def sloth(*words):
        done = CliRunner().invoke(app, [*words, "--file", str(world.spec)], prog_name="sloth")
        assert done.exit_code == 0, done.output
        return done

    sloth("up", "--yes")
    (world.spec.parent / "loose.yaml").write_text(yaml.safe_dump_all(objects))
    world.addons(json.dumps([{"name": f"loose-{namespace}", "path": "loose.yaml", "namespace": namespace}]))
    planned = json.loads(sloth("plan", "--output", "json").stdout)["warnings"]
    shown = [sloth("plan").output, sloth("up", "--yes").output]
    client.delete("cronjobs", "loose", namespace)
    assert ["hostPID" in text for text in (str(planned), *shown)] == [True] * 3, shown


def test_a_new_tenant_is_as_strict_as_the_cluster_and_an_older_one_is_named(server, client, monkeypatch):
    monkeypatch.setattr("sloth.runtime.connect_kubernetes_client.connection", lambda options: server.connection)
    plain = get_pod_template(loose_workload("StatefulSet", "a", "lab"))
    assert create_tenant(Options(), "lab", None, {}, yes=True).warnings == ()
    assert refusal(client, plain, "lab")
    assert create_tenant(Options(), "lab", None, {"podSecurity": "baseline"}, yes=True).warnings == ()
    again = create_tenant(Options(), "lab", None, {}, yes=True)
    assert again.data["changes"] == [] and "less than a plain namespace" in again.warnings[0]


def test_audit_log_is_rotated_and_bounded(server, client):
    for _ in range(30):  # 6 MB
        client.create({"metadata": {"name": "large", "annotations": {"a": "a" * 200_000}}}, kind="clusterroles", dry_run=True)

    def bounded():
        logs = sorted(server.folder.glob("audit*.log*"))
        assert [each.suffix for each in logs] == [".gz", ".gz", ".log"]
        assert logs[-1].stat().st_size <= 2**20

    eventually(bounded)


@pytest.mark.parametrize("name", registry.names("addons"))
def test_pods_of_the_addon_are_admitted(name, client, tmp_path):
    values = {"image": "sloth.test/sloth:1"} if name == "sloth-ui" else VALUES.get(name, {})
    _, objects = newest(name, **values)
    if name not in OURS or all(each["kind"] not in WORKLOADS for each in objects):
        # The others take only custom kinds from upstream.
        objects = installation(name, MINORS[0], tmp_path, values)[0].objects(client)
    assert [each for each in objects if each["kind"] in WORKLOADS]
    for each in objects:
        if each["kind"] == "Namespace":
            client.apply(each)
    for each in objects:
        if each["kind"] in WORKLOADS:
            template = get_pod_template(each)
            claims = [claim["metadata"]["name"] for claim in each["spec"].get("volumeClaimTemplates", ())]
            volumes = [*(template["spec"].get("volumes") or ()), *({"name": claim, "emptyDir": {}} for claim in claims)]
            template = {**template, "spec": {**template["spec"], "volumes": volumes}}
            assert refusal(client, template, each["metadata"]["namespace"]) == "", each["metadata"]["name"]
