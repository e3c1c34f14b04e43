"""One real kube-apiserver for all tests of a worker."""

import secrets

import pytest

from tests.kube.real import RealKube
from tests.mirrored import find_newest
from tests.tools import missing


@pytest.fixture(scope="session")
def kube(tmp_path_factory):
    if not (find_newest("kube-apiserver") and find_newest("etcd")):
        missing("the mirror has no kube-apiserver and etcd: sloth mirror create")
    server = RealKube(tmp_path_factory.mktemp("kube"))
    yield server
    server.stop()


@pytest.fixture
def namespace(client):
    name = f"t-{secrets.token_hex(4)}"
    client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    return name
