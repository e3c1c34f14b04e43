"""The Terraform provider, one archive for each platform, named as a file system mirror wants it ("packed layout")."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import time
import zipfile
from pathlib import Path

from tools.release.facts import Facts

PLATFORMS = [(system, arch) for system in ("linux", "darwin") for arch in ("amd64", "arm64")]


def why_not() -> str:
    return "" if shutil.which("go") else "Go is not installed"


def build(source: Path, out: Path, facts: Facts) -> None:
    for system, arch in PLATFORMS:
        with tempfile.TemporaryDirectory() as folder:
            command = [str(source / "integrations/terraform/install.sh"), folder]
            subprocess.run(command, env={**os.environ, "GOOS": system, "GOARCH": arch}, check=True, stdout=subprocess.DEVNULL)
            [program] = Path(folder).rglob("terraform-provider-*")
            entry = zipfile.ZipInfo.from_file(program, program.name)
            entry.date_time = time.gmtime(facts.time)[:6]
            with zipfile.ZipFile(out / f"terraform-provider-sloth_{facts.version}_{system}_{arch}.zip", "w") as archive:
                archive.writestr(entry, program.read_bytes(), zipfile.ZIP_DEFLATED)
