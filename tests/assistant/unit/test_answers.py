"""Healthy is an answer, also with ordinary noise, and never for what is broken."""

from datetime import timedelta

import pytest

from sloth.assistant.diagnosis.run_diagnosis import diagnose_target
from sloth.testing import fake_kube_pod_logs
from sloth.testing.fake_kube_request_handlers import Reply
from tests.assistant.cluster.tasks import job, make, service
from tests.assistant.unit import test_diagnosis
from tests.assistant.unit.test_diagnosis import containers, healthy, inside, say

load = test_diagnosis.load
STARTED = 600  # seconds ago
REFUSED = "curl: (7) Failed to connect to posts port 80: Connection refused"
RETRIES = [(598, REFUSED), (596, REFUSED), (594, REFUSED)]
WORK = [(age, "ok") for age in range(590, 0, -10)]


def ago(kube, seconds):
    return (kube.now - timedelta(seconds=seconds)).isoformat()


def request(age, path, status):
    """As nginx logs it."""
    missing = f'[error] 7#7: *1 open() "/html{path}" failed (2: No such file or directory), client: ::1, request: "GET {path} H"'
    return [(age, missing)] * (status == 404) + [(age, f'::1 - - "GET {path} HTTP/1.1" {status} 153')]


def stage(load, log=(), event=None, restarts=None):
    """`log`: ages and lines. `event`: reason, count, first and last age. `restarts`: count, seconds of the last run."""
    kube = healthy(load)
    kube.now = kube.now.replace(microsecond=0) + timedelta(seconds=STARTED)
    [pod] = kube.find("Pod")
    status, name = pod["status"]["containerStatuses"][0], pod["metadata"]["name"]
    status["state"] = {"running": {"startedAt": ago(kube, STARTED)}}
    kube.write_log("target", name, "")
    for age, line in sorted(log, key=lambda each: -each[0]):
        fake_kube_pod_logs.write_log_lines(kube.state, name, line, namespace="target", at=kube.now - timedelta(seconds=age))
    if event:
        warn(kube, pod, *event)
    if restarts:
        last = {"exitCode": 1, "startedAt": ago(kube, STARTED + restarts[1]), "finishedAt": ago(kube, STARTED)}
        status |= {"restartCount": restarts[0], "lastState": {"terminated": last}}
    return kube


def warn(kube, item, *event):
    reason, count, first, last = event
    about = {"kind": item["kind"], **{key: item["metadata"].get(key, "") for key in ("name", "namespace", "uid")}}
    times = {"firstTimestamp": ago(kube, first), "lastTimestamp": ago(kube, last)}
    made = make("Event", "odd", involvedObject=about, type="Warning", reason=reason, message="it failed", count=count, **times)
    kube.put(inside(about["namespace"] or "default", made))


def repeat(*lines):
    return [(age, line) for age in (65, 45, 25, 5) for line in lines]


TRACEBACK = ("Traceback (most recent call last):", '  File "app.py", line 3, in put', "    put(x)", "queue.Full")
SERVED = '{"level":"info","path":"/login","status":200,"error":null}'
WRONG_PASSWORD = '{"level":"error","msg":"invalid password for user","status":401}'
NOISE = {
    "a traceback at the start": {"log": [*((598, line) for line in TRACEBACK), *WORK]},
    "a warning with its stack": {"log": repeat("(node:1) DeprecationWarning: old", "    at run (app.js:3:1)", "ok")},
    "a few wrong passwords": {"log": repeat(*[SERVED] * 8, WRONG_PASSWORD)},
    "retries at the start": {"log": RETRIES + WORK},
    "one error long ago": {"log": [(300, "ERROR lost the connection"), *WORK]},
    "no favicon": {"log": request(1, "/favicon.ico", 404) * 5},
    "stray requests": {"log": request(9, "/", 200) + request(1, "/old", 404) * 5},
    "a warm-up": {"log": request(595, "/ready", 503) + request(5, "/ready", 200)},
    "warnings between work": {"log": [*WORK, *((age, "WARN cache miss") for age, _ in WORK)]},
    "no tracing": {"log": [(1, "ERROR lookup jaeger: no such host")]},
    "an idle worker": {"log": [(age, "Waiting for new orders") for age, _ in WORK]},
    "a wait at the start": {"log": [*((age, "Waiting for db") for age, _ in RETRIES), *WORK]},
    "probes at the start": {"event": ("Unhealthy", 9, 599, 570)},
    "one slow probe": {"event": ("Unhealthy", 1, 30, 30)},
    "a late volume": {"event": ("FailedMount", 5, 700, 650)},
    "crashes at the start": {"restarts": (3, 2)},
}
BROKEN = {
    "tracebacks": {"log": repeat(*TRACEBACK, "ok")},
    "stack traces": {"log": repeat("shop.OutOfStock: 7", "\tat shop.Cart.add(Cart.java:3)", "ok")},
    "no login works any more": {"log": [(70, SERVED)] * 99 + repeat(WRONG_PASSWORD)},
    "its own calls are refused": {"log": repeat(*[SERVED] * 8, 'level=error msg="call for user" status=401')},
    "a log that is gone": {"log": [(1, "unable to retrieve container logs for containerd://1")]},
    "errors between work": {"log": [*WORK, *((age + 1, "ERROR no luck") for age, _ in WORK)]},
    "an error every few minutes": {"log": [(599, "ERROR no luck"), (280, "ERROR no luck"), *WORK[::3]]},
    "silence after errors": {"log": RETRIES},
    "a wait without end": {"log": [(age, "Waiting for rabbitmq...") for age, _ in WORK]},
    "a refused login": {"log": [(age, "NOAUTH Authentication required.") for age, _ in WORK]},
    "a full store": {"log": [*RETRIES, (5, "OOM command not allowed when used memory > 'maxmemory'.")]},
    "a store that is down": {"log": [(5, "CLUSTERDOWN Hash slot not served")]},
    "it gave up": {"log": [*RETRIES, (590, "giving up")]},
    "a page that nobody asked for again": {"log": request(590, "/cart", 500) + request(5, "/", 200)},
    "no front page": {"log": request(9, "/logo.png", 200) + request(1, "/", 403) * 3},
    "only probes are served": {"log": request(9, "/healthz", 200) + request(1, "/cart", 404)},
    "nothing but warnings": {"log": [(age, "WARN queue is full") for age, _ in WORK]},
    "a probe that fails at times": {"event": ("Unhealthy", 20, 500, 20)},
    "a warning that goes on": {"event": ("FailedMount", 5, 300, 20)},
    "a slow crash loop": {"restarts": (5, 900)},
    "a first crash": {"restarts": (1, 700)},
}


