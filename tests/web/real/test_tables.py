"""Tables, watches, namespaces and operators on a real API server."""

import json
import time
from dataclasses import replace

import pytest

from sloth.kube import Impersonation
from sloth.kube.wire import TABLE
from sloth.web import short_watches
from tests.web.rows import STATE, TONE, Table, read_events
from tests.web.site import code_of, manage, serve
from tests.web.tab import Tab

RBAC = "rbac.authorization.k8s.io"
APP = {"name": "app", "image": "app:1"}
RUNNING = {"state": {"running": {}}, "ready": True, "started": True}
READY = [{"type": "Ready", "status": "True"}, {"type": "Initialized", "status": "True"}]


def waiting(reason, **more):
    return {"state": {"waiting": {"reason": reason}}, **more}


def ended(code, **more):
    return {"state": {"terminated": {"exitCode": code, **more}}}


# By name: phase, statuses of init containers, statuses of containers, and more of the pod's status.
PODS = {
    "new": ("Pending", [], [], {}),
    "running": ("Running", [], [RUNNING], {"conditions": READY}),
    "crashing": ("Running", [], [RUNNING, waiting("CrashLoopBackOff", restartCount=7)], {}),
    "initializing": ("Pending", [ended(0), {"state": {"running": {}}}], [waiting("PodInitializing")], {}),
    "init-crashing": ("Pending", [waiting("CrashLoopBackOff", restartCount=3)], [waiting("PodInitializing")], {}),
    "init-failed": ("Pending", [ended(2)], [waiting("PodInitializing")], {}),
    "sidecar": ("Running", [{**RUNNING, "restartCount": 2}], [RUNNING], {"conditions": READY}),
    "killed": ("Running", [], [ended(137, signal=9)], {}),
    "half-done": ("Running", [], [ended(0, reason="Completed"), RUNNING], {}),
    "half-failed": ("Failed", [], [ended(0, reason="Completed"), ended(1, reason="Error")], {}),
    "done": ("Succeeded", [], [ended(0, reason="Completed")], {}),
    "sidecar-killed": ("Succeeded", [ended(137, reason="Error")], [ended(0, reason="Completed")], {"conditions": READY[1:]}),
    "evicted": ("Failed", [], [], {"reason": "Evicted"}),
    "leaving": ("Running", [], [RUNNING], {}),
}


def create(client, kind, name, namespace=None, **fields):
    return client.create({**fields, "metadata": {"name": name, **fields.get("metadata", {})}}, namespace, kind=kind)


def bind(client, namespace, account, group, resource, verbs):
    create(client, "roles", account, namespace, rules=[{"apiGroups": [group], "resources": [resource], "verbs": verbs}])
    role, subject = {"apiGroup": RBAC, "kind": "Role", "name": account}, {"kind": "ServiceAccount", "name": account}
    create(client, "rolebindings", account, namespace, roleRef=role, subjects=[subject])


@pytest.fixture
def widgets(client, namespace):
    """A custom kind with printer columns, in a group of its own."""
    columns = [
        {"name": "Size", "type": "integer", "jsonPath": ".spec.size"},
        {"name": "Polished", "type": "date", "jsonPath": ".spec.polished"},
        {"name": "Detail", "type": "string", "jsonPath": ".spec.detail", "priority": 1},
    ]
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema, "additionalPrinterColumns": columns}
    names, group = {"kind": "Widget", "plural": "widgets"}, f"{namespace}.example"
    create(
        client, "crds", f"widgets.{group}", spec={"group": group, "scope": "Namespaced", "names": names, "versions": [version]}
    )
    client.wait("crds", f"widgets.{group}", until="Established")
    yield f"widgets.{group}"
    client.delete("crds", f"widgets.{group}")


def test_pods_read_as_in_kubectl(site, client, namespace):
    for name, (phase, first, main, more) in PODS.items():
        spec, status = {}, {"phase": phase, **more}
        for prefix, key, listed in (("init", "initContainer", first), ("main", "container", main)):
            status[f"{key}Statuses"] = [{"name": f"{prefix}-{at}", **each} for at, each in enumerate(listed)]
            policy = {"restartPolicy": "Always"} if name.startswith("sidecar") and prefix == "init" else {}
            spec[f"{key}s"] = [{**APP, "name": each["name"], **policy} for each in status[f"{key}Statuses"]]
        spec["containers"] = spec["containers"] or [APP]
        create(client, "pods", name, namespace, spec=spec, metadata={"finalizers": ["example.com/keep"]})
        client.patch("pods", name, {"status": status}, namespace, how="merge", subresource="status")
    client.delete("pods", "leaving", namespace)
    printed = [row["cells"] for row in client.page("pods", namespace, accept=TABLE).document["rows"]]
    with Tab(site.http) as tab:
        table = Table(tab, "pods", namespace).until()
    ours = [[str(table.cells(key)[title]) for title in ("Name", "Ready", "Status", "Restarts")] for key in table.rows]
    assert ours == [cells[:4] for cells in printed]
    assert {"Init:1/2", "Terminating", "CrashLoopBackOff"} <= {row[STATE] for row in table.rows.values()}


