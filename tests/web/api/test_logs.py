"""Logs as text and as a feed."""

import pytest

from sloth.testing import fake_kube_pod_logs
from sloth.web.objects import find_owned_pods, logs
from tests.web.objects import CRASHING, RUNNING, C, initializing_pod, pod, set_status, workload
from tests.web.site import code_of
from tests.web.tab import Tab

POD = f"{C}/objects/pods/web-0/logs"


@pytest.fixture
def write(kube, client, monkeypatch):
    monkeypatch.setattr(logs, "RESCAN", 0.05)
    client.create(workload())
    client.create(pod())
    return lambda name, *lines, **settings: fake_kube_pod_logs.write_log_lines(kube.state, name, *lines, **settings)


def test_text_with_tail_filter_previous_and_download(site, write):
    write("web-0", "GET /", "Error: no", b"error \xff")
    write("web-0", "before", previous=True)
    assert site.http.get(POD).text == "GET /\nError: no\nerror \ufffd\n"
    assert site.http.get(POD, params={"filter": "ERROR:", "tail": 2}).text == "Error: no\n"
    saved = site.http.get(POD, params={"previous": True, "download": True})
    assert (saved.text, saved.headers["content-disposition"]) == ("before\n", 'attachment; filename="web-0.log"')


def test_refusals_are_a_status(site, client, write):
    client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "app"}})
    assert code_of(site.http.get(POD, params={"previous": True})) == (409, "kube/no-pods")
    assert code_of(site.http.get(POD, params={"container": "other"})) == (409, "kube/no-pods")
    assert code_of(site.http.get(f"{C}/objects/cm/app/logs")) == (409, "kube/no-pods")


def test_workload_names_each_pod_and_those_without_a_log(site, client, write):
    client.create(pod("web-1"))
    write("web-0", "crashed", previous=True)
    assert sorted(site.http.get(f"{C}/objects/deploy/web/logs", params={"previous": True}).text.splitlines()) == [
        "[web-0/app] crashed",
        "[web-1/app] sloth: there is no previous run",
    ]


def test_download_has_more_pods_than_are_followed(site, client, write, monkeypatch):
    monkeypatch.setattr(logs, "MAX_OPEN_LOGS", 3)
    names = [client.create(pod(f"web-{number}"))["metadata"]["name"] for number in range(1, 25)]
    for name in names:
        write(name, "hello")
    with Tab(site.http) as tab:
        tab.send({"id": 1, "open": "logs", "cluster": "test", "kind": "deploy", "name": "web", "follow": True})
        assert tab.draw()["unread"] == 22
    monkeypatch.setattr(find_owned_pods, "MAX_PODS", 10)
    address = f"{C}/objects/deploy/web/logs"
    assert sorted(site.http.get(address).text.splitlines()) == sorted(f"[{name}/app] hello" for name in names)
    assert code_of(site.http.get(address, params={"previous": True})) == (409, "kube/no-pods")
    assert code_of(site.http.get(address, params={"start": "0001-01-01T00:00:00+05:00"})) == (422, "web/invalid-request")


def test_followed_text_ends_with_its_pod(site, client, write):
    write("web-0", "first")
    with site.http.stream("GET", POD, params={"follow": True}) as answer:
        lines = answer.iter_lines()
        assert next(lines) == "first"
        write("web-0", "second")
        assert next(lines) == "second"
        client.delete("pods", "web-0", grace=0)
        assert list(lines) == []


def test_feed_follows_new_pods_and_loses_no_line(site, client, write):
    def draw(count):
        lines = []
        while len(lines) < count:
            lines += [(source, text) for source, _, text in tab.draw()["lines"]]
        return lines

    with Tab(site.http) as tab:
        tab.send({"id": 1, "open": "logs", "cluster": "test", "kind": "deploy", "name": "web", "follow": True, "filter": "n"})
        tab.draw()
        for number in range(200):  # more than waits for the reader
            write("web-0", f"n{number}", "other")
        assert draw(200) == [("web-0/app", f"n{number}") for number in range(200)]
        client.create(pod("web-1"))
        write("web-1", "new")
        assert draw(1) == [("web-1/app", "new")]


def test_crash_loop_shows_the_last_lines_of_the_previous_run(site, client, write):
    set_status(client, client.get("pods", "web-0"), CRASHING)
    write("web-0", *map(str, range(20)), previous=True)
    [cause] = site.http.get(f"{C}/objects/pods/web-0/summary").json()["causes"]
    assert cause["log"] == [str(number) for number in range(8, 20)]


def follow(tab, name="web-0", **query):
    """Yield the texts of a pod's feed."""
    tab.send({"id": 1, "open": "logs", "cluster": "test", "kind": "pods", "name": name, "follow": True, **query})
    for _ in range(400):
        yield from (text for _, _, text in tab.draw()["lines"])


@pytest.mark.parametrize("cause", ["restart", "silence"])
def test_cut_log_goes_on_without_a_gap_or_a_line_twice(site, kube, client, write, monkeypatch, cause):
    monkeypatch.setattr(logs, "QUIET", 0.1 if cause == "silence" else 60)
    set_status(client, client.get("pods", "web-0"), RUNNING)
    write("web-0", "not in the tail")
    write("web-0", "first")
    with Tab(site.http) as tab:
        texts = follow(tab, tail=1)
        assert next(texts) == "first"
        if cause == "restart":
            kube.restart()
        while cause == "silence" and sum("/log?" in target for _, target in kube.requests) < 3:
            assert tab.draw()["lines"] == []
        write("web-0", "second", "third")
        assert [next(texts), next(texts)] == ["second", "third"]


def test_init_container_that_holds_up_the_pod_is_read_by_default(site, client, write):
    initializing_pod(client, "db")
    write("db", "waiting for the lock", container="migrate")
    address = f"{C}/objects/pods/db/logs"
    assert site.http.get(address).text == "sloth: the pod waits for the init container migrate\nwaiting for the lock\n"
    assert site.http.get(address, params={"container": "app"}).text == ""


def test_terminal_codes_are_neither_shown_nor_in_the_way_of_the_filter(site, client, write):
    line = "\x1b[38:5:9mlevel\x1b(B\x1b[m=error \x1b]8;;https://a.example\x1b\\see\x1b]8;;\x07 10%\r20%\r"
    plain = "level=error see 10%\n20%"
    set_status(client, client.get("pods", "web-0"), CRASHING)
    write("web-0", line, previous=True)
    assert site.http.get(f"{POD.removesuffix('/logs')}/summary").json()["causes"][0]["log"] == [plain]
    with Tab(site.http) as tab:
        assert next(follow(tab, previous=True, filter="level=error")) == plain
    assert site.http.get(POD, params={"previous": True}).text == f"{line}\n"


def test_long_line_is_cut_on_the_page_and_whole_in_the_download(site, write):
    write("web-0", "é" * 100_000)
    with Tab(site.http) as tab:
        assert next(follow(tab)) == f"{'é' * 8000}…"
    assert site.http.get(POD).text == f"{'é' * 100_000}\n"
