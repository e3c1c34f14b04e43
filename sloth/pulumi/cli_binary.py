"""Defines the Pulumi CLI's version, location and download sources. Pulumi's own installer is never used."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from functools import cache
from pathlib import Path

from sloth.errors import MachinesError
from sloth.model.architecture import AMD64, get_local_platform
from sloth.model.node_binary_and_image_types import Need

VERSION = "v3.259.0"  # the newest whose Go module can be had; the SDK in requirements/ drives it (docs/decisions/0012)
_OLDEST = (3, 259)  # from here on what is imported can be sealed (pulumi/pulumi#23984, `inputs` in import files)
_RELEASES = "https://github.com/pulumi/pulumi/releases/download/{version}/"
SOURCE = Path(__file__).parent / "source"


def build_cli_need() -> Need:
    """Describe the pinned CLI as an artifact with all its sources. Without the linker flag, the SDK refuses the version."""
    system, arch = get_local_platform()
    return Need(
        name="pulumi",
        version=VERSION,
        kind="binary",
        url=f"{_RELEASES}pulumi-{{version}}-{system}-{'x64' if arch == AMD64 else arch}.tar.gz",
        system=system,
        checksum_url=f"{_RELEASES}pulumi-{{number}}-checksums.txt",
        member="pulumi/pulumi",
        source="pulumi",
        package="github.com/pulumi/pulumi/pkg/v3/cmd/pulumi",
        tags="osusergo",
        ldflags=f"-s -w -X github.com/pulumi/pulumi/sdk/v3/go/common/version.Version={VERSION}",
    )


def get_pinned_cli_path(cache_dir: Path) -> Path:
    """Return the path at which the pinned CLI is installed."""
    return cache_dir / "engine" / f"pulumi-{VERSION}"


def find_cli(cache_dir: Path) -> tuple[str, str]:
    """Return the path and version of the pinned CLI, or else of a recent CLI in PATH. Raises MachinesError."""
    if (path := get_pinned_cli_path(cache_dir)).is_file():
        return str(path), VERSION
    if path_of := shutil.which("pulumi"):
        version = read_cli_version(path_of)
        if _is_supported_version(version):
            return path_of, version
    raise MachinesError(
        "engine/no-cli",
        f"the Pulumi engine ({VERSION}) is not installed",
        hint="sloth doctor --fix",
    )


@cache
def read_cli_version(path: str) -> str:
    """Return the version that the program at `path` reports (`v3.259.0`), or "" if it reports none."""
    environment = {**os.environ, "PULUMI_SKIP_UPDATE_CHECK": "true"}  # else it calls api.pulumi.com
    try:
        done = subprocess.run([path, "version"], env=environment, capture_output=True, text=True, check=False, timeout=30)
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout.strip()


def _is_supported_version(version: str) -> bool:
    match = re.fullmatch(r"v?(\d+)\.(\d+)\.\d+\S*", version)
    return match is not None and (int(match[1]), int(match[2])) >= _OLDEST and match[1] == "3"
