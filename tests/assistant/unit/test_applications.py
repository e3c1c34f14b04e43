"""`ask`, an application's page and the overview give the verdict of `sloth health`."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.assistant.diagnosis import diagnose_machines_over_ssh
from sloth.fleet.request_scope import Scope
from sloth.health.addons import judge_applications
from sloth.health.app_observation_types import Observation
from sloth.health.machine_readable_result import build_probe_result
from sloth.operations.health import probe_for_polling_servers
from sloth.web.objects.diagnosis import diagnose
from sloth.web.overview import summary
from sloth.web.overview.cache import Answer, CachedResult, LruCache
from sloth.web.overview.diagnose_cluster_problems import take_survey
from sloth.web.overview.group_workloads_into_apps import read_applications
from sloth.web.overview.list_visible_objects import take_inventory
from tests.applications.unit.test_health import DOWN, observe, view_with
from tests.assistant.unit import test_diagnosis
from tests.assistant.unit.test_answers import TRACEBACK, stage
from tests.assistant.unit.test_diagnosis import say

COVERS = (
    "sloth/assistant/diagnosis/merge_application_verdicts.py",
    "sloth/web/objects/cache_pod_listening_ports.py",
    "sloth/web/overview/summary.py",
)
load = test_diagnosis.load


def stage_application(load, monkeypatch, view, log):
    """Make the Deployment target/web an application, of which the probe has this view."""
    kube = stage(load, log)
    kube.find("Deployment")[0]["metadata"]["labels"] = {"sloth.dev/addon": "web", "app.kubernetes.io/part-of": "web"}
    monkeypatch.setattr(Scope, "reaches_nodes", True)
    monkeypatch.setattr(probe_for_polling_servers, "read_health_view", lambda *_, **__: (view, None))
    monkeypatch.setattr(diagnose_machines_over_ssh, "diagnose_machines", lambda *_, **__: ([], [], judge_applications(view)))
    return kube


def give(value):
    async def read(*_, **__):
        return value

    return read


async def open_pages(scope, view, item):
    sources = SimpleNamespace(
        cluster=replace(scope.cluster, source="record"),
        server=SimpleNamespace(demo=False, read_only=False),
        complete_hint=str,
        peek_probe=give(Answer(build_probe_result(view, {}))),
        read_inventory=give(Answer(await take_inventory(scope.client, "target"))),
        read_survey=give(Answer(await take_survey(scope, "target"))),
        read_applications=give(Answer(await read_applications(scope.client, "target"))),
        read_acceptances=give({}),
    )
    return await summary.build_overview(sources, "target"), await diagnose(scope, item, LruCache(CachedResult), sources)


@pytest.mark.parametrize(
    ("seen", "verdict", "tone", "words"),
    [
        (observe(), "healthy", "good", "ZeroDivisionError"),
        (observe(DOWN), "proved", "bad", DOWN),
        (observe(days=5), "proved", "bad", "expires in 5 days"),
        (Observation(error="timed out"), "unknown", "warning", "timed out"),
    ],
)
def test_all_agree_whatever_a_ready_pod_logs(load, monkeypatch, seen, verdict, tone, words):
    view = view_with(replace(seen, namespace="target"), name="web", namespace="target")
    kube = stage_application(load, monkeypatch, view, [(1, line) for line in (*TRACEBACK[:-1], "ZeroDivisionError: by zero")])
    for question in ("check deployment target/web", "check namespace target"):
        answer = say(kube, question)
        assert answer.data["verdict"] == verdict and words in answer.text, answer.text
    overview, page = kube.run(open_pages, view, kube.find("Deployment")[0])
    assert overview.tone == overview.applications.items[0].tone == tone
    assert (page.tone, page.is_inconclusive) == ("bad" if tone == "bad" else None, verdict == "unknown")


def test_a_failed_database_is_one_cause_with_the_site_as_its_effect(load, monkeypatch):
    view = view_with(replace(observe(DOWN), namespace="target"), name="web", namespace="target", database="1\t0")
    kube = stage_application(load, monkeypatch, view, [(age, '"GET /login HTTP/1.1" 500 -') for age in range(60)])
    overview, page = kube.run(open_pages, view, kube.find("Deployment")[0])
    answers = [say(kube, question).data for question in ("is target/web healthy", "check namespace target", "what is wrong")]
    for answer in answers:
        (cause,) = answer["causes"]
        assert cause["subject"] == "StatefulSet target/web-db" and DOWN in str(cause["evidence"])
        assert answer["applications"][0]["words"] == "Database is down"
    assert [(problem.about.name, problem.application) for problem in overview.problems] == [("web-db", "web")]
    assert len(page.causes) == 1 and page.verdict.words == overview.applications.items[0].verdict == "Database is down"


def test_repeated_errors_of_a_healthy_site_are_a_cause_only_for_who_reports_trouble(load, monkeypatch):
    log = [(age, "ERROR token expired") for age in range(60)]
    kube = stage_application(
        load, monkeypatch, view_with(replace(observe(), namespace="target"), name="web", namespace="target"), log
    )
    assert say(kube, "is target/web healthy").data["verdict"] == "healthy"
    assert say(kube, "why is target/web failing").data["verdict"] == "possible"
