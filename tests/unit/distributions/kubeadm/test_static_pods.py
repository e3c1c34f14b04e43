"""Restarts of static pods, run by a real shell. The real kubelet judges them in `long/upgrade` and `long/rotation`."""

import json
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from .clusters import KUBEADM, cluster, kubernetes
from .run import run

OF = cluster(3, 1)
NODE = OF.nodes[0]
MANIFESTS = "/etc/kubernetes/manifests"
ETCD = (
    "metadata:\n  annotations:\nspec:\n    - --initial-cluster=control-1\n    - --snapshot-count=10000\n    image: etcd:3.6.16\n"
)


@dataclass
class Host:
    root: Path

    def write(self, path, content=""):
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content)
        return file

    def program(self, name, script=""):
        self.write(f"bin/{name}", f'#!/bin/sh\necho {name} "$@" >>calls\n{script}\n').chmod(0o755)

    def calls(self, start):
        return [line for line in (self.root / "calls").read_text().splitlines() if line.startswith(start)]

    def shell(self, script, **env):
        for folder in ("/etc/", "/var/"):
            script = script.replace(folder, f"{self.root}{folder}")
        env["PATH"] = f"{self.root}/bin:{os.environ['PATH']}"
        return subprocess.run(["sh", "-c", script], cwd=self.root, env=env, timeout=100, check=False).returncode


@pytest.fixture
def host(tmp_path):
    host = Host(tmp_path)
    host.write("calls")
    host.write("/etc/sloth/kubeadm/patches/etcd.json")
    host.write(f"{MANIFESTS}/etcd.yaml", ETCD)
    host.program("systemctl")
    return host


@pytest.mark.parametrize(
    ("containers", "log", "age", "stops", "signals", "replaced"),
    [
        ("exited ours", "0.log", 5, True, 1, False),
        ("ours", "2.log", 5, True, 1, False),
        ("ours", "9.log", 601, True, 1, False),
        ("ours", "3.log", 5, True, 0, True),
        ("ours", "10.log", 5, True, 0, True),
        ("ours", "no-log", 5, True, 0, True),
        ("ours", "0.log", 5, False, 1, True),
        ("exited", "0.log", 5, True, 0, True),
        ("ours theirs", "0.log", 5, True, 0, True),
        ("", "0.log", 5, True, 0, True),
    ],
)
def test_only_the_pods_one_container_is_stopped_and_only_if_it_comes_back_soon(
    host, containers, log, age, stops, signals, replaced
):
    host.write("tasks", "TASK PID STATUS\ntheirs 7 RUNNING\nours 8 RUNNING\nexited 9 STOPPED\n")
    host.write(f"/var/log/pods/kube-system_etcd-control-1_uid/etcd/{log}")
    host.program("ctr", f"case \"$3 $4\" in 'containers ls') printf '%s\\n' {containers} ;; 'tasks ls') cat tasks ;; esac")
    host.program("ps", f"echo '   {age}'")
    host.program("timeout", f"exit {0 if stops else 124}")
    assert host.shell(run(KUBEADM.renew(NODE, OF)).text("restart etcd")) == 0
    assert host.calls("ctr -n k8s.io tasks kill") == ["ctr -n k8s.io tasks kill -s SIGTERM ours"] * signals
    assert (host.shell(f"grep -q restarted {MANIFESTS}/etcd.yaml") == 0) == replaced
    assert not host.calls("systemctl"), "a kubelet whose certificate has expired would not start again"


@pytest.mark.parametrize(
    ("changed", "pgrep", "code", "restarts"),
    [
        ("kube-apiserver", 1, 0, 1),
        ("kube-apiserver kube-scheduler", 1, 7, 2),
        ("kube-apiserver", 0, 0, 0),
        ("kube-apiserver", 127, 0, 0),
        ("etcd my-kube-scheduler", 1, 7, 0),
    ],
)
def test_the_kubelet_restarts_once_for_each_replaced_pod_that_has_stopped(host, changed, pgrep, code, restarts):
    host.program("pgrep", f"exit {pgrep}")
    command = f"for pod in {changed}; do touch -d '1 minute' .{MANIFESTS}/$pod.yaml; done; sleep 0.5; exit {code}"
    host.program("kubeadm", f'[ "$1" = upgrade ] || exit; {command}')
    script = run(KUBEADM.upgrade(NODE, OF, first=False)).text("kubeadm upgrade node")
    assert bool(host.shell(script)) == bool(code)
    assert host.calls("systemctl") == ["systemctl restart kubelet"] * restarts


