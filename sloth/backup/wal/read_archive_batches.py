"""Reads a WAL archive: a directory of batches, each with a few segments. `ship_log.sh` writes their signed names."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby

from sloth.backup.generate_keys_and_sign import check_signature
from sloth.backup.location import BackupLocation
from sloth.backup.names import ARCHIVE
from sloth.errors import KubernetesError
from sloth.model.local_volume_types import VolumeCopy

SEGMENT_BYTES = 16 << 20
_MAX_CLOCK_SKEW = 300  # seconds; a batch that is older than its base backup belongs to a server that was rolled back since
_MAX_SEGMENTS = 256  # in one batch; serve_log.sh packs at most eight
_GROUP_DIGITS = 22  # of a segment's name; the verification is remembered for each 256 segments
_FOLDER = re.compile(r"(?P<cluster>.+)-\d{8}T\d{6}Z\.volume-wal-(?P<volume>[0-9a-f]{12})-(?P<key>[0-9a-f]{8})")
_BATCH = re.compile(
    r"(?P<signed>[^/]+/(?P<last>[0-9A-F]{24})-(?P<first>[0-9A-F]{24})-(?P<until>\d{10})-(?P<sha256>[0-9a-f]{64}))"
    rf"-(?P<signature>[-\w]+){re.escape(ARCHIVE)}"
)


@dataclass(frozen=True, kw_only=True)
class Batch:
    """One file of a WAL archive. `first` and `last` are the names of its first and last segment."""

    file: str
    size: int
    first: str
    last: str
    until: int  # Unix seconds of its last write, by the clock of the database's node
    sha256: str
    signed: str
    signature: str  # base64 for URLs, without padding

    @property
    def segments(self) -> range:
        """The sequence numbers of the batch's WAL segments."""
        return range(_parse_segment_number(self.first), _parse_segment_number(self.last) + 1)[:_MAX_SEGMENTS]

    def is_signed_by(self, public_key: str) -> bool:
        signature = self.signature.replace("-", "+").replace("_", "/") + "=" * (-len(self.signature) % 4)
        try:
            check_signature(f"sloth-wal {self.signed}\n".encode(), signature, public_key, self.file)
        except KubernetesError:
            return False
        return True


@dataclass(frozen=True)
class Chain:
    """The batches that follow a base backup without a gap."""

    batches: tuple[Batch, ...]
    until: int  # Unix seconds up to which the base backup and these batches contain every commit
    has_gap: bool  # later batches exist, but the next one is missing
    last: str  # the name of the last segment


def list_archives(location: BackupLocation, cluster: str, keys: Collection[str]) -> list[str]:
    """List a cluster's WAL archives. `keys` are the fingerprints of its backup keys. Raises StateError."""
    found = filter(None, map(_FOLDER.fullmatch, location.folders()))
    return [each[0] for each in found if each["cluster"] == cluster and any(key.startswith(each["key"]) for key in keys)]


def has_archive(location: BackupLocation, volume: str) -> bool:
    """Tell whether the backup location has a WAL archive of that PersistentVolume. Raises StateError."""
    digest = hashlib.sha256(volume.encode()).hexdigest()
    return any(digest.startswith(each["volume"]) for each in map(_FOLDER.fullmatch, location.folders()) if each)


def list_batches(location: BackupLocation, archive: str, after: str = "") -> Iterator[Batch]:
    """Yield the batches that end after the segment `after`, without checking their signatures. Raises StateError."""
    for file, size in location.list_folder(archive, after).items():
        found = _BATCH.fullmatch(file)
        if found and found["last"] > after:
            names = {name: found[name] for name in ("first", "last", "sha256", "signed", "signature")}
            yield Batch(file=file, size=size, until=int(found["until"]), **names)


def read_chain(location: BackupLocation, base: VolumeCopy, public_key: str | None, damaged: Collection[str] = ()) -> Chain:
    """Find the batches that can be replayed on a base backup. Without a key, signatures are not checked. Raises StateError."""
    batches = [
        batch
        for batch in list_batches(location, base.log, base.log_after)
        if batch.until >= base.taken - _MAX_CLOCK_SKEW and batch.file not in damaged
    ]
    if public_key is not None:
        batches = list(_select_signed(location, base.log, batches, public_key))
    chain: list[Batch] = []
    last, until = base.log_after, base.log_since
    for batch in _drop_superseded_batches(batches):
        if _parse_segment_number(batch.first) > _parse_segment_number(last) + 1 or not batch.size:
            return Chain(tuple(chain), until, has_gap=True, last=last)
        if batch.last > last:
            chain.append(batch)
            last, until = batch.last, max(until, batch.until)
    return Chain(tuple(chain), until, has_gap=False, last=last)


def _select_signed(location: BackupLocation, archive: str, batches: Sequence[Batch], public_key: str) -> Iterator[Batch]:
    """Yield the batches with a valid signature. A group of names that this computer has already verified is not rechecked.

    A name contains both the signature and all the signed data, so the same name always has the same result.
    """
    for start, members in groupby(sorted(batches, key=lambda batch: batch.file), lambda batch: batch.last[:_GROUP_DIGITS]):
        group, name = list(members), f"{archive}/{start}"
        digest = hashlib.sha256("\n".join([public_key, *(batch.file for batch in group)]).encode()).hexdigest()
        signed = (
            group if location.seen.get("signed", name) == digest else [each for each in group if each.is_signed_by(public_key)]
        )
        if len(signed) == len(group):
            location.seen.put("signed", name, digest)
        yield from signed


def forget_pruned_batches(location: BackupLocation, bases: Collection[VolumeCopy]) -> None:
    """Remove the cached signature checks of the batches that no base backup in `bases` needs."""
    for name in location.seen.list_all("signed"):
        archive, _, start = name.rpartition("/")
        if not any(base.log == archive and base.log_after[:_GROUP_DIGITS] <= start for base in bases):
            location.seen.put("signed", name, "")


def _drop_superseded_batches(batches: Sequence[Batch]) -> list[Batch]:
    """Sort the batches. If two contain the same segment, the later batch replaces all earlier batches from that segment on.

    A batch whose confirmation was lost is sent again, perhaps with more segments. A server that was rolled back to a
    snapshot writes the same segments with other content.
    """
    owners: dict[int, Batch] = {}  # by segment
    forks: list[Batch] = []
    for batch in sorted(batches, key=lambda batch: (batch.until, batch.last), reverse=True):
        if later := next((owners[segment] for segment in batch.segments if segment in owners), None):
            forks.append(later)
        else:
            owners |= dict.fromkeys(batch.segments, batch)
    kept = dict.fromkeys(owners.values())
    present = [batch for batch in kept if not any(batch.last >= fork.first and batch.until < fork.until for fork in forks)]
    return sorted(present, key=lambda batch: batch.first)


def _parse_segment_number(segment: str) -> int:
    """Convert a segment name to a sequence number, assuming 16 MiB segments. A timeline switch appears as a gap."""
    return int(segment[:16], 16) * 256 + int(segment[16:], 16)
