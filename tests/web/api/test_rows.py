"""The feed `rows`."""

import json
import time
from datetime import UTC, datetime, timedelta

import pytest

from sloth.kube.workloads import object_health
from sloth.testing.kube import Fault
from sloth.web import short_watches
from sloth.web.overview import watched_object_cache
from sloth.web.tables import informer, share_informers_between_tabs
from tests.web.churn import Churn, list_restarts
from tests.web.objects import RUNNING, pod, set_status, workload
from tests.web.rows import Table
from tests.web.tab import Tab


def create_map(client, name, **labels):
    client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "labels": labels}})


def count_lists(kube, plural):
    return sum(method == "GET" and f"/{plural}?" in target and "watch" not in target for method, target in kube.requests)


def test_change_sends_only_its_cells(site, client):
    create_map(client, "a", tier="web")
    with Tab(site.http) as tab:
        table = Table(tab, "cm").until()
        client.patch("cm", "a", {"metadata": {"labels": {"tier": "db"}}})
        assert table.draw().keys() == {"id", "n", "change"} and table.rows["default/a"][4] == "tier=db"
        client.delete("cm", "a")
        assert table.draw()["gone"] == ["default/a"]


def test_rows_equal_the_clusters_after_heavy_change(site, kube, monkeypatch):
    monkeypatch.setattr(informer, "FRAME_ROWS", 100)
    monkeypatch.setattr(short_watches, "WATCH_SECONDS", 0.2)
    churn = Churn(kube, pods=600)
    with Tab(site.http) as tab, Tab(site.http) as asleep:
        tables = [Table(tab, "pods").until(), Table(asleep, "pods")]
        for turn in range(6):
            churn.change(300)
            if turn == 3:
                kube.state.compact()
            tables[0].draw()
        wanted = list_restarts(kube)
        for table in tables:
            assert not table.until(lambda each: {key: each.cells(key)["Restarts"] for key in each.rows} == wanted).end


def test_tab_that_does_not_draw_misses_what_came_and_went(site, client):
    with Tab(site.http) as slow, Tab(site.http) as quick:
        table = Table(quick, "cm").until()
        Table(slow, "cm")
        slow.receive()
        for name in ("brief", "lasting"):
            create_map(client, name)
        client.delete("cm", "brief")
        table.until(lambda each: list(each.rows) == ["default/lasting"])
        slow.send({"id": 1, "drawn": 1})
        assert "brief" not in (frame := json.dumps(slow.receive())) and "lasting" in frame


def test_tabs_share_an_informer_that_ends_after_the_last(site, kube, monkeypatch):
    monkeypatch.setattr(share_informers_between_tabs, "LINGER", 0.05)
    with Tab(site.http) as first, Tab(site.http) as second:
        Table(first, "pods").until()
        Table(second, "po").until()
        assert count_lists(kube, "pods") == 1
    while "sloth_web_informers 0.0" not in site.http.get(f"{site.url}/metrics").text:
        time.sleep(0.05)


def test_user_has_a_limited_number_of_tables(site, monkeypatch):
    monkeypatch.setattr(share_informers_between_tabs, "MAX_INFORMERS", 1)
    with Tab(site.http) as first, Tab(site.http) as second:
        Table(first, "pods").until()
        assert Table(second, "cm").until().end["code"] == "web/rate-limit"
        assert not Table(first, "cm").until().end  # the idle one gives way


def test_table_past_its_size_is_refused(site, monkeypatch):
    monkeypatch.setattr(informer, "MAX_ROWS", 2)
    with Tab(site.http) as tab:
        assert Table(tab, "namespaces").until().end["code"] == "web/too-many-objects"


def test_lost_cluster_is_said_until_it_is_back(site, kube, client):
    create_map(client, "a")
    with Tab(site.http) as tab:
        table = Table(tab, "cm").until()
        kube.restart(lambda: table.until(lambda each: each.state["lost"]))
        assert table.state["lost"]["code"] == "kube/unreachable" and table.rows
        client.delete("cm", "a")
        assert not table.until(lambda each: not each.state["lost"] and not each.rows).end


def test_kind_that_cannot_be_watched_is_polled(site, kube, client, monkeypatch):
    monkeypatch.setattr(informer, "POLL", 0.05)
    kube.faults.extend(Fault(lambda method, target: "watch=true" in target, 405) for _ in range(10_000))
    with Tab(site.http) as tab:
        table = Table(tab, "cm").until(lambda each: each.state["polled"])
        create_map(client, "a")
        assert not table.until(lambda each: each.rows).end


@pytest.mark.parametrize(
    ("wanted", "code"),
    [
        ({"kind": "nothings"}, "kube/unknown-kind"),
        ({"kind": "pods", "namespace": ".."}, "web/invalid-request"),
        ({"kind": "pods", "cluster": "other"}, "fleet/not-found"),
    ],
)
def test_wrong_request_ends_with_its_code(site, wanted, code):
    with Tab(site.http) as tab:
        assert Table(tab, **wanted).until().end["code"] == code


def test_pod_and_workload_are_restarting_until_the_crash_is_old(site, kube, client, monkeypatch):
    monkeypatch.setattr(watched_object_cache, "GRACE", 600)  # for a busy machine
    monkeypatch.setattr(informer, "_LONGEST_REST", 0.05)
    counts = dict.fromkeys(("replicas", "readyReplicas", "availableReplicas", "updatedReplicas", "observedGeneration"), 1)
    deployment = workload()
    deployment["spec"]["replicas"] = 1
    owner = client.create(deployment)
    set_status(client, owner, {**counts, "conditions": [{"type": "Available", "status": "True"}]})
    since = (datetime.now(UTC) - timedelta(seconds=5)).strftime("%Y-%m-%dT%H:%M:%SZ")
    runs = {"state": {"running": {"startedAt": since}}, "lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137}}}
    container = {**RUNNING["containerStatuses"][0], "restartCount": 1, **runs}
    set_status(client, client.create(pod("web", owner)), {**RUNNING, "containerStatuses": [container]})
    with Tab(site.http) as first, Tab(site.http) as second:
        tables = [Table(first, "pods").until(), Table(second, "deploy").until()]
        for table in tables:
            assert not table.until(lambda each: each.rows["default/web"][3] == "Restarting").end
        monkeypatch.setattr(object_health, "_CRASH_MEMORY", 1)
        for table in tables:
            assert not table.until(lambda each: each.rows["default/web"][2] == "good").end
    assert count_lists(kube, "pods") == 2, "once for each table"
