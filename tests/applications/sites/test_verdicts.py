"""One verdict covers site, workers, jobs and database. Traefik is real, and the pods are in the fake API server."""

import json
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import cycle

import pytest

from sloth.applications.deploy_lock_and_history_store import JOURNAL_LABEL, get_journal_name
from sloth.health.addons import judge_applications
from sloth.health.app_observation_types import collect_tallies
from sloth.health.applications import http_probe as visit_module
from sloth.health.applications.read_sites_and_workloads import ApplicationObserver
from sloth.testing import fake_kube_pod_logs
from tests.applications.sites.stage import READY
from tests.applications.unit.test_health import view_with
from tests.e2e.cluster import eventually

UPGRADE = {"Connection": "Upgrade", "Upgrade": "websocket"}


def ago(seconds):
    return datetime.now(UTC) - timedelta(seconds=seconds)


def stamp(seconds):
    return ago(seconds).strftime("%Y-%m-%dT%H:%M:%SZ")


def judge(stage, app):
    (verdict,) = judge_applications(view_with(stage.observe(app.name), name=app.name))
    return verdict.severity, verdict.words


def visit(stage, app, path, count):
    for _ in range(count):
        stage.request(app.name, path)


def put_pod(stage, app, workload, **container):
    template = stage.client.get("deployments", workload, app.name)["spec"]["template"]
    status = {**READY, "containerStatuses": [{"name": "app", "ready": True, "state": {"running": {}}, **container}]}
    stage.put("v1", "Pod", app.name, workload, template["metadata"], spec=template["spec"] | {"nodeName": "a"}, status=status)


class Replicas(dict):
    """Pages whose front page comes from three replicas in turn, of which one is broken."""

    statuses = cycle((200, 200, 502))

    def __getitem__(self, _path):
        return next(self.statuses), {}


def test_one_bad_replica_is_never_healthy_until_visitors_are_served_again(stage, app):
    app.pages = Replicas({"/": None})
    for extra in (0, 1, 2):
        visit(stage, app, "/", 30 + extra)
        assert judge(stage, app) == judge(stage, app) == ("critical", "Fails 1 of 3 requests")
    app.pages = {"/": (200, {})}
    assert judge(stage, app)[0] == "critical"
    visit(stage, app, "/", 20)
    assert judge(stage, app) == ("healthy", "Responds with 200")


def test_a_bad_replica_without_visitors_does_not_come_and_go(stage, app):
    app.pages = Replicas({"/": None})
    severities = [judge(stage, app)[0] for _ in range(8)]
    assert set(severities[severities.index("critical") :]) == {"critical"}
    app.pages = {"/": (200, {})}
    assert judge(stage, app)[0] == "healthy"


def test_clients_excuse_a_rejected_front_page_until_their_own_requests_fail(stage, app):
    app.pages |= {"/": (502, {}), "/mqtt": (200, {})}
    visit(stage, app, "/mqtt", 5)  # the site may have gone down since
    assert judge(stage, app) == ("critical", "Responds with 502")
    visit(stage, app, "/me", 5)  # a broken site refuses scanners too
    assert judge(stage, app)[0] == "critical"
    visit(stage, app, "/mqtt", 3)
    assert {judge(stage, app) for _ in range(7)} == {("healthy", "Serves its clients")}
    visit(stage, app, "/pay", 5)
    assert judge(stage, app)[0] == "critical"


