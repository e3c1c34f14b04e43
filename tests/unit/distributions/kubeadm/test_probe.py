"""How the probe lists nodes, in a real shell. It meets the real curl and API server in every second `up` of tests/e2e."""

import base64
import json
import subprocess

import pytest

from .clusters import KUBEADM

# The column Status: kubernetes, pkg/printers/internalversion/printers.go, printNode.
STATES = {"a": "Ready", "b": "Ready,SchedulingDisabled", "c": "NotReady", "d": "Unknown", "e": "NotReady,SchedulingDisabled"}
FACT = "kube.nodes=a:Ready b:Ready c:NotReady d:NotReady e:NotReady"
PROGRAMS = """
systemctl() { :; }
curl() { echo "curl $*" >>calls; case $* in *readyz) echo ok ;; *) cat /dev/fd/3 - >sent; cat table; return $CURL ;; esac; }
kubectl() { echo "kubectl $*" >>calls; cat rows; }
"""


@pytest.mark.parametrize(
    ("curl", "facts", "kubectls"), [(0, [FACT], 0), (58, [FACT], 1), (28, [], 0)], ids=["answer", "unusable key", "timeout"]
)
def test_kubectl_starts_only_where_curl_cannot_ask(tmp_path, curl, facts, kubectls):
    rows = [{"cells": [name, state, "<none>"], "object": None} for name, state in STATES.items()]
    (tmp_path / "table").write_text(json.dumps({"kind": "Table", "rows": rows}, separators=(",", ":")))
    (tmp_path / "rows").write_text("".join(f"{name}   {state}   <none>\n" for name, state in STATES.items()))
    (tmp_path / "manifests").mkdir()
    (tmp_path / "manifests/kube-apiserver.yaml").write_text("kind: Pod\n")
    pair = {"certificate": b"PUBLIC ", "key": b"PRIVATE"}
    lines = [f"    client-{kind}-data: {base64.b64encode(pem).decode()}\n" for kind, pem in pair.items()]
    (tmp_path / "admin.conf").write_text("".join(lines))

    script = f"CURL={curl}{PROGRAMS}{KUBEADM.probe().replace('/etc/kubernetes', '.')}"
    said = subprocess.check_output(["sh", "-c", script], cwd=tmp_path, text=True)

    calls = (tmp_path / "calls").read_text()
    assert [line for line in said.splitlines() if line.startswith("kube.nodes")] == facts
    assert sum(line.startswith("kubectl") for line in calls.splitlines()) == kubectls
    assert (tmp_path / "sent").read_text() == "PUBLIC PRIVATE"
    assert "PRIVATE" not in calls + said
