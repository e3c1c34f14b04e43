"""Fixtures of the tests in virtual machines."""

import secrets

import pytest

from tests.e2e.cluster import Bed
from tests.vm import debian
from tests.vm.machine import TIMEOUT_FACTOR


@pytest.fixture(scope="session", autouse=True)
def tools():
    debian.install_tools()


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    """A folder for a spec and its state."""
    made = Bed(tmp_path_factory.mktemp("cluster"), f"vm{secrets.token_hex(3)}")
    made.env["SLOTH_TIMEOUT_FACTOR"] = str(TIMEOUT_FACTOR)
    return made
