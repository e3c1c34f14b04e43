"""The acceptance run on real local nodes."""

import os
import shutil
import tempfile
from pathlib import Path

import pytest
import yaml

from sloth.files.data_and_cache_directories import cache_dir
from tests.accept.reports import SITE_STEPS, STEPS, list_steps, read_cluster_name, read_report
from tests.e2e.cluster import Bed
from tests.e2e.postgres_image import write_official_archive
from tests.home.mirror import fill_mirror
from tests.mirrored import mirror
from tools.accept.checks import Checks
from tools.accept.run import main
from tools.accept.spec import get_busybox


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


@pytest.mark.e2e
@pytest.mark.timeout(3600)
def test_the_site_responds_after_reboots_and_after_the_restore(tmp_path, monkeypatch):
    def load_images(checks):
        """Stand in for Docker Hub: create the nodes first, and give them the site's two images."""
        written = checks._spec_file.read_text()
        document = yaml.safe_load(written)
        document["spec"]["addons"].pop()
        checks._spec_file.write_text(yaml.safe_dump(document))
        checks._sloth.run("up", "--yes")
        checks._sloth.run("images", "load", str(write_official_archive(tmp_path)))
        checks._spec_file.write_text(written.replace(get_busybox(), checks._find_image()))

    monkeypatch.setattr(Checks, "_load_images", load_images)
    # The image of Traefik is not upstream's, so it must not get into this machine's mirror.
    with tempfile.TemporaryDirectory(prefix="accept-", dir=cache_dir()) as folder:
        artifacts = shutil.copytree(mirror(), Path(folder) / "mirror", copy_function=os.link)
        fill_mirror(artifacts, [], ("cert-manager", "traefik"))
        monkeypatch.setenv("SLOTH_CACHE_DIR", f"{folder}/cache")
        Path("settings.yaml").write_text(f"spec: {{artifacts: {{source: mirror, mirror: {artifacts}}}}}")
        assert main(["--provider", "local", "--yes", "--settings", "settings.yaml"]) == 0, read_report()
    assert list_steps("passed") == SITE_STEPS
