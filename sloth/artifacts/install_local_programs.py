"""Installs programs that run on this machine, with the same store, mirrors and checksums as the artifacts of nodes."""

from __future__ import annotations

import os
import secrets
import shutil
from pathlib import Path

from sloth.artifacts.download_or_build_all import ensure_artifacts
from sloth.contracts.provider import Emit
from sloth.files.data_and_cache_directories import cache_dir
from sloth.files.directory_helpers import private
from sloth.model.architecture import get_local_platform
from sloth.model.node_binary_and_image_types import Need
from sloth.model.progress_event_types import Event

MIRROR = "SLOTH_ENGINE_MIRROR"  # a URL or folder in the layout of `sloth mirror`, for machines without a way out


def ignore_event(event: Event) -> None:
    """Ignore events."""


def install_program(
    need: Need, target: Path, emit: Emit = ignore_event, *, sources: Path = Path(), mirror: str = "", authorities: str = ""
) -> Path:
    """Install the program at `target`, unless that file exists. `sources` holds the Go module of `need.source`.

    Raises MachinesError.
    """
    if target.is_file():
        return target
    binary = fetch_program(need, emit, sources=sources, mirror=mirror, authorities=authorities)
    private(target.parent)
    aside = target.with_name(f".{target.name}.{secrets.token_hex(4)}")
    try:
        shutil.copyfile(binary, aside)
        aside.chmod(0o755)
        aside.replace(target)
    finally:
        aside.unlink(missing_ok=True)
    return target


def fetch_program(
    need: Need,
    emit: Emit,
    *,
    sources: Path = Path(),
    lock: Path | None = None,
    mirror: str = "",
    directory: Path | None = None,
    authorities: str = "",
) -> Path:
    """Fetch and verify the program, and return its path in the mirror `directory`.

    A program without a Go module comes from its release or from a mirror.
    """
    mirror, directory = mirror or os.environ.get(MIRROR, ""), directory or cache_dir() / "engine" / "mirror"
    artifacts = ensure_artifacts(
        [need],
        source="auto" if need.source or mirror else "upstream",
        mirror=mirror,
        cache=cache_dir(),
        source_dirs=sources,
        emit=emit,
        directory=directory,
        lock_path=lock,
        arch=get_local_platform()[1],
        authorities=authorities,
    )
    return directory / artifacts[0].file
