"""One cause is one finding, in `status` and in the messages of `maintain`; an independent problem is never hidden."""

import json
from dataclasses import replace

import pytest

from sloth.errors import KubernetesError
from sloth.health.find_root_causes import find_causes
from sloth.health.finding_constructors import warning
from sloth.health.rule_input_types import ADDONS, NODES, PODS, STATUS, SYSTEM, UNREACHABLE_CODE, UNREACHABLE_REASON
from sloth.health.run_rules_and_report import assess_health
from sloth.model.maintenance_settings import MaintenanceSpec
from sloth.model.node_inspection_facts import Facts
from sloth.model.os_updates import UpdateProgress
from sloth.model.pending_change import PendingChange
from sloth.operations.health.problem_summary import summarize_causes
from sloth.operations.maintenance.select_problems_to_notify import group_findings
from tests.unit.health.views import healthy_view, object_line, pod_line, status, system_answer, told, told_by_all

COVERS = (
    "sloth/operations/health/problem_summary.py",
    "sloth/operations/maintenance/select_problems_to_notify.py",
    "sloth/model/maintenance_settings.py",
)

UPDATE = UpdateProgress(note="update", remaining=("cp-1",), begun=("cp-1",))


def agents(*nodes, kind="DaemonSet", owner="agent"):
    return "\n".join(pod_line(f"agent-{node}", kind, owner, node, ready="False") for node in nodes)


def with_deployment(view, *nodes):
    view = told_by_all(view, ADDONS, "agent\tDeployment\tagents\tagent\t1\t0")
    return told_by_all(view, f"{PODS}.agents", agents(*nodes, kind="ReplicaSet", owner="agent-1"))


def not_ready(*names):
    """Return a cluster whose node controller has marked these nodes and their pods."""
    view = replace(healthy_view(workers=3), addons={"agent": "v1"})
    rows = view.fact("cp-1").get(PODS).splitlines()
    answers = {
        "kube.nodes": " ".join(f"{name}:{'NotReady' if name in names else 'Ready'}" for name in view.names),
        PODS: "\n".join(row.replace("True", "False") if row.split("\t")[3] in names else row for row in rows),
        SYSTEM: system_answer(**{"kube-proxy": object_line("DaemonSet", "kube-proxy", 6, 6 - len(names))}),
        ADDONS: f"agent\tDaemonSet\tagents\tagent\t6\t{6 - len(names)}",
        f"{PODS}.agents": agents(*names),
    }
    for key, answer in answers.items():
        view = told_by_all(view, key, answer)
    return view


def without_api(view):
    for key in ("kube.nodes", NODES, PODS, SYSTEM, ADDONS):
        view = told_by_all(view, key, None)
    return told_by_all(view, "kube.api", "down")


def off(*names):
    view = not_ready(*names)
    left = [number for number in (1, 2, 3) if f"cp-{number}" not in names]
    view = told_by_all(view, STATUS, json.dumps([status(number, leader=3 if left[1:] else 0) for number in left]))
    if len(left) < 2:
        view = told_by_all(without_api(view), "kube.etcd", "down")
    for peer in view.names:
        view = told(view, peer, values={f"mesh.silent.{name}": "1" for name in names})
    silence = Facts(values={UNREACHABLE_REASON: "timed out", UNREACHABLE_CODE: "connect/unreachable"})
    return replace(view, facts={**view.facts, **dict.fromkeys(names, silence)})


def summarize(view):
    return summarize_causes(view, find_causes(view, assess_health(view).problems))


def with_pod(view, node, reason=""):
    pod = pod_line("metrics-1-a", "ReplicaSet", "metrics-1", node, ready="False", reason=reason)
    return told(view, "cp-1", values={PODS: f"{view.fact('cp-1').get(PODS)}\n{pod}"})


