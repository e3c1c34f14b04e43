"""kube-system is compared with what the spec wants."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from sloth.health.rule_input_types import PODS, SYSTEM, Managed
from sloth.health.run_rules_and_report import assess_health
from sloth.health.system_workloads import read_system_objects
from sloth.model.kube_proxy_settings import KubeProxySpec
from sloth.model.node import Machine, Node
from sloth.model.spec import ClusterSpec, KubernetesSpec, NetworkSpec
from tests.unit.health.views import healthy_view, object_line, pod_line, system_answer, told_by_all

COVERS = ("sloth/model/kube_proxy_settings.py",)

REFUSED = [{"type": "ReplicaFailure", "status": "True", "message": "exceeded quota"}]
STALLED = [{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]
DNS = {"k8s-app": "kube-dns"}
EVERYWHERE = [
    ({}, []),
    ({"coredns": object_line("Deployment", "coredns", 0, 0)}, ["critical dns-down"]),
    ({"coredns": object_line("Deployment", "coredns", 2, 0)}, ["critical pods-not-ready"]),
    ({"coredns": object_line("Deployment", "coredns", 2, 1)}, ["warning pods-not-ready"]),
    ({"coredns": object_line("Deployment", "coredns", 2, 0, conditions=REFUSED)}, ["critical pods-refused"]),
    ({"coredns": object_line("Deployment", "coredns", conditions=STALLED)}, ["critical rollout-failed"]),
    ({"coredns": ""}, ["critical system-workload-missing"]),
    ({"kube-dns": ""}, ["critical system-workload-missing"]),
    ({"coredns": object_line("DaemonSet", "own", labels=DNS)}, []),
    ({"coredns": object_line("Deployment", "coredns", 0, 0), "own": object_line("Deployment", "own", labels=DNS)}, []),
    ({"idle": object_line("Deployment", "idle", 0, 0), "windows": object_line("DaemonSet", "windows", 0, 0)}, []),
    ({"csi": object_line("StatefulSet", "csi", 1, 0)}, ["critical pods-not-ready"]),
]


def judge(view):
    return [f"{finding.severity.word} {finding.code}" for finding in assess_health(view).problems]


def with_system(changed, **spec):
    return replace(told_by_all(healthy_view(), SYSTEM, system_answer(**changed)), spec=ClusterSpec(name="demo", **spec))


@pytest.mark.parametrize(("changed", "expected"), EVERYWHERE)
def test_own_and_managed_clusters_are_judged_alike(changed, expected):
    own = with_system(changed)
    nothing = dict.fromkeys(("service", "provider", "at_cloud", "members", "pools", "strange_pools", "minor", "asked_minor"), ())
    facts = Managed(**nothing, support_term="", is_support_ending=False, system_objects=read_system_objects(own))
    assert judge(own) == judge(replace(own, leases=(), facts={}, kubectl=False, managed=facts)) == expected


@pytest.mark.parametrize(
    ("changed", "spec", "is_missing"),
    [
        ({"kube-proxy": ""}, {}, True),
        ({"kube-proxy": object_line("DaemonSet", "kube-proxy", 0, 0)}, {}, True),
        ({"kube-proxy": ""}, {"network": NetworkSpec(kube_proxy=KubeProxySpec(enabled=False))}, False),
        ({"kube-proxy": ""}, {"kubernetes": KubernetesSpec(distribution="k3s")}, False),
        ({"coredns": ""}, {"kubernetes": KubernetesSpec(distribution="k3s")}, True),
        ({"coredns": ""}, {"kubernetes": KubernetesSpec(distribution="k3s", options={"disable": ["traefik,coredns"]})}, False),
        ({"coredns": ""}, {"kubernetes": KubernetesSpec(distribution="rke2", options={"disable": ["rke2-coredns"]})}, False),
    ],
)
def test_only_what_the_spec_wants_can_be_missing(changed, spec, is_missing):
    assert judge(with_system(changed, **spec)) == ["critical system-workload-missing"] * is_missing


@pytest.mark.parametrize("answer", [None, "", system_answer().removesuffix("end"), system_answer().replace("{", "[")])
def test_list_that_is_missing_or_cut_is_unknown(answer):
    assert judge(told_by_all(healthy_view(), SYSTEM, answer)) == ["unknown api-not-read"]


def test_workload_and_its_pods_give_one_finding():
    view = with_system({"coredns": object_line("Deployment", "coredns", 1, 0)})
    crashing = pod_line("coredns-1-a", "ReplicaSet", "coredns-1", "cp-1", ready="False", reason="CrashLoopBackOff")
    [finding] = assess_health(told_by_all(view, PODS, crashing)).problems
    assert "CrashLoopBackOff" in finding.summary


@pytest.mark.parametrize(("gone", "severity"), [("kube-scheduler-cp-2", "warning"), ("kube-controller-manager", "critical")])
def test_static_pod_without_its_manifest_is_missed(gone, severity):
    lines = [line for line in healthy_view().fact("cp-1").get(PODS).splitlines() if not line.startswith(gone)]
    assert judge(told_by_all(healthy_view(), PODS, "\n".join(lines))) == [f"{severity} control-plane-down"]


@pytest.mark.parametrize(("existing", "state", "severity"), [(True, "unknown", "unknown"), (False, "running", "healthy")])
def test_only_a_provider_can_say_that_a_silent_machine_runs(existing, state, severity):
    view = healthy_view()
    nodes = [Node(lease=x, machine=Machine(name=x.name, id="", address="192.0.2.1", existing=existing)) for x in view.leases]
    view = replace(view, nodes=nodes, facts={name: facts for name, facts in view.facts.items() if name != "work-1"})
    found = {finding.subject: finding.severity.word for finding in assess_health(view).findings if finding.area == "machines"}
    assert (view.machine("work-1"), found["work-1"], view.machine("cp-1")) == (state, severity, "running")


@pytest.mark.parametrize(("running", "subjects"), [(10, ["Deployment coredns"]), (900, [])])
def test_pod_between_two_crashes_is_a_risk_and_leaves_the_severity(running, subjects):
    view = healthy_view()
    since, started, ended = (datetime.fromtimestamp(view.now - running - age, UTC).isoformat() for age in (0, 50, 20))
    runs = f"0,true,{since},,, 4,true,{since},Error,{started},{ended} "
    line = f"coredns-5d-x\tReplicaSet\tcoredns-5d\tcp-1\tRunning\tTrue\t \t{runs}"
    report = assess_health(told_by_all(view, PODS, line))
    assert report.healthy
    assert [risk.subject for risk in report.risks if risk.code == "pods-restarting"] == subjects


@pytest.mark.parametrize(("status", "age", "is_reported"), [("False", 600, True), ("False", 30, False), ("True", 600, False)])
def test_api_service_that_stays_unavailable_is_reported(status, age, is_reported):
    since = datetime.fromtimestamp(healthy_view().now - age, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    condition = {"type": "Available", "status": status, "reason": "FailedDiscoveryCheck", "lastTransitionTime": since}
    view = with_system({"metrics": object_line("APIService", "v1beta1.metrics.k8s.io", conditions=[condition])})
    assert judge(view) == (["warning api-service-unavailable"] if is_reported else [])
