"""The watches with which nodes wait, with the real kubectl and API server."""

import os
import subprocess
from contextlib import contextmanager

import pytest

from sloth.kube import Client
from sloth.node_setup.kubectl.api_and_node_readiness import wait_for_node_ready
from tests.kube.real import RealKube

pytestmark = pytest.mark.kube


@pytest.fixture
def own_server(real_server, tmp_path):
    """One that may be restarted. `real_server` reports missing programs."""
    server = RealKube(tmp_path)
    yield server
    server.stop()


@contextmanager
def watching(condition):
    """Start the condition, and return once kubectl has logged the answer to its watch request."""
    with subprocess.Popen(["sh", "-c", condition], stderr=subprocess.PIPE, text=True) as shell:
        assert any("watch=true" in line for line in shell.stderr)
        yield shell


def test_a_wait_ends_with_its_event_and_the_next_try_follows_a_restarted_server(own_server, kubectl_path, tmp_path):
    server = own_server
    kubectl = (
        f"{kubectl_path} --kubeconfig {os.devnull} --cache-dir {tmp_path}/cache --server {server.connection.server} "
        f"--certificate-authority {tmp_path}/certs/apiserver.crt --tls-server-name kubernetes.default.svc "
        f"--token {server.token} --request-timeout=10s -v=6"
    )
    condition = wait_for_node_ready("work-1", kubectl, unit="kubelet", boot="new").until

    def register(boot):
        status = {"conditions": [{"type": "Ready", "status": "True"}], "nodeInfo": {"bootID": boot}}
        with Client(server.connection) as client:
            client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "work-1"}, "status": status})

    with watching(condition) as shell:
        register("old")
        server.restart_server()
        assert "waiting for work-1" in shell.stderr.read()
        assert shell.wait() == 1
    with watching(condition) as shell:
        with Client(server.connection) as client:
            client.delete("nodes", "work-1")
        register("new")
        assert shell.wait() == 0
    assert subprocess.run(["sh", "-c", condition], check=False).returncode == 0
