"""Tones and words of objects. tests/web/real compares the words of pods with kubectl's."""

import pytest

from sloth.kube.workloads.object_health import summarize_state


def make(kind, spec=None, /, **status):
    api_version, _, name = kind.rpartition("/")
    return {"apiVersion": api_version, "kind": name, "metadata": {"generation": 1}, "spec": spec or {}, "status": status}


def holds(name, value="True", **more):
    return {"conditions": [{"type": name, "status": value, **more}]}


DEPLOYMENT, WIDGET = "apps/v1/Deployment", "example.com/v1/Widget"
ROLLED_OUT = {"replicas": 1, "updatedReplicas": 1, "readyReplicas": 1, "availableReplicas": 1, **holds("Available")}


@pytest.mark.parametrize(
    ("item", "verdict"),
    [
        (make("v1/Pod", phase="Running", **holds("Ready")), ("good", "Running")),
        (make("v1/Pod", phase="Running", **holds("Ready", "False")), ("warning", "Running")),
        (make("v1/Pod", phase="Pending", **holds("PodScheduled", "False", reason="Unschedulable")), ("bad", "Pending")),
        (make("v1/Pod", phase="Failed", reason="Evicted"), ("bad", "Evicted")),
        (make("v1/Pod", phase="Succeeded"), ("neutral", "Succeeded")),
        (make(DEPLOYMENT, **ROLLED_OUT), ("good", "Healthy")),
        (make(DEPLOYMENT, {"replicas": 3}, **ROLLED_OUT), ("warning", "1 of 3 ready")),
        (make(DEPLOYMENT, **{**ROLLED_OUT, "replicas": 2}), ("warning", "Rolling out")),
        (make(DEPLOYMENT, {"replicas": 0}), ("neutral", "No pods wanted")),
        (make(DEPLOYMENT, **holds("Progressing", "False", reason="ProgressDeadlineExceeded")), ("bad", "Rollout stalled")),
        (make("batch/v1/Job", **holds("Failed")), ("bad", "Failed")),
        (make("v1/Node", {"unschedulable": True}, **holds("Ready")), ("warning", "Ready,SchedulingDisabled")),
        (make("v1/Node", **holds("Ready", "Unknown")), ("bad", "NotReady")),
        (make("v1/PersistentVolumeClaim", phase="Pending"), ("warning", "Pending")),
        (make("v1/ConfigMap"), ("neutral", "")),
        (make(WIDGET, **holds("Ready", "False", reason="NoIssuer")), ("bad", "NoIssuer")),
        (make(WIDGET, observedGeneration=0, **holds("Ready")), ("warning", "Reconciling")),
        (make(WIDGET, conditions=7), ("neutral", "")),
        ({**make(WIDGET), "status": "fine"}, ("neutral", "")),
        ({**make(WIDGET), "metadata": {"deletionTimestamp": "2026-01-02T03:04:05Z"}}, ("warning", "Terminating")),
    ],
)
def test_verdict(item, verdict):
    assert summarize_state(item) == verdict
