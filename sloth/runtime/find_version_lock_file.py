"""Finds the sloth.lock of a spec."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.errors import StateError
from sloth.model.saved_cluster_state import Record

if TYPE_CHECKING:
    from sloth.artifacts.lock_file import Lock
    from sloth.config.load import Loaded

LOCK = "sloth.lock"


def spec_folder(loaded: Loaded) -> Path | None:
    """Folder of the spec; None if it is not from a file."""
    spec = Path(loaded.files[0])
    return spec.resolve().parent if spec.is_file() else None


def lock_path(loaded: Loaded) -> Path | None:
    """Path of sloth.lock next to the spec; None if the spec is not from a file."""
    folder = spec_folder(loaded)
    return folder / LOCK if folder else None


def peek_lock(spec_file: Path | str) -> Lock:
    """Read sloth.lock beside a spec. A damaged file counts as empty, because the commands that install something report it."""
    from sloth.artifacts.lock_file import Lock, read_lock

    file = Path(spec_file)
    try:
        return read_lock(file.resolve().with_name(LOCK) if file.is_file() else None)
    except StateError:
        return Lock(None)


def read_pinned_images(loaded: Loaded, cloud: str) -> Mapping[str, str]:
    """A cloud's image ids by name, as pinned in sloth.lock. Raises StateError."""
    from sloth.artifacts.lock_file import read_lock

    return read_lock(lock_path(loaded)).images.get(cloud, {})


def pin_images(loaded: Loaded, record: Record) -> None:
    """Pin the images of the cluster's machines for later machines. Raises StateError."""
    from sloth.artifacts.lock_file import read_lock

    for cloud in record.providers:
        placements = record.placements(cloud).values()
        withdrawn = {str(placement["withdrawn_image"]) for placement in placements if "withdrawn_image" in placement}
        offered = [placement for placement in placements if placement.get("image_name") and placement["image"] not in withdrawn]
        found = {str(placement["image_name"]): str(placement["image"]) for placement in offered}
        read_lock(lock_path(loaded)).pin_images(cloud, found, withdrawn)