@pytest.mark.parametrize("serves_pages", [False, True])
def test_only_new_websockets_excuse_a_front_page_that_never_responds(stage, app, monkeypatch, serves_pages):
    def judge_after(seconds, connections):
        counted = stage.count_requests(app.name) + 2 * connections  # by the router and by the Service
        for _ in range(connections):
            assert stage.request(app.name, "/mqtt", headers=UPGRADE) == 101
        eventually(lambda: check_count(counted), 60, every=0.05)
        observed = ApplicationObserver(stage.client, tallies, int(time.time()) + seconds).observe({app.name: app.name})
        tallies.update(collect_tallies(observed))
        return judge_applications(view_with(observed[app.name], name=app.name))[0].severity

    def check_count(least):
        assert stage.count_requests(app.name) >= least

    tallies = {}
    monkeypatch.setattr(visit_module, "SECONDS", 1)
    app.pages |= {"/": (None, {}), "/mqtt": (101, UPGRADE), "/logo.png": (200, {})}
    visit(stage, app, "/logo.png", serves_pages)
    excused = "critical" if serves_pages else "healthy"
    assert [judge_after(0, 5), judge_after(0, 5), judge_after(1500, 5)] == ["critical", excused, excused]
    assert judge_after(3000, 0) == "critical"  # the server may be frozen


def test_other_paths_do_not_excuse_a_front_page_that_visitors_fail_to_get(stage, app):
    app.pages |= {"/": (500, {}), "/logo.png": (200, {})}
    for _ in range(3):
        assert judge(stage, app)[0] == "critical"
        visit(stage, app, "/", 1)
        visit(stage, app, "/logo.png", 3)


@pytest.mark.parametrize(("code", "severity"), [(0, "healthy"), (14, "critical"), (16, "critical")])
def test_only_successful_grpc_calls_excuse_a_rejected_front_page(stage, app, code, severity):
    app.pages |= {"/": (502, {}), "/call": (200, {"Grpc-Status": code})}
    assert judge(stage, app)[0] == "critical"
    for _ in range(3):
        stage.request(app.name, "/call", headers={"Content-Type": "application/grpc-web"})
    assert judge(stage, app)[0] == severity


def test_failed_grpc_calls_are_failed_requests(stage, app):
    app.pages["/call"] = 200, {"Grpc-Status": 13}
    for _ in range(10):
        stage.request(app.name, "/call", headers={"Content-Type": "application/grpc-web"})
    assert judge(stage, app)[0] == "critical"


def test_a_path_outside_ascii_is_requested(stage, app):
    stage.publish("menu", app.server_port, path="/café/меню")
    app.pages["/caf%C3%A9/%D0%BC%D0%B5%D0%BD%D1%8E/"] = 200, {}
    assert stage.observe("menu").site.visit.status == 200


@pytest.mark.parametrize(
    ("reason", "restarts", "lasted", "since", "words"),
    [
        ("OOMKilled", 4, 240, 120, "Runs out of memory"),
        ("OOMKilled", 4, 1200, 1100, "Runs out of memory"),  # a slow leak
        ("Error", 3, 60, 30, "Keeps crashing"),
        ("OOMKilled", 1, 1200, 1100, "Responds with 200"),
        ("Error", 1, 5, 30, "Responds with 200"),
    ],
)
def test_restarts_count_while_the_next_one_is_due(stage, app, reason, restarts, lasted, since, words):
    ended = {"reason": reason, "exitCode": 137, "startedAt": stamp(since + lasted), "finishedAt": stamp(since)}
    state = {"running": {"startedAt": stamp(since)}}
    put_pod(stage, app, app.name, restartCount=restarts, state=state, lastState={"terminated": ended})
    assert judge(stage, app)[1] == words


@pytest.mark.parametrize(("web", "severity"), [("1\t1", "warning"), ("1\t0", "critical")])
def test_a_memory_kill_stays_the_cause_while_the_container_waits_for_its_restart(stage, app, web, severity):
    ended = {"reason": "OOMKilled", "exitCode": 137, "startedAt": stamp(150), "finishedAt": stamp(2)}
    state = {"waiting": {"reason": "CrashLoopBackOff"}}
    put_pod(stage, app, app.name, ready=False, restartCount=2, state=state, lastState={"terminated": ended})
    (verdict,) = judge_applications(view_with(stage.observe(app.name), name=app.name, web=web))
    assert (verdict.severity, verdict.words, len(verdict.faults)) == (severity, "Runs out of memory", 1)


