"""What `recover` makes of a look: cause and cure; what was not seen is not taken for lost, nothing dear is done on the side."""

import json
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sloth.health.rule_input_types import ETCD_LOG, MEMBERS, STATUS, UNREACHABLE_REASON
from sloth.health.run_rules_and_report import assess_health
from sloth.model.node_inspection_facts import Facts
from sloth.operations.recover.diagnosis import REPAIR_ORDER, DiagnosisInput, diagnose
from tests.unit.health.test_rules import with_etcd
from tests.unit.health.views import certificate, healthy_view, member, status, told, told_by_all

COVERS = (
    "sloth/operations/recover/diagnosis.py",
    "sloth/health/containerd_database_damage.py",
    "sloth/model/unregistered_nodes.py",
)

ALL = [member(n, f"cp-{n}") for n in (1, 2, 3)]


def case(view=None, **more):
    view = view or healthy_view()
    return DiagnosisInput(view=view, members=frozenset(view.names), **more)


def found(of):
    return [(each.kind, each.node, each.cure) for each in diagnose(of)]


def silent(view, *names):
    return replace(view, facts={**view.facts, **{name: Facts(values={UNREACHABLE_REASON: "no answer"}) for name in names}})


def gone(view, *names):
    facts = {name: fact for name, fact in view.facts.items() if name not in names}
    return replace(view, running=view.running - set(names), facts=facts)


def test_a_cluster_that_is_well_has_no_ailment():
    assert diagnose(case()) == []


def test_services_that_stopped_are_started():
    view = told(healthy_view(), "work-1", values={"unit.kubelet": "inactive", "unit.containerd": "failed"})
    (problem,) = diagnose(case(view))
    assert (problem.kind, problem.cure) == ("service-stopped", "services")
    assert problem.cause == "not running: containerd, kubelet"
    assert problem.command == "sloth ssh work-1 -- systemctl start containerd kubelet"


@pytest.mark.parametrize("state", ["broken", "none"])
def test_a_half_joined_node_is_finished(state):
    assert found(case(told(healthy_view(), "work-1", values={"kube.state": state}))) == [("half-joined", "work-1", "up")]


def test_a_stopped_machine_is_started_and_a_missing_one_recreated():
    view = gone(healthy_view(), "work-1", "cp-3")
    statuses = with_etcd(ALL, [status(1), status(2)])
    view = replace(view, facts={name: statuses.facts[name] for name in view.facts})
    assert found(case(view, stopped=frozenset({"work-1"}))) == [
        ("machine-lost", "cp-3", "up"),
        ("machine-stopped", "work-1", "up"),
    ]


def test_a_lost_majority_is_for_a_person_to_decide():
    view = with_etcd(ALL, [status(1, leader=0)])
    view = gone(view, "cp-2", "cp-3")
    problems = diagnose(case(view))
    assert problems[0].kind == "quorum-lost"
    assert problems[0].command == "sloth backup restore --survivor cp-1"
    assert "1 of 3 members respond, 2 are needed" in problems[0].cause
    assert {each.cure for each in problems} == {"by-hand"}


def test_a_majority_that_only_stands_still_is_started_first():
    view = gone(with_etcd(ALL, [status(1, leader=0)]), "cp-2", "cp-3")
    assert ("quorum-lost", "", "by-hand") not in found(case(view, stopped=frozenset({"cp-2"})))


def test_nobody_answers():
    view = silent(healthy_view(), "cp-1", "cp-2", "cp-3")
    assert found(case(view))[0] == ("quorum-lost", "", "by-hand")
    assert all(cure == "by-hand" for _, _, cure in found(case(view)))


def test_a_node_that_does_not_answer_is_only_recreated_by_name():
    assert found(case(silent(healthy_view(), "work-1"))) == [("node-silent", "work-1", "replace")]


def test_expired_leaves_are_renewed_and_expired_authorities_are_not():
    leaf = told(healthy_view(), "cp-1", values={"cert./pki/apiserver.crt": certificate(-1)})
    assert found(case(leaf)) == [("certificate-expired", "cp-1", "certificates")]
    both = told(leaf, "cp-1", values={"cert./pki/ca.crt": certificate(-1)})
    assert found(case(both)) == [("authority-expired", "cp-1", "by-hand")]


