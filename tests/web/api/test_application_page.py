"""The routes behind the list of applications and an application's page, on the demo's simulated cluster."""

import json
from dataclasses import replace
from unittest.mock import ANY

import pytest

from sloth.fleet.change_timeline import _describe_audit_calls
from sloth.health.machine_readable_result import build_probe_result
from sloth.kube import Client
from sloth.kube.audit.log import AuditLog
from sloth.kube.audit.reading import entries
from sloth.model.exclude_from_audit_log import mark_as_probes
from sloth.web.overview import data_sources
from sloth.web.overview.summary import _describe_probe
from tests.unit.health.views import healthy_view
from tests.web.site import code_of
from tests.web.toys import wait_for

COVERS = ("sloth/web/routes/applications.py", "sloth/applications/deploy_history.py", "sloth/demo/sample_app_releases.py")

C = "/clusters/demo"
STORE, SITE = f"{C}/applications/store", f"{C}/objects/deployments.apps/store"


@pytest.fixture
def client(demo_kube):
    with Client(demo_kube.connection) as made:
        yield made


def await_verdict(demo, words):
    return wait_for(lambda: (found := demo.http.get(STORE).json())["verdict"] and found["verdict"]["words"] == words and found)


def test_list_and_page_agree_and_follow_the_cluster(demo, client, hurry, monkeypatch):
    monkeypatch.setattr(data_sources, "PROBE_AGE", 0)
    page = await_verdict(demo, "Responds with 200")
    versions = page.pop("versions")
    page["verdict"] |= {"at": ANY, "certificate_expires": ANY}  # the demo derives both from the time of the request
    assert demo.http.get(f"{C}/applications").json()["items"] == [page]
    assert (page["version"], page["addresses"][0]["url"], page["claims"]) == (
        "1.5.1",
        "https://store.example",
        ["store/store-db"],
    )
    assert [part["process"] for part in page["parts"]] == ["web", "mail", "invoices", "db"]
    assert [(each["revision"], each["version"]) for each in versions] == [(3, "1.5.1"), (2, "1.5.0"), (1, "1.4.0")]
    assert all(each["author"] for each in versions)
    assert demo.http.get(f"{C}/applications", params={"namespace": "shop"}).json()["items"] == []
    assert code_of(demo.http.get(f"{C}/applications/storefront")) == (404, "kube/not-found")

    client.scale("deployments", "store-mail", 0, "store")
    (fault,) = await_verdict(demo, "Worker mail is scaled to 0")["verdict"]["faults"]
    assert fault["about"]["name"] == "store-mail"


def test_a_changed_part_renews_the_verdict_and_a_deleted_site_keeps_its_data(demo, client, monkeypatch):
    for name in ("PROBE_AGE", "URGENT_PROBE_AGE"):
        monkeypatch.setattr(data_sources, name, 10**6)
    before = await_verdict(demo, "Responds with 200")["verdict"]["at"]
    client.delete("deployments", "store", "store")
    page = wait_for(lambda: (found := demo.http.get(STORE).json())["verdict"]["severity"] == "critical" and found)
    assert page["verdict"]["at"] > before
    assert [part["process"] for part in page["parts"]] == ["mail", "invoices", "db"]
    assert demo.http.get(f"{STORE}/data").json()["backups"]
    assert code_of(demo.http.get(f"{STORE}/settings")) == (404, "kube/not-found")


def test_copy_in_another_namespace_does_not_get_the_verdict(demo, client):
    await_verdict(demo, "Responds with 200")
    site = client.get("deployments", "store", "store")
    client.create({**site, "metadata": {"name": "store", "namespace": "shop", "labels": site["metadata"]["labels"]}})
    assert code_of(demo.http.get(STORE)) == (422, "web/invalid-request")
    original, copy = (demo.http.get(STORE, params={"namespace": each}).json() for each in ("store", "shop"))
    assert original["verdict"] and not copy["verdict"] and copy["no_verdict"]
    assert [len(each["parts"]) for each in demo.http.get(f"{C}/applications").json()["items"]] in ([4, 1], [1, 4])


