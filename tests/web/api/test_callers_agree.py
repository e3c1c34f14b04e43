"""`status`, `health`, the page, the assistant and metrics name the same findings for a broken cluster."""

import json
from dataclasses import replace

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.health import rule_registry
from sloth.health.finding_constructors import warning
from sloth.model.secret import Secret
from tests.unit.commands import toy, toy_nodes
from tests.unit.health.views import object_line, system_answer
from tests.web.overview import await_overview, put
from tests.web.states import build_dns

C = "/clusters/demo"
pytestmark = pytest.mark.usefixtures("hurry")


def run(line):
    return json.loads(CliRunner().invoke(app, [*line.split(), "--output", "json"], catch_exceptions=False).stdout)["data"]


def name_codes(rows):
    return {row["code"] for row in rows if row["severity"] not in ("healthy", "unknown")}


def ask_everybody(site):
    overview = await_overview(site.http, C)
    probe = site.http.get(f"{C}/health").raise_for_status().json()
    risks = name_codes(probe["risks"])
    samples = [sample["labels"] for sample in run("metrics show")["samples"] if sample["name"] == "sloth_health_problems"]
    answer = site.http.post(f"{C}/ask", json={"text": "what is wrong"}).raise_for_status().json()
    return {
        "status": name_codes(run("status")["findings"]),
        "health": name_codes(run("health")["findings"]),
        "probe": name_codes(probe["findings"]),
        "overview": name_codes([*overview["problems"], *overview["risks"]]) - risks,
        "assistant": name_codes(answer["data"]["causes"]),
        "metrics": name_codes(samples),
    }


def fill_disks(world, client, monkeypatch):
    monkeypatch.setattr(toy, "SIGNS", {**toy.SIGNS, "disk./": "100000 100"})


def silence_worker(world, client, monkeypatch):
    world.refused.add("work-2")


def scale_dns_to_zero(world, client, monkeypatch):
    client.patch("deployments", "coredns", {"spec": {"replicas": 0}}, "kube-system")
    client.patch("deployments", "coredns", {"status": None}, "kube-system", subresource="status")
    monkeypatch.setattr(toy_nodes, "system_answer", lambda: system_answer(coredns=object_line("Deployment", "coredns", 0, 0)))


def delete_dns(world, client, monkeypatch):
    client.delete("deployments", "coredns", "kube-system")
    client.delete("services", "kube-dns", "kube-system")
    monkeypatch.setattr(toy_nodes, "system_answer", lambda: system_answer(coredns=""))


def interrupt_rotation(world, client, monkeypatch):
    world.state.lock("test")
    world.state.save(replace(world.state.load(), ssh_next=Secret("next")))
    world.state.unlock()


def add_rule(world, client, monkeypatch):
    """A rule that no caller has heard of."""
    rule = rule_registry.Rule(lambda view: [warning("new", "", "something new", "sloth up", code="brand-new")])
    monkeypatch.setattr("sloth.health.run_rules_and_report.RULES", (*rule_registry.RULES, rule))


@pytest.mark.parametrize(
    ("breakages", "codes"),
    [
        ([], set()),
        ([fill_disks, scale_dns_to_zero, interrupt_rotation], {"disk-full", "dns-down", "operation-unfinished"}),
        ([silence_worker, delete_dns, add_rule], {"node-silent", "system-workload-missing", "brand-new"}),
    ],
    ids=["healthy", "disk-dns-rotation", "node-dns-new"],
)
def test_all_callers_give_the_same_codes(toy_cluster, record_site, client, monkeypatch, breakages, codes):
    put(client, *build_dns())
    for breakage in breakages:
        breakage(toy_cluster, client, monkeypatch)
    found = ask_everybody(record_site)
    assert found == dict.fromkeys(found, codes)


def test_status_shows_warnings_while_no_node_answers(toy_cluster, monkeypatch):
    interrupt_rotation(toy_cluster, None, monkeypatch)
    toy_cluster.refused.update(toy_cluster.living())
    shown = CliRunner().invoke(app, ["status"])
    assert shown.exit_code == 15
    assert "warning: operations: a rotation of the SSH key is not finished" in shown.stdout
