"""Applications in `sloth health`, and the messages that maintenance makes of their findings."""

import json
from dataclasses import replace

import pytest

from sloth.addon_manager.apply_set import get_apply_set_name
from sloth.health.addons import check_addons, judge_applications
from sloth.health.app_observation_types import Observation, ServedCertificate, Site, Visit
from sloth.health.applications.site_and_deploy_checks import build_workload_finding
from sloth.health.find_root_causes import find_causes
from sloth.health.request_failure_rate import Tally, update_request_tally
from sloth.health.rule_input_types import ADDONS
from sloth.model.finding import Part
from sloth.model.maintenance_state import MaintenanceState
from sloth.model.severity import Severity
from sloth.model.spec import AddonSpec
from sloth.operations.maintenance.select_problems_to_notify import group_findings, queue_new_problems, queue_resolved_problems
from tests.unit.health.views import NOW, healthy_view, told_by_all

COVERS = (
    "sloth/health/applications",
    "sloth/health/request_failure_rate.py",
    "sloth/operations/maintenance/select_problems_to_notify.py",
    "sloth/health",
    "sloth/model/finding.py",
    "sloth/model/severity.py",
)


def observe(failure="", days=60, job="", **site):
    certificate = ServedCertificate(serial=1, names=["*.test"], expires=NOW + days * 86400) if days else None
    visit = Visit(status=200, failure=failure, certificate=certificate)
    return Observation(namespace="shop", site=Site(**{"domains": ["shop.test"], "visit": visit, **site}), jobs={"shop-sum": job})


def view_with(seen, name="shop", web="1\t1", worker="1\t1", database="1\t1", more="", namespace=""):
    rows = [("Deployment", name, web), ("Deployment", f"{name}-mail", worker), ("StatefulSet", f"{name}-db", database)]
    listed = "".join(f"{name}\t{kind}\t{namespace or name}\t{workload}\t{counts}\n" for kind, workload, counts in rows)
    view, replicas = healthy_view(), int(web.split("\t")[0])
    spec = replace(
        view.spec, addons=(AddonSpec(name=name, use="app", namespace=namespace or name, values={"replicas": replicas}),)
    )
    if not seen.parts and not seen.error:
        seen = replace(seen, parts=[Part(kind, namespace or name, workload) for kind, workload, _ in rows])
    view = replace(
        view, spec=spec, record=replace(view.record, addons={name: "1"}), addons={name: "1"}, applications={name: seen}
    )
    return told_by_all(view, ADDONS, f"{listed}{more}end")


DOWN = "responds with 503"
FAILING = Tally(at=600, since=0, revision="1", requests=60, failed=30, failing_since=600, failed_at=600)
FAULTS = {
    "responds with 503. Next: sloth ask": lambda: view_with(observe(DOWN)),
    "failed 30 of 60 requests": lambda: view_with(observe(tally=FAILING)),
    "503; 0 of 1 pods of StatefulSet shop-db": lambda: view_with(observe(DOWN, job="a"), web="1\t0", database="1\t0"),
    "0 of 1 pods of Deployment shop-mail": lambda: view_with(observe(), worker="1\t0"),
    "expires in 5 days": lambda: view_with(observe(days=5)),
    "no certificate for www.shop.test": lambda: view_with(observe(domains=["shop.test", "www.shop.test"])),
    "shop-sum failed. Next: sloth kube": lambda: view_with(observe(job="a")),
}


class Runs:
    def __init__(self):
        self.state, self.now = MaintenanceState(), 0

    def tell(self, view, count=2):
        self.state.outbox = []
        for _ in range(count):
            self.now += 300
            problems = group_findings(view)
            queue_new_problems(self.state, problems.found, self.now)
            queue_resolved_problems(self.state, problems)
        return self.state.outbox


@pytest.mark.parametrize("words", FAULTS)
def test_a_fault_is_told_once_and_is_over_only_when_that_is_seen(words):
    runs, broken, well = Runs(), FAULTS[words](), view_with(observe())
    assert not runs.tell(broken, 1) + runs.tell(well)
    (line,) = runs.tell(broken)
    assert words in line
    assert not runs.tell(view_with(Observation(error="timed out")), 1) + runs.tell(broken)
    (line,) = runs.tell(well)
    assert line.startswith("Well again")


def test_an_outage_is_news_beside_lasting_faults():
    runs, ailing = Runs(), view_with(observe(days=5, job="a"), worker="1\t0")
    assert len(runs.tell(ailing)) == 3
    for view in (view_with(observe(DOWN, days=0, job="a"), worker="1\t0"), ailing) * 2:
        (line,) = runs.tell(view)
        assert DOWN in line


def test_an_outage_is_told_while_a_node_is_down():
    view = view_with(observe(DOWN))
    assert "site/shop/" in group_findings(view).found
    assert "site/shop/" in group_findings(replace(view, running=frozenset(view.names[:-1]))).found


