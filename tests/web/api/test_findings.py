"""The overview and objects' pages say what the assistant says, on recordings of a real cluster."""

import json
from dataclasses import replace

import pytest

from sloth.assistant.diagnosis import root_causes, web_page_cluster_readers
from sloth.assistant.diagnosis.pod_context_and_fix_builders import to_target
from sloth.fleet.acting_user import Actor
from sloth.web.convert_causes_to_findings import locate_subject
from sloth.web.objects.diagnosis import diagnose
from sloth.web.overview.cache import CachedResult, LruCache
from sloth.web.overview.diagnose_cluster_problems import take_survey
from tests.assistant import recorded
from tests.assistant.cluster.tasks import job, make
from tests.assistant.recorded import Recorded
from tests.assistant.unit import test_probes
from tests.assistant.unit.test_diagnosis import inside, say
from tests.web.overview import await_overview
from tests.web.site import manage, serve

COVERS = (
    "sloth/assistant/diagnosis/explain_no_cause_found.py",
    "sloth/assistant/diagnosis/web_page_cluster_readers.py",
    "sloth/assistant/diagnosis/pod_context_and_fix_builders.py",
)

C = "/clusters/test"
commands = test_probes.commands


def open_page(kube, item):
    return kube.run(diagnose, item, LruCache(CachedResult))


def name_causes(causes):
    return [(cause.code, cause.subject, cause.summary) for cause in causes]


@pytest.mark.parametrize("task", recorded.load())
def test_pages_name_the_causes_of_the_assistant_and_only_read(tmp_path, task):
    with Recorded(tmp_path, task) as kube:
        problems = kube.run(take_survey, "").problems
        assert not any("/exec" in target for _, target in kube.requests)
        pages = {to_target(item): open_page(kube, item) for item in (*kube.find("Deployment"), *kube.find("Service"))}
        for method, target in kube.requests:
            assert method == "GET" or "accessreviews" in target
            assert ("/exec" not in target or "tcp" in target) and "/proxy" not in target
        causes = kube.run(root_causes.diagnose, None)
    assert name_causes(problem.finding for problem in problems) == name_causes(causes)
    for target, page in pages.items():
        own = [cause for cause in causes if cause.subject == str(target)]
        assert set(name_causes(own)) <= set(name_causes(cause.finding for cause in page.causes))
        assert not own or page.tone in ("warning", "bad")


def test_only_the_button_stores_a_plan(tmp_path):
    with Recorded(tmp_path, "selector") as kube, serve(manage(tmp_path, test=kube.connection)) as site:
        [problem] = await_overview(site.http, C)["problems"]
        site.http.get(f"{C}/objects/services/web/summary?namespace=selector").raise_for_status()
        assert site.http.get(f"{C}/proposals").json()["items"] == []
        plan = site.http.post(f"{C}/ask/fix", json=problem["finding"]).raise_for_status().json()["plan"]
        assert plan["title"] == problem["finding"]["mend"]
        site.http.post(f"{C}/proposals/{plan['digest']}/approve").raise_for_status()
        assert site.http.post(f"{C}/ask/fix", json=problem["finding"]).json() == {"finding": None, "plan": None}


def test_more_sick_workloads_cost_no_more_requests(tmp_path, monkeypatch):
    monkeypatch.setattr(web_page_cluster_readers, "SINGLE_READS", 5)
    monkeypatch.setattr(web_page_cluster_readers, "EXACT_PODS", 5)
    costs = []
    for count in (50, 100):
        with Recorded(tmp_path, "crash") as kube:
            originals = json.dumps([kube.find(kind)[0] for kind in ("Deployment", "ReplicaSet", "Pod")])
            for number in range(count):
                kube.put(*json.loads(originals.replace('"web', f'"web{number}').replace('"uid": "', f'"uid": "{number}-')))
            assert len(kube.run(take_survey, "").problems) == count + 1
            costs.append(len(kube.requests))
    assert costs[1] <= costs[0] + 5


@pytest.mark.parametrize("subject", ["API server", "etcd control-1", "kube-scheduler", "Deployment a/b, container c"])
def test_what_is_no_object_gets_no_link(subject):
    assert locate_subject(subject) is None


def test_old_replica_set_is_not_offered_a_pod(tmp_path):
    with Recorded(tmp_path, "zero") as kube:
        assert open_page(kube, kube.find("ReplicaSet")[0]).causes == []


@pytest.fixture
def unprobed(tmp_path):
    """A ready workload whose port no readiness probe covers."""
    with Recorded(tmp_path, "target") as kube:
        kube.find("Service")[0]["spec"]["ports"][0]["targetPort"] = 8080
        kube.find("Pod")[0]["spec"]["containers"][0].pop("readinessProbe", None)
        yield kube


def test_pages_find_a_server_on_loopback_with_one_probe(tmp_path, unprobed, commands):
    pod = unprobed.find("Pod")[0]["metadata"]["name"]
    with serve(manage(tmp_path, test=unprobed.connection)) as site:
        for path in ("deployments/web", "services/web", f"pods/{pod}", "deployments/web"):
            page = site.http.get(f"{C}/objects/{path}/summary?namespace=target").json()
            assert [cause["finding"]["code"] for cause in page["causes"]] == ["listens-on-loopback"]
            assert page["tone"] in ("warning", "bad")
    assert len(commands) == 2  # IPv4 and IPv6


