"""A restore waits for its databases for as long as they make progress, and fails if one does not start."""

from types import SimpleNamespace

import pytest

from sloth.addon_manager.render_manifest_templates import DATABASE
from sloth.cluster.volume_restore import finish_database_restores
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult

COVERS = ("sloth/cluster/volume_restore/finish_database_restores.py",)
RUNNING = {"running": {}}
RESULT = ClaimResult(claim="shop/db", action="replaced", backup="b", wal_since=60, taken=120)


def describe_pod(state=RUNNING, *, restarts=0, is_ready=False):
    container = {"name": "postgres", "state": state, "restartCount": restarts, "ready": is_ready}
    conditions = [{"type": "Ready", "status": str(is_ready)}]
    status = {"phase": "Running", "conditions": conditions, "containerStatuses": [container]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "db-0", "uid": "1"}, "spec": {}, "status": status}


class Cluster:
    """Shows the next of its states after each pause, which takes a minute. A state is a pod, its log, and its exit code."""

    def __init__(self, states, replicas):
        self.states, self.replicas, self.now = states, replicas, 0

    def sleep(self, _seconds):
        self.now += 60
        self.states = self.states[1:] or self.states

    def resource(self, kind):
        return kind

    def look_up(self, wanted):
        server = {"metadata": {"labels": {DATABASE: "db"}}, "spec": {"replicas": self.replicas}}
        return [server if wanted[0][0] == "statefulsets" else self.states[0][0]]

    def logs(self, *_, **__):
        return [SimpleNamespace(text=line) for line in self.states[0][1].splitlines()]

    def exec(self, *_):
        return SimpleNamespace(code=self.states[0][2])


@pytest.fixture
def wait(monkeypatch):
    def run(states, replicas=1):
        cluster, said = Cluster(states, replicas), []
        monkeypatch.setattr(finish_database_restores, "sleep", cluster.sleep)
        monkeypatch.setattr(finish_database_restores, "time", SimpleNamespace(monotonic=lambda: cluster.now))
        return finish_database_restores._await_database(RESULT, cluster, said.append), said

    return run


def test_long_replay_is_awaited_and_shown(wait):
    replay = [(describe_pod(), f"sloth: replaying WAL batch {n} of 99\nrestored log file {n}", 2) for n in range(1, 100)]
    error, said = wait([(None, "", 2), *replay, (describe_pod(is_ready=True), "", 0)])
    assert error is None and said[-1] == "database shop/db: replaying WAL batch 99 of 99"


@pytest.mark.parametrize(
    "states",
    [
        [(describe_pod({"terminated": {"exitCode": 1}}, restarts=n), "No space left on device", 2) for n in range(3)],
        [(describe_pod({"waiting": {"reason": "ImagePullBackOff"}}), "", 2)],
        [(describe_pod(), "restored log file 1", 2)],
        [(describe_pod(is_ready=True), "", 2)],
        [(None, "", 2)],
    ],
    ids=["crash", "image", "stall", "status-of-the-backup", "no-pod"],
)
def test_database_that_does_not_start_fails_the_restore(wait, states):
    error, _ = wait(states)
    assert error.code == "volumes/database-not-ready" and states[-1][1] in error.detail


@pytest.mark.parametrize(
    ("advice", "option"),
    [
        ("with --at 1970-01-01T00:01:30.250000Z", "--at 1970-01-01T00:01:30.250000Z"),
        ("with --at 1970-01-01T00:02:00.250000Z", "--at 1970-01-01T00:02:00Z"),
        ("with --at 1970-01-01T00:00:59.250000Z", "--backup b"),
        ("the backup without --at", "--backup b"),
    ],
)
def test_wal_that_ends_early_leads_to_a_restore_within_the_recoverable_times(wait, advice, option):
    log = f"sloth: the WAL is damaged or incomplete; restore {advice}"
    error, _ = wait([(describe_pod({"terminated": {"exitCode": 1}}, restarts=n), log, 2) for n in range(3)])
    assert error.hint == f"sloth volumes restore shop/db {option}"


def test_database_that_is_scaled_to_zero_is_named(wait):
    error, [note] = wait([], replicas=0)
    assert error is None and "scaled to 0" in note
