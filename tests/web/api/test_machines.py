"""The overview below Kubernetes, on toy nodes with a real record."""

import logging
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.fleet import ClusterManager
from sloth.health import measure_latency_and_usage
from sloth.health.machine_readable_result import build_probe_result
from sloth.health.rule_input_types import PODS
from sloth.health.run_rules_and_report import assess_health
from sloth.model.common_command_options import Options
from sloth.model.node_inspection_facts import Facts
from sloth.model.saved_cluster_state import Record
from sloth.operations.health import probe_for_polling_servers
from sloth.runtime import gather_health_facts
from sloth.testing.kube import Fault
from sloth.web import permissions
from sloth.web.overview import data_sources
from sloth.web.overview.find_problems_in_node_facts import split_problems_and_risks
from tests.unit.commands import toy
from tests.unit.health.views import NOW, healthy_view, told, told_by_all
from tests.web.overview import await_overview, subjects
from tests.web.site import serve

COVERS = (
    "sloth/health/backups.py",
    "sloth/health/measure_latency_and_usage.py",
    "sloth/operations/health/probe_for_polling_servers.py",
    "sloth/runtime/gather_health_facts.py",
)

C = "/clusters/demo"
pytestmark = pytest.mark.usefixtures("hurry")


def test_risks_have_their_runs_and_the_journal_is_on_the_time_line(record_site, monkeypatch):
    monkeypatch.setattr(data_sources, "PROBE_AGE", 0)
    assert await_overview(record_site.http, C)["risks"] == [], "all its nodes are on this machine"
    monkeypatch.setattr("tests.unit.commands.world.ToyProvider.runs_here", False)
    overview = await_overview(record_site.http, C, lambda found: found["risks"])
    assert [(each["rule"], each["command"], each["run"]["verb"]) for each in overview["risks"]] == [
        ("quorum", "sloth nodes add --cluster demo cp --count 2", "nodes-add"),
        ("backup", "sloth backup create --cluster demo", "backup"),
    ]
    (change,) = record_site.http.get(f"{C}/timeline").json()["items"]
    assert (change["source"], change["subject"], change["tone"]) == ("journal", "sloth up", "good")


def test_polling_probes_once_without_log_lock_or_logging_handler(record_site, toy_cluster, monkeypatch):
    real, seen, release = gather_health_facts.build_health_view, [], threading.Event()

    def view_of(*arguments):
        seen.append((list(logging.getLogger().handlers), threading.current_thread().name))
        release.wait(60)
        return real(*arguments)

    def list_files():
        return {path: path.stat().st_mtime_ns for path in (toy_cluster.directory / "data").rglob("*") if "ui" not in path.parts}

    monkeypatch.setattr(gather_health_facts, "build_health_view", view_of)
    toy_cluster.state.lock("up")
    before = list_files()
    with ThreadPoolExecutor() as pool:
        waiting = [pool.submit(record_site.http.get, f"{C}/{route}") for route in ("health", "mesh", "health")]
        assert record_site.http.get(f"{C}/overview").json()["machines"] == "pending"
        release.set()
        assert [each.result().status_code for each in waiting] == [200, 200, 200]
    assert record_site.http.get(f"{C}/health").json()["nodes"][0]["name"] == "cp-1"
    assert seen == [(logging.getLogger().handlers, "probe")]
    assert list_files() == before
    toy_cluster.state.unlock()


def test_page_lives_on_while_the_api_server_is_down(record_site, toy_cluster, kube, monkeypatch):
    monkeypatch.setattr(toy, "SIGNS", {**toy.SIGNS, "cpu.used": "25.0", "memory.available": "1024"})
    kube.faults.extend([Fault(status=503)] * 1000)
    toy_cluster.refused.add("work-2")
    overview = await_overview(record_site.http, C)
    assert (overview["sentence"], overview["outage"]) == ("The API server of demo is down.", True)
    assert subjects(overview["problems"]) == [("nodes", "work-2")]
    rows = record_site.http.get(f"{C}/nodes").json()["items"]
    assert [(each["name"], each["tone"]) for each in rows] == [("cp-1", "good"), ("work-1", "good"), ("work-2", "bad")]
    usage = record_site.http.get(f"{C}/usage").json()
    assert (usage["source"], usage["total"]["cpu"], usage["total"]["memory"]) == ("machines", [2], [6 << 30])
    assert record_site.http.get(f"{C}/timeline").json()["items"]


def test_charts_begin_with_the_history_of_the_nodes(record_site, toy_cluster, monkeypatch):
    monkeypatch.setattr("sloth.web.overview.cpu_memory_usage.PAGE_WAIT_SECONDS", 60)
    monkeypatch.setattr(toy, "SIGNS", {**toy.SIGNS, "cpu.used": "25.0", "memory.available": "1024"})
    for host in toy_cluster.living().values():
        host.facts["samples"] = "\n".join(["now 9000", *(f"node {at} cpu=0.5/4 memory=1024/9" for at in range(7000, 9000, 300))])
    record_site.http.get(f"{C}/health").raise_for_status()
    found = record_site.http.get(f"{C}/usage").json()
    assert (found["source"], found["total"]["cpu"][:-1], found["total"]["memory"][0]) == ("machines", [1.5] * 5, 3 << 20)


