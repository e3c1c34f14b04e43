"""What people read when kubeadm gives up: real texts of kubeadm v1.36, through the real shell and the real engine."""

from __future__ import annotations

import re
import stat
from dataclasses import replace

import pytest

from sloth.contracts.distribution import JoinInfo
from sloth.engine.operation_log import NullOperationLog
from sloth.engine.script_runner import run_script
from sloth.errors import StepError
from sloth.model.node_step_types import Result
from sloth.model.secret import Secret
from tests.unit.engine.shells import execute

from .clusters import KUBEADM, cluster

# cmd/kubeadm/app/util/errors/errors.go, handleError
STACK = "To see the stack trace of this error execute with --v=5 or higher\n"
# etcd's client/v3/retry_interceptor.go, one for each try of MemberPromote (kubeadm: util/etcd/etcd.go has a TODO on them)
WARNING = (
    '{"level":"warn","ts":"2026-12-24T07:00:01.204361Z","logger":"etcd-client","caller":"v3@v3.6.8/retry_interceptor.go:65",'
    '"msg":"retrying of unary invoker failed","target":"etcd-endpoints://0xc000b2c1e0/10.90.0.1:2379","method":'
    '"/etcdserverpb.Cluster/MemberPromote","attempt":0,"error":"rpc error: code = FailedPrecondition desc = etcdserver: '
    'can only promote a learner member which is in sync with leader"}\n'
)
# cmd/phases/workflow/runner.go, then cmd/phases/join/controlplanejoin.go, then etcd's api/v3rpc/rpctypes/error.go
LEARNER = (
    "error: error execution phase etcd-join: error creating local etcd static pod manifest file: "
    "etcdserver: can only promote a learner member which is in sync with leader\n"
)
# preflight/checks.go, handleError
PREFLIGHT = """[preflight] Some fatal errors occurred:
\t[ERROR Port-10250]: Port 10250 is in use
\t[ERROR Mem]: the system RAM (900 MB) is less than the minimum 1700 MB
[preflight] If you know what you are doing, you can make a check non-fatal with `--ignore-preflight-errors=...`
error: error execution phase preflight: preflight checks failed
"""
# cmd/phases/join/kubelet.go; util/apiclient/wait.go
KUBELET = (
    "error: error execution phase kubelet-wait-bootstrap: failed while waiting for the kubelet to start: The HTTP call equal to "
    "'curl -sSL http://127.0.0.1:10248/healthz' returned error: Get \"http://127.0.0.1:10248/healthz\": "
    "dial tcp 127.0.0.1:10248: connect: connection refused\n\n"
)
NODE_THERE = (
    'error: error execution phase kubelet-start: a Node with name "control-2" and status "Ready" already exists in the cluster. '
    "You must delete the existing Node or change the name of this new joining Node\n"
)


class Here:
    """A node on which all goes well but kubeadm, which a shell of this machine runs, with programs of the test's own."""

    def __init__(self, path, timeout, starved):
        self.path, self.timeout, self.starved = path, timeout, starved

    def run(self, steps):
        titles = [step.title for step in steps]
        if "kubeadm join" not in titles:
            return [Result() for _ in steps]
        before = titles.index("kubeadm join")
        step = steps[before]
        run = step.run[step.run.index("mkdir -p") :]  # without what waits for the node's API server
        local = replace(step, run=self._local(run), diagnose=self._local(step.diagnose), timeout=self.timeout or step.timeout)
        (result,) = execute([local])
        return [*(Result() for _ in range(before)), replace(result, starved=self.starved)]

    def _local(self, text):
        for there, here in (("/usr/local/lib/sloth/", ""), ("/run/sloth", self.path), ("/etc/kubernetes", self.path)):
            text = text.replace(there, str(here))
        return f"PATH={self.path}:$PATH; {text}"


