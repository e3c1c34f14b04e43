"""`sloth ask` without a model, as a whole process, on a cluster with 1,000 pods of which 10 crash.

The API server is a fake one that answers from memory: a real one would take minutes to fill, and most of the cores.
"""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from sloth.testing.fake_kube_request_handlers import Reply
from sloth.testing.kube import TOKEN
from tests.assistant.recorded import Recorded, load
from tools.bench.measure import median, once

QUESTIONS = {"ask-one": "why is shop/web not ready", "ask-all": "what is wrong"}
WORKLOADS, REPLICAS, NAMESPACES, ROUNDS = 100, 10, 10, 5
_VARIABLES = [{"name": f"SETTING_{number}", "value": f"a value of an ordinary length, {number}"} for number in range(60)]
_OWNED = {"f:env": {f'k:{{"name":"{each["name"]}"}}': {".": {}, "f:name": {}, "f:value": {}} for each in _VARIABLES}}


class _QuickKube(Recorded):
    """Repeats its answers. FakeKube sorts and encodes all objects again for each request, in Python."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self._answers: dict[str, Reply] = {}

    def answer(self, method: str, target: str, headers: dict[str, str], body: bytes) -> Reply:
        if method != "GET":
            return super().answer(method, target, headers, body)
        if target not in self._answers:
            self._answers[target] = super().answer(method, target, headers, body)
        return self._answers[target]


def _fill(kube: _QuickKube) -> None:
    """With copies of objects that a real cluster showed, their pods enlarged to about 11 kB."""
    for number in range(WORKLOADS):
        recording, name = ("crash", "web") if number == 0 else ("target", f"app{number}")
        namespace = f"team-{number % NAMESPACES}" if number % NAMESPACES else "shop"
        for item in _copy(recording, namespace, name):
            if item["kind"] == "Service":
                item["spec"]["ports"][0]["targetPort"] = 8080
            if item["kind"] != "Pod":
                kube.put(item)
                continue
            item["spec"]["containers"][0]["env"] = _VARIABLES
            for replica in range(REPLICAS):
                pod = f"{item['metadata']['name']}{replica}"
                owned = [{"manager": "kube-controller-manager", "fieldsV1": _OWNED}]
                kube.put({**item, "metadata": {**item["metadata"], "name": pod, "uid": pod, "managedFields": owned}})
                kube.write_log(namespace, pod, "panic: bad schema")


def _copy(recording: str, namespace: str, name: str) -> list[dict[str, Any]]:
    kinds = ("Deployment", "ReplicaSet", "Pod", "Service", "Node", "Namespace")
    text = json.dumps([each for each in load()[recording]["objects"] if each["kind"] in kinds])
    text = text.replace(f'"{recording}"', f'"{namespace}"').replace('"web', f'"{name}').replace('"uid": "', f'"uid": "{name}-')
    return json.loads(text)


def run(sloth: str) -> dict[str, object]:
    with tempfile.TemporaryDirectory() as home, _QuickKube(Path(home)) as kube:
        _fill(kube)
        assert len(kube.find("Pod")) == WORKLOADS * REPLICAS
        config = {
            "current-context": "bench",
            "clusters": [{"name": "bench", "cluster": {"server": kube.url}}],
            "users": [{"name": "bench", "user": {"token": TOKEN}}],
            "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench"}}],
        }
        Path(home, "kubeconfig").write_text(json.dumps(config))
        env = {"PATH": os.environ["PATH"], "HOME": home, "KUBECONFIG": f"{home}/kubeconfig"}
        results: dict[str, object] = {}
        for name, question in QUESTIONS.items():
            said = subprocess.run([sloth, "ask", question], cwd=home, env=env, capture_output=True, text=True, check=True).stdout
            assert "Deployment shop/web: container app ends with exit code 3" in said, said
            figure = median([once([sloth, "ask", question], cwd=Path(home), env=env) for _ in range(ROUNDS)])
            results[name] = {"wall": figure.wall, "cpu": figure.cpu, "peak_mb": figure.peak}
        return results
