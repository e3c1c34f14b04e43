"""One cluster for all addons. The tests of each file build on each other, in order."""

import os
import secrets
from pathlib import Path

import pytest

from tests.e2e.long.addons import servers
from tests.e2e.long.addons.lab import Lab
from tests.kube.addons.helm import helm


def pytest_collection_modifyitems(items):
    for item in items:
        if item.path.parent == Path(__file__).parent:
            item.add_marker(pytest.mark.timeout(3600))  # the first run builds the programs


@pytest.fixture(scope="package")
def lab(tmp_path_factory):
    made = Lab(tmp_path_factory.mktemp("addons"), f"t{secrets.token_hex(3)}")
    made.env["PATH"] = f"{os.environ['PATH']}{os.pathsep}{helm()}"
    try:
        made.start()
        yield made
    finally:
        made.stop()


@pytest.fixture(scope="module")
def git(lab, tmp_path_factory):
    made = servers.Git(tmp_path_factory.mktemp("git"), lab.address(servers.NODE))
    lab.env["GIT_TOKEN"] = made.token
    with servers.serving(lab, made.answer, (made.certificate, made.key)) as url:
        made.url = f"{url}/cluster.git"
        yield made


@pytest.fixture(scope="module")
def aws(lab):
    from moto.server import DomainDispatcherApplication, create_backend_app

    lab.env |= {"ACCESS_KEY": servers.Aws.access_key, "SECRET_KEY": servers.Aws.secret_key}
    with servers.serving(lab, DomainDispatcherApplication(create_backend_app)) as url:
        yield servers.Aws(url)
