"""A server with one cluster, `test`. In tests/web/real that is a real API server, elsewhere the fake one."""

from pathlib import Path

import pytest

from sloth.demo.fake_api_server import DemoKube
from sloth.kube import Client
from sloth.testing.kube import FakeKube
from tests.web.overview import hurry, record_site, toy_cluster  # noqa: F401
from tests.web.site import manage, serve


def pytest_collection_modifyitems(items):
    """httpcore2 leaves a socket to the garbage collector if a request is cancelled in its TLS handshake (`start_tls`)."""
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent):
            item.add_marker(pytest.mark.filterwarnings("ignore:unclosed (transport|<socket.socket .*raddr):ResourceWarning"))


@pytest.fixture
def kube():
    with FakeKube() as server:
        yield server


@pytest.fixture
def client(kube):
    """Reaches the cluster past the server."""
    with Client(kube.connection) as made:
        yield made


@pytest.fixture
def site(kube, tmp_path):
    with serve(manage(tmp_path / "data", test=kube.connection)) as running:
        yield running


@pytest.fixture
def demo_kube():
    with DemoKube() as server:
        yield server


@pytest.fixture
def demo(demo_kube, tmp_path):
    """A site whose only cluster, `demo`, is the living one of `sloth ui --demo`."""
    with serve(manage(tmp_path / "data", demo=demo_kube.connection), demo=True) as running:
        yield running