def test_every_kind_has_a_table(site):
    kinds = [each["name"] for each in site.http.get("/clusters/test/kinds").json()["items"] if "list" in each["verbs"]]
    with Tab(site.http) as tab:
        table = Table(tab, "componentstatuses").until(lambda each: each.state["polled"])
        assert table.rows and not table.end
    for kind in kinds:
        with Tab(site.http) as tab:
            assert not Table(tab, kind).until().end, kind


def test_custom_kind_has_its_printer_columns_also_when_they_change(site, client, namespace, widgets):
    with Tab(site.http) as tab:
        table, key = Table(tab, widgets, namespace).until(), f"{namespace}/one"
        status = {"conditions": [{"type": "Ready", "status": "False", "reason": "Dull"}]}
        made = create(client, widgets, "one", namespace, spec={"size": 3, "polished": "2020-01-01T00:00:00Z"}, status=status)
        cells = table.until(lambda each: each.rows).cells(key)
        assert list(cells) == ["Name", "Status", "Namespace", "Size", "Polished", "Age"]
        assert (cells["Size"], cells["Status"], table.rows[key][TONE]) == (3, "Dull", "bad")
        assert cells["Polished"] == pytest.approx(1577836800, abs=366 * 86400)
        client.patch("crds", widgets, [{"op": "remove", "path": "/spec/versions/0/additionalPrinterColumns/0"}])
        while "Size" in table.cells(key):  # the server changes its columns a moment later
            made = client.replace({**made, "spec": {"size": made["spec"]["size"] + 1}})
            table.draw()
            assert not table.until(lambda each: each.rows).end
        client.delete(widgets, "one", namespace)
        assert not table.until(lambda each: not each.rows).end


def test_kind_is_listed_once_it_is_defined(site, request):
    def list_names():
        return {each["name"] for each in site.http.get("/clusters/test/kinds").json()["items"]}

    before = list_names()
    widgets = request.getfixturevalue("widgets")
    for _ in range(100):  # discovery follows a moment later
        if list_names() - before:
            break
        time.sleep(0.05)
    assert list_names() - before == {widgets}


def test_event_leads_to_a_custom_kind_with_the_name_of_a_built_in_one(site, client, namespace):
    for name, version in (("own", "v1"), ("other", "longhorn.io/v1beta2")):
        about = {"apiVersion": version, "kind": "Node", "name": "a", "namespace": namespace}
        create(client, "events", name, namespace, involvedObject=about)
    with Tab(site.http) as tab:
        table = Table(tab, "events", namespace).until()
    assert [table.cells(f"{namespace}/{name}")["Object"] for name in ("own", "other")] == ["node/a", "node.longhorn.io/a"]


