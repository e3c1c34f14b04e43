"""Fixtures: one contract suite, once on the fake and once on the real API server."""

import os
import re
import secrets
import shutil
import subprocess

import pytest

from sloth.kube import Client
from sloth.kube.retry import Policy
from sloth.testing.kube import FakeKube
from tests.kube.addons.helm import helm
from tests.kube.real import RealKube
from tests.mirrored import find_newest
from tests.tools import missing

OLDEST_KUBECTL = 36  # minor version with the words that are compared
QUICK = Policy(first=0.001, longest=0.002)


@pytest.fixture
def fake():
    """A fake API server of this test's own."""
    with FakeKube() as server:
        yield server


_running = []


@pytest.fixture(scope="session")
def real_server(tmp_path_factory):
    """The real one, started for the first test that wants it."""
    if not (find_newest("kube-apiserver") and find_newest("etcd")):
        missing("the mirror has no kube-apiserver and etcd: sloth mirror create")
    if _running:  # pytest sets the fixture up again for each conftest.py that imports it
        yield _running[0]
        return
    _running.append(RealKube(tmp_path_factory.mktemp("kube")))
    yield _running[0]
    _running.pop().stop()


@pytest.fixture(scope="session")
def fake_server():
    """The fake one for the contract suite, which lives as long as the real one."""
    with FakeKube() as server:
        yield server


@pytest.fixture(params=["fake", pytest.param("real", marks=pytest.mark.kube)])
def server(request):
    """Either of them."""
    return request.getfixturevalue(f"{request.param}_server")


@pytest.fixture
def client(server):
    """A client of either server."""
    with Client(server.connection, policy=QUICK) as made:
        yield made


@pytest.fixture
def space(client):
    """A namespace of this test's own."""
    name = f"t-{secrets.token_hex(4)}"
    client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    return name


@pytest.fixture
def fake_client(fake):
    """A client of this test's own fake server."""
    with Client(fake.connection, policy=QUICK) as made:
        yield made


@pytest.fixture
def real_helm(monkeypatch):
    """Puts it first in PATH."""
    monkeypatch.setenv("PATH", f"{helm()}{os.pathsep}{os.environ['PATH']}")


@pytest.fixture(scope="session")
def kubectl_path():
    """The newest kubectl of the mirror, as in CI, else this machine's own: an older one has other words."""
    if found := find_newest("kubectl"):
        return found
    path = shutil.which("kubectl")
    asked = [path, "version", "--client", "--output=json"]
    told = subprocess.run(asked, capture_output=True, text=True, check=False) if path else None
    minor = re.search(r'"gitVersion": "v1\.(\d+)', told.stdout) if told else None
    if not minor or int(minor[1]) < OLDEST_KUBECTL:
        missing(f"there is no kubectl 1.{OLDEST_KUBECTL} or newer to compare with: sloth mirror create, or install one")
    return path
