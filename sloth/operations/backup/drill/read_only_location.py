"""A read-only view of the backup location, for a drill cluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from sloth.backup.location import BackupLocation, Report
from sloth.backup.location_cache import Seen
from sloth.errors import StateError
from sloth.model.secret import Secret
from sloth.object_store.object_version import Version


@dataclass(frozen=True)
class ReadOnlyLocation:
    """A backup location that refuses every change with StateError, like a bucket whose key may only read."""

    _place: BackupLocation

    @property
    def address(self) -> str:
        return self._place.address

    @property
    def seen(self) -> Seen:
        return self._place.seen

    @property
    def may_have_versions(self) -> bool:
        return self._place.may_have_versions

    def list_versions(self, start: str) -> Mapping[str, Sequence[Version]]:
        return self._place.list_versions(start)

    def version(self, name: str) -> str:
        return self._place.version(name)

    def names(self) -> list[str]:
        return self._place.names()

    def sizes(self) -> Mapping[str, int]:
        return self._place.sizes()

    def size(self, name: str) -> int | None:
        return self._place.size(name)

    def folders(self) -> list[str]:
        return self._place.folders()

    def list_folder(self, folder: str, after: str = "") -> Mapping[str, int]:
        return self._place.list_folder(folder, after)

    def read(self, name: str) -> bytes:
        return self._place.read(name)

    def head(self, name: str, count: int) -> bytes:
        return self._place.head(name, count)

    def pieces(self, name: str, version: str = "") -> Iterator[bytes]:
        return self._place.pieces(name, version)

    def presign(self, name: str, seconds: int) -> Secret | None:
        return self._place.presign(name, seconds)

    def write(self, name: str, data: bytes) -> None:
        raise self._read_only_error(name)

    def store_stream(self, name: str, pieces: Iterable[bytes], report: Report | None = None) -> None:
        raise self._read_only_error(name)

    def store(self, name: str, source: Path, report: Report | None = None) -> None:
        raise self._read_only_error(name)

    def delete(self, name: str) -> None:
        raise self._read_only_error(name)

    def _read_only_error(self, name: str) -> StateError:
        return StateError(
            "backup/drill-read-only", f"a drill does not change {name}", where=self.address, hint="sloth backup list"
        )
