"""The judge of objects, the codes of findings, and the choice of nodes."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sloth.health.machine_readable_result import build_probe_result
from sloth.health.rule_input_types import PODS
from sloth.health.run_rules_and_report import assess_health
from sloth.kube.workloads.custom_kind_states import RULES
from sloth.kube.workloads.find_hung_and_outdated_runs import drop_outdated_runs
from sloth.kube.workloads.object_health import summarize_state
from sloth.kube.workloads.status_conventions import judge_condition
from sloth.kube.workloads.unhealthy_state_to_finding import SEVERITIES, find_problem
from sloth.model.match_affinity_and_taints import matches_affinity_terms
from sloth.model.severity import Severity
from sloth.web.overview.find_problems_in_node_facts import split_problems_and_risks
from tests.unit.health.views import healthy_view, pod_line, told, told_by_all
from tests.web.states import BROKEN, LONG_AGO, ODD, VELERO, Case, says

COVERS = (
    "sloth/kube/workloads/object_health.py",
    "sloth/kube/workloads/status_conventions.py",
    "sloth/kube/workloads/custom_kind_states.py",
    "sloth/kube/workloads/unhealthy_state_to_finding.py",
    "sloth/kube/workloads/find_hung_and_outdated_runs.py",
    "sloth/model/match_affinity_and_taints.py",
)

THEN = datetime.fromisoformat(LONG_AGO)
NOW = datetime(2026, 1, 1, tzinfo=UTC)


def widget(status, **meta):
    return Case("", "example.com/v1", "Widget", "one", status).build(creationTimestamp=LONG_AGO, **meta)


@pytest.mark.parametrize("case", [*BROKEN, *ODD], ids=lambda case: case.name)
def test_verdict_and_finding(case):
    item = case.build(generation=1)
    problem = find_problem(item, NOW)
    assert summarize_state(item)[0] == case.tone
    assert (problem.severity if problem else Severity.HEALTHY) == SEVERITIES[case.tone]


@pytest.mark.parametrize(
    ("item", "minutes"),
    [
        (widget(says("Ready=Unknown")), 5),
        (widget(says("Ready=False:Creating")), 5),
        (widget({"phase": "InProgress"}), 60),
        (widget({"phase": "Finalizing"}), 60),
        (Case("", "batch/v1", "Job", "refused", {"startTime": LONG_AGO, "uncountedTerminatedPods": {}}).build(), 2),
        (widget({}, deletionTimestamp=LONG_AGO), 5),
        (widget(says("Ready=True", observedGeneration=1), generation=2, managedFields=[{"subresource": "status"}]), 5),
    ],
)
def test_what_is_under_way_becomes_a_problem_when_it_lasts(item, minutes):
    assert find_problem(item, THEN + timedelta(minutes=minutes - 1)) is None
    assert find_problem(item, THEN + timedelta(minutes=minutes + 1)).severity == Severity.WARNING


@pytest.mark.parametrize(
    "said",
    [
        "NotReady=True",
        "Unhealthy=True",
        "Denied=True",
        "Ready=True",
        "Ready=False:Creating",
        "Progressing=False",
        "NoErrors=True",
    ],
)
def test_a_condition_has_the_tone_that_it_gives_its_object(said):
    assert judge_condition(says(said)["conditions"][0]) == summarize_state(widget(says(said)))[0]


def test_secret_in_a_status_is_in_no_finding():
    said = "cannot reach postgres://app:hunter2hunter2@db/app"
    for status in ({"phase": f"Failed: {said}"}, {"conditions": [{"type": "Ready", "status": "False", "reason": said}]}):
        problem = find_problem(widget(status), NOW)
        assert problem.evidence and "hunter2" not in repr(problem)


KEYS = st.sampled_from(["conditions", "type", "status", "reason", "phase", "health", "parents", "observedGeneration", "error"])
LEAVES = st.sampled_from([None, True, 3, "", "Ready", "False", "True", "Failed", "Pending"])
SHAPES = st.recursive(LEAVES, lambda inner: st.lists(inner, max_size=3) | st.dictionaries(KEYS, inner), max_leaves=12)


@given(st.sampled_from([*RULES, ("example.com", "Widget")]), SHAPES)
def test_status_of_any_shape_is_judged(kind, status):
    problem = find_problem({**widget(status), "apiVersion": f"{kind[0]}/v1", "kind": kind[1]}, NOW)
    assert problem is None or (problem.code != "ok" and problem.summary)


@pytest.mark.parametrize(
    ("phases", "schedule", "days", "counts"),
    [
        ("Failed Completed", "daily", 0, False),
        ("Completed Failed", "daily", 30, True),
        ("Failed InProgress", "daily", 0, True),
        ("Failed New", "daily", 0, True),
        ("Failed Finalizing", "daily", 0, True),
        ("Failed Cancelled", "daily", 0, True),
        ("Failed Completed", "", 0, True),
        ("Failed", "", 2, False),
    ],
)
def test_failed_backup_counts_until_another_takes_its_place(phases, schedule, days, counts):
    meta = {"labels": {"velero.io/schedule-name": schedule} if schedule else {}, "creationTimestamp": LONG_AGO}
    backups = [Case("", VELERO, "Backup", phase, {"phase": phase}).build(uid=phase, **meta) for phase in phases.split()]
    kept = drop_outdated_runs(backups, THEN + timedelta(days=days))
    assert any(backup["status"]["phase"] == "Failed" for backup in kept) == counts


def test_backups_from_a_bucket_count_in_the_order_of_their_starts():
    meta = {"labels": {"velero.io/schedule-name": "daily"}}
    failed = Case("", VELERO, "Backup", "new", {"phase": "Failed", "startTimestamp": "2020-01-02T00:00:00Z"}).build(**meta)
    older = Case("", VELERO, "Backup", "old", {"phase": "Completed", "startTimestamp": LONG_AGO}).build(**meta)
    assert drop_outdated_runs([failed, older], NOW) == [failed]


@pytest.mark.parametrize(
    ("kind", "owner", "phase", "severity"),
    [
        ("ReplicaSet", "coredns-old", "Failed", "healthy"),
        ("ReplicaSet", "coredns-next", "Pending", "warning"),
        ("ReplicaSet", "metrics-old", "Failed", "critical"),
        ("Job", "install", "Failed", "healthy"),
        ("Node", "cp-1", "Failed", "critical"),
    ],
)
def test_health_judges_the_workload_and_not_its_ended_pods(kind, owner, phase, severity):
    lines = [pod_line("a", "ReplicaSet", "coredns-new", "cp-1"), pod_line("b", kind, owner, "cp-1", ready="False", phase=phase)]
    assert assess_health(told_by_all(healthy_view(), PODS, "\n".join(lines))).severity.word == severity


def test_rewording_a_finding_removes_no_button():
    probe = build_probe_result(told(healthy_view(), "work-1", values={"filter": "lost"}), {})
    reworded = replace(probe, findings=[replace(check, summary="other words", hint="") for check in probe.findings])
    [problem], _ = split_problems_and_risks(reworded, api_is_read=True)
    assert (problem.code, problem.run.verb) == ("host-setting", "up")


def term(key, operator, *values, field="matchExpressions"):
    return {field: [{"key": key, "operator": operator, "values": values}]}


@pytest.mark.parametrize(
    ("terms", "admitted"),
    [
        ([], True),
        ([{}], False),
        ([term("cores", "Lt", "8"), term("cores", "Gt", "7")], True),
        ([term("zone", "Gt", "1")], False),
        ([term("gpu", "NotIn", "a")], True),
        ([term("metadata.name", "In", "work-1", field="matchFields")], True),
        ([term("zone", "Exists") | term("metadata.name", "In", "work-2", field="matchFields")], False),
    ],
)
def test_node_affinity(terms, admitted):
    assert matches_affinity_terms(terms, "work-1", {"cores": "8", "zone": "a"}) == admitted


@pytest.mark.parametrize(
    ("policy", "status", "others", "verdict"),
    [
        ("Never", {"phase": "Running"}, [], ("neutral", "Completed")),
        ("OnFailure", {"phase": "Pending"}, [], ("neutral", "Completed")),
        ("Always", {"phase": "Succeeded"}, [], ("neutral", "Completed")),
        ("Always", {"phase": "Running"}, [], ("bad", "Exited")),
        ("Never", {"phase": "Failed", "reason": "Evicted"}, [], ("bad", "Evicted")),
        ("Never", {"phase": "Running"}, [{"running": {}}], ("warning", "NotReady")),
        ("Never", {"phase": "Pending"}, [{"waiting": {"reason": "ErrImagePull"}}], ("bad", "ErrImagePull")),
    ],
)
def test_a_completed_pod_is_never_sick_and_a_sick_one_never_completed(policy, status, others, verdict):
    states = [{"terminated": {"exitCode": 0, "reason": "Completed"}}, *others]
    status = {**status, "containerStatuses": [{"state": state} for state in states]}
    assert summarize_state(Case("", "v1", "Pod", "one", status, {"restartPolicy": policy}).build(), NOW) == verdict
