"""The real API server of a simulated cluster, and a shell in which the real kubectl and curl reach it."""

from __future__ import annotations

import base64
import http.client
import json
import re
import shutil
import subprocess
import uuid
from contextlib import closing
from pathlib import Path

import yaml

from sloth.kube import Client
from sloth.kube.wire import Request
from sloth.model.node_step_types import Result
from tests.kube.real import OFFLINE_FLAGS, RealKube
from tests.mirrored import newest
from tests.scale.objects import SYSTEM, Object, list_objects_of, make_pod, make_workload
from tests.tools import require

COMPONENTS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
_PATTERN = "pattern-node"
_FOLDERS = {"Node": "minions", "Pod": "pods", "Deployment": "deployments"}  # below /registry in etcd
_AUDIT = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["ResponseStarted", "ResponseComplete"],
    "rules": [{"level": "Metadata", "users": ["cert-user"]}],  # nodes and sloth; the lab itself has a token
}
# Steps get no other program, and no system folder of this machine.
_PROGRAMS = (
    "awk",
    "base64",
    "cat",
    "cut",
    "env",
    "grep",
    "head",
    "sed",
    "sh",
    "sleep",
    "sort",
    "tail",
    "timeout",
    "tr",
    "wc",
    "xargs",
)
# Every URL leads to the one server, except that of etcd's health.
_CURL = """#!/bin/sh
case $* in *:2381/*) exit ;; esac
exec {curl} --connect-to ::127.0.0.1:{port} "$@"
"""
_SYSTEM_PATH = re.compile(r"(?<![\w/.])(?=/(?:etc|opt|run|usr|var)/)")


def _encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


class Api:
    """One server, which all control-plane nodes share."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.version = newest("kube-apiserver").parts[-3]
        (folder / "policy.json").write_text(json.dumps(_AUDIT))
        audit = (f"--audit-policy-file={folder}/policy.json", f"--audit-log-path={folder}/audit.log")
        # No controller would take the taint off a new node.
        self.server = RealKube(folder, flags=(*OFFLINE_FLAGS, *audit, "--disable-admission-plugins=TaintNodesByCondition"))
        self._patterns: list[str] = []
        self.flags = ""  # of the control plane, as the first node was given them

    def prepare(self) -> None:
        """Set up the shell, and create what every cluster has."""
        self._install_programs()
        self._create(make_workload("DaemonSet", "kube-proxy", SYSTEM, 1, self.version))
        self._create(make_workload("Deployment", "coredns", SYSTEM, 12))
        service = {"metadata": {"name": "kube-dns", "namespace": SYSTEM}, "spec": {"ports": [{"port": 53}]}, "status": {}}
        self._create({"apiVersion": "v1", "kind": "Service", **service})
        patterns = [self._create(each) for each in list_objects_of(_PATTERN, self.version)]
        self._patterns = [json.dumps(each) for each in patterns]
        self._write([{"request_delete_range": {"key": _key(each)}} for each in patterns])

    def register(self, node: str, *, control_plane: bool) -> None:
        """Add a node with its pods. They are copied into etcd: through the API, a thousand nodes would take minutes."""
        puts = []
        for pattern in self._patterns:
            copy = json.loads(pattern.replace(_PATTERN, node))
            copy["metadata"].update(uid=str(uuid.uuid4()), resourceVersion="")
            puts.append({"request_put": {"key": _key(copy), "value": _encode(json.dumps(copy).encode())}})
        self._write(puts)
        for component in COMPONENTS if control_plane else ():
            self._create(make_pod(f"{component}-{node}", SYSTEM, node, ("Node", node)))

    def list_requests(self) -> list[str]:
        """Return all requests of nodes and of sloth so far, from the server's audit log."""
        events = map(json.loads, (self._folder / "audit.log").read_text().splitlines())
        return [f"{event['verb']} {event['requestURI']}" for event in events]

    def run_shell(self, text: str, seconds: float) -> Result:
        """Run the text of a step, as on a control-plane node."""
        root = self._folder / "root"
        done = subprocess.run(
            ["timeout", f"{seconds:g}", "/bin/sh", "-c", 'eval "$(cat)"'],
            input=_SYSTEM_PATH.sub(str(root), text),
            env={"PATH": f"{root}/usr/local/bin", "HOME": str(root)},
            cwd=root,
            capture_output=True,
            text=True,
            check=False,
        )
        return Result(exit=done.returncode, out=done.stdout, err=done.stderr)

    @property
    def kubeconfig(self) -> str:
        connection = self.server.connection
        certificate, key = self.server.client_pair
        cluster = {"server": connection.server, "certificate-authority-data": _encode(connection.ca)}
        user = {"client-certificate-data": _encode(certificate), "client-key-data": _encode(key.encode())}
        document = {
            "clusters": [{"name": "lab", "cluster": cluster}],
            "users": [{"name": "admin", "user": user}],
            "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "admin"}}],
            "current-context": "lab",
        }
        return yaml.safe_dump(document)

    def _install_programs(self) -> None:
        root = self._folder / "root"
        files = {
            # The last --server counts, so no mesh address is ever contacted.
            "usr/local/bin/kubectl": f'#!/bin/sh\nexec {newest("kubectl")} "$@" --server={self.server.connection.server}\n',
            "usr/local/bin/curl": _CURL.format(curl=require("curl"), port=self.server.port),
            "etc/kubernetes/pki/ca.crt": self.server.connection.ca.decode(),
            "etc/kubernetes/admin.conf": self.kubeconfig,
            "etc/kubernetes/manifests/kube-apiserver.yaml": "kind: Pod\n",
        }
        for name, content in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(content)
            (root / name).chmod(0o700)
        optional = ["mawk"] if shutil.which("mawk") else []  # a watch must know whether `awk` is that one
        for program in (*_PROGRAMS, *optional):
            (root / "usr/local/bin" / program).symlink_to(require(program))

    def _create(self, wanted: Object) -> Object:
        """Return the object as the server keeps it, with defaults and managed fields."""
        metadata = wanted["metadata"]
        group = "/api/v1" if wanted["apiVersion"] == "v1" else "/apis/apps/v1"
        scope = f"/namespaces/{metadata['namespace']}" if "namespace" in metadata else ""
        path = f"{group}{scope}/{wanted['kind'].lower()}s/{metadata['name']}/status"
        status = json.dumps({"status": wanted["status"]}).encode()
        with Client(self.server.connection) as client:
            client.create(wanted)
            answer = client.send(Request("PATCH", path, headers={"Content-Type": "application/merge-patch+json"}, body=status))
        assert answer.status == 200, answer.body
        return json.loads(answer.body)

    def _write(self, operations: list[Object]) -> None:
        with closing(http.client.HTTPConnection("127.0.0.1", self.server.etcd_port)) as etcd:
            etcd.request("POST", "/v3/kv/txn", json.dumps({"success": operations}))
            answer = etcd.getresponse()
            assert answer.status == 200, answer.read()


def _key(item: Object) -> str:
    parts = ("/registry", _FOLDERS[item["kind"]], item["metadata"].get("namespace"), item["metadata"]["name"])
    return _encode("/".join(filter(None, parts)).encode())