def test_no_manifest_changes_before_the_kubelet_has_survived_a_restart():
    titles = run(KUBEADM.upgrade(NODE, OF, first=False)).titles
    order = ["restart the kubelet", "wait until the kubelet works", "kubeadm upgrade node"]
    assert [title for title in titles if title in order] == order


@pytest.mark.parametrize("factor", ["1", "3"])
@pytest.mark.parametrize(
    ("installed", "renders", "left_out"),
    [
        (ETCD, True, True),
        (ETCD.replace("control-1\n", "control-1,control-2\n    - --initial-cluster-state=existing\n"), True, True),
        (ETCD.replace("spec:", '    sloth.dev/restarted: "1"\nspec:'), True, True),
        (ETCD.replace("3.6.16", "3.6.8"), True, False),
        (ETCD.replace("10000", "5"), True, False),
        (ETCD, False, False),
    ],
    ids=["same", "joined", "restarted", "image", "flag", "unknown"],
)
def test_kubeadm_leaves_out_etcd_only_if_it_would_change_nothing(host, installed, renders, left_out, factor):
    host.write(f"{MANIFESTS}/etcd.yaml", installed)
    host.write("etcd.yaml", ETCD)
    config = host.write("/etc/sloth/kubeadm/upgrade.json", '{"node": {}}')
    host.program("kubeadm", '[ "$1" != init ] || cp etcd.yaml "$KUBEADM_INIT_DRYRUN_DIR"' if renders else "")
    script = run(KUBEADM.upgrade(NODE, OF, first=False)).text("kubeadm upgrade node")
    assert host.shell(script, SLOTH_TIMEOUT_FACTOR=factor) == 0
    (call,) = host.calls("kubeadm upgrade")
    assert ("--etcd-upgrade=false" in call) == (left_out and factor == "1")
    assert (json.loads(config.read_text())["node"].get("etcdUpgrade") is False) == (left_out and factor != "1")


@pytest.mark.parametrize(
    ("mirrors", "passes"),
    [
        ("echo etcd=aa api=bb", True),
        ("echo etcd=aa api=old", False),
        ("echo etcd=", False),
        ("echo etcd=aa; false", False),
        (":", False),
    ],
)
def test_pods_that_the_new_kubelet_replaces_do_not_reach_the_health_gate(host, mirrors, passes):
    host.write("pods", '[{"kubernetes.io/config.hash":"aa"},{"kubernetes.io/config.hash":"bb"}]')
    host.program("curl", 'case "$*" in *:10250/pods) cat pods ;; *) echo ok ;; esac')
    host.program("kubectl", f'if [ "$2" = --raw ]; then echo certificate has expired >&2; false; else {mirrors}; fi')
    (wait,) = KUBEADM.settle_upgrade(NODE, OF)
    assert (host.shell(wait.until) == 0) == passes
    outdated = {"echo etcd=aa api=old": ["api"], "echo etcd=": ["etcd"]}.get(mirrors, [])
    assert [call.split()[5] for call in host.calls("kubectl annotate")] == outdated


@pytest.mark.parametrize(("asks", "curl", "passes"), [(True, 35, True), (True, 7, False), (True, 28, False), (False, 35, False)])
def test_a_serving_certificate_that_awaits_approval_does_not_stop_an_upgrade(host, asks, curl, passes):
    of = cluster(spec=kubernetes(kubelet={"serverTLSBootstrap": asks}))
    host.program("curl", f'case "$*" in *:10250/*) exit {curl} ;; *) echo ok ;; esac')
    host.program("kubectl")
    steps = next(KUBEADM.upgrade(NODE, of, first=True))
    (works,) = (step for step in steps if step.title == "wait until the kubelet works")
    (mirrors,) = KUBEADM.settle_upgrade(NODE, of)
    assert [host.shell(wait.until) == 0 for wait in (works, mirrors)] == [passes, passes]
