"""Every addon with all its custom kinds, on the API server of each minor that sloth creates, built from source."""

import os

import pytest

from sloth import registry
from sloth.kube import Client
from sloth.manifests.render_kustomize_and_helm import read_capabilities
from tests.kube.addons.contract import holds
from tests.kube.addons.helm import helm
from tests.kube.addons.test_upstream import VALUES
from tests.kube.real import MINORS, RealKube, built_server


@pytest.fixture(scope="module", params=MINORS)
def served(request, tmp_path_factory):
    server = RealKube(tmp_path_factory.mktemp("kube"), image=built_server(request.param))
    yield request.param, server
    server.stop()


@pytest.mark.parametrize("name", registry.names("addons"))
def test_the_api_server_accepts_it(name, served, tmp_path, monkeypatch):
    minor, server = served
    monkeypatch.setenv("PATH", f"{helm()}:{os.environ['PATH']}")
    with Client(server.connection) as client:
        assert read_capabilities(client).version.removeprefix("v").startswith(f"{minor}.")
        holds(name, minor, client, tmp_path, VALUES.get(name, {}), all_kinds=True)
