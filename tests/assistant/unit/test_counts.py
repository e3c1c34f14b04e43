"""Failing work is a problem and rare errors are healthy, in `ask`, on an object's page and on the overview."""

import gzip
import json
from datetime import timedelta
from pathlib import Path

import pytest

from sloth.assistant.diagnosis import find_ready_but_failing_pods
from sloth.health.logs.access_log import read_requests
from sloth.testing import fake_kube_pod_logs
from sloth.web.overview.diagnose_cluster_problems import take_survey
from tests.assistant.cluster.tasks import job, make
from tests.assistant.unit import test_diagnosis
from tests.assistant.unit.test_answers import REFUSED, TRACEBACK, ago, stage
from tests.assistant.unit.test_diagnosis import inside, say
from tests.web.api.test_findings import open_page

load = test_diagnosis.load
# What each real server logged for one request: good, failed, probe, missing, garbage and reset. Folders and host are replaced.
SERVERS = json.loads(gzip.decompress((Path(__file__).parents[1] / "server_logs.json.gz").read_bytes()))
PROBLEM, HEALTHY, UNSURE = "has a problem", "is healthy", "I cannot tell"


def pace(steps, seconds=2, end=1):
    """Give each step, of one or more lines, its age."""
    return [(end + (len(steps) - 1 - at) * seconds, line) for at, step in enumerate(steps) for line in step.split("\n") if line]


def replay(server, kinds):
    return pace(["\n".join(SERVERS[server][kind]).replace('"req-', f'"req-{at}-') for at, kind in enumerate(kinds)])


def access(status, path="/orders", agent="curl"):
    return f'10.42.0.1 - - "GET {path} HTTP/1.1" {status} 0 "-" "{agent}"'


def check_everywhere(kube, verdict):
    answer = say(kube, "is target/web healthy")
    assert verdict in answer.text.splitlines()[0], answer.text
    page = open_page(kube, kube.find("Deployment")[0])
    assert (page.tone, page.is_inconclusive) == ("bad" if verdict == PROBLEM else None, verdict == UNSURE)
    assert [problem.subject for problem in kube.run(take_survey, "").problems] == ["target/web"] * (verdict == PROBLEM)
    assert verdict != PROBLEM or "harmless" not in answer.text
    return answer.text


@pytest.mark.parametrize("server", SERVERS)
def test_a_real_servers_outage_is_told_from_its_noise(load, server):
    noisy = [kind for noise in ("garbage", "missing", "reset", "failed") * 2 for kind in ("probe", *["good"] * 25, noise)]
    check_everywhere(stage(load, replay(server, noisy)), HEALTHY)
    broken = replay(server, ["failed", "probe", "probe", "missing"] * 12)
    assert "12 of the last 12 requests failed" in check_everywhere(stage(load, broken), PROBLEM)


GOOD, BAD, PROBE = access(200), access(500), access(200, "/", "kube-probe/1.36")
SCAN = [access(404, path) for path in ("/.env", "/.git/config", "/wp-login.php", "/admin.php")]
DUPLICATE = """12:00:01.110 UTC [40] ERROR:  duplicate key value violates unique constraint "t_pkey"
12:00:01.110 UTC [40] DETAIL:  Key (id)=(1) already exists.
12:00:01.110 UTC [40] STATEMENT:  insert into t values (1)"""
DAMAGED = DUPLICATE.replace("duplicate key value violates unique constraint", "could not open file")
MISTYPED = "WARNING authentication failed for user bob: invalid password"
CASES = {
    "a third fails": (PROBLEM, pace([GOOD, BAD, GOOD] * 60)),
    "an outage begins": (PROBLEM, pace([GOOD] * 200 + [BAD] * 6)),
    "only probes are served": (PROBLEM, pace([BAD, *[PROBE] * 30] * 3)),
    "one path always fails": (PROBLEM, pace([access(500, "/pay/7"), *[GOOD] * 19] * 10)),
    "everybody is refused": (PROBLEM, pace([access(400), PROBE] * 30)),
    "no login works any more": (PROBLEM, pace([GOOD] * 50 + [access(401)] * 50)),
    "every job fails": (PROBLEM, pace(["\n".join(["INFO took a job", *TRACEBACK])] * 40)),
    "errors fill the log in seconds": (PROBLEM, pace(["\n".join(TRACEBACK)] * 900, 0.005)),
    "a stack trace fills the short read": (PROBLEM, pace(["ERROR no luck" + "\n\tat a.B.run(B.java:7)" * 120] * 15, 5)),
    "a named error": (PROBLEM, pace([f"ERROR too many open files\n{BAD}"] * 40)),
    "a named error without requests": (PROBLEM, pace(["ERROR too many open files"] * 40)),
    "an outage has ended": (HEALTHY, pace([f"ERROR no luck\n{BAD}"] * 150 + [GOOD] * 30)),
    "an outage of yesterday": (HEALTHY, pace([BAD] * 50, end=86400) + pace(["tick"])),
    "more scans than users": (HEALTHY, pace([GOOD, *SCAN * 10] * 3)),
    "only scans": (HEALTHY, pace([PROBE, *SCAN] * 20)),
    "a rare failure of a job": (HEALTHY, pace((["INFO sent a mail"] * 30 + ["ERROR no luck"]) * 6)),
    "a database refuses a statement": (HEALTHY, pace([DUPLICATE] * 9, 60)),
    "one in twelve mistypes a password": (HEALTHY, pace([*[GOOD] * 11, f"{MISTYPED}\n{access(401, '/login')}"] * 15)),
    "the same without an access log": (HEALTHY, pace([*["INFO ann has logged in"] * 11, MISTYPED] * 15)),
    "long lines": (HEALTHY, pace([access(200, agent="a " * 2000)] * 300)),
    "a damaged database": (UNSURE, pace([DAMAGED] * 9, 60)),
    "one burst of errors": (UNSURE, pace(["ERROR no luck"] * 50, 0.005)),
    "a flood of errors has stopped": (UNSURE, pace(["\n".join(TRACEBACK)] * 900, 0.005, end=40)),
    "a rare path never works": (UNSURE, pace([access(500, "/pay"), *[GOOD] * 40] * 4)),
    "only a nameless probe was served since": (UNSURE, pace([BAD] * 30 + [access(200, "/", "-")] * 24, 10)),
    "too few requests": (UNSURE, pace([GOOD, BAD])),
    "an error with each good answer": (UNSURE, pace([f"ERROR not saved\n{GOOD}"] * 99)),
    "a full disk among good answers": (UNSURE, pace(["ERROR no space left on device", *[GOOD] * 40] * 5)),
    "silence after an error": (UNSURE, pace([GOOD] * 99 + ["FATAL the loop has ended"], end=200)),
    "errors without a count of good work": (UNSURE, pace(["ERROR no luck"] * 9, 60)),
}


