"""A kubelet is restarted only if it would keep serving its old certificate."""

import subprocess

import pytest

from tests.runner.suites import ROOT

SCRIPT = ROOT / "distributions/kubeadm/files/install-kubelet-cert.sh"
# Which clients get a reloaded certificate: kubernetes/kubernetes, pkg/kubelet/server/server.go of v1.35.4 and v1.36.3.
NODE = """
certificate='BEGIN
new'
openssl() { case "$*" in $RELOADED_FOR) cat kubelet.crt ;; *) echo old ;; esac; }
systemctl() { if [ "$1" = restart ]; then echo restart; else $RUNNING; fi; }
sleep() { echo wait; }
"""


@pytest.mark.parametrize(
    ("reloaded_for", "running", "actions"),
    [
        pytest.param("*", "true", set(), id="1.36"),
        pytest.param("*-servername*", "true", {"restart"}, id="1.35"),
        pytest.param("nobody", "true", {"wait", "restart"}, id="feature gate off"),
        pytest.param("nobody", "false", set(), id="stopped"),
    ],
)
def test_install_waits_and_restarts_only_if_needed(tmp_path, reloaded_for, running, actions):
    script = NODE + SCRIPT.read_text().replace("/var/lib/kubelet/pki", str(tmp_path))
    env = {"PATH": "/usr/bin:/bin", "RELOADED_FOR": reloaded_for, "RUNNING": running}
    assert set(subprocess.check_output(["sh", "-c", script], env=env, text=True).split()) == actions
    assert (tmp_path / "kubelet-signed.crt").read_text() == "BEGIN\nnew\n"
