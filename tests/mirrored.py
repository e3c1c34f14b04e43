"""The files of sloth's mirror on this machine."""

import re
from pathlib import Path

from sloth.files.data_and_cache_directories import cache_dir


def mirror() -> Path:
    """Where sloth's artifacts are kept."""
    return cache_dir() / "mirror"


def find_newest(name: str, root: Path | None = None) -> Path | None:
    """An artifact's file in its highest version. File times would mislead: tests of upgrades build the older version later."""
    found = (root or mirror()).glob(f"{name}/*/linux-*/*")
    return max(found, key=lambda path: [int(number) for number in re.findall(r"\d+", path.parts[-3])], default=None)


def newest(name: str, root: Path | None = None) -> Path:
    """As `find_newest`, for an artifact that must exist."""
    found = find_newest(name, root)
    assert found, f"the mirror has no {name}: sloth mirror create"
    return found