def failing(tmp_path, said, *, hangs=False, starved=""):
    (tmp_path / "said").write_text(said)
    programs = {
        "kubeadm": f"cat {tmp_path}/said >&2; {'sleep 300' if hangs else 'exit 1'}",
        "kube-why": "seq -f 'E1224 line %g of the kubelet' 60",
    }
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(stat.S_IRWXU)
    of = cluster(3, 2)
    info = JoinInfo(token=Secret("abcdef.0123456789abcdef"), ca_hash="sha256:cafe", certificate_key=Secret("c" * 64))
    script = KUBEADM.join(of.nodes[1], of, info)
    with pytest.raises(StepError) as caught:
        run_script(
            script,
            Here(tmp_path, 4.0 if hangs else 0.0, starved),
            node="control-2",
            phase="",
            emit=lambda event: None,
            journal=NullOperationLog(),
        )
    assert caught.value.code == ("step/timed-out" if hangs else "step/failed")
    return caught.value


def test_a_member_that_was_still_a_learner(tmp_path):
    error = failing(tmp_path, WARNING * 60 + LEARNER + STACK)
    assert error.summary == "control-2: the new etcd member is still a learner"
    assert error.detail == LEARNER.strip()
    assert error.hint == "sloth up"


def test_checks_that_found_something_are_all_in_the_first_line(tmp_path):
    error = failing(tmp_path, PREFLIGHT + STACK)
    assert error.summary == (
        "control-2: kubeadm (preflight): Port 10250 is in use; the system RAM (900 MB) is less than the minimum 1700 MB"
    )


def test_a_kubelet_that_does_not_start_has_more_to_say(tmp_path):
    error = failing(tmp_path, KUBELET + STACK)
    assert error.summary == "control-2: the kubelet does not start"
    assert "connection refused" in error.detail and "line 60" not in error.detail
    assert error.hint == "sloth ssh control-2 -- journalctl -u kubelet -n 50"


def test_what_has_no_words_of_its_own_is_told_in_those_of_kubeadm(tmp_path):
    error = failing(tmp_path, WARNING + NODE_THERE + STACK)
    assert error.summary.startswith('control-2: kubeadm (kubelet-start): a Node with name "control-2" and status "Ready" already')
    assert "line 60" in error.detail, "what the node says of itself"
    assert not re.search(r'[{$]|"level"', error.detail)


def test_timeout_names_what_kubeadm_waited_for(tmp_path):
    waiting = "[kubelet-check] Waiting for a healthy kubelet at http://127.0.0.1:10248/healthz. This can take up to 168h0m0s\n"
    error = failing(tmp_path, waiting, hangs=True)
    assert error.summary == "control-2: “kubeadm join” timed out after 4 s: the kubelet does not start"
    assert "line 60" in error.detail
    assert error.hint == "sloth ssh control-2 -- journalctl -u kubelet -n 50"


def test_timeout_on_a_starved_machine_says_too_slow(tmp_path):
    said = "[etcd] Announced new etcd member joining to the existing etcd cluster\n" + WARNING
    error = failing(tmp_path, said, hangs=True, starved="its load is 90.00 on 2 processors")
    assert error.summary == (
        "control-2: the machine is too slow: “kubeadm join” timed out after 4 s: the new etcd member is still a learner"
    )
    assert "its load is 90.00 on 2 processors" in error.detail
    assert error.hint == "sloth up --timeout-factor 3"


def test_request_that_timed_out_says_too_slow(tmp_path):
    said = (
        "error: error execution phase upload-config/kubeadm: could not bootstrap the admin user in file admin.conf: "
        "unable to create ClusterRoleBinding: client rate limiter Wait returned an error: context deadline exceeded\n"
    )
    error = failing(tmp_path, said + STACK)
    assert error.summary == "control-2: the machine is too slow: the API server did not respond in time"
    assert error.hint == "sloth up --timeout-factor 3"


def test_another_step_fails_in_its_own_words(tmp_path):
    error = failing(tmp_path, "something else\n")
    assert error.summary == "control-2: “kubeadm join” failed with status 1"
