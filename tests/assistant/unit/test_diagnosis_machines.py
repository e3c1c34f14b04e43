"""Below Kubernetes one fault is one cause, whatever else it silences."""

import json
from dataclasses import replace

import pytest

from sloth.assistant.diagnosis.diagnose_machines_over_ssh import add_lock_holder_evidence, find_machine_causes
from sloth.health.rule_input_types import STATUS
from sloth.operations.recover.diagnosis import DiagnosisInput
from tests.unit.health.views import NOW, certificate, healthy_view, status, told, told_by_all


def find(view):
    causes = find_machine_causes(DiagnosisInput(view=view, members=frozenset(view.names), stopped=view.stopped))
    return [(each.code, each.subject, each.fix and each.fix.changes[0].verb) for each in causes]


def silence(view, node):
    for other in set(view.facts) - {node}:
        view = told(view, other, values={f"mesh.silent.{node}": "1"})
    return view


def with_members(view, *statuses):
    return told_by_all(view, STATUS, json.dumps(statuses))


def test_causes_name_the_run_that_has_the_lock():
    view = told(healthy_view(), "work-1", values={"kube.state": "none"})
    causes = find_machine_causes(DiagnosisInput(view=view, members=frozenset(), stopped=view.stopped))
    assert add_lock_holder_evidence(causes, "") == causes
    assert add_lock_holder_evidence(causes, "jo (`sloth up`)")[0].evidence[-1].text.endswith("locked by jo (`sloth up`)")


def test_healthy_machines_have_no_cause():
    assert find(healthy_view()) == []


@pytest.mark.parametrize(
    ("node", "values", "cause"),
    [
        ("work-1", {"unit.kubelet": "inactive"}, ("service-stopped", "Node work-1", "recover")),
        ("work-1", {"crashes.kubelet": "bad config"}, ("service-crashing", "Node work-1", None)),
        ("work-1", {"crashes.kubelet": "", "unit.kubelet": "activating"}, ("service-crashing", "Node work-1", None)),
        ("work-1", {"clock": str(NOW + 90)}, ("clock-skew", "Node work-1", None)),
        ("work-1", {"disk./": "100000 900", "disk_free": "900"}, ("disk-full", "Node work-1", None)),
        ("work-1", {"inodes./": "100000 9"}, ("inodes-full", "Node work-1", None)),
        ("work-1", {"mesh.silent.cp-2": "1"}, ("mesh-pair-silent", "mesh cp-2 and work-1", None)),
        ("cp-1", {"cert./pki/apiserver.crt": certificate(3)}, ("certificate-expiring", "Node cp-1", "certs-rotate")),
        (
            "cp-1",
            {"cert./pki/apiserver.crt": certificate(-3), "kube.api": "down"},
            ("certificate-expired", "Node cp-1", "recover"),
        ),
        ("cp-2", {"kube.api": None}, ("api-down", "Node cp-2", None)),
        ("cp-2", {"kube.api": "down"}, ("api-down", "Node cp-2", None)),
    ],
)
def test_a_fault_of_one_node(node, values, cause):
    assert find(told(healthy_view(), node, values=values)) == [cause]


def test_a_machine_that_is_off_explains_its_mesh_pairs_and_its_member():
    view = silence(with_members(healthy_view(), status(1), status(2)), "cp-3")
    facts = {name: each for name, each in view.facts.items() if name != "cp-3"}
    view = replace(view, running=view.running - {"cp-3"}, stopped=frozenset({"cp-3"}), facts=facts)
    assert find(view) == [("machine-stopped", "Node cp-3", "recover")]


def test_a_node_that_no_peer_reaches_is_one_cause():
    assert find(silence(healthy_view(), "work-1")) == [("mesh-pair-silent", "Node work-1", None)]
    view = told(silence(healthy_view(), "work-1"), "work-1", values={"mesh.applied": "differs"})
    assert find(view) == [("mesh-down", "Node work-1", "up")]


def test_a_lost_member_explains_its_api_server():
    view = told(with_members(healthy_view(), status(1), status(2)), "cp-3", values={"kube.api": "down", "kube.etcd": "down"})
    assert find(view) == [("etcd-member-lost", "Node cp-3", None)]


def test_an_alarm_that_all_members_report_is_one_cause():
    alarm = {"errors": ["memberID:1 alarm:NOSPACE "]}
    assert find(with_members(healthy_view(), *(status(n, **alarm) for n in (1, 2, 3)))) == [("etcd-alarm", "etcd", None)]
