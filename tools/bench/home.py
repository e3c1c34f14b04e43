"""How long an application of the template `home` goes unserved when the node that announces its address is cut off."""

from __future__ import annotations

import os
import secrets
import tempfile
from pathlib import Path

from sloth.versions.load_release_data import version_data
from tests.e2e.cluster import Bed
from tests.home.lab import Home, home_network

RUNS = 3


def run() -> dict[str, object]:
    """Create the cluster, measure, and delete it."""
    version = version_data().find_newest_buildable("kubernetes")
    with tempfile.TemporaryDirectory() as folder, home_network(Bed(Path(folder), f"b{secrets.token_hex(3)}"), [version]) as home:
        home.create_cluster(version)
        home.deploy()
        return measure(home)


def measure(home: Home) -> dict[str, object]:
    """Return the seconds of each run, and the machine's load average over five minutes."""
    return {"home": {"link-cut": [home.cut_announcer() for _ in range(RUNS)], "load": os.getloadavg()[1]}}
