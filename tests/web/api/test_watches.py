"""Watches as server-sent events: limits and failures. tests/web/real has the filters."""

import time

from sloth.web.routes import watch_objects_sse
from tests.web.churn import Churn
from tests.web.rows import read_events
from tests.web.site import code_of

PODS = "/clusters/test/watch/pods"


def test_user_has_a_limited_number_of_watches(site, monkeypatch):
    monkeypatch.setattr(watch_objects_sse, "MAX_WATCHES", 1)
    with site.http.stream("GET", PODS):
        assert code_of(site.http.get(PODS)) == (429, "web/rate-limit")
    while site.http.get(PODS, params={"seconds": 0.01}).status_code != 200:  # when the server has seen the first one close
        time.sleep(0.05)


def test_rate_delays_changes_and_drops_none(site, kube):
    churn = Churn(kube, pods=10)
    version = str(kube.state.version)
    churn.change(40)

    def list_ids(**parameters):
        with site.http.stream(
            "GET", PODS, params={"namespace": "*", **parameters}, headers={"Last-Event-ID": version}
        ) as response:
            for _, event_id, _ in read_events(response):
                yield event_id

    slow = list(list_ids(rate=2, seconds=2))
    assert len(slow) <= 4
    version, wanted = [version, *slow][-1], [str(each.version) for each in kube.state.history]
    assert slow + [each for _, each in zip(wanted[len(slow) :], list_ids(rate=1000), strict=False)] == wanted


def test_forgotten_id_ends_the_stream_and_is_reset(site, kube):
    Churn(kube, pods=1)
    ((name, event_id, error),) = read_events(site.http.get(PODS, headers={"Last-Event-ID": "1"}))
    assert (name, event_id, error["code"]) == ("ERROR", "", "kube/expired")


def test_lost_cluster_ends_the_stream(site, kube):
    found = []
    with site.http.stream("GET", PODS) as response:
        events = read_events(response)
        assert next(events)[0] == "SYNCED"
        kube.restart(lambda: found.extend(events))
    assert [(name, data["code"]) for name, _, data in found] == [("ERROR", "kube/unreachable")]
