"""Describes the artifacts that the lock file pins, even if this computer does not have the files.

A plan on a colleague's computer can thus compare the nodes with the right artifacts.
"""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from sloth.artifacts.download_or_build_all import ensure_artifacts, find_local_artifacts
from sloth.artifacts.lock_file import read_lock
from sloth.artifacts.mirror_layout import Variant
from sloth.contracts.provider import Emit
from sloth.errors import MachinesError
from sloth.model.node_binary_and_image_types import Artifact, Need


def find_pinned_artifacts(
    needs: Sequence[Need], *, lock_path: Path | None, arch: str, mirror: str, authorities: str, emit: Emit, **where: Any
) -> list[Artifact]:
    """Return the pinned artifacts among `needs`, without building any or changing the lock file.

    `where` holds `cache`, `source_dirs` and the other arguments of the search for local artifacts.
    """
    lock = read_lock(lock_path)
    found: list[Artifact] = []
    to_download = []
    for need in needs:
        for variant in (Variant(need=need, origin="upstream", arch=arch), Variant(need=need, origin="source", arch=arch)):
            pin = lock.pin(variant)
            if pin is None or pin.origin != variant.origin:
                continue
            if present := find_local_artifacts([need], lock_path=lock_path, arch=arch, **where):
                found += present
            elif pin.kind == "binary" or pin.digest or (pin.kind == "image" and not mirror):
                found.append(replace(variant.artifact(sha256=pin.sha256, size=pin.size, recipe=pin.recipe), digest=pin.digest))
            elif mirror or (pin.kind, pin.origin) == ("file", "upstream"):
                to_download.append(need)  # an addon's manifests, or an image whose digest only its archive tells
    if to_download and lock_path:
        # What cannot be downloaded stays unknown, and the plan predicts its installation.
        with TemporaryDirectory(prefix="sloth-") as folder, suppress(MachinesError):
            copy = Path(shutil.copy(lock_path, folder))
            found += ensure_artifacts(
                to_download, source="auto", mirror=mirror, lock_path=copy, arch=arch, authorities=authorities, emit=emit, **where
            )
    return found