def test_a_kubelet_that_cannot_log_in_any_more_is_replaced_only_if_its_certificate_cannot_be_renewed():
    view = told(healthy_view(), "work-1", values={"cert./pki/kubelet.pem": certificate(-1)})
    assert found(case(view)) == [("certificate-expired", "work-1", "certificates")]
    assert found(case(view, renews_kubelets=False)) == [("certificate-expired", "work-1", "replace")]


@pytest.mark.parametrize("text", ["missing", ""])
@pytest.mark.parametrize("unit", ["activating", "active"])
def test_lost_kubelet_certificate_is_replaced_if_the_kubelet_fails(text, unit):
    view = told(healthy_view(), "work-1", values={"cert./pki/kubelet.pem": text, "unit.kubelet": unit})
    assert any(each.locks_out_kubelet for each in diagnose(case(view))) == (unit == "activating")


BAD_START = 'starting containerd level=warning msg="failed to load plugin" error="invalid database" '
GOOD_START = "starting containerd containerd successfully booted "


@pytest.mark.parametrize(
    ("values", "cure"),
    [
        ({"containerd.log": GOOD_START + BAD_START}, "containerd"),
        ({"containerd.log": BAD_START + "starting containerd"}, "containerd"),
        ({"containerd.log": GOOD_START + 'error="failed to open database file: invalid database"'}, "containerd"),
        ({"containerd.log": "starting containerd failed to recover state: failed to reserve sandbox name"}, "containerd"),
        ({"containerd.unfinished": "yes"}, "containerd"),
        ({"containerd.log": BAD_START + GOOD_START}, "services"),
        ({"containerd.log": 'starting containerd level=fatal error="no space left on device"'}, "services"),
    ],
)
def test_containerd_loses_its_data_only_if_its_last_start_found_damage(values, cure):
    view = told(healthy_view(), "work-1", values={"unit.containerd": "activating", **values})
    assert [each.cure for each in diagnose(case(view))] == [cure]
    assert ("containerd-damaged" in {each.code for each in assess_health(view).findings}) == (cure == "containerd")


def test_a_changed_address_is_put_right_by_the_mesh_phase():
    assert found(case(moved=frozenset({"work-1"}))) == [("address-changed", "work-1", "up")]


DAMAGED = '{"msg":"failed to open database","error":"invalid database"}'


def damaged(view, *names):
    for name in names:
        view = told(view, name, values={ETCD_LOG: DAMAGED, MEMBERS: None, STATUS: None, "kube.etcd": "down", "kube.api": "down"})
    return view


def test_a_member_whose_data_is_damaged_leaves_and_joins_again():
    view = damaged(with_etcd(ALL, [status(1), status(2)]), "cp-3")
    (problem,) = diagnose(case(view))
    assert (problem.kind, problem.node, problem.cure) == ("member-damaged", "cp-3", "member")
    assert problem.cause == "the data of its etcd member is damaged: “invalid database”"


def test_member_that_takes_its_service_down_is_named_instead_of_that_service():
    view = told(damaged(with_etcd(ALL, [status(1), status(2)]), "cp-3"), "cp-3", values={"unit.k3s": "activating"})
    assert found(case(view)) == [("member-damaged", "cp-3", "member")]


@pytest.mark.parametrize("unit", ["active", "activating", "inactive"])
def test_damage_of_the_only_member_leads_to_a_restore(unit):
    view = told(damaged(healthy_view(), "cp-1", "cp-2", "cp-3"), "cp-1", values={"unit.kubelet": unit})
    view = replace(view, leases=tuple(lease for lease in view.leases if lease.name not in ("cp-2", "cp-3")))
    (problem,) = diagnose(case(view))
    wanted = ("service-stopped", "services") if unit == "inactive" else ("member-damaged", "by-hand")
    assert (problem.kind, problem.cure) == wanted
    assert unit == "inactive" or problem.command == "sloth backup restore"


def test_without_a_majority_of_others_nobody_leaves_and_a_member_with_its_data_is_the_survivor():
    view = damaged(with_etcd(ALL, [status(3, leader=0)]), "cp-1", "cp-2")
    (problem,) = diagnose(case(view))
    assert (problem.kind, problem.cure, problem.command) == ("quorum-lost", "by-hand", "sloth backup restore --survivor cp-3")


