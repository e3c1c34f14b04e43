"""A real upgrade, 1.36 to 1.37, of three control planes and a worker, under load all the time; killed twice and resumed.

It starts with etcd 3.6.8, as downloaded clusters of earlier releases have it.
The tests of this module build on each other, in order.
"""

import json
import re
import threading
import time
from contextlib import suppress

import pytest

from sloth.errors import SlothError
from sloth.kube import Client
from sloth.model.kubernetes_version_rules import parse_version
from tests.e2e.cluster import eventually
from tests.e2e.test_ha import load_image

pytestmark = pytest.mark.timeout(1800)

OLD, NEW = "v1.36.3", "v1.37.2"
OLD_ETCD = "3.6.8"
CONTROL = ["control-1", "control-2", "control-3"]
NODES = [*CONTROL, "work-1"]
CTR, PIN = "ctr -n k8s.io images", "io.cri-containerd.pinned"
OLD_PROXY, NEW_PROXY, OWN_PROXY = (f"registry.k8s.io/kube-proxy:{tag}" for tag in (OLD, NEW, "own"))
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 10
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      topologySpreadConstraints:
        - maxSkew: 2
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: web}}
      containers:
        - name: web
          image: "sloth.test/probe:1"
          imagePullPolicy: Never
          ports: [{containerPort: 8080}]
          readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 1}
          lifecycle: {preStop: {sleep: {seconds: 4}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 2, selector: {matchLabels: {app: web}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
"""
# A DaemonSet on the worker, by the Service's address, so that the client neither goes with a drain nor waits for a name.
LOAD = """
apiVersion: apps/v1
kind: DaemonSet
metadata: {{name: load}}
spec:
  selector: {{matchLabels: {{app: load}}}}
  template:
    metadata: {{labels: {{app: load}}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - {{name: load, image: "sloth.test/probe:1", imagePullPolicy: Never, command: [/probe, load, "http://{address}/"]}}
"""


def spec(bed, version):
    bed.write(control=3, workers=1, extra=f'  kubernetes: {{version: "{version}"}}\n  upgrade: {{pause: 1s}}\n')


def running(bed):
    items = json.loads(bed.kubectl("get", "nodes", "-o", "json"))["items"]
    return {item["metadata"]["name"]: item["status"]["nodeInfo"]["kubeletVersion"] for item in items}


def counts(bed):
    """Reads, writes and failures of all clients so far, and what failed."""
    total, lines = [0, 0, 0], []
    for pod in bed.kubectl("get", "pods", "-l", "app=load", "-o", "name").split():
        text = bed.kubectl("logs", pod).splitlines()
        said = [line for line in text if line.startswith("reads")]
        assert said, f"{pod} has counted nothing yet"
        total = [was + int(now) for was, now in zip(total, re.findall(r"\d+", said[-1]), strict=True)]
        lines += [line for line in text if not line.startswith("reads")]
    return total, lines


def etcdctl(bed, node, words):
    """Ask the member on that node alone."""
    pki = "/etc/kubernetes/pki/etcd"
    return bed.inside(node, f"etcdctl --cacert {pki}/ca.crt --cert {pki}/peer.crt --key {pki}/peer.key {words}")


def etcd_versions(bed):
    return [json.loads(etcdctl(bed, node, "endpoint status -w json"))[0]["Status"]["version"] for node in CONTROL]


class Writer(threading.Thread):
    """Creates ConfigMaps until it is stopped, and remembers those that the API confirmed."""

    def __init__(self, kubeconfig):
        super().__init__(daemon=True)
        self.kubeconfig = kubeconfig
        self.confirmed = {}
        self.tried = 0
        self.stopped = threading.Event()

    def run(self):
        with Client.from_kubeconfig(self.kubeconfig) as client:
            while not self.stopped.wait(0.2):
                self.tried += 1
                metadata = {"name": f"write-{self.tried}", "namespace": "default"}
                with suppress(SlothError):
                    created = client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})
                    self.confirmed[metadata["name"]] = created["metadata"]["uid"]

    def stop(self):
        self.stopped.set()
        self.join()


@pytest.fixture(scope="module", autouse=True)
def writer(loaded):
    thread = Writer(loaded.folder / "kubeconfig")
    thread.start()
    yield thread
    thread.stop()


@pytest.fixture(scope="module")
def loaded(bed, probe_image):
    spec(bed, OLD[1:])
    components = {OLD: {"etcd": f"{OLD_ETCD}-0", "etcd-source": f"v{OLD_ETCD}"}}
    (bed.folder / "sloth.lock").write_text(json.dumps({"schema": 1, "artifacts": [], "components": components}))
    assert bed.up()["kubernetes"] == OLD
    for node in NODES:
        load_image(bed, node, probe_image)
    # Pinned as on a host: the images in a local node's own image are not. The second is as after `sloth images load`.
    bed.inside("work-1", f"{CTR} tag {OLD_PROXY} {OWN_PROXY} && {CTR} label {OLD_PROXY} {PIN}=pinned")
    bed.inside("work-1", f"{CTR} label {OWN_PROXY} {PIN}=pinned sloth.dev/loaded=0")
    bed.kubectl("apply", "-f", "-", stdin=WEB)
    bed.kubectl("rollout", "status", "deployment/web", "--timeout=180s")
    address = bed.kubectl("get", "service", "web", "-o", "jsonpath={.spec.clusterIP}")
    bed.kubectl("apply", "-f", "-", stdin=LOAD.format(address=address))
    bed.kubectl("rollout", "status", "daemonset/load", "--timeout=180s")
    eventually(lambda: counts(bed))
    return bed


def list_pinned_proxies(bed):
    return {ref for ref in bed.inside("work-1", f"{CTR} ls -q 'labels.\"{PIN}\"==pinned'").split() if "/kube-proxy:" in ref}


def test_up_refuses_a_raised_version_and_plan_shows_the_way(loaded):
    spec(loaded, NEW[1:])
    [error] = loaded.json("up", "--yes", code=10)["errors"]
    assert (error["code"], error["hint"]) == ("upgrade/spec-version", "sloth upgrade plan")
    plan = loaded.json("upgrade", "plan", "--exit-code", code=3)["data"]
    assert (plan["from"], plan["to"]) == (OLD, NEW)
    assert plan["etcd"]["members"] == dict.fromkeys(CONTROL, OLD_ETCD)
    stop, final = map(parse_version, plan["etcd"]["route"])
    assert (3, 6, 11) <= stop < (3, 7) <= final
    assert plan["order"] == [CONTROL, ["work-1"]]
    assert [each for each in plan["findings"] if each["level"] != "warns"] == []
    assert {row["name"]: row["kubelet"] for row in plan["nodes"]} == dict.fromkeys(NODES, OLD)
    assert set(running(loaded).values()) == {OLD}


def test_all_members_have_the_later_patch_before_the_first_gets_the_next_minor(loaded):
    stop, final = loaded.json("upgrade", "plan")["data"]["etcd"]["route"]
    done = loaded.killed_at(f"restart etcd with {final}", "upgrade", "apply", "--yes")
    assert done.returncode == -9, done.stderr[-2000:]
    loaded.sloth("unlock", code=None)
    eventually(lambda: loaded.json("upgrade", "plan"), timeout=180)
    assert etcd_versions(loaded)[1:] == [stop, stop]


def test_it_is_killed_in_the_middle_and_nothing_claims_to_be_done(loaded):
    """During the second control plane's own work."""
    done = loaded.killed_at("kubeadm upgrade node", "upgrade", "apply", "--yes")
    assert done.returncode == -9, done.stderr[-2000:]
    versions = running(loaded)
    assert versions["control-1"] == NEW and versions["control-3"] == OLD
    plan = loaded.json("upgrade", "plan", code=None)["data"]
    assert plan["under_way"] == NEW and plan["from"] == OLD
    assert list_pinned_proxies(loaded) == {OLD_PROXY, NEW_PROXY, OWN_PROXY}


def test_the_next_command_finishes_it_and_no_request_failed(loaded):
    start = time.monotonic()
    loaded.sloth("unlock", code=None)
    processes = "pgrep -x kubelet && pgrep -x kube-apiserver"
    before = loaded.inside("control-1", processes)
    done = loaded.json("upgrade", "apply", "--resume", "--yes")["data"]
    assert set(running(loaded).values()) == {NEW}
    assert done["to"] == NEW and loaded.inside("control-1", processes) == before, "what was finished was left alone"
    (reads, writes, failed), lines = counts(loaded)
    print(f"\nupgrade resumed in {time.monotonic() - start:.0f} s; {reads} reads and {writes} writes, {failed} failed")
    assert failed == 0, "\n".join(lines[:20])
    assert reads > 1000 and writes > 1000


def test_every_confirmed_write_is_on_every_member(loaded, writer):
    assert writer.is_alive()
    writer.stop()
    print(f"\n{len(writer.confirmed)} of {writer.tried} writes were confirmed; etcd: {etcd_versions(loaded)}")
    assert len(writer.confirmed) > 100
    items = json.loads(loaded.kubectl("get", "configmaps", "-o", "json"))["items"]
    assert writer.confirmed.items() <= {item["metadata"]["name"]: item["metadata"]["uid"] for item in items}.items()
    for node in CONTROL:
        keys = etcdctl(loaded, node, "get /registry/configmaps/default/ --prefix --keys-only").split()
        assert set(writer.confirmed) <= {key.rpartition("/")[2] for key in keys}
    assert {parse_version(version)[:2] for version in etcd_versions(loaded)} == {(3, 7)}


def test_afterwards_all_is_new_and_nothing_is_left_to_do(loaded):
    images = loaded.kubectl("get", "pods", "-n", "kube-system", "-o", "jsonpath={.items[*].spec.containers[*].image}").split()
    assert not [image for image in images if OLD in image]
    assert loaded.kubectl("exec", "deployment/web", "--", "/probe", "echo", "hello") == "hello"
    nodes = json.loads(loaded.kubectl("get", "nodes", "-o", "json"))["items"]
    assert not any(node["spec"].get("unschedulable") for node in nodes)
    assert loaded.inside("control-1", "ls /var/lib/sloth/snapshots/*-before-upgrade.db").count(".db") == 1
    assert list_pinned_proxies(loaded) == {NEW_PROXY, OWN_PROXY}
    again = loaded.up()
    assert (again["kubernetes"], again["changed"]) == (NEW, [])
    [error] = loaded.json("upgrade", "apply", "--to", OLD, "--yes", code=2)["errors"]
    assert error["code"] == "upgrade/downgrade"