CASES = {
    "cp-1 is unreachable. etcd has 2 of 3 members and cannot lose another.": off("cp-1"),
    "work-1, work-2 are unreachable.": off("work-1", "work-2"),
    "cp-1, cp-2 are unreachable. etcd has 1 of 3 members and no quorum.": off("cp-1", "cp-2"),
    "cp-1, cp-2, cp-3 are unreachable. Kubernetes could not be checked.": off("cp-1", "cp-2", "cp-3"),
    "work-1 is unreachable. Also down: metrics.": with_pod(off("work-1"), "work-1"),
    "work-1 is unreachable. Also down: agent.": with_deployment(off("work-1"), "work-1"),
    "work-1: its service kubelet is inactive.": told(not_ready("work-1"), "work-1", values={"unit.kubelet": "inactive"}),
    "cp-1, cp-2, cp-3: its API server is not ready. The API is down.": without_api(not_ready()),
}


@pytest.mark.parametrize("line", CASES)
def test_one_cause_is_one_line_and_hides_no_other(line):
    view = CASES[line]
    assert len(assess_health(view).problems) > 3
    assert [finding.summary for finding in summarize(view)] == [line]
    assert all(key.startswith(("node/", "etcd-no-quorum")) for key in group_findings(view).found)
    view = told(view, "work-3", values={"disk_free": "100", "mesh.watcher": "stopped", "clock": None})
    assert [finding.area for finding in summarize(view)] == ["", "disk", "clock", "mesh"]
    assert {"disk/work-3/", "mesh//"} < set(group_findings(view).found)


@pytest.mark.parametrize(
    ("view", "code"),
    [
        (with_pod(off("work-1"), "work-2"), "pods-not-ready"),
        (with_pod(not_ready("work-1"), "work-1", "CrashLoopBackOff"), "pods-not-ready"),
        (told_by_all(off("work-1"), f"{PODS}.agents", agents("work-2")), "pods-not-ready"),
        (with_deployment(off("work-1"), "work-1", "work-2"), "pods-not-ready"),
        (with_deployment(off("work-1")), "pods-not-ready"),
        (told_by_all(off("work-1"), STATUS, json.dumps([status(1), status(2)])), "etcd-member-lost"),
        (told(off("work-1"), "work-2", values={"mesh.silent.work-3": "1"}), "mesh-pair-silent"),
        (told(off("cp-1"), "cp-2", values={"kube.api": "down"}), "api-down"),
        (told(not_ready("work-1"), "work-1", values={"disk_free": "100"}), "disk-full"),
    ],
)
def test_problem_that_only_resembles_an_effect_is_shown(view, code):
    assert code in [finding.code for finding in summarize(view)]


def test_an_unfinished_first_up_is_one_cause_and_hides_no_other():
    view = without_api(healthy_view())
    for name in view.names:
        view = told(view, name, values={"kube.state": "none", "kube.version": None, STATUS: None})
    view = replace(view, record=replace(view.record, goal=PendingChange(add=tuple(view.names)), nodes={}))
    assert [(finding.code, finding.hint) for finding in summarize(view)] == [("operation-unfinished", "sloth up")]
    assert "disk-full" in [finding.code for finding in summarize(told(view, "cp-1", values={"disk_free": "100"}))]
    assert summarize(replace(view, record=replace(view.record, goal=None)))[0].code == "node-not-joined"


def test_only_the_cordon_of_an_update_is_left_to_it():
    view = healthy_view()
    view = replace(view, record=replace(view.record, update=UPDATE))
    cordons = [warning("nodes", name, "it is cordoned", "uncordon", code="node-cordoned") for name in ("cp-1", "cp-2")]
    assert summarize_causes(view, find_causes(view, cordons)) == cordons[1:]


@pytest.mark.parametrize(
    ("note", "age", "halt", "hint"),
    [("maintain", 60, "", ""), ("update", 60, "", "resume"), ("maintain", 7200, "", "resume"), ("maintain", 60, "why", "resume")],
)
def test_an_update_needs_a_person_unless_a_round_is_at_it(note, age, halt, hint):
    view = healthy_view()
    view = replace(
        view,
        spec=replace(view.spec, maintenance=MaintenanceSpec(window="0 3 * * sun")),
        record=replace(view.record, update=replace(UPDATE, note=note)),
        unfinished=(KubernetesError("update/unfinished", "not finished", hint="resume"),),
        local_round=json.dumps({"at": int(view.now) - age, "jobs": ["os"], "halt": halt}),
    )
    assert [finding.hint for finding in summarize(view) if finding.area == "operations"] == [hint]
