"""A stopped node is one problem on the overview, as it is in `ask`."""

from dataclasses import replace

import pytest

from sloth.assistant.diagnosis.diagnose_machines_over_ssh import list_unchecked
from sloth.health.machine_readable_result import build_probe_result
from sloth.health.rule_input_types import ADDONS
from sloth.kube.object_readiness import index_conditions
from sloth.web.overview.cache import Answer
from sloth.web.overview.diagnose_cluster_problems import take_survey
from sloth.web.overview.list_visible_objects import take_inventory
from sloth.web.overview.summary import _gather_concerns
from tests.assistant.recorded import Recorded
from tests.assistant.unit.test_diagnosis_machines import silence, with_members
from tests.unit.health.views import healthy_view, status, told_by_all


def stop(view, *nodes):
    for node in nodes:
        view = silence(view, node)
    facts = {name: fact for name, fact in view.facts.items() if name not in nodes}
    return replace(view, running=view.running - set(nodes), stopped=frozenset(nodes), facts=facts)


def with_sick_addon(workload):
    return replace(told_by_all(healthy_view(), ADDONS, f"shop\tDeployment\tcrash\t{workload}\t1\t0"), addons={"shop": "1"})


@pytest.fixture
def list_problems(tmp_path):
    """Kubernetes has work-1 as not ready, with the pod of crash/web on it."""
    with Recorded(tmp_path, "crash") as kube:
        index_conditions(kube.find("Node", "work-1")[0])["Ready"]["status"] = "Unknown"
        inventory, survey = kube.run(lambda scope: take_inventory(scope.client, "")), kube.run(take_survey, "")

    def gather(view, *, surveyed=True):
        return _gather_concerns(
            inventory, Answer(survey if surveyed else None), Answer(build_probe_result(view, {})), outage=False
        )[0]

    return gather


def test_a_stopped_machine_explains_its_node_and_workloads(list_problems):
    [problem] = list_problems(stop(with_sick_addon("web"), "work-1"))
    assert (problem.finding.summary, problem.run.verb) == ("its machine is stopped", "up")
    assert "Deployment crash/web" in [mention.subject for mention in problem.finding.affects]


def test_another_sick_addon_stays_a_problem(list_problems):
    problems = list_problems(stop(with_sick_addon("db"), "work-1"))
    assert [problem.code for problem in problems] == ["machine-down", "pods-not-ready"]


@pytest.mark.parametrize("surveyed", [True, False])
def test_each_stopped_machine_is_one_problem(list_problems, surveyed):
    view = stop(with_members(healthy_view(), status(1), status(2)), "cp-3", "work-1")
    problems = [(problem.code, problem.subject) for problem in list_problems(view, surveyed=surveyed)]
    assert problems == [("machine-down", "cp-3"), ("machine-down", "work-1")]


def test_ask_names_the_checks_of_a_stopped_node_in_one_line():
    [unchecked] = list_unchecked(stop(healthy_view(), "work-1"), api=True)
    assert "clock, disk" in unchecked.subject and unchecked.subject.endswith("of work-1")
