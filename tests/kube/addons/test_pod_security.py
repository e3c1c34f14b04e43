"""A real API server with the flags and files of `hardening: cis` judges sloth's own verdicts, and the pods of every addon."""

import os
from dataclasses import replace

import pytest
import yaml

from sloth import registry
from sloth.kube import ApiError, Client
from sloth.kube.pod_security import ENFORCE, pod_of, refused_workloads, violations
from sloth.node_setup.audit_log import AUDIT_FOLDER
from sloth.node_setup.hardening import api_server_files, component_flags
from tests.e2e.cluster import eventually
from tests.kube.addons.contract import installation
from tests.kube.addons.helm import helm
from tests.kube.addons.test_catalogue import newest
from tests.kube.addons.test_upstream import VALUES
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
    assert [pod for pod in made if bool(violations(pod)) != bool(refusal(client, pod, "default"))] == []
    assert refusal(client, made[1], "default") and not refusal(client, made[1], "kube-system")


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
    assert refused_workloads(client, ["kube-system"]) == {
        "Deployment plain/web": ["allowPrivilegeEscalation", "capabilities", "runAsNonRoot", "seccompProfile"],
        "CronJob plain/nightly": ["hostPID"],
    }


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
    chosen, objects = newest(name, **values)
    if chosen.addon.tested != "run" or all(each["kind"] not in WORKLOADS for each in objects):
        # The others take only custom kinds from upstream.
        objects = installation(name, MINORS[0], tmp_path, values)[0].objects(client)
    assert [each for each in objects if each["kind"] in WORKLOADS]
    for each in objects:
        if each["kind"] == "Namespace":
            client.apply(each)
    for each in objects:
        if each["kind"] in WORKLOADS:
            template = pod_of(each)
            claims = [claim["metadata"]["name"] for claim in each["spec"].get("volumeClaimTemplates", ())]
            volumes = [*(template["spec"].get("volumes") or ()), *({"name": claim, "emptyDir": {}} for claim in claims)]
            template = {**template, "spec": {**template["spec"], "volumes": volumes}}
            assert refusal(client, template, each["metadata"]["namespace"]) == "", each["metadata"]["name"]
