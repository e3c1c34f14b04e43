"""An event is a cause only of the run, and the container, that it is about."""

from datetime import timedelta

import pytest

from sloth.assistant.diagnosis.demote_unproven_fixes import EARLIER_RUN
from tests.assistant.unit import test_diagnosis
from tests.assistant.unit.test_answers import ago, warn
from tests.assistant.unit.test_diagnosis import codes, examine

load = test_diagnosis.load


def wait(kube):
    """Let the recorded events grow old, and return the container's status."""
    kube.now += timedelta(minutes=19)
    return kube.find("Pod")[0]["status"]["containerStatuses"][0]


def crash_later(kube, code, seconds):
    status = wait(kube)
    ended = {"exitCode": code, "startedAt": ago(kube, 10 + seconds), "finishedAt": ago(kube, 10)}
    status.update(state={"waiting": {"reason": "CrashLoopBackOff"}}, lastState={"terminated": ended})


@pytest.mark.parametrize(
    ("code", "seconds", "warnings", "is_possible"),
    [(1, 7, 1, False), (137, 7, 1, False), (137, 3000, 1, False), (1, 7, 90, False), (137, 500, 90, False), (137, 7, 90, True)],
)
def test_an_old_probe_event_explains_only_a_like_run_whose_events_were_dropped(load, code, seconds, warnings, is_possible):
    kube = load("slow")
    crash_later(kube, code, seconds)
    warn(kube, kube.find("Pod")[0], "BackOff", warnings, 900, 5)
    [cause] = examine(kube, "slow")
    assert ("probe" in cause.summary) == (cause.doubt == EARLIER_RUN) == is_possible


def test_an_old_event_still_explains_its_own_run(load):
    kube = load("slow")
    wait(kube)
    assert codes(examine(kube, "slow")) == ["slow-start"]


def test_a_new_run_is_not_unready_for_the_reason_of_the_last(load):
    kube = load("path")
    status = wait(kube)
    assert codes(examine(kube, "path")) == ["probe-path"]
    status["state"] = {"running": {"startedAt": ago(kube, 200)}}
    assert codes(examine(kube, "path")) == ["probe-failing"]


@pytest.mark.parametrize(("age", "container", "expected"), [(12, "app", True), (900, "app", False), (12, "proxy", False)])
def test_a_hook_explains_only_its_own_run(load, age, container, expected):
    kube = load("crash")
    crash_later(kube, 1, 7)
    warn(kube, kube.find("Pod")[0], "FailedPostStartHook", 1, age, age)
    kube.find("Event", "odd")[0]["involvedObject"]["fieldPath"] = f"spec.containers{{{container}}}"
    assert (codes(examine(kube, "crash")) == ["hook-failed"]) == expected


def test_a_pod_that_pulls_its_image_has_its_volumes(load):
    kube = load("mount")
    wait(kube)
    warn(kube, kube.find("Pod")[0], "Pulling", 1, 5, 5)
    kube.find("Event", "odd")[0]["type"] = "Normal"
    assert codes(examine(kube, "mount")) == ["pod-stuck"]


def test_the_failed_pull_of_another_image_is_no_evidence(load):
    kube = load("absent")
    assert "Failed to pull" in str(examine(kube, "absent"))
    kube.find("Pod")[0]["spec"]["containers"][0]["image"] = "other:1"
    assert "Failed to pull" not in str(examine(kube, "absent"))


@pytest.mark.parametrize(("code", "age", "expected"), [(1, 0, False), (1, 11, True), (137, 0, True)])
def test_a_killing_after_the_end_does_not_explain_an_error_exit(load, code, age, expected):
    kube = load("slow")
    crash_later(kube, code, 7)
    [killing] = [event for event in kube.find("Event") if event["reason"] == "Killing"]
    killing["lastTimestamp"] = ago(kube, age)
    assert ("probe" in examine(kube, "slow")[0].summary) == expected
