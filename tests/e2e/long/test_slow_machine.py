"""Slow machines get through, without any setting; and a start that was cut off is continued, not repeated."""

import subprocess

import pytest

from tests.e2e.cluster import SLOTH, Bed, docker, eventually

HOUR = 3600
pytestmark = pytest.mark.timeout(2 * HOUR)


def test_control_plane_with_a_tenth_of_a_core_gets_through(bed):
    bed.write(control=1, workers=1)
    bed.env.pop("SLOTH_TIMEOUT_FACTOR", None)
    log = bed.folder / "up.log"

    def throttle():
        assert bed.container("control-1") or up.poll() is not None
        docker("update", "--cpus", "0.1", bed.container("control-1"))

    with (
        log.open("w") as out,
        subprocess.Popen([SLOTH, "up", "--yes"], cwd=bed.folder, env=bed.env, stdout=out, stderr=out) as up,
    ):
        try:
            eventually(throttle, timeout=HOUR, every=0.2)
            assert up.wait(HOUR) == 0, log.read_text()
        finally:
            up.kill()
    assert docker("inspect", "--format", "{{.HostConfig.NanoCpus}}", bed.container("control-1")) == "100000000"
    assert bed.kubectl("get", "nodes", "-o", "name", timeout=600).split() == ["node/control-1", "node/work-1"]
    assert "renew-deadline=60s" in bed.inside("control-1", "cat /etc/kubernetes/manifests/kube-scheduler.yaml")
    docker("update", "--cpus", "1", bed.container("control-1"))  # so that `down` is quick


def test_interrupted_init_and_joins_are_continued(tmp_path, bed):
    bed = Bed(tmp_path, f"{bed.name}b")
    try:
        bed.write(control=1, workers=0)
        before = _interrupt(bed, ["control-1"])
        bed.up()
        assert _keys(bed, ["control-1"]) == before
        bed.write(control=3, workers=0)
        before = _interrupt(bed, ["control-2"])
        assert bed.up()["nodes"] == ["control-1", "control-2", "control-3"]
        assert _keys(bed, ["control-2"]) == before
        assert bed.kubectl("get", "nodes", "-l", "node-role.kubernetes.io/control-plane", "-o", "name").count("node/") == 3
    finally:
        bed.destroy()


def _interrupt(bed, nodes):
    """Kill sloth and kubeadm as soon as kubeadm has started these nodes' kubelets. Returns their keys."""

    def started():
        if up.poll() is not None:
            raise RuntimeError("`sloth up` ended before it could be interrupted")
        for node in nodes:
            assert docker("ps", "-q", "--filter", f"id={bed.container(node) or 'none'}")
            assert bed.inside(node, "ls /etc/kubernetes/manifests/etcd.yaml /var/lib/kubelet/config.yaml | wc -l") == "2"

    with subprocess.Popen([SLOTH, "up", "--yes"], cwd=bed.folder, env=bed.env) as up:
        try:
            eventually(started, timeout=HOUR, every=0.2)
        finally:
            up.kill()
    for node in nodes:
        assert bed.inside(node, "pkill -KILL -x kubeadm && echo killed; true") == "killed"
    return _keys(bed, nodes)


def _keys(bed, nodes):
    """A reset would make them again."""
    return [bed.inside(node, "sha256sum /etc/kubernetes/pki/apiserver.key") for node in nodes]
