"""Runs a program that downloads into a directory, and lets the program run for as long as the download progresses."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path


def run_while_writing(
    command: Sequence[str | Path],
    folder: Path,
    seconds: float,
    *,
    env: Mapping[str, str] | None = None,
    cwd: Path | None = None,
    given: bytes = b"",
    stdout: int = subprocess.PIPE,
) -> subprocess.CompletedProcess[bytes]:
    """Run `command` and capture its output. Raises TimeoutExpired after `seconds` in which no file below `folder` changed."""
    stdin = subprocess.PIPE if given else subprocess.DEVNULL
    with subprocess.Popen(command, env=env, cwd=cwd, stdin=stdin, stdout=stdout, stderr=subprocess.PIPE) as process:
        try:
            while True:
                began = time.time()
                try:
                    out, err = process.communicate(given, seconds)
                    return subprocess.CompletedProcess(command, process.returncode, out, err)
                except subprocess.TimeoutExpired:
                    if not _has_changed_since(folder, began):
                        raise
                    given = b""
        except BaseException:
            process.kill()
            raise


def _has_changed_since(folder: Path, since: float) -> bool:
    for parent, _, names in os.walk(folder):
        for name in names:
            with suppress(OSError):  # a download was renamed meanwhile
                if Path(parent, name).lstat().st_ctime > since:
                    return True
    return False
