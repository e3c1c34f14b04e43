"""Describes WAL batches to the node that has unpacked their base backup, so that the node can fetch and decrypt them."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial

from sloth.backup.cms_decryption import DecryptionError
from sloth.backup.location import BackupLocation
from sloth.backup.rewrap_age_header import make_one_time_key
from sloth.backup.wal.read_archive_batches import Batch
from sloth.backup.wal.recovery_target import Replay
from sloth.errors import KubernetesError
from sloth.model.secret import Secret
from sloth.model.text_formatting import format_timestamp

_HEADER_BYTES = 1024  # enough for the age header of an RSA key
_BATCHES_PER_STEP = 100
_READERS = 8
_URL_LIFETIME = 6 * 3600  # seconds


class DamagedBatch(KubernetesError):
    """The content of a batch does not match its signed digest."""

    def __init__(self, batch: Batch) -> None:
        summary = f"its batch up to {format_timestamp(batch.until)} is damaged"
        super().__init__("backup/damaged", summary, where=batch.file, hint="sloth backup list")
        self.file = batch.file


@dataclass(frozen=True)
class OpenedWal:
    """The batches of a replay and their key, as input for unpack_log.sh."""

    place: BackupLocation
    replay: Replay
    key: Secret

    @property
    def target(self) -> str:
        """The value of `recovery_target_time`, or "" to replay all batches."""
        return str(datetime.fromtimestamp(self.replay.target, UTC)) if self.replay.stops_early else ""

    def build_step_inputs(self, way: str) -> Iterator[tuple[bytes, int]]:
        """Yield the input of each step, and the total bytes fetched after it. `way` is the node's method. Raises SlothError."""
        batches = self.replay.batches
        count = 1 if way == "parts" else _BATCHES_PER_STEP
        done = 0
        for start in range(0, len(batches), count):
            some = batches[start : start + count]
            with ThreadPoolExecutor(_READERS) as pool:
                lines = list(pool.map(partial(self._build_batch_input, way), some))
            done += sum(batch.size for batch in some)
            yield b"".join(lines), done

    def require_undamaged(self, answer: str) -> None:
        """Raise DamagedBatch if the node's response reports a damaged batch."""
        digests: Sequence[str] = re.findall(r"(?m)^damaged (\w+)", answer)
        for batch in self.replay.batches if digests else ():
            if batch.sha256 in digests:
                raise DamagedBatch(batch)

    def _build_batch_input(self, way: str, batch: Batch) -> bytes:
        data = self.place.read(batch.file) if way == "parts" else b""
        head = data or (self.place.head(batch.file, min(batch.size, _HEADER_BYTES)) if batch.size else b"")
        try:
            key = make_one_time_key(head[:_HEADER_BYTES], self.key)
        except DecryptionError as error:
            raise DamagedBatch(batch) from error
        url = self.place.presign(batch.file, _URL_LIFETIME) if way == "url" else None
        if way == "url" and not url:
            summary = f"the node cannot get a signed URL for the WAL batch up to {format_timestamp(batch.until)}"
            raise KubernetesError("backup/unreadable", summary, where=batch.file, hint="sloth backup list")
        source = url.reveal() if url else f"{self.place.address.removeprefix('file://')}/{batch.file}"
        header = base64.b64encode(key.header.reveal().encode()).decode()
        name = f"{batch.last}-{batch.first}.tar.zst"
        words = (name, len(data), batch.sha256, len(key.stored_header), header, key.identity.reveal(), way, source)
        return " ".join(map(str, words)).encode() + b"\n" + data
