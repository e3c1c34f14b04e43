"""What a real cluster showed for each fault of the evaluation, served again by a fake API server.

`pytest tests/assistant/cluster/test_workloads.py --update-golden` records it.
"""

import asyncio
import gzip
import json
from copy import deepcopy
from datetime import UTC, datetime
from email.utils import format_datetime
from functools import cache
from pathlib import Path

from sloth.assistant.object_lookup import find_builtin_resource
from sloth.fleet.cluster_sources import ClusterInfo
from sloth.fleet.request_scope import Scope
from sloth.kube import AsyncClient
from sloth.model.common_command_options import Options
from sloth.testing import fake_kube_pod_logs
from sloth.testing.fake_kube_request_handlers import Reply
from sloth.testing.kube import FakeKube

FILE = Path(__file__).with_name("recorded.json.gz")
_KINDS = (
    "deploy,sts,ds,rs,controllerrevisions,cj,job,po,svc,ing,netpol,pvc,cm,secret,sa,quota,limits,hpa,pdb,events"
    ",nodes,sc,ingressclasses"
)


def record(bed, namespace):
    kinds = _KINDS + ",validatingwebhookconfigurations" * (namespace == "hook")  # it would be a fault in all others, too
    items = json.loads(bed.kubectl("-n", namespace, "get", kinds, "-o", "json"))["items"]
    items.append(json.loads(bed.kubectl("get", "namespace", namespace, "-o", "json")))
    now, logs = datetime.now(UTC).isoformat(), []
    for item in items:
        item["metadata"].get("annotations", {}).pop("kubectl.kubernetes.io/last-applied-configuration", None)
        if item["kind"] == "Node":
            item["status"] = {key: item["status"][key] for key in ("allocatable", "conditions", "images")}
        for container in item["spec"].get("initContainers", item["spec"]["containers"]) if item["kind"] == "Pod" else ():
            for previous in (False, True):
                words = ("logs", item["metadata"]["name"], "-c", container["name"], f"--previous={previous}", "--tail=10")
                logs.append(
                    [item["metadata"]["name"], container["name"], previous, bed.kubectl("-n", namespace, *words, check=False)]
                )
    return {"now": now, "objects": [each for each in items if each["metadata"]["name"] != "kube-root-ca.crt"], "logs": logs}


def save(recordings):
    known = (load() if FILE.exists() else {}) | recordings
    FILE.write_bytes(gzip.compress(json.dumps(known, sort_keys=True).encode(), mtime=0))


@cache
def load():
    return json.loads(gzip.decompress(FILE.read_bytes()))


class Recorded(FakeKube):
    """Its clock stands at the time of the recording. `forbidden` says which requests get 403."""

    poll_seconds = 0.002

    def __init__(self, folder, *names):
        super().__init__()
        self.folder, self.now, self.forbidden = folder, datetime.now(UTC), lambda target: False
        self._http.RequestHandlerClass.date_time_string = lambda handler: format_datetime(self.now, usegmt=True)
        for name in names:
            recording = deepcopy(load()[name])
            self.now = datetime.fromisoformat(recording["now"])
            self.put(*recording["objects"])
            for pod, container, previous, text in recording["logs"]:
                self.write_log(name, pod, text, container=container, previous=previous)

    def put(self, *items):
        for item in items:
            kind, meta = find_builtin_resource(f"{item['apiVersion']}/{item['kind']}"), item["metadata"]
            meta.setdefault("uid", f"{item['kind']}-{meta['name']}")
            meta.setdefault("resourceVersion", "1")
            self.state.objects[kind.group, kind.plural, meta.get("namespace", ""), meta["name"]] = item

    def find(self, kind, name=""):
        """The objects themselves, to be changed in place."""
        return [x for x in self.state.objects.values() if x["kind"] == kind and x["metadata"]["name"].startswith(name)]

    def write_log(self, namespace, pod, text, container="app", previous=False):
        self.state.logs.pop((namespace, pod, container, previous), None)
        lines = [f"{line}\n" for line in text.splitlines()]
        fake_kube_pod_logs.write_log_lines(self.state, pod, *lines, namespace=namespace, container=container, previous=previous)

    def answer(self, method, target, headers, body):
        return super().answer(method, target, headers, body) if not self.forbidden(target) else Reply(403, b"{}")

    def run(self, work, *values, namespace="", **options):
        """`work(scope, *values)`."""

        async def run():
            async with AsyncClient(self.connection) as client:
                cluster, chosen = ClusterInfo("fake", "registered"), Options(state_dir=self.folder)
                return await work(Scope(cluster=cluster, client=client, options=chosen, namespace=namespace), *values, **options)

        return asyncio.run(run())