@pytest.mark.parametrize(
    ("lines", "pause", "is_broken"),
    [
        (["[ERROR/MainProcess] consumer: Cannot connect to redis://:hunter2@redis:6379"], 60, True),
        (["Error 111 connecting to redis:6379. Connection refused."], 5, True),
        (["INFO mail sent"] * 9 + ["ERROR invalid address"], 3, False),
        (["WARNING the queue is long"], 5, False),
    ],
)
def test_a_worker_is_broken_if_it_only_logs_errors(stage, app, lines, pause, is_broken):
    stage.publish(app.name, app.server_port, workers={"mail": "work"})
    put_pod(stage, app, f"{app.name}-mail")
    for age, line in zip(range(840, 0, -pause), cycle(lines)):
        fake_kube_pod_logs.write_log_lines(stage.kube.state, f"{app.name}-mail", line, namespace=app.name, at=ago(age))
    assert judge(stage, app)[1] == ("Worker mail logs errors" if is_broken else "Responds with 200")
    assert "redis" not in str(stage.observe(app.name).faults)


@pytest.mark.parametrize("is_broken", [True, False])
def test_the_newest_of_many_long_lines_decide(stage, app, is_broken):
    stage.publish(app.name, app.server_port, workers={"mail": "work"})
    put_pod(stage, app, f"{app.name}-mail")
    for age in range(900, 0, -1):
        words = "ERROR connection refused" if (age < 200) == is_broken else "INFO mail sent"
        fake_kube_pod_logs.write_log_lines(
            stage.kube.state, f"{app.name}-mail", f"{words} {'to a ' * 400}", namespace=app.name, at=ago(age / 5)
        )
    assert judge(stage, app)[1] == ("Worker mail logs errors" if is_broken else "Responds with 200")


@pytest.mark.parametrize(
    ("schedule", "age", "usual", "hangs"),
    [
        ("*/2 * * * *", 1500, 10, True),
        ("*/2 * * * ?", 1500, 10, True),
        ("*/2 * * * *", 1500, 900, False),
        ("@daily", 7200, 10, False),
        ("* * * * *", 240, 1, False),
    ],
)
def test_a_run_hangs_if_it_blocks_several_runs_and_takes_unusually_long(stage, app, schedule, age, usual, hangs):
    stage.publish(app.name, app.server_port, jobs={"sum": {"schedule": schedule, "command": "sum", "timeZone": "Asia/Tokyo"}})
    meta = stage.client.get("cronjobs", f"{app.name}-sum", app.name)["metadata"]
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": meta["name"], "uid": meta["uid"], "controller": True}
    ended = {
        "conditions": [{"type": "Complete", "status": "True"}],
        "startTime": stamp(age + usual),
        "completionTime": stamp(age),
    }
    for name, status in (("a", ended), ("b", {"active": 1, "startTime": stamp(age)})):
        stage.put("batch/v1", "Job", app.name, name, {"ownerReferences": [owner]}, spec={}, status=status)
    assert judge(stage, app)[1] == ("Job sum hangs" if hangs else "Responds with 200")


def test_a_deploy_is_no_fault_while_it_renews_its_lock(stage, app):
    journal = json.dumps({"holder": "a", "unfinished": "app:2"})
    meta = {"labels": {JOURNAL_LABEL: app.name}}
    stage.put("v1", "ConfigMap", app.name, get_journal_name(app.name), meta, data={"journal": journal})
    (entry,) = stage.client.get("configmaps", get_journal_name(app.name), app.name)["metadata"]["managedFields"]
    written = int(datetime.fromisoformat(entry["time"]).timestamp())
    for seconds, words in ((5, "Deploying version 2"), (60, "Deploy has not finished")):
        seen = ApplicationObserver(stage.client, {}, written + seconds).observe({app.name: app.name})[app.name]
        assert judge_applications(view_with(seen, name=app.name))[0].words == words


def test_a_local_cluster_has_its_port_in_the_address(stage, app):
    view = replace(view_with(stage.observe(app.name), name=app.name), local_https_port=8443)
    assert judge_applications(view)[0].urls == [f"https://{app.name}.test:8443"]
