"""Defines the interface of a backup location."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Protocol

from sloth.backup.location_cache import Seen
from sloth.model.secret import Secret
from sloth.object_store.object_version import Version

Report = Callable[[int, int], None]  # takes the bytes that were stored, and their total; 0 = not known


class BackupLocation(Protocol):
    """A backup location: a directory of files that appear only when they are complete. All methods raise StateError."""

    @property
    def address(self) -> str:
        """The location's address, for use in messages."""

    @property
    def seen(self) -> Seen:
        """What sloth has seen at this location before."""

    @property
    def may_have_versions(self) -> bool:
        """Whether the location may keep earlier versions of files, so that `list_versions` is worth calling."""

    def list_versions(self, start: str) -> Mapping[str, Sequence[Version]]:
        """Map the files whose names begin with `start` to their versions, oldest first. Empty if versions are unavailable."""

    def version(self, name: str) -> str:
        """Return a text that changes whenever a listed file is rewritten, or "" if the version is unknown."""

    def names(self) -> list[str]:
        """Names of all files, sorted."""

    def sizes(self) -> Mapping[str, int]:
        """Names and sizes in bytes of the objects directly below a folder."""

    def size(self, name: str) -> int | None:
        """Bytes of one file, without a listing; None if it does not exist."""

    def folders(self) -> list[str]:
        """Names of the folders beside the files, as of the last listing."""

    def list_folder(self, folder: str, after: str = "") -> Mapping[str, int]:
        """Return the sizes of the files in `folder` that sort after `after`.

        The keys are `FOLDER/FILE`, which the other methods accept as names.
        """

    def read(self, name: str) -> bytes:
        """Content of a small file; b"" if it does not exist."""

    def head(self, name: str, count: int) -> bytes:
        """Read the first `count` bytes of a file that is at least that long."""

    def write(self, name: str, data: bytes) -> None:
        """Write or replace a small file."""

    def store(self, name: str, source: Path, report: Report | None = None) -> None:
        """Store a large file."""

    def store_stream(self, name: str, pieces: Iterable[bytes], report: Report | None = None) -> None:
        """Store up to 500 GiB in bounded memory. If `pieces` raises, nothing is stored, and its exception passes unchanged."""

    def presign(self, name: str, seconds: int) -> Secret | None:
        """Return a URL from which anyone can download the file for at most `seconds`, or None if there is no such URL."""

    def pieces(self, name: str, version: str = "") -> Iterator[bytes]:
        """Yield a large file in chunks. `version` selects a listed version by its ID."""

    def delete(self, name: str) -> None:
        """Remove a file if it exists."""
