"""A machine that knows no cluster."""

import pytest

from sloth.model.common_command_options import Options
from sloth.testing.kube import FakeKube


@pytest.fixture(autouse=True)
def config(tmp_path, monkeypatch):
    """The path of the kubeconfig, which does not exist yet."""
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    return tmp_path / "kubeconfig"


@pytest.fixture
def options(tmp_path):
    return Options(state_dir=tmp_path / "data")


@pytest.fixture
def kube():
    with FakeKube() as server:
        yield server