@pytest.mark.parametrize("name", CASES)
def test_the_verdict_follows_the_count(load, name):
    verdict, log = CASES[name]
    check_everywhere(stage(load, log), verdict)


def test_a_rare_error_is_shown_to_who_has_seen_it(load):
    kube = stage(load, pace([GOOD] * 199 + [BAD]))
    assert "It served 199 of 200 recent requests." in say(kube, "check target/web").text
    assert say(kube, "target/web gives 500s").data["verdict"] == "possible"


@pytest.mark.parametrize(
    "lines",
    [
        "level=info method=GET path=/a status=503 took=200ms",
        '{"DownstreamStatus":503,"OriginStatus":200,"RequestMethod":"GET","RequestPath":"/a"}',
        '{"response_code": "503", "path": "/a?b", "method": "GET"}',
        '{"request":"GET /a HTTP/1.1","upstream_status":"200","status":"503"}',
        r'{"message":"::1 - \"GET /a HTTP/1.1\" 503"}',
        '[GIN] 2026/01/02 - 10:00:00 | 503 |   200.1µs |  ::1 | GET      "/a"',
        '"GET http://web/a HTTP/1.1" from [::1]:80 - 503 2B in 1ms',
        "      Request finished HTTP/1.1 GET http://web/a - 503 0 - 1.2ms",
        "GET /a => generated 200 bytes in 1 msecs (HTTP/1.1 503) 2 headers",
        "ERROR:tornado.access:503 GET /a (::1) 0.5ms",
        'Started GET "/a" for ::1\nCompleted 503 Service Unavailable in 2ms',
        "GET /a 503 12 ms",
        access(503, "/a", "GET /b 200 status=200"),
    ],
)
def test_further_formats_are_read(lines):
    assert [(request.method, request.path, request.status) for request in read_requests(lines.split("\n"))] == [
        ("GET", "/a", 503)
    ]


@pytest.mark.parametrize(
    "line",
    [
        'HTTP Request: GET http://db/a "HTTP/1.1 500 Internal Server Error"',
        "method=GET url=http://db/a status=500",
        "GET /a 500 ms",
        "GET /a 500.2ms",
        "job=7 status=500",
    ],
)
def test_own_calls_and_other_numbers_are_no_requests(line):
    assert read_requests([line]) == []


def write(kube, pod, log):
    for age, line in log:
        fake_kube_pod_logs.write_log_lines(
            kube.state, pod["metadata"]["name"], line, namespace="target", at=kube.now - timedelta(seconds=age)
        )


def add_replicas(kube, count):
    original = json.dumps(kube.find("Pod")[0])
    pods = [json.loads(original) for _ in range(count)]
    for number, pod in enumerate(pods):
        pod["metadata"] |= {"name": f"web-z{number:02}", "uid": f"z{number}"}
        kube.put(pod)
        write(kube, pod, pace([GOOD] * 9))
    return pods


def test_one_bad_replica_is_named(load):
    kube = stage(load, pace([GOOD] * 50))
    write(kube, add_replicas(kube, 11)[-1], pace([BAD] * 200, 0))
    expected = "200 of the last 200 requests failed in container app of pod web-z10; failing pods: 1 of 12 checked"
    assert expected in check_everywhere(kube, PROBLEM)
    for question in ("what is wrong", "is namespace target healthy", "check service target/web"):
        assert expected in say(kube, question).text


