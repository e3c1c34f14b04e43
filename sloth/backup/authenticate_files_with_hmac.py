"""Authenticates with an HMAC, called a seal, the files at a backup location that only a holder of the state may write.

A seal needs the private backup key. A computer without that key writes no seals, and trusts the seals that it finds. Such a
computer can neither prune nor decrypt the key's backups, so a forged seal can only make its listings wrong.
"""

from __future__ import annotations

import hmac
import json
from collections.abc import Mapping, Sequence
from typing import Any

from sloth.backup.generate_keys_and_sign import append_signature, compute_fingerprint
from sloth.backup.manifest import Manifest, split_signature
from sloth.backup.names import ARCHIVE, MANIFEST
from sloth.backup.state_entries import Keys, is_signer_trusted
from sloth.model.secret import Secret

_FIELD = "seal"
_SNAPSHOT_FIELD = "snapshot_seal"


def with_seal(values: Mapping[str, Any], file: str, keys: Keys) -> dict[str, Any]:
    """Return `values` with their seal added as one more field. Raises StateError."""
    return {**values, _FIELD: _compute_seal(values, file, keys.require_key(f"write {file}"))}


def is_sealed(values: Mapping[str, Any], file: str, ring: Sequence[Keys]) -> bool:
    """Return whether the owner of a key in `ring` wrote `values` into `file`, before that key was replaced."""
    seal = str(values.get(_FIELD))
    # Of a replaced key, only the seals that its successor lists are believed.
    makers = ring if any(seal in keys.vouches_for for keys in ring) else ring[:1]
    if _FIELD in values and any(keys.key is None for keys in makers):
        return True
    return _has_valid_seal(
        values, file, [keys for keys in ring if is_signer_trusted(seal, compute_fingerprint(keys.certificate), ring)]
    )


def read_seal(text: bytes, file: str, ring: Sequence[Keys]) -> str:
    """Return the seal in the first line of a file if the seal is valid, or else ""."""
    try:
        values = json.loads(text.partition(b"\n")[0])
        return str(values[_FIELD]) if is_sealed(values, file, ring) else ""
    except (ValueError, AttributeError):
        return ""


def _has_valid_seal(values: Mapping[str, Any], file: str, ring: Sequence[Keys]) -> bool:
    rest = {name: value for name, value in values.items() if name != _FIELD}
    found = json.dumps(values.get(_FIELD))
    return any(hmac.compare_digest(found, json.dumps(_compute_seal(rest, file, keys.key))) for keys in ring if keys.key)


def seal_manifest(text: bytes, name: str, keys: Keys) -> bytes:
    """Mark a trusted manifest as stored by a sloth command rather than by a schedule, and sign the manifest again."""
    if keys.key is None:
        return text
    values = json.loads(split_signature(text).line)
    values.pop(_FIELD, None)  # a node could spoil the seal with one of its own
    return append_signature(json.dumps(with_seal(values, name + MANIFEST, keys)).encode() + b"\n", keys.signing_key)


def seal_snapshot(manifest: Manifest, keys: Keys) -> dict[str, str]:
    """Return the field with which a node marks this particular backup as manual while adding the volumes."""
    if keys.key is None:
        return {}
    return {_SNAPSHOT_FIELD: _compute_seal({"archive_sha256": manifest.archive_sha256}, manifest.name + ARCHIVE, keys.key)}


def is_sealed_manifest(text: bytes, name: str, ring: Sequence[Keys]) -> bool:
    """Return whether a sloth command stored or requested this trusted manifest."""
    values = json.loads(split_signature(text).line)
    snapshot = {"archive_sha256": values.get("archive_sha256"), _FIELD: values.get(_SNAPSHOT_FIELD)}
    if any(
        keys.key is None and compute_fingerprint(keys.certificate) == split_signature(text).manifest.sealed_for for keys in ring
    ):
        return _FIELD in values or _SNAPSHOT_FIELD in values
    return _has_valid_seal(values, name + MANIFEST, ring) or _has_valid_seal(snapshot, name + ARCHIVE, ring)


def _compute_seal(values: Mapping[str, Any], file: str, key: Secret) -> str:
    return hmac.new(key.reveal().encode(), json.dumps([file, values], sort_keys=True).encode(), "sha256").hexdigest()
