"""The last wait of `up`, in a real shell. Its watches meet a real API server in tests/kube/test_node_watch.py."""

import subprocess

import pytest

from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster
from tests.unit.distributions.kubeadm.run import run

CLUSTER = cluster(1, 2)
SERVER, _, WORKER = NODES = [node.name for node in CLUSTER.nodes]
PODS = [f"{name}-{SERVER}" for name in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")]
KUBECTL = '#!/bin/sh\necho "$1 $2" >>calls\n[ "$1" = get ] || exit 0\ncat events\nexec sleep "$OPEN"\n'


def try_once(folder, events, *, of=CLUSTER, stays_open=False):
    (folder / "events").write_text("".join(f"{event}\n" for event in events))
    (folder / "kubectl").write_text(KUBECTL)
    (folder / "kubectl").chmod(0o755)
    wait = run(KUBEADM.settle(of.nodes[0], of), {}).steps[-1]
    env = {"OPEN": "120" if stays_open else "0", "PATH": f"{folder}:/usr/bin:/bin"}
    return subprocess.run(["sh", "-c", wait.until], env=env, cwd=folder, capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.parametrize(
    ("differs", "later", "ready"),
    [
        ({}, [], True),
        ({"etcd-of-a-node-that-left": "False"}, [], True),
        ({WORKER: "Unknown"}, [], False),
        ({PODS[0]: ""}, [], False),
        ({WORKER: None, f"other-{WORKER}": "True"}, [], False),
        ({WORKER: None}, [f"ADDED {WORKER} False", f"MODIFIED {WORKER} True"], True),
        ({WORKER: "False"}, [f"MODIFIED {SERVER} True"], False),
        ({WORKER: "False"}, [f"MODIFIED {SERVER} False", f"MODIFIED {WORKER} True"], False),
        ({WORKER: "False"}, [f"DELETED {SERVER} True", f"MODIFIED {WORKER} True"], False),
    ],
)
def test_every_planned_node_and_control_plane_pod_must_be_ready(tmp_path, differs, later, ready):
    states = dict.fromkeys([*NODES, *PODS], "True") | differs
    listed = [f"ADDED {name} {state}" for name, state in states.items() if state is not None]
    assert (try_once(tmp_path, [*listed, *later]).returncode == 0) is ready


def test_a_watch_without_an_answer_fails_and_names_ten_nodes(tmp_path):
    done = try_once(tmp_path, [], of=cluster(1, 30))
    assert done.returncode == 1
    assert done.stderr.startswith(f"waiting for {SERVER}\n")
    assert len(done.stderr.splitlines()) == 10


@pytest.mark.parametrize("workers", [2, 200])
def test_one_kubectl_for_each_kind_and_none_is_left_running(tmp_path, workers):
    of = cluster(1, workers)
    names = [*(node.name for node in of.nodes), *PODS]
    events = [*(f"ADDED {name} False" for name in names), *(f"MODIFIED {name} True" for name in names)]
    assert try_once(tmp_path, events, of=of, stays_open=True).returncode == 0
    assert (tmp_path / "calls").read_text().splitlines() == ["get nodes", "get pods", "rollout status", "rollout status"]
