"""Builds the image of the probe workload."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from sloth.artifacts.write_oci_archive import write_image
from tests.tools import require


def build_probe_image(folder: Path) -> Path:
    """Write an archive with the image `sloth.test/probe:1` into the folder."""
    subprocess.run(
        [require("go"), "build", "-trimpath", "-ldflags", "-s -w", "-o", str(folder / "probe"), "."],
        cwd=Path(__file__).parent / "probe",
        check=True,
        env={**os.environ, "CGO_ENABLED": "0"},
    )
    target = folder / "probe.tar"
    write_image(target, "sloth.test/probe:1", {"probe": folder / "probe"}, entrypoint=["/probe", "serve"])
    return target
