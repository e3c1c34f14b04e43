"""The pods that a failure's evidence names."""

import subprocess

import pytest

from sloth.node_setup.file_templates import HOSTING


def run(lines, status=200):
    script = f"curl() {{ echo {status}; }}\n{HOSTING.text('evidence.sh')}failing_pods"
    return subprocess.check_output(["sh", "-c", script], input="\n".join(lines), text=True).splitlines()


@pytest.mark.parametrize("cause", ["0/1 CrashLoopBackOff", "1/2 Running", "0/1 Init:ImagePullBackOff"])
@pytest.mark.parametrize(
    "noise",
    [
        "kube-system helm-install-a 0/1 CrashLoopBackOff",
        "kube-system a 0/1 Error",
        "kube-system a 0/1 Evicted",
        "kube-system a 0/1 Pending",
        "apps a 0/1 CrashLoopBackOff",
    ],
)
def test_no_crowd_hides_a_failing_pod_of_the_system(noise, cause):
    failing = f"kube-system   rke2-coredns   {cause}"
    assert run([*[noise] * 10, failing]) == [failing, *[noise] * 7, "and 3 more"]


def test_finished_and_ready_pods_are_left_out():
    assert run(["kube-system helm-install-a 0/1 Completed", "kube-system b 2/2 Running"]) == []


@pytest.mark.parametrize("status", [401, 403])
def test_a_refused_health_check_is_named(status):
    assert "apiServer.args" in run([], status)[0]
