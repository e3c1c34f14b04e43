"""A real cluster gets another service account key. The tests build on each other, in order."""

import base64
import json

import pytest

from tests.e2e.cluster import docker, eventually
from tests.e2e.long.test_cis_profiles import start

pytestmark = pytest.mark.timeout(1500)
ROTATE = ("certs", "rotate", "--service-account-key", "--yes")
NODES = ("control-1", "work-1")
SECRET = {
    "apiVersion": "v1",
    "kind": "Secret",
    "type": "kubernetes.io/service-account-token",
    "metadata": {"name": "ci", "annotations": {"kubernetes.io/service-account.name": "default"}},
}


@pytest.fixture(scope="module", autouse=True)
def running(bed, probe_image):
    bed.write(control=1, workers=1, extra="  artifacts: {source: build}\n")
    bed.up()
    start(bed, probe_image, {"default/bare": "work-1"})
    bed.kubectl("create", "-f", "-", stdin=json.dumps(SECRET))
    bed.kubectl("wait", "secret/ci", "--for=jsonpath={.data.token}")


def collect_tokens(bed, nodes=NODES):
    """Return a requested token, that of the Secret, and those of all pods."""
    files = "/var/lib/kubelet/pods/*/volumes/kubernetes.io~projected/*/token"
    return [
        bed.kubectl("create", "token", "default", "--duration=24h"),
        base64.b64decode(bed.kubectl("get", "secret", "ci", "-o", "jsonpath={.data.token}")).decode(),
        *(token for node in nodes for token in bed.inside(node, f"awk 1 {files}").split()),
    ]


def assert_status(bed, tokens, status):
    ask = "curl -sk -o /dev/null -w '%{http_code}' https://127.0.0.1:6443/api -H"
    script = "".join(f"{ask} 'Authorization: Bearer {token}'; echo; " for token in tokens)
    assert bed.inside("control-1", script).split() == [status] * len(tokens)


def assert_cluster_works(bed, service, nodes=NODES):
    """A new Service has a name only if CoreDNS reads the API, and endpoints only if the controller manager does."""
    eventually(lambda: assert_status(bed, collect_tokens(bed, nodes), "200"), timeout=120, every=3)
    bed.kubectl("create", "service", "clusterip", service, "--tcp=80")
    lookup = ("exec", "bare", "--", "/probe", "lookup", f"{service}.default.svc.cluster.local")
    eventually(lambda: bed.kubectl(*lookup), timeout=120, every=3)
    eventually(lambda: bed.kubectl("get", "endpoints", service), timeout=120, every=3)
    eventually(lambda: bed.sloth("health"), timeout=180, every=5)
    assert bed.up()["changed"] == []


def test_old_tokens_are_refused_and_pods_keep_running_also_after_a_kill(bed):
    old = collect_tokens(bed)
    assert_status(bed, old, "200")
    assert bed.killed_at("restart kube-apiserver", *ROTATE).returncode == -9
    bed.sloth("unlock", code=None)
    eventually(lambda: assert_status(bed, old, "200"), timeout=120, every=3)
    done = bed.sloth(*ROTATE)
    print(done.stderr, done.stdout)
    assert "default/ci has a new token" in done.stderr and "still have an old token" not in done.stderr
    assert_status(bed, old, "401")
    assert_cluster_works(bed, "first")
    assert bed.kubectl("get", "pod", "bare", "-o", "jsonpath={.status.containerStatuses[0].restartCount}") == "0"


def test_worker_that_was_frozen_gets_new_tokens_from_up(bed):
    old = collect_tokens(bed)
    docker("pause", bed.container("work-1"))
    try:
        assert "new tokens for its pods" in bed.sloth(*ROTATE, code=13).stderr
        assert_status(bed, old, "401")
    finally:
        docker("unpause", bed.container("work-1"))
    assert "work-1" in bed.up()["changed"]
    assert_cluster_works(bed, "second")
