"""Health includes the last minutes, and waits do not."""

from datetime import UTC, datetime, timedelta

import pytest

from sloth.kube.workloads.object_health import summarize_state
from sloth.kube.workloads.unhealthy_state_to_finding import find_problem

NOW = datetime(2026, 3, 2, tzinfo=UTC)


def ago(seconds):
    return (NOW - timedelta(seconds=seconds)).isoformat()


@pytest.mark.parametrize(
    ("restarts", "reason", "lasted", "running", "is_sick"),
    [
        pytest.param(7, "Error", 100, 20, True, id="between two crashes"),
        pytest.param(7, "Error", 100, 300, False, id="outlived its last run"),
        pytest.param(1, "Error", 100, 20, False, id="one restart"),
        pytest.param(3, "Error", 1, 30, False, id="waited for its database"),
        pytest.param(4, "Unknown", 100, 5, False, id="its node lost power"),
        pytest.param(4, "Completed", 86400, 5, False, id="its node was shut down"),
        pytest.param(1, "OOMKilled", 86400, 300, True, id="just out of memory"),
        pytest.param(1, "OOMKilled", 86400, 900, False, id="out of memory earlier"),
    ],
)
def test_a_ready_pod_with_restarts(restarts, reason, lasted, running, is_sick):
    last = {"reason": reason, "startedAt": ago(running + lasted), "finishedAt": ago(running)}
    container = {"name": "app", "ready": True, "restartCount": restarts, "lastState": {"terminated": last}}
    container["state"] = {"running": {"startedAt": ago(running)}}
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [container]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": {}, "status": status}
    problem = find_problem(pod, NOW)
    assert (problem and problem.code) == ("crash" if is_sick else None)
    assert summarize_state(pod) == ("good", "Running")
