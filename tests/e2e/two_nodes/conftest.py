"""One cluster for all modules of this folder. Each test leaves it healthy."""

import secrets

import pytest

from tests.e2e.cluster import Bed


@pytest.fixture(scope="package")
def bed(tmp_path_factory):
    made = Bed(tmp_path_factory.mktemp("cluster"), f"t{secrets.token_hex(3)}")
    made.write(control=1, workers=1)
    try:
        made.up()
        yield made
    finally:
        made.destroy()
