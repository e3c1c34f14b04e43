"""The rows of `sloth app`."""

import pytest

from sloth.applications.application import Application
from sloth.cli.app.listing import _build_app_row
from sloth.model.saved_cluster_state import Record

COVERS = ("sloth/cli/app/listing.py",)


@pytest.mark.parametrize(("verdict", "version"), [({}, "v2"), ({"version": "v1"}, "v1")])
def test_version_is_that_of_the_cluster_if_it_was_read(verdict, version):
    row = _build_app_row(Application(name="shop", namespace="shop"), Record(cluster="demo", addons={"shop": "v2"}), verdict)
    assert (row["version"], row["state"]) == (version, "unknown")