@pytest.mark.parametrize("name", [*NOISE, *BROKEN])
def test_only_noise_is_called_healthy(load, name):
    kube = stage(load, **(NOISE | BROKEN)[name])
    for question in ("is anything wrong with target/web", "why is target/web failing"):
        answer = say(kube, question)
        lines = answer.text.splitlines()
        assert ("is healthy" in lines[0]) == (answer.data["verdict"] == "healthy") == (name in NOISE), answer.text
        assert "1 of 1 ready" in lines[0] and len(set(lines)) == len(lines) <= 10


@pytest.mark.parametrize(("log", "verdict"), [(WORK, "healthy"), (RETRIES, "unknown")])
def test_a_check_that_fits_no_rule_is_answered(load, log, verdict):
    assert say(stage(load, log), "is the web deployment running fine").data["verdict"] == verdict


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ('19:16:37.110 UTC [40] FATAL:  password authentication failed for user "shop"', "log-errors"),
        ("19:16:37 8 [Warning] Access denied for user 'shop'@'10.42.1.9'", "log-errors"),
        ('psql: error: FATAL:  password authentication failed for user "shop"', "login-refused"),
    ],
)
def test_a_server_is_not_blamed_for_the_password_of_its_client(load, line, code):
    answer = say(stage(load, [(1, line)] * 30), "why is target/web failing")
    assert [each["code"] for each in answer.data["causes"]] == [code]


def test_a_routine_look_names_a_ready_node_whose_logs_fail_and_stops_reading_them(load):
    kube, reads = stage(load, WORK), set()
    serve = kube.answer

    def answer(method, target, headers, body):
        if "/log?" not in target:
            return serve(method, target, headers, body)
        reads.add(target)
        return Reply(500, b'{"kind": "Status", "message": "dial tcp 10.0.0.2:10250: connect: no route to host"}')

    kube.answer = answer
    kube.find("Pod")[0]["status"]["containerStatuses"][0] |= {"state": {"waiting": {}}, "lastState": {"terminated": {}}}
    kube.find("Service")[0]["spec"]["selector"] = {"app": "webs"}
    first, _ = say(kube, "what is wrong").data["causes"]
    assert first["code"] == "kubelet-unreachable"
    assert sum("tailLines" in target for target in reads) == 1


def test_one_lucky_start_does_not_clear_a_probe_that_kills(load):
    kube = stage(load, WORK, event=("Killing", 3, 800, 610), restarts=(3, 45))
    kube.find("Event", "odd")[0]["message"] = "Container app failed liveness probe, will be restarted"
    kube.find("Pod")[0]["spec"]["containers"][0]["livenessProbe"] = {"tcpSocket": {"port": 8080}}
    assert say(kube, "check target/web").data["verdict"] == "possible"


@pytest.mark.parametrize(("replicas", "expected"), [(1, False), (3, True)])
def test_only_peers_need_a_headless_service(load, replicas, expected):
    kube = healthy(load)
    [web] = kube.find("Deployment")
    spec = web["spec"] | {"replicas": replicas, "serviceName": "web"}
    kube.put(inside("target", make("StatefulSet", "db", "apps/v1", spec=spec, status=web["status"])))
    assert ("not headless" in say(kube, "check target/db").text) == expected


