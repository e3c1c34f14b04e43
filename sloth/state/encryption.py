"""Encrypts and decrypts a cluster's records, and converts problems to StateErrors."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from sloth.errors import StateError
from sloth.install_hints import suggest_sloth_upgrade
from sloth.model.saved_cluster_state import Record
from sloth.state.aes_gcm_file_format import MAGIC, Keys, Sealed, Unsealable, WrongPassphrase, parse_sealed, seal, unseal
from sloth.state.record_json import NewerRecord, dump_record, parse_record, require_known_schema

UNREADABLE = (Unsealable, ValueError, TypeError, KeyError, AttributeError)


class OtherClusterRecord(Unsealable):
    """The record is intact but belongs to another cluster."""


@dataclass
class Vault:
    """Encrypts and decrypts one cluster's records. The key is read once, for the first record."""

    cluster: str
    ask: Callable[[], Keys]
    key_file: Path  # where the generated key lies, for hints

    def __post_init__(self) -> None:
        self._last: Sealed | None = None  # what was opened last; its salt is used again, so that the key is made once

    @cached_property
    def _keys(self) -> Keys:
        return self.ask()

    def seal(self, record: Record, note: dict[str, Any]) -> bytes:
        """Encrypt the record. `note` (time and user) is readable and authenticated. Raises CredentialsError."""
        about = {**note, "schema": record.schema, "cluster": self.cluster, "revision": record.revision}
        plain = dump_record(record)
        parse_record(plain)  # a value of the wrong type must fail now, instead of making the saved state unreadable
        return seal(plain, self._keys, about, like=self._last)

    def open(self, blob: bytes, where: str, way_back: Callable[[], str]) -> Record:
        """Decrypt a record. `way_back()` returns the hint for a damaged record. Raises StateError or CredentialsError."""
        try:
            self._last, record = self._parse(blob)
        except WrongPassphrase as error:
            raise self.error(
                "state/wrong-passphrase", "was encrypted with another passphrase", where, self._wrong_key_hint(blob)
            ) from error
        except NewerRecord as error:
            hint = suggest_sloth_upgrade()
            raise self.error("state/newer", f"was written by a newer sloth ({error})", where, hint) from error
        except OtherClusterRecord as error:
            raise self.error("state/other-cluster", f"belongs to another cluster: {error}", where, way_back()) from error
        except UNREADABLE as error:
            raise self.error("state/damaged", f"is damaged ({error})", where, way_back()) from error
        return record

    def opens(self, blob: bytes) -> bool:
        return self.peek(blob) is not None

    def peek(self, blob: bytes) -> Record | None:
        """Decrypt and return the record, or None if it cannot be decrypted."""
        try:
            return self._parse(blob)[1]
        except (NewerRecord, *UNREADABLE):
            return None

    def error(self, code: str, what: str, where: str, hint: str) -> StateError:
        """An error about the cluster's record."""
        return StateError(code, f"the state of {self.cluster} {what}", where=where, hint=hint)

    def _wrong_key_hint(self, blob: bytes) -> str:
        sealed = parse_sealed(blob)
        if sealed.service:
            return f"export SLOTH_SECRETS_PROVIDER={sealed.service}, if that key is yours"
        if sealed.generated:
            return f"unset SLOTH_PASSPHRASE and restore {self.key_file}, the key file that it was encrypted with"
        return "set SLOTH_PASSPHRASE (or SLOTH_PASSPHRASE_FILE) to the one that it was encrypted with"

    def _parse(self, blob: bytes) -> tuple[Sealed, Record]:
        sealed = parse_sealed(blob)
        require_known_schema(int(sealed.header.get("schema", 0)))
        if sealed.header.get("cluster") != self.cluster:
            raise OtherClusterRecord(f"it is the state of cluster {sealed.header.get('cluster')}")
        return sealed, parse_record(unseal(sealed, self._keys))


def is_sealed(blob: bytes) -> bool:
    """Whether the data starts like an encrypted record, complete or not."""
    return f'"magic": "{MAGIC}"'.encode() in blob.partition(b"\n")[0]
