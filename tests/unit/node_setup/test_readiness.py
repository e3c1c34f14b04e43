"""The last wait of `up`, in a real shell. Its jsonpath meets a real API server in every test of tests/e2e."""

import subprocess

import pytest

from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster
from tests.unit.distributions.kubeadm.run import run

CLUSTER = cluster(1, 2)
SERVER, _, WORKER = NODES = [node.name for node in CLUSTER.nodes]
PODS = [f"{name}-{SERVER}" for name in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")]
KUBECTL = 'kubectl() { [ "$1" != get ] || echo "$LISTED"; }; '


@pytest.mark.parametrize(
    ("differs", "ready"),
    [
        ({}, True),
        ({"etcd-of-a-node-that-left": "False"}, True),
        ({WORKER: "Unknown"}, False),
        ({PODS[0]: ""}, False),
        ({WORKER: None, f"other-{WORKER}": "True"}, False),
    ],
)
def test_every_planned_node_and_control_plane_pod_must_be_ready(differs, ready):
    wait = run(KUBEADM.settle(CLUSTER.nodes[0], CLUSTER), {}).steps[-1]
    states = dict.fromkeys([*NODES, *PODS], "True") | differs
    listed = "\n".join(f"{name}={state}" for name, state in states.items() if state is not None)
    done = subprocess.run(["sh", "-c", KUBECTL + wait.until], env={"LISTED": listed, "PATH": "/usr/bin:/bin"}, check=False)
    assert (done.returncode == 0) is ready