def test_failed_probe_is_a_problem(record_site, toy_cluster, monkeypatch):
    def fail(options):
        raise data_sources.ConnectError("connect/unreachable", "the cloud does not answer", hint="try again")

    monkeypatch.setattr(probe_for_polling_servers, "probe_cluster", fail)
    assert subjects(await_overview(record_site.http, C)["problems"]) == [("probe", "")]


def test_gauges_run_in_a_real_shell(tmp_path):
    """With a `ping` of our own that ends as iputils' does."""
    (tmp_path / "sloth/peers.d").mkdir(parents=True)
    (tmp_path / "sloth/peers.d/work-1.conf").write_text("[Peer]\nAllowedIPs = 127.0.0.1/32, 10.42.4.0/24\n")
    ping = 'ping() { case "$*" in *" 127.0.0.1") printf "a\\nrtt min/avg/max/mdev = 0.412/9.1/25.0/1.0 ms\\n";; esac; }\n'
    script = ping + measure_latency_and_usage.PROBE.replace("/etc/wireguard", str(tmp_path))
    said = Facts.parse(subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout)
    found = build_probe_result(told(healthy_view(), "cp-1", values={**said.values, "cpus": "1", "memory": "9999999"}), {})
    assert {each.nodes: each.milliseconds for each in found.links if each.milliseconds} == {("cp-1", "work-1"): 0.412}
    assert 0 <= found.nodes[0].cpu_used <= 1 and found.nodes[0].memory_used > 0


@pytest.mark.parametrize(
    ("values", "age", "expected"),
    [
        ({}, 3600, []),
        ({}, 9 * 86400, ["the last backup is 9 days old, and none is scheduled"]),
        ({"stamp.host": "abc drift"}, 0, ["files that sloth manages were changed (host)"]),
    ],
)
def test_risks(values, age, expected):
    record = Record(cluster="demo", backup={"last": {"name": "one", "taken": NOW - age}})
    view = replace(told(healthy_view(), "cp-1", values=values), record=record)
    assert [each.summary for each in assess_health(view).risks] == expected


def test_lost_pair_is_a_problem_and_a_link_that_does_not_answer():
    found = build_probe_result(told(healthy_view(), "cp-1", values={"mesh.silent.work-1": "yes"}), {})
    assert [each.nodes for each in found.links if not each.answers] == [("cp-1", "work-1")]
    assert [each.subject for each in split_problems_and_risks(found, api_is_read=True)[0]] == ["cp-1 and work-1"]


def test_team_keeps_a_recent_yes_while_the_api_server_is_down(toy_cluster, kube, monkeypatch):
    async def review(caller, client, verb, subject):
        await client.version()
        return caller.name != "sloth:tenant"

    monkeypatch.setattr(permissions, "is_allowed", review)
    with serve(ClusterManager(Options()), team=True) as site:
        operator, tenant, late = (site.log_in(name) for name in ("operator", "tenant", "late"))
        assert [each.get(f"{C}/health").status_code for each in (operator, tenant)] == [200, 403]
        assert await_overview(tenant, C)["risks"] == []
        kube.faults.extend([Fault(status=500)] * 1000)
        assert [each.get(f"{C}/health").status_code for each in (operator, tenant, late)] == [200, 403, 403]
        monkeypatch.setattr(data_sources, "PERMISSION_GRACE_SECONDS", 0)
        assert await_overview(operator, C)["machines"] == "none"


def test_outage_hides_what_kubernetes_could_not_say():
    view = told_by_all(told_by_all(healthy_view(), "kube.nodes", None), PODS, None)
    found = build_probe_result(view, {})
    assert (
        split_problems_and_risks(found, api_is_read=False)[0]
        and not split_problems_and_risks(found, api_is_read=False, outage=True)[0]
    )


def test_stopped_cluster_needs_no_recovery():
    view = healthy_view()
    found = build_probe_result(replace(view, running=frozenset(), stopped=view.running, switched_off=True, facts={}), {})
    assert [each.command for each in split_problems_and_risks(found, api_is_read=False)[0]] == ["sloth start"]


def test_backups_name_the_claims_whose_workloads_stop(record_site, tmp_path):
    assert record_site.http.get(f"{C}/backups").json()["stops"] == []
    hooks = "[{claims: [shop/db], stop: true}, {claims: [shop/files], before: [sync]}]"
    spec = tmp_path / "sloth.yaml"
    spec.write_text(spec.read_text().replace("\nspec:\n", f"\nspec:\n  backup: {{volumes: {{hooks: {hooks}}}}}\n"))
    assert CliRunner().invoke(app, ["up", "-y"]).exit_code == 0
    assert record_site.http.get(f"{C}/backups").json()["stops"] == ["shop/db"]
