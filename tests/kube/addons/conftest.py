"""Fixtures: a toy cluster, and a catalogue with one addon."""

import base64
import json
import os
import subprocess

import pytest

from sloth.addon_manager import definition
from sloth.kube import Client, threads
from tests.applications.kube.application import App
from tests.kube.addons.jobs import JobRunner
from tests.kube.addons.shop import Shop
from tests.kube.addons.toy import AddonWorld, only_hello


@pytest.fixture
def hello(tmp_path, monkeypatch):
    """The folder of the only addon."""
    definition.load_addon.cache_clear()
    yield only_hello(tmp_path, monkeypatch)
    definition.load_addon.cache_clear()


@pytest.fixture
def world(tmp_path, monkeypatch, fake, hello):
    return AddonWorld(tmp_path).install(monkeypatch).served(fake, monkeypatch)


@pytest.fixture
def real_world(tmp_path, monkeypatch, real_server, real_helm, hello):
    """A toy cluster with the real API server and the real Helm."""
    clock = threads.time
    made = AddonWorld(tmp_path).install(monkeypatch).served(real_server, monkeypatch)
    monkeypatch.setattr(threads, "time", clock)  # hooks wait for something real
    return made


@pytest.fixture
def admin(real_server):
    """A client of the real API server."""
    with Client(real_server.connection) as made:
        yield made


@pytest.fixture
def admin_kubeconfig(real_server, tmp_path):
    """The path of a kubeconfig for the administrator of the real API server."""
    connection = real_server.connection
    cluster = {
        "server": connection.server,
        "certificate-authority-data": base64.b64encode(connection.ca).decode(),
        "tls-server-name": connection.tls_server_name,
    }
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "real",
        "clusters": [{"name": "real", "cluster": cluster}],
        "users": [{"name": "real", "user": {"token": connection.token.reveal()}}],
        "contexts": [{"name": "real", "context": {"cluster": "real", "user": "real"}}],
    }
    path = tmp_path / "helm.kubeconfig"
    path.touch(mode=0o600)
    path.write_text(json.dumps(config))
    return path


@pytest.fixture
def run_helm(admin_kubeconfig, real_helm, tmp_path):
    """`run_helm(WORD, …)`: the output of the real Helm, as the administrator of the real API server."""

    def run(*words):
        env = {**os.environ, "KUBECONFIG": str(admin_kubeconfig), "KUBECACHEDIR": str(tmp_path / "helm-cache")}
        done = subprocess.run(["helm", *map(str, words)], env=env, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    return run


@pytest.fixture
def shop(real_world, admin, monkeypatch):
    monkeypatch.setattr("sloth.addon_manager.installer.WARN_TIMEOUT", 0.0)  # no controller runs here
    monkeypatch.setattr("sloth.addon_manager.installer.await_object", lambda *_, **__: None)
    return Shop(real_world, admin)


@pytest.fixture
def jobs(shop):
    with JobRunner(shop.client, shop.name) as runner:
        yield lambda: [name for name, _ in runner.ran[shop.name]]


@pytest.fixture
def app(real_world, admin, monkeypatch):
    monkeypatch.setattr("sloth.applications.await_and_diagnose_rollout.STUCK_SECONDS", 0)
    monkeypatch.setattr("sloth.applications.run_migration_job.STUCK_SECONDS", 0)
    made = App(real_world, admin)
    with made.runner:
        made.deploy()
        yield made
