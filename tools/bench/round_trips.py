"""Counts the serial round trips of changing an application and of reading all applications, beside Helm and kubectl."""

from __future__ import annotations

import base64
import json
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import yaml

from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.applications.application import Application
from sloth.applications.issue_and_revoke_access_tokens import issue_token
from sloth.kube import Client
from tests.kube.addons.helm import helm
from tests.mirrored import newest
from tests.scale.applications import IMAGE, NODE, start_node, write_applications
from tests.scale.lab import SLOTH, Lab
from tools.bench.counting_line import CountingLine, open_line
from tools.bench.deploy_rows import READING_SIZES
from tools.bench.instant_pods import serve_logs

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

    def write_spec(self, level: int, names: Sequence[str] = ("shop",)) -> None:
        write_applications(self._lab, names, level=level)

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
        text = text.replace(f"{IMAGE}:0", IMAGE + ":{{ .Values.tag }}").replace("level-0", "level-{{ .Values.level }}")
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
    """Count each command that changes an application once."""
    with start_node() as (lab, client), open_line() as line:
        return {"round-trips": _count_all(_Site(lab, line, client), client, lab.api.server.token)}


def run_readings() -> dict[str, object]:
    """Count `status`, `app` and one `kubectl get` for 3 and for 30 applications."""
    counts = {}
    with start_node() as (lab, client), open_line() as line, ExitStack() as stack:
        site = _Site(lab, line, client)
        peer = (str(newest("kubectl")), site.write_kubeconfig("default", lab.api.server.token))
        listing = (*peer, "get", "deployments,statefulsets,cronjobs,pods", "--all-namespaces")
        for size in READING_SIZES:
            site.write_spec(0, [f"shop{number}" for number in range(size)])
            site.count(*SLOTH, "up", "--yes", is_exact=False)
            stack.enter_context(serve_logs(client, lab.folder / "certs", NODE))
            site.count(*listing, is_exact=False)  # kubectl then knows the kinds
            counts[f"status {size}"] = site.count(*SLOTH, "status")
            counts[f"app {size}"] = site.count(*SLOTH, "app")
            counts[f"kubectl {size}"] = site.count(*listing)
    return {"reading-trips": counts}


def _count_all(site: _Site, client: Client, admin_token: str) -> dict[str, int]:
    site.write_spec(0)
    site.count(*SLOTH, "up", "--yes", is_exact=False)
    site.write_chart()
    token, _ = issue_token(Application(name="shop", namespace="shop", image=IMAGE), "ci", 3600, client)
    credential = site.write_kubeconfig("shop", token)
    peer = (str(Path(helm(), "helm")), site.write_kubeconfig("peer", admin_token))
    upgrade = (*peer, "upgrade", "shop", "./chart", "--wait", "--reuse-values")
    site.count(*peer, "install", "shop", "./chart", "--wait", "--create-namespace", "--set=tag=0,level=0", is_exact=False)
    site.write_spec(1)
    return {
        "variable": site.count(*SLOTH, "up", "--yes"),
        "helm variable": site.count(*upgrade, "--set=level=1"),
        "deploy": site.count(*SLOTH, "app", "deploy", f"{IMAGE}:1"),
        "helm deploy": site.count(*upgrade, "--set=tag=1"),
        "rollback": site.count(*SLOTH, "app", "rollback", "--yes"),
        "helm rollback": site.count(*peer, "rollback", "shop", "--wait"),
        "credential": site.count(*SLOTH, "app", "deploy", credential, f"{IMAGE}:2"),
    }
