"""Selects the WAL batches to replay for a point-in-time recovery."""

from __future__ import annotations

import math
import re
import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import takewhile

from sloth.backup.integrity import StoredVolumeBackup
from sloth.backup.location import BackupLocation
from sloth.backup.read_key_certificate import compute_fingerprint
from sloth.backup.state_entries import Keys
from sloth.backup.wal.read_archive_batches import SEGMENT_BYTES, Batch, Chain, read_chain
from sloth.errors import UsageError
from sloth.model.text_formatting import format_timestamp

LATEST = math.inf
LIST_RANGES = "sloth backup list --ranges"
_MAX_ARCHIVE_LAG = 60.0  # seconds until a write is in the backup location
# `fromisoformat` skips what it does not know. It reads `2026-01-31+02:00` as two o'clock, and ignores `PM` after a fraction.
_ISO_TIME = re.compile(
    r"\d{4}-?(\d\d-?\d\d|W\d\d(-?\d)?)"
    r"([Tt _]\d\d(:?\d\d(:?\d\d([.,]\d+)?)?)?( ?(Z|[-+]00(:?00)? UTC|[-+]\d\d(:?\d\d){0,2}|(?<= )UTC))?| UTC)?"
)


@dataclass(frozen=True)
class Replay:
    """The WAL batches to replay on a base backup, and the recovery target."""

    batches: Sequence[Batch]
    target: float  # Unix seconds up to which the commits are replayed
    stops_early: bool  # the batches may contain later commits
    problem: str = ""  # says that a missing or damaged batch ends the replay
    notes: tuple[str, ...] = ()

    @property
    def size(self) -> int:
        """Bytes of the stored batches."""
        return sum(batch.size for batch in self.batches)

    @property
    def working_size(self) -> int:
        """Bytes that a replay needs besides the data: one unpacked batch, three new segments, and three batches in transit."""
        segments = max((len(batch.segments) for batch in self.batches), default=0) + 3
        return segments * SEGMENT_BYTES + 3 * max((batch.size for batch in self.batches), default=0)


def parse_recovery_target(text: str) -> float:
    """Return the Unix seconds of `--at`, or LATEST. Raises UsageError."""
    if text == "latest":
        return LATEST
    try:
        if not _ISO_TIME.fullmatch(text):
            raise ValueError(text)
        moment = datetime.fromisoformat(text.removesuffix(" UTC"))
    except ValueError as error:
        summary = f"--at must be `latest`, or a time such as 2026-01-31T12:00:00Z: {text!r}"
        raise UsageError("usage/command-line", summary, hint="sloth volumes restore --help") from error
    return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp()


def format_recovery_target(seconds: float) -> str:
    """Format a time for `--at`."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def read_signed_chain(
    location: BackupLocation, base: StoredVolumeBackup, ring: Sequence[Keys], damaged: Collection[str] = ()
) -> Chain:
    """Find the batches that follow a base backup and are signed with its key. Raises StateError."""
    keys = next(keys for keys in ring if compute_fingerprint(keys.certificate) == base.manifest.sealed_for)
    return read_chain(location, base.copy, keys.signing_public, damaged)


def plan_replay(
    location: BackupLocation, base: StoredVolumeBackup, ring: Sequence[Keys], target: float, damaged: Mapping[str, str]
) -> Replay:
    """Select the batches that lead from a base backup to the recovery target.

    `damaged` maps the name of each corrupt file to an error message. Raises UsageError if the batches end before the target. Also
    raises StateError.
    """
    copy = base.copy
    chain = read_signed_chain(location, base, ring, damaged)
    end = f"the WAL archive of {copy.title} ends at {format_timestamp(chain.until)}"
    problems = [problem for file, problem in damaged.items() if file.startswith(f"{copy.log}/")]
    cause = problems[-1] if problems else "a batch is missing" if chain.has_gap else ""
    notes = (f"a replaced key has signed the WAL of {copy.title}, so it may be false",) if has_replaced_key(base, ring) else ()
    if target == LATEST:
        problem = f"{end}: {cause}" if cause else ""
        return Replay(chain.batches, chain.until, False, problem, (*notes, *filter(None, [problem])))
    if target > chain.until:
        is_in_transit = not cause and 0 <= time.time() - target < _MAX_ARCHIVE_LAG  # an earlier target would lose good writes
        detail = cause or "Either the database wrote nothing after that, or its WAL did not reach the backup location."
        hint = "run the same command again in a minute" if is_in_transit else LIST_RANGES
        raise UsageError("volumes/no-copy", f"{end}, before {format_timestamp(target)}", detail=detail, hint=hint)
    count = len(list(takewhile(lambda batch: batch.until <= target, chain.batches))) + 1
    return Replay(chain.batches[:count], target, stops_early=True, notes=notes)


def has_replaced_key(base: StoredVolumeBackup, ring: Sequence[Keys]) -> bool:
    """Return whether the key of a base backup was replaced. A rotation keeps existing backups trusted, but not later batches."""
    return base.manifest.sealed_for != compute_fingerprint(ring[0].certificate)