def test_what_is_over_has_its_age_and_the_newest_line_follows(load):
    assert say(stage(load, RETRIES + WORK), "check target/web").text.splitlines()[:3] == [
        "Deployment target/web is healthy: 1 of 1 ready, no restarts, listening ports not checked."
        " Evaluated from status and log; no readiness probe.",
        f"  error   3x in container app, last 9m54s ago (over): {REFUSED}",
        "  log     31x in container app, last 10s ago: ok",
    ]


def test_healthy_answer_shows_what_the_log_repeats_in_unknown_words(load):
    start = [(590, "loading")] * 20
    probes = ['"GET /ready HTTP/1.1" 200 "kube-probe/1.36"'] * 2
    kube = stage(load, [*start, *repeat("Lager voll, password=hunter2-secret", *probes), (1, "tick")])
    answer = say(kube, "check target/web")
    assert answer.data["verdict"] == "healthy"
    for text in (answer.text, answer.data["details"]):
        assert "  log     4x in container app, last 5s ago: Lager voll" in text
    assert "hunter2" not in repr(answer)
    withheld = kube.run(lambda scope: diagnose_target(scope, "target/web", withhold=("log",)))
    assert withheld.data["frequent_line"]["count"] == 4 and "Lager" not in repr(withheld)


def test_an_old_error_counts_while_its_reason_stays(load):
    kube = stage(load, RETRIES + WORK)
    kube.put(inside("target", service("posts", clusterIP="10.43.0.9", ports=[{"port": 81}])))
    [cause] = say(kube, "check target/web").data["causes"]
    assert (cause["code"], cause["certainty"]) == ("wrong-port", "possible")


@pytest.mark.parametrize("question", ["why can't I reach target/web", "why does target/web hang", "target/web gives 404s"])
def test_a_symptom_that_no_state_shows_is_not_denied(load, question):
    assert say(stage(load, WORK), question).data["verdict"] == "unknown"


@pytest.mark.parametrize("question", ["is the cluster healthy", "what is wrong with my cluster"])
def test_a_warning_of_a_ready_node_leaves_a_short_yes(load, question):
    kube = stage(load, RETRIES + WORK)
    warn(kube, kube.find("Node")[0], "CgroupV1", 2, 20, 10)
    text = say(kube, question).text
    assert text.startswith("The cluster is healthy") and len(text.splitlines()) <= 3


def test_a_volume_may_hide_the_command(load):
    kube = load("crash")
    containers(kube)[0]["volumeMounts"] = [{"name": "settings", "mountPath": "/app"}]
    message = 'exec: "/app/start.sh": stat /app/start.sh: no such file or directory'
    kube.find("Pod")[0]["status"]["containerStatuses"][0]["state"] = {"terminated": {"exitCode": 128, "message": message}}
    [cause] = kube.run(diagnose_target, "crash/web").data["causes"]
    assert (cause["code"], cause["certainty"]) == ("mount-path", "possible")


@pytest.mark.parametrize(("seconds", "about"), [(600, None), (600, "cronjob target/sync"), (30, "cronjob target/sync")])
def test_a_sidecar_is_the_cause_of_a_cron_job_that_hangs(load, seconds, about):
    def own(item, owner):
        reference = {"apiVersion": "batch/v1", "kind": owner["kind"], "controller": True, **owner["metadata"]}
        item["metadata"] |= {"ownerReferences": [reference], "labels": {"job": "sync"}}

    kube = healthy(load)
    spec = {"schedule": "* * * * *", "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": job("true")}}
    cron_job = inside("target", make("CronJob", "sync", "batch/v1", spec=spec))
    run = inside("target", make("Job", "sync-1", "batch/v1", spec=job("true") | {"selector": {"matchLabels": {"job": "sync"}}}))
    states = {"app": {"terminated": {"exitCode": 0, "reason": "Completed"}}, "proxy": {"running": {}}}
    status = {
        "phase": "Running",
        "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": ago(kube, seconds)}],
        "containerStatuses": [{"name": name, "state": state, "ready": name == "proxy"} for name, state in states.items()],
    }
    spec = {"nodeName": "work-1", "containers": [{"name": name} for name in states]}
    pod = inside("target", make("Pod", "sync-1-a", spec=spec, status=status))
    kube.put(cron_job, run, pod)
    own(run, cron_job)
    own(pod, run)
    warn(kube, cron_job, "JobAlreadyActive", 1, 5, 5)
    assert [each["code"] for each in kube.run(diagnose_target, about).data["causes"]] == ["job-sidecar"]


@pytest.mark.parametrize("lines", [TRACEBACK, ['{"level":50,"time":1,"msg":"ledger out of balance"}']])
def test_an_error_in_unknown_words_is_quoted_with_its_age(load, lines):
    assert f"5s ago: {lines[-1]}" in say(stage(load, repeat(*lines, "ok")), "check target/web").text


def test_a_failed_connection_gives_way_to_a_later_error(load):
    answer = say(stage(load, RETRIES + repeat("OOM command not allowed")), "check target/web")
    assert "OOM" in answer.text and REFUSED not in answer.text
    assert f"(over): {REFUSED}" in answer.data["details"]
