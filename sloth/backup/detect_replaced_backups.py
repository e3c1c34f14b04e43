"""Detects backups that were replaced after sloth saw them, even by files with the same size and a node's signature.

For each backup, sloth stores a pin: the digest of the manifest's signed line, and the fingerprint of the backup's encryption key.
The manifest contains the digests of all other files. These files are read again only when their version (ETag or modification
time) changes.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Mapping, Sequence

from sloth.backup.generate_keys_and_sign import compute_fingerprint
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.names import ARCHIVE, MANIFEST, parse_cluster_name, parse_owning_backup
from sloth.backup.state_entries import Keys
from sloth.model.local_volume_types import VolumeCopy


def digest_manifest(text: bytes) -> str:
    """Return the SHA-256 of a manifest's signed line, as `backup.sh` records it."""
    return hashlib.sha256(text.partition(b"\n")[0] + b"\n").hexdigest()


def find_pinned_digest(location: BackupLocation, name: str, ring: Sequence[Keys]) -> str:
    """Return the pinned digest of a backup, or "". A pin for other keys belongs to another cluster with this name."""
    digest, _, sealed_for = location.seen.get("manifest", name).partition(" ")
    return digest if digest and any(compute_fingerprint(keys.certificate) == sealed_for for keys in ring) else ""


def find_verified_pin(location: BackupLocation, name: str, ring: Sequence[Keys]) -> str:
    """Return the pinned digest of a backup, or "" if only a node has reported the digest."""
    was_read = location.seen.get("sound", name + MANIFEST) or ("manifest", name) in (location.seen.inherited or {})
    return find_pinned_digest(location, name, ring) if was_read else ""


def pin_manifest(location: BackupLocation, manifest: Manifest, text: bytes) -> None:
    """Remember the digest and the stored version of a trusted manifest."""
    location.seen.put("manifest", manifest.name, f"{digest_manifest(text)} {manifest.sealed_for}")
    location.seen.put("sound", manifest.name + MANIFEST, location.version(manifest.name + MANIFEST))


def unpin_backup(location: BackupLocation, name: str, volumes: Iterable[str]) -> None:
    """Forget a deleted backup, with the files of its volumes."""
    location.seen.put("manifest", name, "")
    location.seen.put("untouched", name, "")
    location.seen.put("unchecked", name, "")
    for file in (name + MANIFEST, name + ARCHIVE, *volumes):
        location.seen.put("sound", file, "")


def pin_reported_digests(location: BackupLocation, sent: Iterable[str], ring: Sequence[Keys]) -> None:
    """Pin the `NAME:DIGEST` entries that nodes report.

    A report never changes an existing pin, or else one node could make every backup unusable.
    """
    for name, _, digest in (word.partition(":") for word in sent):
        if not ring or not digest or not parse_cluster_name(name):
            continue
        location.seen.reported.setdefault(name, set()).add(digest)
        if not find_pinned_digest(location, name, ring):
            location.seen.put("manifest", name, f"{digest} {compute_fingerprint(ring[0].certificate)}")


def is_manifest_replaced(location: BackupLocation, name: str, text: bytes, ring: Sequence[Keys]) -> bool:
    """Return whether a manifest differs from the manifest that sloth saw earlier, or that a node reported."""
    expected = {find_pinned_digest(location, name, ring), *location.seen.reported.get(name, ())} - {""}
    return bool(text and expected - {digest_manifest(text)})


def list_expected_files(manifest: Manifest) -> list[tuple[str, int, str, str]]:
    """List the name, size, SHA-256 and title of the archive, of each volume backup, and of each full backup that they need."""
    expected = [(manifest.name + ARCHIVE, manifest.archive_size, manifest.archive_sha256, f"the archive of {manifest.name}")]
    return expected + [
        (part.file, part.size, part.sha256, describe_volume_file(copy, part)) for copy in manifest.volumes for part in copy.parts
    ]


def describe_volume_file(copy: VolumeCopy, part: VolumeCopy) -> str:
    """Return the name that messages use for one file of a volume backup."""
    return (
        f"the backup of {copy.title}"
        if part.file == copy.file
        else f"the full backup of {copy.title} in {parse_owning_backup(part.file)}"
    )


def find_replaced_files(location: BackupLocation, manifest: Manifest, files: Mapping[str, int]) -> dict[str, str]:
    """Map the files that were written again, and no longer fit the manifest, to that problem. Raises StateError."""
    found = {}
    for file, size, sha256, title in list_expected_files(manifest):
        if file not in files:
            continue
        version = location.version(file)
        may_fit = files[file] == size and location.seen.get("unsound", file) != version
        if not _has_version_changed(location, file) or (may_fit and digest_file(location, file) == sha256):
            location.seen.put("sound", file, version)
        else:
            location.seen.put("unsound", file, version)
            found[file] = f"{title} was replaced, and does not match its manifest"
    return found


def list_possibly_replaced(
    location: BackupLocation, names: Collection[str], files: Collection[str], ring: Sequence[Keys]
) -> set[str]:
    """List the backups that may have been replaced, without reading any."""
    changed = {parse_owning_backup(file) or file.partition(".")[0] for file in files if _has_version_changed(location, file)}
    disputed = {name for name, digests in location.seen.reported.items() if digests != {find_pinned_digest(location, name, ring)}}
    return (changed | disputed).intersection(names)


def _has_version_changed(location: BackupLocation, file: str) -> bool:
    known = location.seen.get("sound", file)
    return bool(known) and known != location.version(file)


def digest_file(location: BackupLocation, file: str, version: str = "") -> str:
    """Download a file, and return its SHA-256. Raises StateError."""
    digest = hashlib.sha256()
    for piece in location.pieces(file, version):
        digest.update(piece)
    return digest.hexdigest()
