"""Manages a mirror's directory: `NAME/VERSION/linux-ARCH/FILE` and `index.json`.

Files are hard links into the store if possible.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from sloth.artifacts.artifact_list_json_format import (
    Entry,
    dump_index,
    keep_unknown_fields,
    parse_index,
    parse_unknown_fields,
    to_index_entry,
)
from sloth.artifacts.blob_store import Stored
from sloth.artifacts.write_oci_archive import open_replacement
from sloth.errors import MachinesError
from sloth.model.node_binary_and_image_types import Artifact

INDEX = "index.json"


class Mirror:
    """A mirror in a local directory."""

    def __init__(self, root: Path) -> None:
        self.root = root

    def entries(self) -> list[Entry]:
        """Return the entries of the index, or none if there is no index. Raises MachinesError if the index is damaged."""
        path = self.root / INDEX
        try:
            return parse_index(path.read_text(encoding="utf-8"))
        except FileNotFoundError:
            return []
        except (ValueError, OSError) as error:
            raise MachinesError(
                "artifacts/index-unreadable",
                f"cannot use {path}: {error}",
                where=str(path),
                hint=f"delete {path}, then run `sloth mirror create`",
            ) from None

    def publish(self, found: Sequence[tuple[Artifact, Stored]]) -> None:
        """Add these files to the mirror, and then to its index. Other entries are kept."""
        self.root.mkdir(parents=True, exist_ok=True)
        with self._alone():
            known = {each.file: each for each in self.entries()}
            for artifact, blob in found:
                # Size and time alone do not tell two builds of one version apart.
                listed = artifact.file in known and known[artifact.file].sha256 == blob.sha256
                self._link_or_copy(self.root / artifact.file, blob, listed=listed)
            ours = {artifact.file: keep_unknown_fields(to_index_entry(artifact), known.values()) for artifact, _ in found}
            if {**known, **ours} != known:
                index = self.root / INDEX
                more = parse_unknown_fields(index.read_text(encoding="utf-8")) if known else {}
                with open_replacement(index) as stream:
                    stream.write(dump_index({**known, **ours}.values(), more=more).encode())

    def _link_or_copy(self, target: Path, blob: Stored, *, listed: bool) -> None:
        if listed and target.exists() and _read_size_and_mtime(target) == _read_size_and_mtime(blob.path):
            return
        target.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=target.parent, prefix=".part-") as folder:
            part = Path(folder) / "part"
            try:
                os.link(blob.path, part)
            except OSError:  # another file system, or one without hard links
                shutil.copy2(blob.path, part)
            os.replace(part, target)

    @contextmanager
    def _alone(self) -> Iterator[None]:
        with (self.root / ".lock").open("w") as stream:
            fcntl.flock(stream, fcntl.LOCK_EX)
            yield


def _read_size_and_mtime(path: Path) -> tuple[int, int]:
    """Return the size and modification time, which are equal for a file and its copy.

    The store gives all its blobs a fixed time, which a write changes.
    """
    status = path.stat()
    return status.st_size, status.st_mtime_ns
