"""Accepted warnings, and what a new cluster does not warn of."""

import json

import pytest

from sloth.security.finding_types import ScanFinding, ScanReport
from sloth.web.accepted_warnings import NAME, NAMESPACE
from sloth.web.routes import security_scan
from tests.web.api.test_overview import item, node, pod, stamp
from tests.web.objects import event, set_status
from tests.web.overview import await_overview, put
from tests.web.site import code_of

C = "/clusters/test"
pytestmark = pytest.mark.usefixtures("hurry")


def quota(used, name="all"):
    return item("v1", "ResourceQuota", name, {}, {"hard": {"pods": "100"}, "used": {"pods": str(used)}})


def accept(site, concern):
    return site.http.post(f"{C}/acceptances", json={"ids": [concern["id"]], "reason": "known"})


def read_risk(site):
    [risk] = await_overview(site.http, C)["risks"]
    return risk


@pytest.fixture
def accepted(site, client):
    put(client, quota(90))
    accept(site, read_risk(site)).raise_for_status()
    risk = read_risk(site)
    assert risk["acceptance"]["reason"] == "known"
    return risk


def test_acceptance_is_audited_and_can_be_withdrawn(site, accepted):
    site.http.delete(f"{C}/acceptances/{accepted['id']}").raise_for_status()
    assert read_risk(site)["acceptance"] is None
    entries = [entry for entry in site.http.get(f"{C}/audit").json()["items"] if entry["kind"] == "warnings.sloth.dev"]
    assert {entry["verb"]: entry["name"] for entry in entries} == {
        "accept": f"{accepted['id']} quota default/all",
        "withdraw": accepted["id"],
    }


def test_warning_returns_when_its_figure_grows_or_it_spreads(site, client, accepted):
    for used, stays in ((100, False), (91, True)):
        set_status(client, quota(used), quota(used)["status"])
        assert bool(read_risk(site)["acceptance"]) == stays
    put(client, quota(90, "second"))
    assert read_risk(site)["acceptance"] is None
    assert code_of(accept(site, accepted)) == (409, "web/invalid-request")


def test_ended_and_damaged_entries_accept_nothing_and_are_dropped(site, client, accepted):
    data = {accepted["id"]: json.dumps({**accepted["acceptance"], "until": "2020-01-01"}), "odd": "{"}
    client.patch("configmaps", NAME, {"data": data}, NAMESPACE, how="merge")
    assert read_risk(site)["acceptance"] is None
    accept(site, accepted).raise_for_status()
    assert list(client.get("configmaps", NAME, NAMESPACE)["data"]) == [accepted["id"]]


def test_accepted_problem_is_not_healthy_and_a_critical_one_is_not_accepted(site, client):
    put(client, node("a", unschedulable=True))
    accept(site, await_overview(site.http, C)["problems"][0]).raise_for_status()
    overview = await_overview(site.http, C)
    assert (overview["tone"], overview["sentence"]) == ("neutral", "test has 1 accepted problem.")
    set_status(client, node("a"), node("a", "Unknown")["status"])
    overview = await_overview(site.http, C)
    assert (overview["tone"], overview["sentence"]) == ("bad", "test has 1 problem.")
    assert code_of(accept(site, overview["problems"][0])) == (409, "web/invalid-request")


def test_time_line_leaves_out_only_the_warnings_of_a_good_start(site, kube, client):
    for name, ready, restarts, created, warned in (
        ("good", True, 0, 61, 60.5),
        ("just-ready", True, 0, 61, 59.5),
        ("later", True, 0, 61, 30),
        ("slow", True, 0, 90, 61),
        ("restarted", True, 1, 61, 60.5),
        ("unready", False, 0, 61, 60.5),
    ):
        made = pod(name, ready=ready, minutes=60)
        made["status"]["containerStatuses"][0]["restartCount"] = restarts
        put(client, made, {**event(made, "Unhealthy", name), "lastTimestamp": stamp(minutes=warned)})
        kube.state.objects["", "pods", "default", name]["metadata"]["creationTimestamp"] = stamp(minutes=created)
    put(client, event(pod("web"), "FailedToCreateEndpoint", 'endpoints "web" already exists'))
    changes = site.http.get(f"{C}/timeline").json()["items"]
    assert {change["summary"] for change in changes if change["source"] == "event"} == {"later", "slow", "restarted", "unready"}


def test_privileged_pod_that_was_added_to_kube_system_is_no_default(site, client, monkeypatch):
    async def scan_scope(scope, nodes):
        nodes.close()
        detail = "etcd-cp-1 (and 2 other pods): host namespaces"
        finding = ScanFinding(
            check="pod-security/baseline", severity="low", title="", subject="kube-system", detail=detail, mend=""
        )
        return ScanReport(findings=[finding])

    def add_pod(name, kind, owner):
        reference = {"apiVersion": "v1", "kind": kind, "name": owner, "uid": owner, "controller": True}
        meta = {"name": name, "namespace": "kube-system", "ownerReferences": [reference]}
        client.create({"metadata": meta, "spec": {"hostNetwork": True, "containers": [{"name": "a", "image": "a"}]}}, kind="pods")
        return site.http.get(f"{C}/scan").json()["findings"][0]

    monkeypatch.setattr(security_scan, "run_security_scan", scan_scope)
    assert add_pod("etcd-cp-1", "Node", "cp-1")["default"]
    before = add_pod("kube-proxy-x", "DaemonSet", "kube-proxy")
    after = add_pod("kube-proxy-shell-x", "DaemonSet", "kube-proxy-shell")
    assert before["default"] and not after["default"] and before["id"] != after["id"]
    assert after["detail"].endswith("not part of a new cluster: kube-proxy-shell-x")
    assert site.http.post(f"{C}/acceptances", json={"ids": [after["id"]], "source": "scan", "reason": "ours"}).status_code == 204
