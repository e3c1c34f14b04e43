"""Health, certificates and Secrets at rest on a real cluster: what is broken is named, and rotation breaks nothing."""

import base64
import http.client
import re
import ssl
from contextlib import closing
from urllib.parse import urlsplit

import pytest
import yaml

from tests.e2e.cluster import eventually
from tests.e2e.pages import DOCS

ETCD = (
    "--endpoints=https://127.0.0.1:2379 --cacert /etc/kubernetes/pki/etcd/ca.crt"
    " --cert /etc/kubernetes/pki/etcd/healthcheck-client.crt --key /etc/kubernetes/pki/etcd/healthcheck-client.key"
)


def stored(bed, name):
    """A Secret as etcd has it."""
    key = f"/registry/secrets/default/{name}"
    return base64.b64decode(bed.inside("control-1", f"etcdctl get {key} --print-value-only {ETCD} | base64 -w0"))


def problems(bed, *verb, code):
    found = bed.json(*verb, code=code)["data"]["findings"]
    return {(row["area"], row["subject"], row["summary"]) for row in found if row["severity"] == "critical"}


def test_a_cluster_that_is_well_is_healthy_and_as_the_spec_asks(bed):
    eventually(lambda: bed.sloth("health"))
    answer = bed.json("status")
    assert (answer["ok"], answer["data"]["severity"], answer["errors"]) == (True, "healthy", [])
    assert answer["data"]["etcd"] == {"leader": "control-1", "members": 1}
    areas = {row["area"] for row in bed.json("health")["data"]["findings"]}
    assert areas == {"machines", "nodes", "etcd", "pods", "addons", "mesh", "certificates", "disk", "clock", "versions"}
    assert bed.json("status", "--drift")["data"]["drift"] == []


SECURITY = (DOCS / "security.md").read_text()


def test_nothing_listens_but_what_the_table_of_open_ports_has(bed):
    """Beyond loopback. Docker's own resolver in each container is on 127.0.0.11."""
    rows = [
        [cell.strip() for cell in line.split("|")[1:-1]]
        for line in re.findall(r"^\| (?:every|some) node.*|^\| control.*", SECURITY, re.M)
    ]
    allowed = {}
    for where, service, address in rows:
        if address != "127.0.0.1":
            ports = {22} if "sshd" in service else set(map(int, re.findall(r"\b\d{2,5}\b", service)))
            allowed.setdefault(where, set()).update(ports)
    for node, role in (("control-1", "control plane"), ("work-1", "every node")):
        # `ss` also lists the unconnected UDP socket of a client that waits for an answer. A server's is still there later.
        first, later = (bed.inside(node, f"sleep {seconds}; ss -H -lntu").splitlines() for seconds in (0, 6))
        listening = {line.split()[4] for line in first} & {line.split()[4] for line in later}
        outside = {int(each.rpartition(":")[2]) for each in listening if not each.startswith(("127.", "[::1]"))}
        assert outside - {30000, *range(30000, 32768)} <= allowed["every node"] | allowed["some nodes"] | allowed.get(role, set())
        assert {22, 51820, 10250} <= outside


def test_without_credentials_the_api_answers_what_the_docs_say_and_no_more(bed):
    told = re.search(r"Without credentials, the API server answers only (.*?)\.", SECURITY, re.S)[1]
    open_paths = [*re.findall(r"`(/[a-z]+)`", told), "/api/v1/namespaces/kube-public/configmaps/cluster-info"]
    assert len(open_paths) == 4 and "`cluster-info`" in told
    kubeconfig = yaml.safe_load(bed.sloth("kubeconfig").stdout)
    place = urlsplit(kubeconfig["clusters"][0]["cluster"]["server"]).netloc

    def status(path):
        with closing(http.client.HTTPSConnection(place, context=ssl._create_unverified_context(), timeout=20)) as wire:
            wire.request("GET", path)
            return wire.getresponse().status

    assert {path: status(path) for path in open_paths} == dict.fromkeys(open_paths, 200)
    closed = [
        "/",
        "/version",
        "/metrics",
        "/api",
        "/apis",
        "/openapi/v3",
        "/api/v1/nodes",
        "/api/v1/namespaces/kube-public/configmaps",
    ]
    assert {path for path in closed if status(path) not in (401, 403)} == set()


@pytest.mark.parametrize("unit", ["kubelet", "containerd"])
def test_a_service_that_stopped_is_named_at_once(bed, unit):
    bed.inside("work-1", f"systemctl stop {unit}")
    try:
        assert ("nodes", "work-1", f"its service {unit} is inactive") in problems(bed, "health", code=15)
        failure = bed.json("status", code=15)
        assert failure["ok"] is False
        assert {error["code"] for error in failure["errors"]} <= {"health/critical", "health/unknown"}
    finally:
        bed.inside("work-1", f"systemctl start {unit}")
    eventually(lambda: bed.sloth("health"), timeout=120, every=2)


def test_changes_by_hand_are_drift_with_their_layer(bed):
    bed.kubectl("label", "node", "work-1", "sloth.dev/pool=hand", "--overwrite")
    bed.inside(
        "work-1",
        "touch -r /etc/containerd/config.toml /tmp/then && echo '# by hand' >>/etc/containerd/config.toml"
        " && touch -r /tmp/then /etc/containerd/config.toml",
    )
    drift = {(row["layer"], row["node"], row["what"]) for row in bed.json("status", "--drift", code=4)["data"]["drift"]}
    assert {("host", "work-1", "write /etc/containerd/config.toml"), ("kubernetes", "", "label work-1")} <= drift
    assert {layer for layer, _, _ in drift} == {"host", "kubernetes"}
    assert bed.up()["changed"] == ["work-1"]
    assert bed.json("status", "--drift")["data"]["drift"] == []


def test_secrets_are_encrypted_at_rest(bed):
    bed.kubectl("create", "secret", "generic", "one", "--from-literal=word=open-sesame")
    before = stored(bed, "one")
    assert before.startswith(b"k8s:enc:secretbox:v1:key1:")
    assert b"open-sesame" not in before
    assert bed.inside("control-1", "stat -c %a /etc/sloth/apiserver/encryption.json") == "600"


def test_every_certificate_is_listed(bed):
    listed = bed.json("certs", "check")["data"]["certificates"]
    assert {"apiserver", "etcd server", "admin.conf", "kubelet client", "cluster CA"} <= {row["name"] for row in listed}
    assert {row["node"] for row in listed if row["name"] == "kubelet client"} == {"control-1", "work-1"}
    assert all(row["days"] > 300 for row in listed)


def test_a_half_joined_node_and_a_stopped_service_are_found_and_recovered(bed):
    assert bed.json("recover", "--dry-run")["data"]["found"] == []
    bed.inside("work-1", "rm /etc/sloth/kubeadm/member")  # as a join leaves it that was cut off just before its end
    bed.inside("control-1", "systemctl stop containerd")
    found = bed.json("recover", "--dry-run", code=3)["data"]["found"]
    assert [(row["node"], row["kind"], row["cure"]) for row in found] == [
        ("control-1", "service-stopped", "services"),
        ("work-1", "half-joined", "up"),
    ]
    done = bed.json("recover", "--yes")
    assert (done["ok"], done["data"]["left"]) == (True, [])
    assert bed.inside("work-1", "cat /etc/sloth/kubeadm/member") == "joined"
    eventually(lambda: bed.sloth("health"), timeout=90, every=2)