def test_a_probe_serves_only_its_user_and_its_run(unprobed, commands):
    kept, [web] = LruCache(CachedResult), unprobed.find("Deployment")

    def count_probes(user):
        unprobed.run(lambda scope: diagnose(replace(scope, actor=Actor(user)), web, kept))
        return len(commands) // 2

    assert [count_probes(user) for user in ("owner", "owner", "member")] == [1, 1, 2]
    unprobed.find("Pod")[0]["status"]["containerStatuses"][0]["state"]["running"]["startedAt"] = unprobed.now.isoformat()
    assert count_probes("owner") == 3


@pytest.mark.parametrize(("refused", "tone", "verdict"), [("/exec", "good", "healthy"), ("/pods/web", "neutral", "unknown")])
def test_page_and_ask_say_what_they_may_not_check(tmp_path, unprobed, refused, tone, verdict):
    unprobed.forbidden = lambda target: refused in target
    with serve(manage(tmp_path, test=unprobed.connection)) as site:
        page = site.http.get(f"{C}/objects/deployments/web/summary?namespace=target").json()
        answer = site.http.post(f"{C}/ask", json={"text": "check target/web"}).json()
    assert (page["tone"], answer["data"]["verdict"]) == (tone, verdict)
    assert page["not_checked"] == answer["data"]["failed_checks"]
    assert (page["state"], page["code"]) == ("Ready", "partly-checked")
    assert "the listening ports" in page["not_checked"][0] and "listening ports not checked" in answer["summary"]


def test_a_ready_stateful_set_may_lack_its_service(unprobed, commands):
    [web] = unprobed.find("Deployment")
    spec = web["spec"] | {"serviceName": "db", "template": web["spec"]["template"] | {"metadata": {}}}
    database = inside("target", make("StatefulSet", "db", "apps/v1", spec=spec, status=web["status"]))
    unprobed.put(database)
    page = open_page(unprobed, database)
    assert (page.causes, page.tone) == ([], None)


@pytest.mark.parametrize("may_exec", [True, False])
def test_a_wrong_probe_port_gets_a_plan_or_a_next_step(tmp_path, request, monkeypatch, may_exec):
    if may_exec:
        monkeypatch.setattr(test_probes, "SOCKETS", "local_address\n0: 00000000:1F90 00000000:0000 0A 0\n")
        request.getfixturevalue("commands")
    with Recorded(tmp_path, "port") as kube, serve(manage(tmp_path, test=kube.connection)) as site:
        kube.forbidden = lambda target: "/exec" in target
        kube.find("Pod")[0]["spec"]["initContainers"] = [{"name": "wait", "image": "busybox"}]
        fix = site.http.post(f"{C}/ask/fix", json={"code": "probe-port", "subject": "Deployment port/web"}).json()
    advice = fix["finding"]["advice"]
    assert bool(fix["plan"]) == may_exec
    assert may_exec or ("not allowed" in advice and "make that change yourself" in advice)


EARLY, LATE = "2020-01-01T00:00:00Z", "2020-01-02T00:00:00Z"


@pytest.mark.parametrize(
    ("status", "reservation"),
    [
        ({}, "it has not run yet"),
        ({"lastScheduleTime": EARLY}, "no run has succeeded yet"),
        ({"lastScheduleTime": LATE, "lastSuccessfulTime": EARLY}, "its last run has reported no success"),
        ({"lastScheduleTime": EARLY, "lastSuccessfulTime": LATE}, ""),
    ],
)
def test_cron_job_is_healthy_only_after_a_success(unprobed, status, reservation):
    spec = {"schedule": "0 3 * * *", "jobTemplate": {"spec": job("true")}}
    cron_job = inside("target", make("CronJob", "sync", "batch/v1", spec=spec, status=status))
    unprobed.put(cron_job)
    answer = say(unprobed, "check cronjob target/sync")
    page = open_page(unprobed, cron_job)
    assert answer.data["verdict"] == ("unknown" if reservation else "healthy")
    assert (page.causes, page.is_inconclusive) == ([], bool(reservation))
    assert reservation in answer.text and reservation in page.basis
    whole = say(unprobed, "what is wrong").data
    assert (whole["verdict"], "target/sync" in whole["basis"]) == ("healthy", bool(reservation))
    assert unprobed.run(take_survey, "").basis == whole["basis"]


def test_what_is_scaled_to_zero_is_neither_healthy_nor_an_alarm(tmp_path):
    with Recorded(tmp_path, "zero") as kube:
        for key in [key for key in kube.state.objects if key[1] == "services"]:
            del kube.state.objects[key]
        assert say(kube, "check zero/web").text.startswith("Deployment zero/web is switched off")
        survey = kube.run(take_survey, "zero")
    assert (survey.problems, survey.reservation) == ([], "no pod is running")


def test_survey_keeps_the_variables_of_replicas_once(tmp_path):
    with Recorded(tmp_path, "crash") as kube:
        original = kube.find("Pod")[0]
        original["spec"]["containers"][0]["env"] = [{"name": "LEVEL", "value": "info"}]
        names = [f"replica-{number}" for number in range(3)]
        kube.put(*({**original, "metadata": {**original["metadata"], "name": name, "uid": name}} for name in names))
        pods = kube.run(
            lambda scope: web_page_cluster_readers.SurveyReader(scope)._read("pods", original["metadata"]["namespace"])
        )
    replicas = [pod for pod in pods if pod["metadata"]["name"] in names]
    assert [pod["spec"] for pod in replicas] == [original["spec"]] * 3
    assert len({id(pod["spec"]["containers"][0]["env"]) for pod in replicas}) == 1