@pytest.mark.parametrize(
    "more",
    [
        {ETCD_LOG: '{"error":"no space left on device"}'},  # it can go on with what it has
        {ETCD_LOG: None},
        {ETCD_LOG: 'E0109 21:00:00.123456     812 prober.go:104] "Probe failed" output="invalid database name"'},
        {"unit.kubelet": "inactive"},  # an old log: its service is started first
    ],
)
def test_a_member_that_is_only_silent_keeps_its_data(more):
    view = told(damaged(with_etcd(ALL, [status(1), status(2)]), "cp-3"), "cp-3", values=more)
    assert not [each for each in diagnose(case(view)) if each.cure == "member"]


def test_old_words_of_a_member_that_answers_mean_nothing():
    view = told(with_etcd(ALL, [status(1), status(2), status(3)]), "cp-3", values={ETCD_LOG: DAMAGED})
    assert diagnose(case(view)) == []


def test_a_control_plane_node_without_a_member_joins_again():
    """As a recovery leaves it that was cut off between the two halves."""
    view = damaged(with_etcd(ALL[:2], [status(1), status(2)]), "cp-3")
    assert found(case(view)) == [("member-missing", "cp-3", "member")]


def speaks_for_itself(view, *numbers):
    """Each of these has only its own member's answer, which knows no leader."""
    for n in numbers:
        view = told(view, f"cp-{n}", values={STATUS: json.dumps([status(n, leader=0)])})
    return view


def test_a_majority_that_only_cannot_reach_itself_is_not_taken_for_lost():
    """To go on with one of them alone would throw away what the others hold."""
    (problem,) = diagnose(case(speaks_for_itself(healthy_view(), 1, 2, 3)))
    assert (problem.kind, problem.node, problem.cure, problem.command) == ("mesh-cut", "", "by-hand", "sloth health")
    assert "3 of 3 members are running" in problem.cause


def test_a_member_that_is_cut_off_is_named_and_left_alone():
    view = speaks_for_itself(with_etcd(ALL, [status(1), status(2)]), 3)
    assert found(case(view)) == [("mesh-cut", "cp-3", "by-hand")]


NAMES = sorted(healthy_view().names)


@given(st.sets(st.sampled_from(NAMES)), st.sets(st.sampled_from(NAMES)), st.sets(st.sampled_from(NAMES)))
def test_cures_come_in_order_and_without_a_majority_nothing_is_deleted(away, quiet, stopped):
    answering = [n for n in (1, 2, 3) if f"cp-{n}" not in away | quiet]
    view = with_etcd(ALL, [status(n, leader=answering[0] if len(answering) > 1 else 0) for n in answering])
    view = silent(view, *(quiet - away))
    view = gone(view, *away)
    problems = diagnose(case(view, stopped=frozenset(stopped & away)))
    assert [REPAIR_ORDER[each.cure] for each in problems] == sorted(REPAIR_ORDER[each.cure] for each in problems)
    assert all(each.cause and each.command for each in problems)
    back = len(answering) + len([name for name in stopped & away if name.startswith("cp")])
    if answering and back < 2:
        assert not any(each.cure == "replace" for each in problems)
        assert not any(each.kind == "machine-lost" and each.cure == "up" and each.node.startswith("cp") for each in problems)
    assert {each.node for each in problems if each.node} >= away | quiet


def test_what_nobody_said_is_not_taken_for_a_lost_majority():
    view = told_by_all(told_by_all(healthy_view(), MEMBERS, None), STATUS, None)
    assert diagnose(case(view)) == []


def test_api_server_that_is_down_without_a_known_cause_is_reported():
    assert found(case(told(healthy_view(), "cp-1", values={"kube.api": "down"}))) == [("api-down", "cp-1", "by-hand")]


@pytest.mark.parametrize(("listed", "is_deleted"), [("cp-1:Ready cp-2:Ready cp-3:Ready", True), (None, False)])
def test_member_is_deleted_only_if_a_list_of_nodes_lacks_it(listed, is_deleted):
    view = told_by_all(healthy_view(), "kube.nodes", listed)
    assert (("node-deleted", "work-1", "services") in found(case(view))) == is_deleted
    assert (("node-deleted", "work-1") in {(each.code, each.subject) for each in assess_health(view).problems}) == is_deleted


def test_leaving_node_is_not_registered_again():
    view = told_by_all(healthy_view(), "kube.nodes", "cp-1:Ready cp-2:Ready cp-3:Ready")
    view = replace(view, record=view.record.with_node("work-1", leaving=True))
    assert ("node-deleted", "work-1", "services") not in found(case(view))
