"""Gives access to the backups that a cluster without `spec.backup.to` stores on the disks of its control-plane nodes."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from sloth.backup.location import BackupLocation
from sloth.backup.scripts import RUN
from sloth.backup.storage import DirectoryLocation
from sloth.model.spec import ClusterSpec

STORED = f"{RUN}/stored"
_ENTRY = re.compile(r"(?P<file>[a-z0-9][-\w.]*\.(?:json|cms)):(?P<size>[0-9]{1,18}):(?P<start>(?:[0-9a-f]{2})*)", re.ASCII)
Download = Callable[[str, str], Iterator[bytes]]  # takes a node and a path


def is_on_control_plane(spec: ClusterSpec) -> bool:
    """Tell whether the scheduled backups stay on the control plane."""
    return bool(spec.backup.schedule) and not spec.backup.to


def build_listing_command(head_size: int) -> str:
    """Return shell text that prints `FILE:SIZE:HEX` for each stored file: a whole manifest, or the start of another file."""
    read = f"read $f, my $start, /json$/ ? 1 << 24 : {head_size}"
    program = (
        f'for (<*.json *.cms>) {{ open my $f, "<", $_ or next; {read}; print "$_:", -s $f, ":", unpack("H*", $start), " " }}'
    )
    return f"[ ! -d {STORED} ] || (cd {STORED} && perl -e '{program}')"


@dataclass(frozen=True)
class _NodeFile:
    node: str
    size: int
    start: bytes


class ControlPlaneLocation(DirectoryLocation):
    """The manual backups on this computer, together with the scheduled backups on the nodes. All writes go to this computer.

    `list_nodes` returns pairs of a node and its listing, and is called once, when the files are first needed.
    """

    def __init__(self, local: BackupLocation, list_nodes: Callable[[], Iterable[tuple[str, str]]], download: Download) -> None:
        super().__init__(Path(local.address.removeprefix("file://")), own=True)
        # Nodes delete these backups for room, or are replaced. A remembered backup would then count as vanished.
        self.seen = local.seen.without_saving()
        self._list_nodes = list_nodes
        self._download = download

    @cached_property
    def _files_on_nodes(self) -> dict[str, _NodeFile]:
        found = [(node, _ENTRY.fullmatch(word)) for node, listing in self._list_nodes() for word in listing.split()]
        return {each["file"]: _NodeFile(node, int(each["size"]), bytes.fromhex(each["start"])) for node, each in found if each}

    def _find_on_node(self, name: str) -> _NodeFile | None:
        return self._files_on_nodes.get(name) if super().size(name) is None else None

    def sizes(self) -> Mapping[str, int]:
        return {**{name: file.size for name, file in self._files_on_nodes.items()}, **super().sizes()}

    def size(self, name: str) -> int | None:
        file = self._find_on_node(name)
        return file.size if file else super().size(name)

    def read(self, name: str) -> bytes:
        file = self._find_on_node(name) if name.endswith(".json") else None
        return file.start if file else super().read(name)

    def head(self, name: str, count: int) -> bytes:
        """Read the start of a file. For a file on a node, return at most the bytes that the node's listing contains."""
        file = self._find_on_node(name)
        return file.start[:count] if file else super().head(name, count)

    def pieces(self, name: str, version: str = "") -> Iterator[bytes]:
        file = self._find_on_node(name)
        return self._download(file.node, f"{STORED}/{name}") if file else super().pieces(name)
