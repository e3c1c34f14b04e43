"""Search by name, with a real API server's RBAC as the judge."""

# ruff: noqa: F811  the fixture is imported

import time

import pytest

from sloth.web import short_watches
from sloth.web.search import index
from tests.web.real.test_actions import POD, WORKLOAD
from tests.web.real.test_tables import create, widgets  # noqa: F401
from tests.web.real.world import bind
from tests.web.site import manage, serve


def search(http, text, **query):
    while True:
        answer = http.get("/clusters/test/search", params={"text": text, **query}).raise_for_status().json()
        if not answer["loading"]:
            return answer
        time.sleep(0.1)


def find(http, text, **query):
    return [f"{each['kind']} {each['name']}" for each in search(http, text, **query)["objects"]]


def test_closest_names_of_all_kinds_come_first(site, client, namespace, widgets):
    create(client, "pods", "till-7d9-x", namespace, spec=POD)
    create(client, "deploy", "till", namespace, spec=WORKLOAD)
    for kind, name in (("endpoints", "till"), ("roles", "Kasse-Ü:Till"), (widgets, "till"), ("secrets", "other")):
        create(client, kind, name, namespace)
    assert find(site.http, "TILL") == ["Deployment till", "Widget till", "Pod till-7d9-x", "Role Kasse-Ü:Till", "Endpoints till"]
    assert find(site.http, "po/till") == find(site.http, f"{namespace}/7d9") == ["Pod till-7d9-x"]
    assert find(site.http, "ü") == ["Role Kasse-Ü:Till"]
    assert find(site.http, ".*") == find(site.http, "/") == []
    assert [search(site.http, "till", limit=limit)["more"] for limit in (4, 5)] == [True, False]
    for text, kind in (("pvc", "PersistentVolumeClaim"), ("ingress", "Ingress"), ("widg", "Widget"), ("ev", "Event")):
        assert search(site.http, text)["kinds"][0]["kind"] == kind


def test_later_search_sees_what_came_and_went(site, client, namespace, monkeypatch):
    create(client, "cm", "old", namespace)
    assert find(site.http, f"cm {namespace}") == ["ConfigMap old"]
    client.delete("cm", "old", namespace)
    create(client, "cm", "new", namespace)
    with monkeypatch.context() as patch:
        patch.setattr(index, "REFRESH_SECONDS", 0)
        assert site.http.get("/clusters/test/search").json()["loading"]
    assert find(site.http, f"cm {namespace}") == ["ConfigMap new"]


@pytest.mark.parametrize("everywhere", [True, False])
def test_member_finds_only_what_they_may_list_now(kube, client, namespace, tmp_path, monkeypatch, everywhere):
    monkeypatch.setattr(index, "REFRESH_SECONDS", 3600)
    name = f"{namespace}-needle"
    for kind, place in (("cm", namespace), ("secrets", namespace), ("cm", "kube-public")):
        create(client, kind, name, place)
    client.apply(bind("cluster-admin", "sloth:administrators"))
    binding = client.create(bind("system:aggregate-to-view", f"sloth:{namespace}", None if everywhere else namespace))
    with serve(manage(tmp_path, test=kube.connection), team=True) as team:
        assert len(find(team.log_in("administrator", "administrators"), name)) == 3
        assert find(team.log_in("stranger"), name, namespace=namespace) == []
        member = team.log_in("member", namespace)
        assert find(member, name, namespace=f"{namespace},kube-public") == [f"ConfigMap {name}"] * (2 if everywhere else 1)
        assert search(member, "secrets")["kinds"] == []

        client.delete(binding["kind"], binding["metadata"]["name"], namespace)
        while member.get("/clusters/test/objects/cm", params={"namespace": namespace}).is_success:
            time.sleep(0.05)
        monkeypatch.setattr(short_watches, "WATCH_SECONDS", 0)
        assert find(member, name) == []
