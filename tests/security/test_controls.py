"""The table of controls beside kube-bench's verdicts on what real nodes answered."""

import pytest

from sloth import registry
from sloth.security.evaluate_cis_controls import evaluate_nodes
from sloth.security.findings_of_new_clusters import is_default_finding
from sloth.security.node_probe import parse_probe_output
from tests.security import recorded, spoil

COVERS = (
    "sloth/security/cis_controls.py",
    "sloth/security/evaluate_cis_controls.py",
    "sloth/security/findings_of_new_clusters.py",
    "sloth/model/cis_scan_distribution_layout.py",
)


def judge(name, hardening=""):
    layout = registry.distribution(name.partition("-")[0]).cis_layout()
    return evaluate_nodes({"a": (parse_probe_output(recorded.load(name)[0]), True)}, layout, hardening)


@pytest.mark.parametrize("name", ["kubeadm", "kubeadm-spoiled", "kubeadm-hidden", "kubeadm-restored"])
def test_automated_checks_agree_with_kube_bench(name):
    ours = {each.number: each.status.upper() for each in judge(name).controls if each.automated}
    unseen = dict.fromkeys(spoil.HIDDEN, "FAIL") if name == "kubeadm-hidden" else {}
    assert ours == recorded.load(name)[1] | unseen


def test_k3s_differs_from_the_older_profile_only_for_known_reasons():
    reasons = {
        "1.1.9 1.1.10": "it fails where /var/lib/cni/networks has no file",
        "1.1.20 4.1.7": "its edition wants mode 600 for certificates",
        "1.2.1 4.2.1": "it reads only the API server's --anonymous-auth",
    }
    ours = {each.number: each.status.upper() for each in judge("k3s").controls}
    differing = {number for number, status in recorded.load("k3s")[1].items() if status not in ("INFO", ours[number])}
    assert differing == set(" ".join(reasons).split())


def test_rke2_differs_from_the_older_profile_only_for_known_reasons():
    reasons = {
        "1.2.1": "it reads only --anonymous-auth",
        "2.1 2.2 2.5": "it cannot read the stand-in's configuration of etcd, which is JSON",
        "4.1.1 4.1.2": "it passes for a unit that does not exist",
        "4.1.7": "its edition wants mode 600 for certificates",
        "4.2.4": "it misses that the stand-in's kubelet listens on 10255",
    }
    answer, verdicts = recorded.load("rke2")
    renumbered = {f"1.2.{number}": f"1.2.{number - 1}" for number in range(13, 32)}  # edition 1.8 had one more
    theirs = {renumbered.get(number, number): status for number, status in verdicts.items() if status != "INFO"}
    ours = {each.number: each.status.upper() for each in judge("rke2").controls}
    assert {number for number, status in theirs.items() if status != ours[number]} == set(" ".join(reasons).split())
    assert ":10255" in answer


def test_mend_names_a_level_of_hardening_only_until_it_is_in_force():
    before, after = ({each.check: each.mend for each in judge("kubeadm", level).findings} for level in ("", "cis"))
    assert "hardening: cis" in before["cis/1.2.30"]
    assert "--service-account-extend-token-expiration` false" in after["cis/1.2.30"]


def test_silent_node_leaves_its_controls_not_checked():
    answers = {"a": (parse_probe_output(recorded.load("kubeadm")[0]), True), "b": (None, False)}
    controls = {each.number: each for each in evaluate_nodes(answers, registry.distribution("kubeadm").cis_layout()).controls}
    assert (controls["4.2.1"].status, controls["4.2.1"].nodes) == ("not-checked", {"a": "pass", "b": "not-checked"})
    assert controls["2.1"].nodes == {"a": "pass"}


def test_nobody_is_told_to_bring_a_kubelet_certificate_since_that_ends_verification():
    [mend] = [each.mend for each in judge("kubeadm", "standard").findings if each.check == "cis/4.2.9"]
    assert "hardening: cis" in mend


def test_only_what_a_new_node_fails_is_a_default():
    new = judge("kubeadm", "standard").findings
    assert [finding for finding in new if not is_default_finding(finding)] == []
    checks = {finding.check for finding in new}
    spoiled = [finding for finding in judge("kubeadm-spoiled", "standard").findings if finding.check not in checks]
    assert spoiled and not any(map(is_default_finding, spoiled))
    assert [finding.check for finding in judge("kubeadm", "cis").findings if is_default_finding(finding)] == ["cis/1.2.11"]
