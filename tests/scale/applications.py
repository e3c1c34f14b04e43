"""A lab with one simulated node on which applications can be deployed."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from unittest.mock import patch

from sloth.kube import Client
from tests.scale import host
from tests.scale.lab import Lab, start_lab
from tools.bench.instant_pods import run_pods

IMAGE, NODE = "registry.example.com/shop", "cp-1"
_SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: far}}
spec:
  kubernetes: {{version: {version}}}
  artifacts: {{source: build}}
  backup: {{schedule: never}}
  pools:
    - {{name: cp, role: control-plane, provider: local, count: 1}}
  addons:
"""
_ENTRY = """    - name: {name}
      use: app
      values:
        image: {image}:0
        port: 8000
        health: /healthz
        database: postgres
        migrate: bin/migrate
        env: {{LEVEL: level-{level}}}
        workers: {{mail: bin/worker}}
        jobs: {{cleanup: {{schedule: "0 1 * * *", command: bin/cleanup}}}}
"""


def write_applications(lab: Lab, names: Sequence[str], *, level: int = 0) -> None:
    """Write a spec in which each application has a database, a migration, a worker and a job."""
    entries = "".join(_ENTRY.format(name=name, image=IMAGE, level=level) for name in names)
    (lab.folder / "sloth.yaml").write_text(_SPEC.format(version=lab.api.version) + entries)


@contextmanager
def start_node() -> Iterator[tuple[Lab, Client]]:
    """Yield the lab and an administrator's client. The first `sloth up` adds the node."""
    with ExitStack() as stack:
        stack.enter_context(patch.object(host, "SERVERS", (1,)))
        lab = stack.enter_context(start_lab())
        client = stack.enter_context(Client(lab.api.server.connection, on_warning=None))
        (lab.folder / "admin.conf").write_text(lab.api.kubeconfig)
        client.patch("deployments", "coredns", {"spec": {"replicas": 1}}, "kube-system")
        stack.enter_context(run_pods(client, lab.folder / "admin.conf", NODE))
        default = {"name": "disk", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        client.create({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": default, "provisioner": "none"})
        yield lab, client
