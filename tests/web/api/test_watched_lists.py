"""The overview lists objects once, and never takes them from a watch that has failed."""

import threading
from collections import Counter
from urllib.parse import parse_qs, urlsplit

import pytest

from sloth.testing.fake_kube_request_handlers import Reply
from sloth.testing.kube import Fault
from sloth.web import short_watches
from sloth.web.overview import watched_object_cache
from tests.web.api.test_overview import C, deployment, node, pod
from tests.web.overview import await_overview, put

pytestmark = pytest.mark.usefixtures("hurry")


@pytest.fixture(autouse=True)
def _one_pod(client, monkeypatch):
    monkeypatch.setattr(watched_object_cache, "GRACE", 600)  # for a busy machine
    put(client, node("a"), deployment(), pod("one"))


def count_lists(kube):
    """Count lists of the whole cluster by kind. A page of one pod only asks whether the server answers."""
    asked = [(urlsplit(target).path, parse_qs(urlsplit(target).query)) for _, target in kube.requests]
    whole = [path for path, query in asked if query.get("limit", ["1"]) != ["1"] and "/namespaces/" not in path]
    return Counter(path.rpartition("/")[2] for path in whole)


def await_pods(site, count):
    await_overview(site.http, C, lambda found: f"{count} of {count} pods ready" in found["facts"])


def replace_pod_watches(kube, monkeypatch, reply):
    answer = kube.answer
    monkeypatch.setattr(
        kube, "answer", lambda method, target, *rest: reply() if "/pods?watch" in target else answer(method, target, *rest)
    )


def test_all_requests_of_the_page_share_one_list_of_each_kind(site, kube, client, monkeypatch):
    monkeypatch.setattr(short_watches, "WATCH_SECONDS", 1)
    for count in (2, 3, 4):
        put(client, pod(f"pod-{count}"))
        await_pods(site, count)
        for route in ("nodes", "usage", "timeline", "graphs", "forecast"):
            site.http.get(f"{C}/{route}").raise_for_status()
    await_overview(site.http, C, lambda _: sum("/pods?watch" in target for _, target in kube.requests) > 1)
    client.delete("pods", "one")
    await_pods(site, 3)
    lists = count_lists(kube)
    assert [lists[kind] for kind in ("pods", "nodes", "deployments", "replicasets", "services", "ingresses")] == [1] * 6


@pytest.mark.parametrize(
    ("status", "body"),
    [(403, b""), (429, b""), (500, b""), (200, b"<html>\n"), (200, b'{"type":"ERROR","object":{"kind":"Status","code":410}}\n')],
)
def test_changes_show_although_every_watch_fails(site, kube, client, monkeypatch, status, body):
    replace_pod_watches(kube, monkeypatch, lambda: Reply(status, body, {}))
    await_pods(site, 1)
    put(client, pod("two"))
    await_pods(site, 2)


@pytest.mark.parametrize("limit", ["GRACE", "MOST_WATCHES", "MOST_OBJECTS", "LINGER"])
def test_list_beyond_a_limit_is_read_from_the_server(site, kube, client, monkeypatch, limit):
    over = threading.Event()
    replace_pod_watches(kube, monkeypatch, lambda: over.wait() and Reply(500, b"", {}))
    monkeypatch.setattr(short_watches, "OPEN_TIMEOUT", 600)
    monkeypatch.setattr(watched_object_cache, limit, 0)
    await_pods(site, 1)
    put(client, pod("two"))
    await_pods(site, 2)
    over.set()


def test_outage_shows_no_old_data_although_the_watches_stay_open(site, kube):
    await_pods(site, 1)
    kube.faults.extend([Fault(status=500)] * 1000)
    down = await_overview(site.http, C, lambda found: found["outage"])
    assert (down["facts"], down["applications"]) == ([], None)
    kube.faults.clear()
    await_pods(site, 1)
    assert count_lists(kube)["pods"] > 1
