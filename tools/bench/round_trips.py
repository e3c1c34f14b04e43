"""Counts the serial round trips of a deploy, a rollback and a changed variable, for sloth and for the real Helm."""

from __future__ import annotations

import base64
import json
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from unittest.mock import patch

import yaml

from sloth.applications.application import Application
from sloth.applications.credentials import issue_token
from sloth.catalogue.render import LABEL
from sloth.kube import Client
from tests.kube.addons.helm import helm
from tests.scale import host
from tests.scale.lab import SLOTH, Lab, start_lab
from tools.bench.counting_line import CountingLine, open_line
from tools.bench.instant_pods import run_pods

_IMAGE = "registry.example.com/shop"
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
    - name: shop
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
_KINDS = ("deployments", "statefulsets", "cronjobs", "services", "secrets", "configmaps", "persistentvolumeclaims")


class _Site:
    """One cluster with the same application twice: as an entry in `shop`, and as a Helm release in `peer`."""

    def __init__(self, lab: Lab, line: CountingLine, client: Client) -> None:
        self._lab, self._line, self._client = lab, line, client
        settings = json.loads((lab.folder / "lab.json").read_text())
        (lab.folder / "lab.json").write_text(json.dumps({**settings, "port": line.relay(settings["port"])}))
        line.servers = [each.pid for each in lab.api.server.processes]
        self._api_port = line.relay(lab.api.server.port)
        self._env = lab.env | {f"HELM_{kind}_HOME": str(lab.folder / "helm") for kind in ("CACHE", "CONFIG", "DATA")}
        self._env["KUBECACHEDIR"] = str(lab.folder / "discovery")

    def write_spec(self, level: int) -> None:
        (self._lab.folder / "sloth.yaml").write_text(_SPEC.format(version=self._lab.api.version, image=_IMAGE, level=level))

    def write_kubeconfig(self, namespace: str, token: str) -> str:
        """Return the option for a kubeconfig that leads through the line."""
        connection, path = self._client.connection, self._lab.folder / f"{namespace}.kubeconfig"
        cluster = {"server": f"https://127.0.0.1:{self._api_port}", "tls-server-name": connection.tls_server_name}
        cluster["certificate-authority-data"] = base64.b64encode(connection.ca).decode()
        document = {
            "clusters": [{"name": "far", "cluster": cluster}],
            "users": [{"name": "far", "user": {"token": token}}],
            "contexts": [{"name": "far", "context": {"cluster": "far", "user": "far", "namespace": namespace}}],
            "current-context": "far",
        }
        path.touch(0o600)
        path.write_text(yaml.safe_dump(document))
        return f"--kubeconfig={path}"

    def write_chart(self) -> None:
        """Turn the objects of the entry into a chart, with the migration as a hook."""
        objects = [item for kind in _KINDS for item in self._client.list(kind, "shop", labels=f"{LABEL}=shop")]
        web = next(item for item in objects if (item["kind"], item["metadata"]["name"]) == ("Deployment", "shop"))
        container = {key: web["spec"]["template"]["spec"]["containers"][0][key] for key in ("name", "image", "env")}
        hook = {"name": "shop-migration", "annotations": {"helm.sh/hook": "pre-upgrade"}}
        pod = {"spec": {"restartPolicy": "Never", "containers": [container]}}
        manifests = [
            *map(_as_manifest, objects),
            {"apiVersion": "batch/v1", "kind": "Job", "metadata": hook, "spec": {"template": pod}},
        ]
        text = "\n---\n".join(map(json.dumps, manifests)).replace("{{", '{{"{{"}}')
        text = text.replace(f"{_IMAGE}:0", _IMAGE + ":{{ .Values.tag }}").replace("level-0", "level-{{ .Values.level }}")
        (self._lab.folder / "chart/templates").mkdir(parents=True)
        (self._lab.folder / "chart/Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
        (self._lab.folder / "chart/templates/all.yaml").write_text(text)

    def count(self, *command: str, is_exact: bool = True) -> int:
        """Run a command, and return its serial round trips."""
        before = self._line.trips
        with tempfile.TemporaryFile("w+") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            with subprocess.Popen(command, cwd=self._lab.folder, env=self._env, **streams) as process:
                self._line.client = process.pid if is_exact else 0
            self._line.client = 0
            log.seek(0)
            assert process.returncode == 0, log.read()[-3000:]
        print(f"{self._line.trips - before} round trips: {' '.join(command[1:])}", flush=True)
        return self._line.trips - before


def _as_manifest(live: dict[str, Any]) -> dict[str, Any]:
    manifest = {key: live[key] for key in ("apiVersion", "kind", "spec", "data", "type") if key in live}
    if live["kind"] == "Service":
        manifest["spec"] = {key: live["spec"][key] for key in ("ports", "selector")}
    return {**manifest, "metadata": {"name": live["metadata"]["name"]}}


def run() -> dict[str, object]:
    """Run each command once."""
    with ExitStack() as stack:
        stack.enter_context(patch.object(host, "SERVERS", (1,)))
        lab, line = stack.enter_context(start_lab()), stack.enter_context(open_line())
        client = stack.enter_context(Client(lab.api.server.connection, on_warning=None))
        (lab.folder / "admin.conf").write_text(lab.api.kubeconfig)
        client.patch("deployments", "coredns", {"spec": {"replicas": 1}}, "kube-system")
        stack.enter_context(run_pods(client, lab.folder / "admin.conf", "cp-1"))
        default = {"name": "disk", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        client.create({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": default, "provisioner": "none"})
        counts = _count_all(_Site(lab, line, client), client, lab.api.server.token)
    return {"round-trips": counts}


def _count_all(site: _Site, client: Client, admin_token: str) -> dict[str, int]:
    site.write_spec(0)
    site.count(*SLOTH, "up", "--yes", is_exact=False)
    site.write_chart()
    token, _ = issue_token(Application(name="shop", namespace="shop", image=_IMAGE), "ci", 3600, client)
    credential = site.write_kubeconfig("shop", token)
    peer = (str(Path(helm(), "helm")), site.write_kubeconfig("peer", admin_token))
    upgrade = (*peer, "upgrade", "shop", "./chart", "--wait", "--reuse-values")
    site.count(*peer, "install", "shop", "./chart", "--wait", "--create-namespace", "--set=tag=0,level=0", is_exact=False)
    site.write_spec(1)
    return {
        "variable": site.count(*SLOTH, "up", "--yes"),
        "helm variable": site.count(*upgrade, "--set=level=1"),
        "deploy": site.count(*SLOTH, "app", "deploy", f"{_IMAGE}:1"),
        "helm deploy": site.count(*upgrade, "--set=tag=1"),
        "rollback": site.count(*SLOTH, "app", "rollback", "--yes"),
        "helm rollback": site.count(*peer, "rollback", "shop", "--wait"),
        "credential": site.count(*SLOTH, "app", "deploy", credential, f"{_IMAGE}:2"),
    }