def test_broken_aggregated_api_leaves_the_rest_usable(site, client, namespace):
    name, service = "v1beta1.metrics.k8s.io", {"name": "missing", "namespace": namespace}
    spec = {"group": "metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 1, "versionPriority": 1, "service": service}
    create(client, "apiservices", name, spec=spec)
    try:
        with Tab(site.http) as tab:
            table = Table(tab, "apiservices").until(lambda each: each.rows[name][STATE] == "ServiceNotFound")
        assert table.rows[name][TONE] == "bad"
        for path in ("kinds", "operators", "overview", "nodes", "usage", "timeline"):
            site.http.get(f"/clusters/test/{path}").raise_for_status()
    finally:
        client.delete("apiservices", name)


def test_secret_shows_no_value_in_a_row_or_a_watch(site, client, namespace):
    applied = {"kubectl.kubernetes.io/last-applied-configuration": "aHVudGVyMg=="}
    create(client, "secrets", "key", namespace, data={"password": "aHVudGVyMg=="}, metadata={"annotations": applied})
    with Tab(site.http) as tab:
        table = Table(tab, "secrets", namespace).until()
    assert table.cells(f"{namespace}/key").items() >= {"Type": "Opaque", "Data": 1}.items()
    watched = site.http.get("/clusters/test/watch/secrets", params={"namespace": namespace, "seconds": 0.1}).text
    assert "password" in watched and "aHVudGVyMg" not in watched + json.dumps(table.rows)


def test_watch_filters_and_resumes(site, client, namespace):
    def read(count, last="", **parameters):
        query, headers = {"namespace": namespace, **parameters}, {"Last-Event-ID": last}
        with site.http.stream("GET", "/clusters/test/watch/cm", params=query, headers=headers) as response:
            events = read_events(response)
            return [
                (name, data.get("metadata", {}).get("name"), last) for name, last, data in (next(events) for _ in range(count))
            ]

    create(client, "cm", "old", namespace)
    added, (synced, _, start) = read(2)
    assert (added, synced) == (("ADDED", "old", None), "SYNCED")
    create(client, "cm", "web", namespace, metadata={"labels": {"app": "web"}})
    client.patch("cm", "old", {"data": {"a": "b"}}, namespace)
    client.delete("cm", "web", namespace)
    first, *rest = read(3, start)
    assert [each[:2] for each in (first, *rest)] == [("ADDED", "web"), ("MODIFIED", "old"), ("DELETED", "web")]
    assert read(2, first[2]) == rest
    assert read(2, start, labels="app=web") == [first, rest[1]]
    assert read(1, start, name="old") == read(1, start, fields="metadata.name!=web") == [rest[0]]
    assert read(1, start, type="DELETED") == [rest[1]]
    assert code_of(site.http.get("/clusters/test/watch/cm", params={"labels": "=="})) == (400, "kube/bad-request")
    assert code_of(site.http.get("/clusters/test/watch/componentstatuses")) == (405, "kube/not-possible")


def test_quiet_watch_without_bookmarks_keeps_its_id_recent(site, client, namespace, monkeypatch):
    monkeypatch.setattr(short_watches, "WATCH_SECONDS", 3)
    with site.http.stream("GET", "/clusters/test/watch/events", params={"namespace": namespace, "seconds": 60}) as response:
        later = int(create(client, "cm", "other", namespace)["metadata"]["resourceVersion"])
        assert any(int(line[4:]) >= later for line in response.iter_lines() if line.startswith("id: "))


def test_tenant_gets_on_in_their_namespace_until_the_right_is_taken_away(kube, client, namespace, tmp_path, monkeypatch):
    monkeypatch.setattr(short_watches, "WATCH_SECONDS", 2)
    bind(client, namespace, "tenant", "", "configmaps", ["list", "watch"])
    tenant = replace(kube.connection, acting_as=Impersonation(f"system:serviceaccount:{namespace}:tenant"))
    with serve(manage(tmp_path, test=tenant)) as site, Tab(site.http) as tab:
        assert site.http.get("/clusters/test/namespaces").json() == {"items": [namespace], "continue": "", "complete": False}
        assert Table(tab, "cm").until().end["code"] == "kube/forbidden"
        table = Table(tab, "cm", namespace).until()
        with site.http.stream("GET", "/clusters/test/watch/cm", params={"namespace": namespace}) as response:
            assert not table.end
            client.delete("rolebindings", "tenant", namespace)
            assert [data.get("code") for _, _, data in read_events(response)] == [None, "kube/forbidden"]
        assert table.until(lambda each: False).end["code"] == "kube/forbidden"


def test_nobody_reads_through_the_informer_of_another(kube, client, namespace, tmp_path):
    bind(client, namespace, "reader", "", "secrets", ["list", "watch"])
    client.patch("rolebindings", "reader", {"subjects": [{"kind": "User", "name": "sloth:ann"}]}, namespace, how="merge")
    create(client, "secrets", "key", namespace)
    with serve(manage(tmp_path, test=kube.connection), team=True) as site:
        with Tab(site.log_in("ann")) as allowed, Tab(site.log_in("bob")) as other:
            assert Table(allowed, "secrets", namespace).until().rows
            table = Table(other, "secrets", namespace).until()
        assert table.end["code"] == "kube/forbidden" and not table.rows


def test_operator_is_the_workload_that_may_write_the_group(site, client, namespace, widgets):
    group = widgets.partition(".")[2]
    for account, groups, verb in (("writer", group, "patch"), ("reader", group, "list"), ("admin", "*", "*")):
        bind(client, namespace, account, groups, "*", [verb])
        template = {"metadata": {"labels": {"app": account}}, "spec": {"serviceAccountName": account, "containers": [APP]}}
        create(client, "deploy", account, namespace, spec={"selector": {"matchLabels": {"app": account}}, "template": template})
    (found,) = (each for each in site.http.get("/clusters/test/operators").json()["items"] if each["group"] == group)
    assert [each["name"] for each in found["controllers"]] == ["writer"] and found["unread"] == []
    assert found["definitions"][0] in site.http.get("/clusters/test/crds").json()["items"]
    assert found["definitions"][0].items() >= {"kind": "Widget", "versions": ["v1"], "state": "Established"}.items()
