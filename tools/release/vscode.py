"""The VS Code extension, with the version of the release."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

from tools.release.facts import Facts

_NODE = 22  # what vsce needs


def why_not() -> str:
    major = subprocess.getoutput("node --version").removeprefix("v").partition(".")[0]
    return "" if major.isdigit() and int(major) >= _NODE else f"Node.js {_NODE} or newer is not installed"


def build(source: Path, out: Path, facts: Facts) -> None:
    folder = source / "integrations/vscode"
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    env = {**os.environ, "PATH": path, "PYTHONPATH": str(source), "SOURCE_DATE_EPOCH": str(facts.time)}
    for words in (["ci"], ["run", "package", "--", facts.version, "--no-update-package-json", "--no-git-tag-version"]):
        subprocess.run(["npm", *words], cwd=folder, env=env, check=True, stdout=subprocess.DEVNULL)
    shutil.copyfile(folder / "build/sloth.vsix", out / f"sloth-{facts.version}.vsix")