def test_a_replica_that_was_shut_down_is_no_failed_run(load):
    kube = stage(load, pace([GOOD] * 50))
    [pod] = add_replicas(kube, 1)
    pod["status"] = {"phase": "Succeeded", "containerStatuses": [{"name": "app", "state": {"terminated": {"exitCode": 0}}}]}
    write(kube, pod, pace(["ERROR worker was sent SIGTERM"]))
    assert kube.run(take_survey, "").problems == []


@pytest.mark.parametrize(("line", "code"), [(BAD, "requests-failing"), ("ERROR no luck", "log-errors")])
def test_a_programs_own_address_does_not_explain_its_failures(load, line, code):
    kube = stage(load, pace(["listening on 127.0.0.1:9000", *[line] * 40]))
    assert say(kube, "check target/web").data["causes"][0]["code"] == code


def test_missing_pages_cost_no_second_read(load):
    kube = stage(load, pace(["[error] no such page", access(404, "/old"), *[GOOD] * 9] * 20))
    kube.run(take_survey, "")
    assert sum("/log?" in target for _, target in kube.requests) == 1


def test_the_overview_reads_logs_in_turn_and_keeps_a_problem_until_it_ends(load, monkeypatch):
    monkeypatch.setattr(find_ready_but_failing_pods, "MOST_READS", 4)
    kube, counts = stage(load), {}
    bad = add_replicas(kube, 11)[-1]
    write(kube, bad, pace([BAD] * 9, 0))

    def survey(seconds):
        kube.now += timedelta(seconds=seconds)
        kube.requests.clear()
        found = kube.run(take_survey, "", counts)
        return sum("/log?" in target for _, target in kube.requests), len(found.problems), found.basis

    assert survey(0) == (4, 0, "Requests were counted in 4 of 12 logs.")
    assert [survey(seconds)[:2] for seconds in (1, 1, 1, 60)] == [(4, 0), (4, 1), (0, 1), (4, 1)]
    write(kube, bad, pace([GOOD] * 30, 0))
    assert survey(60) == (4, 0, "")


def test_who_may_no_longer_read_logs_sees_none_and_is_told(load):
    kube, counts = stage(load, pace([BAD] * 9)), {}
    assert kube.run(take_survey, "target", counts).problems
    kube.forbidden = lambda target: "/log?" in target
    kube.now += timedelta(seconds=60)
    survey = kube.run(take_survey, "target", counts)
    assert (survey.problems, survey.basis) == ([], "Requests were counted in 0 of 1 logs.")


@pytest.mark.parametrize(
    ("verdict", "log"),
    [
        (PROBLEM, pace([REFUSED, "done"], 0)),
        (PROBLEM, pace(TRACEBACK, 0)),
        (UNSURE, pace(["ERROR no dump", "uploaded", "done"])),
        (HEALTHY, pace([f"{REFUSED}, retrying", "done"])),
        (HEALTHY, pace(["copied a row"] * 99 + ["ERROR bad row", "done"], 0)),
    ],
)
def test_a_cron_job_is_judged_by_the_log_of_its_finished_pod(load, verdict, log):
    kube = stage(load)
    spec = {"schedule": "0 3 * * *", "jobTemplate": {"spec": job("true")}}
    cron_job = make("CronJob", "sync", "batch/v1", spec=spec, status={"lastSuccessfulTime": ago(kube, 1)})
    run = make("Job", "sync-1", "batch/v1", spec=job("true"), status={"conditions": [{"type": "Complete", "status": "True"}]})
    status = {"phase": "Succeeded", "containerStatuses": [{"name": "app", "state": {"terminated": {"exitCode": 0}}}]}
    pod = make("Pod", "sync-1-a", spec={"nodeName": "work-1", "containers": [{"name": "app"}]}, status=status)
    cron_job, run, pod = (inside("target", item) for item in (cron_job, run, pod))
    kube.put(cron_job, run, pod)
    for item, owner in ((pod, run), (run, cron_job)):
        reference = {"apiVersion": "batch/v1", "kind": owner["kind"], "controller": True, **owner["metadata"]}
        item["metadata"]["ownerReferences"] = [reference]
    write(kube, pod, log)
    assert verdict in say(kube, "check cronjob target/sync").text
    assert len(kube.run(take_survey, "").problems) == (verdict == PROBLEM)


@pytest.mark.parametrize("status", [400, 401, 403])
def test_a_refused_probe_is_not_blamed_on_its_path(load, status):
    kube = load("path")
    for event in kube.find("Event"):
        event["message"] = event["message"].replace("statuscode: 404", f"statuscode: {status}")
    [cause] = say(kube, "check path/web").data["causes"]
    assert (cause["code"], cause["certainty"], "Host" in cause["advice"]) == ("probe-refused", "possible", status == 400)
