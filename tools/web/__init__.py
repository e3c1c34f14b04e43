"""The Node.js tools for the web UI's files. Developers and tests need them; users never do."""

from __future__ import annotations

import fcntl
import shutil
import subprocess
from pathlib import Path

HERE = Path(__file__).resolve().parent
STATIC = HERE.parents[1] / "sloth/web/static"


def install_modules() -> Path:
    """Return `node_modules`, installed as the lock file says."""
    if not shutil.which("npm"):
        raise SystemExit("npm is not installed: install Node.js 20 or newer, https://nodejs.org")
    modules = HERE / "node_modules"
    installed = modules / ".installed-lock"
    with (HERE / "package-lock.json").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        pins = lock.read()
        if not installed.exists() or installed.read_text() != pins:
            subprocess.run(["npm", "ci", "--silent"], cwd=HERE, check=True)
            installed.write_text(pins)
    return modules
