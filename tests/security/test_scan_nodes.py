"""`sloth scan` on real nodes, with kube-bench as the judge where it is at hand."""

import os
import secrets

import pytest

from sloth import registry
from sloth.security.node_probe import build_probe_script
from tests.e2e.cluster import Bed, eventually
from tests.security import kube_bench, recorded, spoil

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(1800)]
NODE = "control-1"


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    bed = Bed(tmp_path_factory.mktemp("scan"), f"scan-{secrets.token_hex(3)}")
    bed.write(workers=0)
    try:
        bed.up()
        bed.inside(NODE, spoil.SAVE)
        yield bed
    finally:
        bed.destroy()


def scan(bed):
    report = bed.json("scan", code=None)["data"]
    assert [each for each in report["not_checked"] if each["failed"]] == []
    return report


def automated(report):
    return {each["number"]: each["status"].upper() for each in report["controls"] if each["automated"]}


def failing(report):
    return {number for number, status in automated(report).items() if status == "FAIL"}


def ask(bed):
    layout = registry.distribution("kubeadm").cis_layout()
    return bed.inside(NODE, build_probe_script(layout, "kubelet", control_plane=True))


def compare(bed, name, report):
    """The numbers on which the two differ. Without kube-bench, its recorded verdicts stand in."""
    try:
        kube_bench.folder()
    except pytest.skip.Exception:
        theirs = recorded.load(name)[1]
    else:
        theirs = {number: each.status for number, each in kube_bench.run(bed.container(NODE)).items() if each.automated}
        if os.environ.get("SLOTH_TEST_RECORD"):
            recorded.save(name, ask(bed), theirs)
    return {number for number, _ in automated(report).items() ^ theirs.items()}


def await_failing(bed, numbers):
    """The report, once the components have started again."""
    reports = []

    def check():
        reports.append(bed.json("scan", code=None)["data"])
        assert reports[-1], "no answer"
        assert failing(reports[-1]) == numbers
        assert [each for each in reports[-1]["not_checked"] if each["failed"]] == []

    eventually(check, timeout=300, every=5)
    return reports[-1]


def test_agrees_with_kube_bench_before_while_and_after_the_node_is_spoiled(bed):
    report = scan(bed)
    before = failing(report)
    assert compare(bed, "kubeadm", report) == set()
    assert "control-1 10250/tcp" in {each["subject"] for each in report["findings"]}
    assert before.isdisjoint({*spoil.PLAIN, *spoil.HIDDEN})

    bed.inside(NODE, "; ".join(["set -e", *spoil.PLAIN.values(), "systemctl restart kubelet"]))
    report = await_failing(bed, before | set(spoil.PLAIN))
    assert compare(bed, "kubeadm-spoiled", report) == set()
    bed.sloth("scan", code=4)

    bed.inside(NODE, "; ".join(["set -e", *spoil.HIDDEN.values(), "systemctl restart kubelet"]))
    report = await_failing(bed, before | set(spoil.PLAIN) | set(spoil.HIDDEN))
    assert compare(bed, "kubeadm-hidden", report) == set(spoil.HIDDEN)
    assert "hunter2" not in ask(bed)
    eventually(lambda: assert_kubelet_answers_strangers(bed))

    bed.inside(NODE, spoil.RESTORE)
    assert compare(bed, "kubeadm-restored", await_failing(bed, before)) == set()


def assert_kubelet_answers_strangers(bed):
    assert bed.inside(NODE, "curl -sk -o /dev/null -w '%{http_code}' https://127.0.0.1:10250/pods || true") == "200"


def test_exception_in_the_spec_counts_at_once(bed):
    bed.write(workers=0, extra="  scan: {exceptions: [{check: cis/1.2.30, reason: Old clients., until: 2999-01-01}]}\n")
    assert [each["check"] for each in bed.json("scan")["data"]["accepted"]] == ["cis/1.2.30"]


def test_nodes_are_checked_while_the_api_server_is_missing(bed):
    bed.inside(NODE, f"rm {spoil.M}/kube-apiserver.yaml")

    def check():
        report = bed.json("scan", "--fail-on", "never", code=5)["data"]
        assert automated(report)["1.1.1"] == "FAIL"
        assert automated(report)["1.2.6"] == "NOT-CHECKED"
        assert {"api", "cis"} <= {each["area"] for each in report["not_checked"] if each["failed"]}

    eventually(check, timeout=180, every=5)
