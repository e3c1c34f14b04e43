"""What the rotation of the service account key touches, and what it leaves alone. `long/service-accounts` runs it for real."""

import os
import subprocess

import pytest

from sloth.model.node_step_types import Ask, Do, Put, Result, Wait
from sloth.model.secret import Secret
from sloth.testing.plugin_contract_checks import check_steps

from .clusters import KUBEADM, cluster

COVERS = ("sloth/certificates/token_renewal.py",)

CLUSTER = cluster()
NODE = CLUSTER.nodes[0]
OLD, NEW = (f"-----BEGIN PUBLIC KEY-----\n{word}\n-----END PUBLIC KEY-----\n" for word in ("old", "new"))


def play(script, *outputs):
    """Answer the script's questions with these outputs. Returns its steps and its result."""
    steps, left, answer = [], list(outputs), None
    try:
        while True:
            batch = script.send(answer)
            listed = batch if isinstance(batch, list) else [batch]
            steps += listed
            results = [Result(out=left.pop(0) if isinstance(step, Ask) else "") for step in listed]
            answer = results if isinstance(batch, list) else results[0]
    except StopIteration as end:
        assert check_steps(steps) == []
        return steps, end.value


def test_keys_are_read_back_as_they_were_written():
    steps, _ = play(KUBEADM.apply_token_keys(NODE, frozenset({OLD, NEW}), Secret("k", known=False)))
    public, private = (step for step in steps if isinstance(step, Put))
    assert isinstance(private.content, Secret) and private.mode == 0o600
    assert (steps[0].title, steps[-1].title) == ("record that a restart is due", "record the restart")
    _, keys = play(KUBEADM.read_token_keys(), public.content.strip(), NEW.strip(), "")
    assert (keys.trusted, keys.signer) == ({OLD, NEW}, NEW)


def test_immutable_secret_is_named_and_left():
    steps, notes = play(KUBEADM.renew_token_secrets(), "shop ci <none>\nshop frozen true")
    assert [step.title for step in steps if isinstance(step, Do)] == ["remove the token of shop/ci"]
    assert "shop/ci has a new token" in notes[0] and "shop/frozen is immutable" in notes[1]


@pytest.mark.parametrize("waits", [True, False])
def test_only_pods_with_a_token_that_a_rolling_daemonset_replaces_are_deleted(waits):
    pods = "a network 1 3607\na no-token 1 <none>\na by-hand 2 3607\na bare <none> 3607\na of-a-job 3 3607"
    steps, _ = play(KUBEADM.restart_network_pods(NODE, waits=waits), "1 RollingUpdate\n2 OnDelete", pods)
    assert [step.title for step in steps if isinstance(step, Do)] == ["restart a/network"]
    assert isinstance(steps[-1], Wait) is waits


def test_pod_that_keeps_its_old_token_is_named(tmp_path):
    (tmp_path / "since").touch()
    os.utime(tmp_path / "since", (200, 200))
    for name, written in (("stuck", 100), ("renewed", 300)):
        volume = tmp_path / f"pods/uid-{name}/volumes/kubernetes.io~projected/kube-api-access-x"
        volume.mkdir(parents=True)
        (volume / "data").touch()
        os.utime(volume / "data", (written, written))
        (volume / "token").symlink_to("data")
        (tmp_path / f"logs/shop_{name}_uid-{name}").mkdir(parents=True)
    script = play(KUBEADM.renew_pod_tokens(NODE, CLUSTER))[0][-1].run
    places = {"/var/lib/kubelet/pods": "pods", "/var/log/pods": "logs", "/run/sloth/tokens.renewed": "since", "seq 120": "seq 0"}
    for on_node, here in places.items():
        script = script.replace(on_node, here)
    assert subprocess.check_output(["sh", "-c", script], cwd=tmp_path, text=True) == "shop/stuck\n"
