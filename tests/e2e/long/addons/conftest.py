"""One cluster for all addons. The tests of each file build on each other, in order."""

import os
import secrets
from pathlib import Path

import pytest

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
