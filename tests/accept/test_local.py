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
    assert main(["--provider", "local", "--yes", "--settings", "settings.yaml"]) == 0
    assert list_steps("passed") == STEPS
    assert "Nothing is left." in read_report()
    bed = Bed(tmp_path, read_cluster_name())
    assert bed.leftovers() == []
    assert bed.name not in bed.sloth("state", "list").stdout
