"""An addon's workload counts as ready when only its pods on silent nodes are not."""

import pytest

from sloth.addon_manager.wait_until_ready import _is_ready_on_reachable_nodes, describe_blocked_rollouts
from sloth.kube.applying.apply_set_members import Entry

# As the controller reports a DaemonSet whose pod on one of three nodes is not Ready (Kubernetes API, DaemonSetStatus).
STATUS = {
    "observedGeneration": 2,
    "desiredNumberScheduled": 3,
    "currentNumberScheduled": 3,
    "updatedNumberScheduled": 2,
    "numberAvailable": 2,
    "numberReady": 2,
}


def add_pod(client, node, *, is_ready):
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": f"agent-{node}", "namespace": "default", "labels": {"app": "agent"}},
        "spec": {"nodeName": node, "containers": [{"name": "agent", "image": "agent"}]},
    }
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(is_ready)}]}
    client.create(pod)
    client.patch("pods", f"agent-{node}", {"status": status}, "default", subresource="status")


@pytest.mark.parametrize(
    ("pods", "generation", "is_ready"),
    [
        ({"a": True, "b": True, "off": False}, 2, True),
        ({"a": True, "b": False, "off": False}, 2, False),
        ({"a": True, "off": False}, 2, False),
        ({"a": True, "b": True, "c": False}, 2, False),
        ({"a": True, "b": True, "off": False}, 3, False),
    ],
)
def test_only_pods_on_silent_nodes_are_excused(fake_client, pods, generation, is_ready):
    for node, state in pods.items():
        add_pod(fake_client, node, is_ready=state)
    daemon_set = {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "agent", "namespace": "default", "generation": generation},
        "spec": {"selector": {"matchLabels": {"app": "agent"}}},
        "status": STATUS,
    }
    assert _is_ready_on_reachable_nodes(["off"], fake_client, daemon_set) == is_ready


@pytest.mark.parametrize(
    ("kind", "status", "silent", "counts"),
    [
        ("DaemonSet", STATUS, ["off"], "2 of 3"),
        ("DaemonSet", {"desiredNumberScheduled": 3}, ["off"], "0 of 3"),  # the API leaves out a count of zero
        ("DaemonSet", {**STATUS, "updatedNumberScheduled": 3}, ["off"], ""),
        ("DaemonSet", STATUS, [], ""),
        ("StatefulSet", {"replicas": 1}, ["off"], "0 of 1"),
        ("Deployment", {"replicas": 1, "updatedReplicas": 1}, ["off"], ""),
    ],
)
def test_a_rollout_that_waits_for_a_silent_node_is_named(fake_client, kind, status, silent, counts):
    labels = {"app": "agent"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "agent", "image": "agent"}]}}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    fake_client.create(
        {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "agent", "namespace": "default"}, "spec": spec}
    )
    fake_client.patch(f"{kind.lower()}s", "agent", {"status": status}, "default", subresource="status")
    described = describe_blocked_rollouts([Entry("apps", "v1", kind, "default", "agent")], silent, fake_client)
    text = f"{kind} default/agent: only {counts} pods are updated; the rollout cannot end without off"
    assert described == ([text] if counts else [])
