"""A real API server with an audit log and the controller manager's signer, as the API of a cluster of toy machines."""

import base64
import json
import subprocess
import time
from dataclasses import replace

import pytest
import yaml

from sloth.kube import Client, threads
from sloth.model.secret import Secret
from tests.cli.conftest import envelope, sloth, world  # noqa: F401
from tests.kube.real import RealKube, binary
from tests.mirrored import find_newest
from tests.tools import missing

# More than sloth's own policy logs, as a user's may: the objects of ConfigMaps.
POLICY = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived"],
    "rules": [{"level": "RequestResponse", "resources": [{"group": "", "resources": ["configmaps"]}]}, {"level": "Metadata"}],
}


class SigningKube(RealKube):
    def __init__(self, folder):
        self.log, self.tool = folder / "audit" / "audit.log", find_newest("kubectl")
        self.log.parent.mkdir()
        (folder / "policy.json").write_text(json.dumps(POLICY))
        authority = ["-subj", "/CN=clients", "-days", "60", "-keyout", folder / "ca.key", "-out", folder / "ca.crt"]
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *authority], check=True, capture_output=True)
        flags = (
            f"--client-ca-file={folder / 'ca.crt'}",
            f"--audit-policy-file={folder / 'policy.json'}",
            f"--audit-log-path={self.log}",
            "--audit-log-maxsize=1",
            "--audit-log-compress",
        )
        super().__init__(folder, flags=flags)

    def start(self):
        super().start()
        (self.folder / "admin.conf").write_text(self.kubeconfig())
        self._spawn(
            binary("kube-controller-manager", self.folder),
            f"--kubeconfig={self.folder / 'admin.conf'}",
            "--leader-elect=false",
            "--secure-port=0",
            "--controllers=certificatesigningrequest-signing-controller",
            f"--cluster-signing-cert-file={self.folder / 'ca.crt'}",
            f"--cluster-signing-key-file={self.folder / 'ca.key'}",
        )

    def kubeconfig(self):
        at = self.connection
        cluster = {"server": at.server, "certificate-authority-data": base64.b64encode(at.ca).decode()}
        document = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "demo",
            "clusters": [{"name": "demo", "cluster": {**cluster, "tls-server-name": at.tls_server_name}}],
            "users": [{"name": "demo-admin", "user": {"token": self.token}}],
            "contexts": [{"name": "demo", "context": {"cluster": "demo", "user": "demo-admin"}}],
        }
        return yaml.safe_dump(document)

    def kubectl(self, kubeconfig, *words, path="/usr/bin:/bin"):
        command = [self.tool, "--kubeconfig", kubeconfig, *words]
        return subprocess.run(command, capture_output=True, text=True, check=False, env={"HOME": str(self.folder), "PATH": path})


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    if not all(map(find_newest, ("kube-apiserver", "etcd", "kube-controller-manager", "kubectl"))):
        missing("the mirror has no kube-apiserver, etcd, kube-controller-manager and kubectl: sloth mirror create")
    made = SigningKube(tmp_path_factory.mktemp("kube"))
    yield made
    made.stop()


@pytest.fixture
def admin(server):
    with Client(server.connection) as client:
        yield client


@pytest.fixture
def cluster(server, world, sloth, monkeypatch):  # noqa: F811
    """The cluster `demo` exists, and its kubeconfig leads to the real server."""
    assert sloth("up", "--yes").exit_code == 0
    world.state.save(replace(world.state.load(), kubeconfig=Secret(server.kubeconfig())))
    monkeypatch.setattr(threads, "time", time)
    monkeypatch.setattr(
        "sloth.operations.logins.request_client_certificate.SIGNER_TIMEOUT", 240.0
    )  # the signer starts slowly on a busy machine
    return world
