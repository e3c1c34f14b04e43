"""Whether controllers and scheduler are at work, asked of leases that move as the test says."""

import json

import pytest

from sloth.errors import KubernetesError
from sloth.kube._sync.control_plane import COMPONENTS, wait_leaders, wait_ready
from sloth.kube.wire import Answer
from tests.kube.played import Played


@pytest.fixture
def played(monkeypatch):
    """Each look is a pair of versions, None for a lease that does not exist; the last one stays. Gives the seconds that
    passed."""

    def wait(looks, seconds=10.0, duration=15):
        versions = [pair for pair in looks for _ in COMPONENTS]

        def answer(request):
            name = request.path.rpartition("/leases/")[2]
            pair = versions.pop(0) if len(versions) > 2 else versions[COMPONENTS.index(name)]
            return _lease(name, pair[COMPONENTS.index(name)], duration)

        server = Played(monkeypatch, answer)
        wait_leaders(server.client, seconds)
        return server.clock

    return wait


def _lease(name, version, duration):
    if version is None:
        return Answer(404, b'{"kind": "Status", "reason": "NotFound", "code": 404}')
    spec = {"holderIdentity": "control-1", "renewTime": "2026-01-01T00:00:00Z", "leaseDurationSeconds": duration}
    return Answer(200, json.dumps({"metadata": {"name": name, "resourceVersion": str(version)}, "spec": spec}).encode())


@pytest.mark.parametrize(
    ("looks", "took"),
    [
        ([(10, 20), (11, 21)], 0.5),
        ([(10, 20), (11, 20), (11, 20), (12, 21)], 1.5),
        ([(10, 20), (11, 20), (11, 21)], 1.0),
        ([(None, None)], 0),
        ([(10, None), (11, None)], 0.5),
    ],
    ids=["both move", "one is late", "one after the other", "nothing is elected", "one is not elected"],
)
def test_leaders_that_renew_are_at_work(played, looks, took):
    assert played(looks) == took


@pytest.mark.parametrize(
    ("looks", "missing"),
    [
        ([(10, 20)], COMPONENTS),
        ([(10, 20), (11, 20)], COMPONENTS[1:]),
        ([(10, 20), (10, 21)], COMPONENTS[:1]),
        ([(10, 20), (None, 21)], ()),
    ],
    ids=["none moves", "no scheduler", "no controllers", "its lease was deleted: nobody is to be waited for"],
)
def test_leaders_that_do_not_are_named(played, looks, missing):
    if not missing:
        assert played(looks) == 0.5
        return
    with pytest.raises(KubernetesError) as caught:
        played(looks)
    assert caught.value.code == "kubernetes/not-led"
    assert [line.split()[0] for line in caught.value.detail.splitlines()] == list(missing)
    assert "held by control-1, renewed 2026" in caught.value.detail


def test_a_successor_has_the_same_time_after_a_long_lease(played):
    looks = [*[(10, 20)] * 160, (11, 21)]
    assert played(looks, seconds=60, duration=75) == 80
    with pytest.raises(KubernetesError):
        played(looks, seconds=60)


def test_an_api_server_that_starts_is_waited_for(monkeypatch):
    def waited(*statuses):
        """Seconds of a wait for readiness where the server answers so; the last status stays."""
        left = list(statuses)
        server = Played(
            monkeypatch, lambda request: Answer(left.pop(0) if len(left) > 1 else left[0], b"[-]informer-sync failed")
        )
        wait_ready(server.client, 5.0)
        assert {request.path for request in server.asked} == {"/readyz"}
        return server.clock

    assert waited(200) == 0
    assert waited(500, 403, 200) == 1.0
    with pytest.raises(KubernetesError) as caught:
        waited(500)
    assert caught.value.code == "kubernetes/not-ready" and "informer-sync" in caught.value.detail
