"""Write what a release keeps for an application, a chart, a managed cluster and a service project.

Like make.py, this runs in the release's checkout.
"""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from pathlib import Path

import msgspec
import pytest
from workloads import DEPLOY, enter_project, open_cloud, open_toy_cluster, run, save_objects, serve_objects

from sloth.kube import Client
from sloth.testing.kube import FakeKube
from tests.applications.kube.application import VALUES
from tests.kube.addons.helm import helm
from tests.kube.addons.shop import CLAIM, CONFIG, LOOKUP, RANDOM
from tests.managed.flows.conftest import WORK, Project
from tests.micro.real.test_deploy import CODE, STORAGE

_UNKEPT = ("cache", "home", "logs", "guard", "*.guard", "spec-places", "store", "kubeconfig", "audit", "__pycache__")


def application(folder: Path, server: FakeKube, patch: pytest.MonkeyPatch) -> None:
    """Install an application with a database and a secret, replace the secret, and deploy a second image."""
    values = VALUES | {"domain": "shop.example.com"}
    with open_toy_cluster(folder, server, patch) as world:
        world.addons(json.dumps([{"name": "shop", "use": "app", "values": values}]))
        for token in ("sample-first", "sample-second"):
            Path("production.env").write_text(f"TOKEN={token}\n")
            run("up --yes")
        run("app deploy shop shop:2")


def chart(folder: Path, server: FakeKube, patch: pytest.MonkeyPatch) -> None:
    """Install and upgrade a chart with a volume, a random value, and a password that the chart looks up."""
    patch.setenv("PATH", f"{helm()}{os.pathsep}{os.environ['PATH']}")
    Path("chart/templates").mkdir(parents=True)
    Path("chart/Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
    session = RANDOM.replace("Secret", "ConfigMap").replace("stringData", "data").replace("password", "session")
    Path("chart/templates/all.yaml").write_text("\n---\n".join([LOOKUP, session, CONFIG % "{{ .Values.text }}", CLAIM]))
    with open_toy_cluster(folder, server, patch) as world:
        for text in ("one", "two"):
            world.addons(json.dumps([{"name": "shop", "chart": "chart", "namespace": "shop", "values": {"text": text}}]))
            run("up --yes")


def managed(folder: Path, server: FakeKube, patch: pytest.MonkeyPatch) -> None:
    """Create a managed cluster, and enlarge its pool. `cloud.json` is what the cloud has afterwards."""
    with open_cloud(server, patch) as cloud:
        for count in (2, 3):
            Project(folder, None).write(pools=[WORK | {"count": count}])
            run("up --yes")
        Path("cloud.json").write_bytes(msgspec.json.format(msgspec.json.encode(cloud.plan, enc_hook=dict)) + b"\n")


def services(folder: Path, server: FakeKube, patch: pytest.MonkeyPatch) -> None:
    """Deploy two versions of a project with a gateway, a token key and a broker."""
    (folder / "shop").mkdir()
    enter_project(folder, server, patch)
    Path("pyproject.toml").write_text('[tool.sloth.micro]\nservices = ["shop:Users", "shop:Orders"]\n')
    with Client(server.connection) as client:
        client.apply(STORAGE)
    for code in (CODE, CODE.replace('"/orders"', '"/purchases"')):
        Path("shop.py").write_text(code)
        run(DEPLOY)
    Path("shop.py").rename("shop.py.txt")  # so that no formatter changes the sample


def write_workloads(out: Path) -> None:
    """Write one directory for each sample."""
    shutil.rmtree(out, ignore_errors=True)
    for create in (application, chart, managed, services):
        with tempfile.TemporaryDirectory() as name, pytest.MonkeyPatch.context() as patch:
            folder = Path(name)
            with serve_objects(folder, patch) as server:
                create(folder, server, patch)
                save_objects(server, folder / "objects.json")
            shutil.copytree(folder, out / create.__name__, ignore=shutil.ignore_patterns(*_UNKEPT))
