"""An approval watches the pods that it has started."""

import itertools
import time
from datetime import timedelta
from types import SimpleNamespace

import pytest

from sloth.errors import KubernetesError
from sloth.fleet.plans import watch_new_pods
from tests.assistant.unit import test_diagnosis

COVERS = ("sloth/fleet/plans/watch_new_pods.py",)

load = test_diagnosis.load
ENDED = {"terminated": {"exitCode": 1, "reason": "Error"}}


@pytest.fixture
def watch(load, monkeypatch):
    """`watch(age, change)` changes the status of a container of that age after the first look. Returns the number of looks."""
    monkeypatch.setattr(watch_new_pods, "STEADY", 0.2)
    kube = test_diagnosis.healthy(load)
    kube.now += timedelta(hours=1)
    status = kube.find("Pod")[0]["status"]["containerStatuses"][0]

    def run(age, change, rollout=0):
        status["state"] = {"running": {"startedAt": (kube.now - timedelta(seconds=age)).isoformat()}}
        kube.forbidden = lambda target: status.update(change if "/version" in target else {})
        kube.run(
            lambda scope: watch_new_pods.watch_new_pods(scope.client, kube.find("Deployment"), time.monotonic() - rollout, 60)
        )
        return sum("/pods" in target for _, target in kube.requests)

    return run


@pytest.mark.parametrize("change", [{"state": ENDED}, {"restartCount": 1, "lastState": ENDED}])
def test_a_container_that_ends_fails_the_approval(watch, change):
    with pytest.raises(KubernetesError, match=r"container app of the new pod target/web-\S+ ended with exit code 1"):
        watch(0, change)


def test_a_new_pod_that_keeps_running_passes(watch):
    assert watch(0, {}) > 1


def test_a_slow_rollout_is_watched_longer_within_a_limit(watch, monkeypatch):
    ticks = itertools.count(time.monotonic(), 0.15)
    monkeypatch.setattr(watch_new_pods, "time", SimpleNamespace(monotonic=ticks.__next__))
    assert watch(0, {}, rollout=100) == 6


def test_old_pods_are_not_waited_for(watch):
    assert watch(1800, {"state": ENDED}) == 1
