"""Rewrites image archives that a node's `ctr images import` would refuse, or would import under a name that no pod finds."""

from __future__ import annotations

import bz2
import io
import json
import lzma
import posixpath
import shutil
import subprocess
import tarfile
from pathlib import Path
from typing import Any

from sloth.errors import UsageError

_XZ, _BZIP2, _ZSTD = b"\xfd7zXZ\x00", b"BZh", b"\x28\xb5\x2f\xfd"
_ZSTD_SKIPPABLE = b"\x2a\x4d\x18"  # after the first byte; pzstd begins with such a frame


def to_tar(source: Path, target: Path) -> Path:
    """Return a plain or gzipped tar file: `source` itself, or its conversion at `target`.

    Raises UsageError, OSError or EOFError.
    """
    if source.is_dir():
        with tarfile.open(target, "w", dereference=True) as tar:
            for part in ("oci-layout", "index.json", "blobs"):
                tar.add(source / part, part)
        return target
    with source.open("rb") as stream:
        head = stream.read(8)
    if head.startswith(_ZSTD) or head[1:4] == _ZSTD_SKIPPABLE:
        _decompress_zstd(source, target)
    elif head.startswith((_XZ, _BZIP2)):
        with lzma.open(source) if head.startswith(_XZ) else bz2.open(source) as packed, target.open("wb") as plain:
            shutil.copyfileobj(packed, plain)
    else:
        return source
    return target


def replace_index(source: Path, index: Any, target: Path) -> Path:
    """Copy an OCI archive with another `index.json`."""
    text = json.dumps(index).encode()
    with tarfile.open(source) as old, tarfile.open(target, "w") as new:
        for member in old:
            if posixpath.normpath(member.name) == "index.json":
                member.size = len(text)
                new.addfile(member, io.BytesIO(text))
            else:
                new.addfile(member, old.extractfile(member) if member.isfile() else None)
    return target


def _decompress_zstd(source: Path, target: Path) -> None:
    program = shutil.which("zstd")  # Python reads this format only from 3.14 on
    if not program:
        raise UsageError("images/no-zstd", f"{source} is compressed with zstd, which is not installed", hint="install zstd")
    with source.open("rb") as packed, target.open("wb") as plain:
        done = subprocess.run([program, "-d"], stdin=packed, stdout=plain, stderr=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        raise OSError(done.stderr.strip())
