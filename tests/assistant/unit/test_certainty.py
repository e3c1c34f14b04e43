"""What counts as an error line, and that no doubt becomes a plan or a clean bill of health."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from sloth.assistant.diagnosis import demote_unproven_fixes
from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.classify_user_complaint import Complaint
from sloth.assistant.diagnosis.cpu_pressure import add_cpu_pressure_causes
from sloth.assistant.diagnosis.log_noise import is_recurring_event
from sloth.assistant.diagnosis.run_diagnosis import diagnose_target
from sloth.assistant.object_lookup import Target
from sloth.health.logs.error_lines import group_errors, is_error
from sloth.kube import Resource
from sloth.kube.workloads.times import measure_age
from sloth.web.objects.diagnosis import select_log_excerpt
from tests.assistant.cluster.tasks import make
from tests.assistant.unit import test_diagnosis
from tests.assistant.unit.test_diagnosis import codes, examine, healthy, inside

load = test_diagnosis.load


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("ZeroDivisionError: division by zero", True),
        ('{"level":"error","msg":"no luck"}', True),
        ("E0102 10:11:12.000000 1 reflector.go:1] no luck", True),
        ('10.0.0.1 - - "GET / HTTP/1.1" 502 157', True),
        ("WARN could not reach db", True),
        ("Connection timeout to backend-service", True),
        ('10.0.0.1 - - "GET /error HTTP/1.1" 200 512', False),
        ("INFO installed the error handler", False),
        ("12 passed, 0 failed, error=nil", False),
        ("read timeout: 30s", False),
        ("\tat org.example.ErrorHandler.run(MyException.java:1)", False),
    ],
)
def test_error_lines(line, expected):
    assert is_error(line) == expected


@pytest.mark.parametrize(
    ("form", "bad", "good"),
    [
        ('{"level":%s,"time":1,"msg":"ledger"}', "50", "30"),
        ('{"t":1,"s":"%s","msg":"ledger"}', "E", "I"),
        ('{"msg":"INFO of the ledger","level":"%s"}', "error", "info"),
        ('{"@l":"%s","@m":"ledger"}', "Fatal", "Debug"),
        ("%s[0012] ledger", "ERRO", "INFO"),
        ("%s: Shop.Ledger[0]", "fail", "info"),
        ("[core:%s] ledger", "crit", "notice"),
        ("<%s>ledger", "3", "6"),
        ("[%s 260101 10:00:00 web:1] ledger", "E", "I"),
        ("2026-01-01T10:00:00Z %s! ledger", "E", "I"),
        ('[GIN] 2026/01/01 - 10:00:00 | %s | 503µs | ::1 | GET "/"', "500", "200"),
        ('{"DownstreamStatus":%s,"size":503}', "502", "200"),
        ('{"response_code":"%s"}', "503", "200"),
        ("web app/one 0/0/1/2/3 %s 512 - -", "503", "200"),
        ("[10:00:00 INF] HTTP GET /cart responded %s in 500 ms", "500", "200"),
        ("[info] Sent %s in 500ms", "500", "200"),
        ('"GET http://shop/ HTTP/1.1" from ::1 - %s 512B in 1ms', "500", "200"),
    ],
)
def test_the_mark_of_the_program_decides(form, bad, good):
    assert is_error(form % bad) and not is_error(form % good)


def test_lines_that_differ_in_numbers_are_one_group():
    log = [*(f"10:0{n} ERROR order a{n}f failed" for n in range(3)), "ERROR other"]
    assert [(each.line, each.count) for each in group_errors(log)] == [(log[2], 3), (log[3], 1)]


def test_the_page_shows_the_error_above_a_stack_trace():
    assert select_log_excerpt(["panic: no schema", *["main.go:1"] * 50])[:2] == ["panic: no schema", "…"]


@pytest.mark.parametrize("task", ["root", "account", "zero", "rollout", "selector"])
def test_any_cause_loses_its_plan_with_a_doubt(load, monkeypatch, task):
    kube = load(task)
    [proved] = kube.run(diagnose_target, f"{task}/web").data["causes"]
    monkeypatch.setitem(demote_unproven_fixes.DOUBTS, proved["code"], "who knows")
    answer = kube.run(diagnose_target, f"{task}/web")
    assert (answer.data["verdict"], answer.plans) == ("possible", ())
    assert answer.data["causes"][0]["guess"] == proved["mend"] != ""


@pytest.mark.parametrize("hidden", ["/log", "/events", "/services", "/nodes", "/deployments", "/persistentvolumeclaims"])
def test_what_cannot_be_read_is_never_healthy(load, hidden):
    kube = healthy(load)
    kube.forbidden = lambda target: hidden in target
    answer = kube.run(diagnose_target, None)
    assert "I cannot tell" in answer.text and hidden[1:] in answer.text.partition("Not checked")[2]


def test_a_starved_node_makes_a_narrow_mesh_only_possible():
    narrow = Cause(code="mesh-path-narrow", subject="mesh a and b", summary="", affects=("Node a", "Node b"))
    assert add_cpu_pressure_causes([narrow], {"a": "3", "b": ""}) == [narrow]
    assert "Node b is starved of CPU" in add_cpu_pressure_causes([narrow], {"a": "3", "b": "91"})[0].doubt


def test_a_route_needs_its_gateway_and_its_port(load):
    kube, group = healthy(load), "gateway.networking.k8s.io"
    kube.state.resources += [Resource(group, "v1", "httproutes", "HTTPRoute"), Resource(group, "v1", "gateways", "Gateway")]
    spec = {"parentRefs": [{"name": "gone"}], "rules": [{"backendRefs": [{"name": "web", "port": 8080}]}]}
    kube.state.objects[group, "httproutes", "target", "shop"] = inside(
        "target", make("HTTPRoute", "shop", f"{group}/v1", spec=spec)
    )
    assert codes(examine(kube, "target")) == ["route-parent", "route-backend"]


@pytest.mark.parametrize(
    ("task", "kind", "spec", "complaint", "code"),
    [
        ("nightly", "CronJob", {"suspend": False, "schedule": "0 3 30 2 *"}, "", "schedule-impossible"),
        ("nightly", "CronJob", {"suspend": False, "startingDeadlineSeconds": 2}, "", "schedule-missed"),
        ("budget", "PodDisruptionBudget", {"selector": {"matchLabels": {"a": "b"}}}, "", "selects-nothing"),
        ("scaler", "HorizontalPodAutoscaler", {"minReplicas": 3}, "", "autoscaler-setting"),
        ("backend", "Service", {"internalTrafficPolicy": "Local"}, "", "traffic-policy"),
        ("budget", "Deployment", {}, "its data is gone", "data-not-kept"),
    ],
)
def test_odd_settings(load, task, kind, spec, complaint, code):
    kube = load(task)
    for each in kube.find("Ingress"):
        each["spec"]["rules"] = []
    [item] = kube.find(kind)
    item["spec"] |= spec
    item["status"] = item["status"] if kind == "Deployment" else {}
    answer = kube.run(diagnose_target, Target(kind, task, item["metadata"]["name"]), complaint=complaint)
    assert [each["code"] for each in answer.data["causes"]] == [code]


def test_an_operators_budget_is_never_loosened(load):
    kube = load("budget")
    [budget] = kube.find("PodDisruptionBudget")
    budget["metadata"]["ownerReferences"] = [{"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "name": "db", "uid": "1"}]
    for node in kube.find("Node"):
        node["spec"]["unschedulable"] = True
    answer = kube.run(diagnose_target, Target("PodDisruptionBudget", "budget", "web"))
    assert "An operator seems to keep it" in answer.text and "allow one pod to go" not in answer.text


def test_a_name_is_no_symptom():
    assert Complaint("why is shop/web slow?").is_about_speed
    assert not Complaint("why do slow/web and slow-jobs restart").is_about_speed


def test_a_logged_port_alone_moves_no_probe(load):
    kube = load("port")
    kube.write_log("port", kube.find("Pod")[0]["metadata"]["name"], "metrics listening on :9102")
    [cause] = examine(kube, "port")
    assert (cause.code, cause.fix) == ("probe-port", None) and "9102" in cause.guess


def test_a_full_server_is_no_reason_to_roll_back(load):
    kube = load("rollout")
    [pod] = [each for each in kube.find("Pod") if not each["status"]["containerStatuses"][0]["ready"]]
    pod["status"]["containerStatuses"][0]["state"] = {"terminated": {"exitCode": 1, "reason": "Error"}}
    kube.write_log("rollout", pod["metadata"]["name"], "FATAL: sorry, too many clients already")
    [cause] = examine(kube, "rollout")
    assert (cause.code, cause.fix, cause.guess) == ("connections-exhausted", None, "Roll rollout/web back to revision 1")


@pytest.mark.parametrize(("count", "age", "recurs"), [(25, 290, True), (25, 600, False), (5, 290, False)])
def test_throttled_event_is_not_over(count, age, recurs):
    now = datetime(2026, 1, 1, tzinfo=UTC)
    first, last = ((now - timedelta(seconds=seconds)).isoformat() for seconds in (age + 10 * count, age))
    reader = SimpleNamespace(measure_age=lambda time: measure_age(time, now))
    assert is_recurring_event(reader, {"metadata": {}, "count": count, "firstTimestamp": first, "lastTimestamp": last}) == recurs
