"""The Debian package: sloth and its pinned libraries below /usr/lib/sloth-kubernetes, for Debian's own Python."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from tools.release.facts import Facts, fill

PYTHON = "/usr/bin/python3"
_HOME = "/usr/lib/sloth-kubernetes"


def why_not() -> str:
    """What this machine lacks to build it; empty if nothing."""
    missing = [program for program in ("dpkg-deb", PYTHON) if not shutil.which(program)]
    return f"needs {', '.join(missing)}" if missing else ""


def build(tree: Path, out: Path, facts: Facts) -> Path:
    """Build the package from an unpacked sdist."""
    with tempfile.TemporaryDirectory() as name:
        root = Path(name) / "root"
        subprocess.run(["sh", str(tree / "templates/release/install.sh"), PYTHON, _HOME, str(root)], check=True, umask=0o022)
        shutil.move(root / _HOME[1:] / "share", root / "usr/share")
        (root / "usr/share/zsh/site-functions").rename(root / "usr/share/zsh/vendor-completions")  # where Debian's zsh looks
        (root / "usr/bin").mkdir()
        for word in ("sloth", "kubectl-sloth"):
            (root / "usr/bin" / word).symlink_to(f"..{_HOME[4:]}/bin/{word}")
        (root / "DEBIAN").mkdir()
        (root / "DEBIAN/control").write_text(_control(tree, root, facts), "utf-8")
        root.chmod(0o755)
        env = {**os.environ, "SOURCE_DATE_EPOCH": str(facts.time)}
        package = out / f"{facts.name}_{facts.version}_{_said('dpkg', '--print-architecture')}.deb"
        command = ["dpkg-deb", "-Zgzip", "--root-owner-group", "--build", str(root), str(package)]
        subprocess.run(command, env=env, check=True, stdout=subprocess.DEVNULL)
    return package


def _control(tree: Path, root: Path, facts: Facts) -> str:
    python = _said(PYTHON, "-c", "import sys; print('%d.%d' % sys.version_info[:2])")
    major, minor = re.findall(r"\d+", python)
    words = facts.words | {
        "architecture": _said("dpkg", "--print-architecture"),
        "size": str(sum(path.lstat().st_size for path in root.rglob("*")) // 1024),
        "python": python,
        "next_python": f"{major}.{int(minor) + 1}",
    }
    return fill((tree / "templates/release/control").read_text("utf-8"), words)


def _said(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()
