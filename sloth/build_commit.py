"""Find the commit that this sloth comes from. Standard library only: tools/build_hook.py runs this file during a build."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

COMMIT_FILE = "commit.txt"  # in the package of a wheel or sdist
_PACKAGE = Path(__file__).resolve().parent


def find_commit(package: Path = _PACKAGE) -> str:
    """Return the Git commit of this checkout, or the commit from which the package was built. Return "" if unknown."""
    try:
        found = _read_git_head(package.parent) or (package / COMMIT_FILE).read_text("ascii").strip()
    except (OSError, UnicodeDecodeError):
        return ""
    return found if re.fullmatch(r"[0-9a-f]{40,64}", found) else ""


def _read_git_head(root: Path) -> str:
    # Only sloth's own checkout counts: an installed sloth often lies inside somebody else's repository.
    if not (root / ".git").exists() or not (root / "tools/build_hook.py").is_file():
        return ""
    command = ["git", f"--git-dir={root / '.git'}", "rev-parse", "--verify", "HEAD"]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False).stdout.strip()