@pytest.mark.parametrize(
    ("seen", "web", "severity"),
    [
        (observe(DOWN), "0\t\t{}\t", "healthy"),  # `replicas: 0`
        (observe(DOWN), "0\t\t\tbackup", "healthy"),
        (observe(DOWN), "0\t", "critical"),
        (observe(days=5, is_renewal_planned=True), "1\t1", "healthy"),
        (observe(days=10), "1\t1", "warning"),
        (observe(tally=replace(FAILING, since=-86400)), "1\t1", "warning"),
        (Observation(error="timed out"), "1\t1", "unknown"),
    ],
)
def test_severity(seen, web, severity):
    assert next(check_addons(view_with(seen, web=web))).severity.word == severity


def test_one_cause_is_one_fault_and_the_effects_keep_their_codes():
    view = view_with(observe(DOWN, job="a"), web="1\t0", worker="1\t0", database="1\t0")
    (verdict,) = judge_applications(view)
    (fault,) = verdict.faults
    assert (verdict.severity, verdict.words, len(fault.effects)) == ("critical", "Database is down", 4)
    assert fault.hint == "sloth ask check statefulset shop/shop-db"
    assert {each.code for each in check_addons(view) if each.follows} == {"site-down", "job-failed", "pods-not-ready"}
    assert [each.about for each in find_causes(view, list(check_addons(view))).others] == [fault.about]


def test_a_shared_database_is_part_of_the_verdict():
    seen = replace(observe(DOWN), parts=[Part("Deployment", "shop", "shop"), Part("StatefulSet", "shop", "pg")])
    view = view_with(seen, more="pg\tStatefulSet\tshop\tpg\t1\t0\n")
    (verdict,) = judge_applications(replace(view, addons={"shop": "1", "pg": "18"}))
    assert [(fault.about.name, fault.effects) for fault in verdict.faults] == [("pg", [f"https://shop.test {DOWN}"])]


def test_the_archiver_of_a_database_with_replicas_causes_no_outage():
    view = view_with(replace(observe(), archivers=[Part("StatefulSet", "shop", "shop-db")]), database="1\t0")
    assert [(each.code, each.severity) for each in check_addons(view)] == [("archiver-not-ready", Severity.WARNING)]


def test_a_site_that_keeps_crashing_is_not_well_again_between_two_crashes():
    crash = build_workload_finding(
        Severity.WARNING, "shop", Part("Deployment", "shop", "shop"), "it crashes", "", code="pods-restarting"
    )
    runs, up, down = Runs(), view_with(replace(observe(), faults=[crash])), view_with(observe(DOWN), web="1\t0")
    lines = [line for view in (up, down) * 3 for line in runs.tell(view)]
    assert len(lines) == 2 and "Well again" not in "".join(lines)


def test_a_deleted_ingress_is_missed():
    members = json.dumps(
        [{"group": "networking.k8s.io", "version": "v1", "kind": "Ingress", "namespace": "shop", "name": "shop"}]
    )
    listed = f"{get_apply_set_name('shop')}\t{members}\n"
    present = replace(observe(), objects=[Part("Ingress", "shop", "shop")])
    assert [each.code for each in check_addons(view_with(present, more=listed))] == ["ok"]
    assert [each.summary for each in check_addons(view_with(Observation(), more=listed))] == ["Ingress shop does not exist"]


# Readings five minutes apart: pod, requests, failures and revision. Then whether each counts as failing.
READINGS = {
    "a long good past hides nothing": ("a 90000 0 1, a 90060 60 1", "-X"),
    "a rare failure": ("a 100 4 1, a 200 9 1, a 300 15 1", "---"),
    "one burst": ("a 10 10 1, a 10 10 1", "X-"),
    "few visitors add up": ("a 2 2 1, a 4 4 1, a 6 6 1, a 7 7 1", "--XX"),
    "only good requests end a lasting failure": ("a 9 9 1, a 18 18 1, a 18 18 1, a 28 18 1, a 38 18 1", "XXXX-"),
    "a deploy ends it": ("a 9 9 1, a 18 18 1, a 27 27 2, a 36 36 2", "XX-X"),
    "a new pod counts from zero": ("a 500 9 1, b 9 9 1", "-X"),
    "so do dropped counters": ("a 500 9 1, a 9 9 1", "-X"),
    "an outage's failures end with it": ("a 9 9 , a 50 50 1, a 51 50 1", "---"),
}


@pytest.mark.parametrize("name", READINGS)
def test_counters_become_a_recent_share(name):
    readings, expected = READINGS[name]
    tally, verdicts = Tally(at=0, since=0, revision="1"), ""
    for reading in readings.split(", "):
        pod, requests, failed, revision = reading.split(" ")
        tally = update_request_tally(tally, {pod: (int(requests), int(failed))}, revision=revision, now=tally.at + 300)
        verdicts += "X" if tally.failing_since else "-"
    assert verdicts == expected
