"""A project with a spec for the test service, and sloth's command line in this process."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

from sloth import registry
from sloth.cli.main import app
from sloth.kube import Client
from sloth.managed import api_connection, pin_addon_images
from sloth.runtime import set_up_managed_cluster_access
from tests.kube.real import OFFLINE_FLAGS, RealKube
from tests.managed.flows.service import Cloud, Rented

WORK = {"name": "work", "role": "worker", "provider": "aws", "size": "m7i.large", "location": "eu-central-1a", "count": 2}
DIGEST = "sha256:" + "ab" * 32


@dataclass
class Project:
    folder: Path
    service: Rented
    cloud: Cloud | None = None

    def write(self, *, version="1.35", pools=(WORK,), kubernetes=None, **more) -> None:
        kubernetes = {"distribution": "rented", "version": version, **(kubernetes or {})}
        spec = {"kubernetes": kubernetes, "access": {"api": ["198.51.100.0/24"]}, "pools": [dict(x) for x in pools], **more}
        document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec}
        (self.folder / "sloth.yaml").write_text(yaml.safe_dump(document))

    def text(self, line: str, exit: int = 0) -> str:
        result = CliRunner().invoke(app, line.split(), catch_exceptions=False)
        assert result.exit_code == exit, result.output
        return result.output if exit else result.stdout

    def answer(self, line: str) -> dict:
        first, dashes, rest = line.partition(" -- ")
        return json.loads(CliRunner().invoke(app, f"{first} -o json{dashes}{rest}".split(), catch_exceptions=False).stdout)

    def data(self, line: str) -> dict:
        answer = self.answer(line)
        assert not answer.get("errors"), answer["errors"]
        return answer["data"]

    def error(self, line: str) -> dict:
        return self.answer(line)["errors"][0]


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Without a cloud: enough for all that is refused."""
    service, names, load = Rented(), registry.names, registry._load
    monkeypatch.setattr(registry, "names", lambda kind: (*names(kind), *(["rented"] if kind == "distributions" else [])))
    monkeypatch.setattr(registry, "_load", lambda kind, name: service if name == "rented" else load(kind, name))
    monkeypatch.setattr(pin_addon_images, "find_digest", lambda ref, spec: DIGEST)
    monkeypatch.setattr(api_connection, "_TRIES", 1)
    for name, value in {"SLOTH_DATA_DIR": tmp_path / "data", "KUBECONFIG": tmp_path / "config"}.items():
        monkeypatch.setenv(name, str(value))
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, f"test-{name}")
    monkeypatch.chdir(tmp_path)
    made = Project(tmp_path, service)
    made.write()
    yield made


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    real = RealKube(tmp_path_factory.mktemp("api"), flags=OFFLINE_FLAGS)
    yield real
    real.stop()


@pytest.fixture
def client(server):
    with Client(server.connection) as made:
        yield made
        for kind in ("poddisruptionbudgets", "pods"):
            for item in made.list(kind, "default"):
                made.delete(kind, item["metadata"]["name"], "default", grace=0)


@pytest.fixture
def shop(project, server, client, monkeypatch):
    """With a cloud, where nothing exists yet."""
    cloud = project.cloud = Cloud(client, server.connection)
    project.service.bearer = server.token

    def service(options, loaded, record, adapters):
        cloud.spec = loaded.spec
        return cloud

    monkeypatch.setattr(set_up_managed_cluster_access, "build_managed_service", service)
    monkeypatch.setattr("sloth.runtime.report_missing_requirements._list_clouds", lambda _: [])
    yield project
    cloud.destroy(())
