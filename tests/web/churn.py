"""Many pods that change quickly, written straight into a fake API server's memory."""

import itertools
import random
import uuid

from sloth.kube.builtin_kinds import BY_NAME
from sloth.testing.fake_kube_object_store import Change

PODS = BY_NAME["pods"]


def make_pod(number, restarts=0):
    """Every fiftieth state is a crash loop."""
    app, sick = f"service-{number % 97}", (number + restarts) % 50 == 0
    state = {"waiting": {"reason": "CrashLoopBackOff"}} if sick else {"running": {"startedAt": "2026-01-02T03:04:05Z"}}
    meta = {
        "name": f"{app}-7c9d5b6f48-{number:05}",
        "namespace": f"team-{number % 20}",
        "uid": str(uuid.UUID(int=number)),
        "creationTimestamp": "2026-01-02T03:04:05Z",
        "labels": {"app": app, "pod-template-hash": "7c9d5b6f48"},
    }
    status = {
        "phase": "Running",
        "podIP": f"10.{number >> 16}.{number >> 8 & 255}.{number & 255}",
        "conditions": [{"type": "Ready", "status": str(not sick)}],
        "containerStatuses": [{"name": "app", "ready": not sick, "restartCount": restarts, "state": state}],
    }
    spec = {"nodeName": f"worker-{number % 200}", "containers": [{"name": "app", "image": f"example.com/{app}:1"}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec, "status": status}


class Churn:
    """Of ten changes, eight are restarts, one is a deletion and one a new pod."""

    def __init__(self, kube, pods, make=make_pod):
        self._state, self._make, self._random = kube.state, make, random.Random(1)
        self._numbers, self._changes, self._new = list(range(pods)), itertools.count(1), itertools.count(pods)
        with self._state.lock:
            for number in self._numbers:
                self._write("ADDED", make(number))
        self._state.compact()

    def change(self, count):
        with self._state.lock:
            for turn in itertools.islice(self._changes, count):
                at = self._random.randrange(len(self._numbers))
                if turn % 10 == 0:
                    self._write("DELETED", self._make(self._numbers.pop(at)))
                elif turn % 10 == 5:
                    self._numbers.append(next(self._new))
                    self._write("ADDED", self._make(self._numbers[-1]))
                else:
                    self._write("MODIFIED", self._make(self._numbers[at], turn))
            self._state.lock.notify_all()

    def _write(self, event, pod):
        state, meta = self._state, pod["metadata"]
        key = ("", "pods", meta["namespace"], meta["name"])
        state.version += 1
        meta["resourceVersion"] = str(state.version)
        before = state.objects.pop(key, None)
        if event != "DELETED":
            state.objects[key] = pod
        state.history.append(Change(state.version, event, PODS, meta["namespace"], pod, before))


def list_restarts(kube):
    """By `namespace/name`."""
    with kube.state.lock:
        return {
            f"{pod['metadata']['namespace']}/{pod['metadata']['name']}": pod["status"]["containerStatuses"][0]["restartCount"]
            for pod in kube.state.listed(PODS, "")
        }