def test_deploy_without_a_revision_is_listed_and_a_damaged_journal_is_ignored(demo, client):
    deploy = {"image": "store:2", "at": "2999-01-01T00:00:00+00:00", "author": "pipeline", "unstored": "true"}
    journal = {"deploys": [{"image": "no image"}, deploy], "finished_at": 10**30}
    client.patch("configmaps", "store-deploys", {"data": {"journal": json.dumps(journal)}}, "store")
    found = demo.http.get(STORE).json()
    assert [(each["revision"], each["version"]) for each in found["versions"][:2]] == [(0, "2"), (3, "1.5.1")]
    assert (found["deployed"], len(found["versions"])) == (None, 4)


def test_logs_are_those_of_all_parts_or_of_one(demo):
    def list_sources(process):
        text = demo.http.get(f"{SITE}/logs", params={"namespace": "store", "process": process}).raise_for_status().text
        pods = {line[1:].partition("/")[0] for line in text.splitlines()}
        return {next((part for part in ("mail", "db") if pod.startswith(f"store-{part}-")), "web") for pod in pods}

    assert [list_sources(each) for each in ("*", "web", "mail", "db")] == [{"web", "mail", "db"}, {"web"}, {"mail"}, {"db"}]
    other = demo.http.get(f"{C}/objects/deployments.apps/catalog/logs", params={"namespace": "shop", "process": "*"})
    assert code_of(other)[1] == "kube/no-pods"


@pytest.mark.parametrize(("asked", "restarted"), [("store", ["store", "store-mail"]), ("store-mail", ["store-mail"])])
def test_assistant_restarts_the_workers_with_the_site(demo, asked, restarted):
    answer = demo.http.post(f"{C}/ask", json={"text": f"restart deployment store/{asked}"}).raise_for_status().json()
    lines = answer["plans"][0]["lines"]
    assert [line.split("/")[1].partition(":")[0] for line in lines if line.startswith("Deployment")] == restarted


def test_demo_says_that_it_does_not_deploy(demo):
    press = {"action": "deploy", "kind": "deployments", "objects": [{"name": "store", "namespace": "store"}], "image": "store:2"}
    assert demo.http.post(f"{C}/actions", json=press).json()["errors"][0]["summary"] == "the demo does not simulate this"


def test_timeline_lists_deploys_with_their_authors(demo):
    changes = demo.http.get(f"{C}/timeline", params={"namespace": "store"}).json()["items"]
    deploys = [(each["summary"], each["by"]) for each in changes if each["subject"] == "Application store"]
    assert deploys[0] == ("deployed 1.5.0 → 1.5.1", "you@laptop") and len(deploys) == 3


def test_timeline_leaves_out_probes_that_the_audit_log_keeps(demo_kube, tmp_path):
    with Client(demo_kube.connection, observers=[AuditLog(tmp_path)]) as client:
        with mark_as_probes():
            client.exec("store-db-0", ["true"], "store")
        client.exec("postgres-0", ["true"], "data")
    calls = list(entries(tmp_path))
    assert [each["name"] for each in calls] == ["store-db-0", "postgres-0"]
    assert [change.about.name for change in _describe_audit_calls(calls)] == ["postgres-0"]


@pytest.mark.parametrize(
    ("state", "schedule", "expected"),
    [
        ("whole", "", ["last backup 2 h ago"]),
        ("partial", "", ["last backup 2 h ago was partial"]),
        ("whole", "daily", ["backups are scheduled"]),
        ("partial", "daily", ["backups are scheduled", "last backup 2 h ago was partial"]),
    ],
)
def test_header_says_when_the_last_backup_was_partial(state, schedule, expected):
    probe = replace(build_probe_result(healthy_view(), {}), backup_age=7200, backup_state=state, backup_schedule=schedule)
    assert [fact for fact in _describe_probe(probe) if "backup" in fact] == expected
