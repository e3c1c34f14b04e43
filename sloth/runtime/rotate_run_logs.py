"""Locates and rotates the log files of a cluster's runs."""

from __future__ import annotations

import time
from pathlib import Path

LOGS_KEPT = 20  # of each verb, so that frequent runs never displace the log of a rare one
_CHECKS = "checks"  # folder for runs without the lock: `certs check` and `certs rotate` have the same verb


def rotate_logs(root: Path, cluster: str, verb: str, *, changes: bool) -> Path:
    """Delete the oldest logs of this kind of run, and return the path of a new one."""
    folder = root / "logs" / cluster / ("" if changes else _CHECKS)
    for old in sorted(folder.glob(f"????????T??????-{verb}.log"))[: -LOGS_KEPT + 1]:
        old.unlink(missing_ok=True)
    return folder / f"{time.strftime('%Y%m%dT%H%M%S', time.gmtime())}-{verb}.log"


def find_recent_logs(root: Path, cluster: str) -> list[Path]:
    """The newest log of each kind of run, oldest first."""
    paths = sorted((root / "logs" / cluster).rglob("*.log"), key=lambda path: path.name)
    newest = {(path.parent, path.name.partition("-")[2]): path for path in paths}
    return sorted(newest.values(), key=lambda path: path.name)
