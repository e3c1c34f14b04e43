"""Defines backup manifests. A manifest is one line of JSON and one line with its base64 signature, and contains no secrets."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields
from typing import Any

from sloth.backup.names import parse_owning_backup
from sloth.model.local_volume_types import Base, VolumeCopy

# A backup has the lowest schema that describes it: 4 with a paused volume, 3 with a base or a difference, 2 with other volumes.
SCHEMA = 4
ALL_VOLUMES = "*"  # among the missing volumes: they could not even be listed


class UnreadableManifest(ValueError):
    """The text is not a manifest, or is from a newer sloth."""


class ManifestTooNew(UnreadableManifest):
    """The manifest has a schema of a newer sloth."""


@dataclass(frozen=True, kw_only=True)
class Manifest:
    """One backup. Sizes in bytes, digests SHA-256 in hexadecimal, `taken` in Unix seconds."""

    name: str
    cluster: str
    taken: int
    node: str  # where it was made
    distribution: str
    kubernetes: str  # version, `v1.36.3`
    etcd: str  # version
    revision: int  # etcd's, at the snapshot
    compacted: int  # revision up to which etcd had forgotten older values; -1 = never
    hash: int  # etcd's own, over all keys and their history at that revision (`etcdctl endpoint hashkv`)
    keys: int  # that exist at that revision
    data_size: int
    data_sha256: str  # of etcd.db
    files_sha256: str  # of files.tar
    archive_size: int
    archive_sha256: str  # of the sealed archive
    sealed_for: str  # fingerprint (SHA-256) of the certificate that it was sealed for
    schema: int = 1
    lineage: str = ""  # see sloth.backup.track_restore_lineage
    state_run: str = ""  # with `state_saves`, names the copy of the state in the archive; "" if there is none
    state_saves: int = 0
    replaced_keys: str = ""  # fingerprints of the keys before `sealed_for`, with blanks between them
    volumes: tuple[VolumeCopy, ...] = ()
    missing_volumes: tuple[str, ...] = ()  # IDs of those that could not be read
    volume_scope: str = ""  # `spec`: the volumes that the spec selects; `chosen`: those that flags named
    volume_problems: Mapping[str, str] = field(default_factory=dict, hash=False)  # ID -> what failed
    volume_methods: Mapping[str, str] = field(default_factory=dict, hash=False)  # ID -> `stop` or `command`
    failed_hooks: Sequence[str] = field(default=(), hash=False)  # IDs whose problem is that of their hook

    @property
    def base_backups(self) -> set[str]:
        """The backups that hold the full backups on which this backup's differential backups depend."""
        return {parse_owning_backup(copy.base.file) for copy in self.volumes if copy.base}

    @property
    def content(self) -> Mapping[str, int]:
        """The etcd revision, hash and key count that are expected after a restore."""
        return {"revision": self.revision, "hash": self.hash, "keys": self.keys}


@dataclass(frozen=True, kw_only=True)
class SignedManifest:
    """A manifest as stored."""

    line: bytes  # what was signed, line end included
    signature: str  # base64, DER of ECDSA

    @property
    def manifest(self) -> Manifest:
        """Parse the manifest. Raises Unreadable."""
        return _parse_manifest(self.line)


def split_signature(text: bytes) -> SignedManifest:
    """Split a signed file into its line of JSON and its signature. Raises Unreadable."""
    line, newline, rest = text.partition(b"\n")
    signature = rest.strip()
    if not newline or not signature or b"\n" in signature:
        raise UnreadableManifest("it must have a line of JSON and a line with its signature")
    return SignedManifest(line=line + newline, signature=signature.decode("ascii", "replace"))


def _filter_known_fields(kind: type[Manifest | VolumeCopy | Base], values: Mapping[str, Any]) -> dict[str, Any]:
    names = {field.name for field in fields(kind)}
    return {name: value for name, value in values.items() if name in names}


def _parse_volume_backup(values: Mapping[str, Any]) -> VolumeCopy:
    base = Base(**_filter_known_fields(Base, values["base"])) if values.get("base") else None
    return VolumeCopy(**{**_filter_known_fields(VolumeCopy, values), "base": base})


def _parse_manifest(line: bytes) -> Manifest:
    try:
        values: dict[str, Any] = json.loads(line)
        if values["schema"] > SCHEMA:
            raise ManifestTooNew(f"schema {values['schema']}; this version knows {SCHEMA}")
        known = {field.name: field.type for field in fields(Manifest) if field.type in ("str", "int")}
        volumes = tuple(_parse_volume_backup(each) for each in values.get("volumes", ()))
        missing = tuple(values.get("missing_volumes", ()))
        made = Manifest(**{**_filter_known_fields(Manifest, values), "volumes": volumes, "missing_volumes": missing})
    except (ValueError, TypeError, KeyError, AttributeError) as error:
        raise (
            error if isinstance(error, UnreadableManifest) else UnreadableManifest(f"{type(error).__name__}: {error}")
        ) from error
    wrong = [name for name, kind in known.items() if type(getattr(made, name)).__name__ != kind]
    if wrong:
        raise UnreadableManifest(f"wrong type of value for {', '.join(wrong)}")
    return made
