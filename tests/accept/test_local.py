"""The acceptance run on real local nodes."""

from pathlib import Path

import pytest

from tests.accept.reports import STEPS, list_steps, read_cluster_name, read_report
from tests.e2e.cluster import Bed
from tools.accept.run import main


@pytest.mark.e2e
@pytest.mark.timeout(3600)
def test_every_step_passes_and_docker_has_nothing_left(tmp_path):
    Path("settings.yaml").write_text("spec: {artifacts: {source: build}}")
    addons = ["local-path", "metrics-server", "network-policy"]
    words = ["--addons", ",".join(addons), "--no-upgrade"]  # an upgrade would build a second Kubernetes
    assert main(["--provider", "local", "--yes", "--settings", "settings.yaml", *words]) == 0
    assert list_steps("passed") == [
        *STEPS[:4],
        *addons,
        *STEPS[4:6],
        *(f"{name} after the restore" for name in addons),
        *STEPS[6:],
    ]
    assert "Nothing is left." in read_report()
    bed = Bed(tmp_path, read_cluster_name())
    assert bed.leftovers() == []
    assert bed.name not in bed.sloth("state", "list").stdout
