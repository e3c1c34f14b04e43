"""Finds the original version of each overwritten file in a bucket. The rest of the run then reads that version.

The original manifest is the pinned version, or else the first version with a valid signature, because a node can add only later
versions. That manifest contains the digests of the other files.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence

from sloth.backup.detect_replaced_backups import (
    digest_file,
    digest_manifest,
    find_verified_pin,
    list_expected_files,
    pin_manifest,
)
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.manifest_trust import verify_manifest
from sloth.backup.names import MANIFEST
from sloth.backup.state_entries import Keys
from sloth.errors import KubernetesError
from sloth.object_store.object_version import Version

_LARGEST_MANIFEST = 16 << 20  # bytes; a node can store gigabytes under a manifest's name


def find_original_versions(
    location: BackupLocation, name: str, ring: Sequence[Keys], files: Mapping[str, int]
) -> dict[str, Version]:
    """Map the files of a backup that are read from an earlier version to that version. Raises StateError."""
    if not ring or not location.may_have_versions:
        return {}
    start = f"{name}."
    own = _list_backup_files(location, name, files)
    tags = hashlib.sha256(" ".join(map(location.version, own)).encode()).hexdigest()
    if location.seen.get("untouched", name) != tags and location.seen.earlier.keys().isdisjoint(own):
        history = {file: versions for file, versions in location.list_versions(start).items() if file in files}
        is_original = name + MANIFEST in history and _select_original_files(location, name, ring, history)
        location.seen.put("untouched", name, tags if is_original and location.seen.earlier.keys().isdisjoint(own) else "")
    return {file: location.seen.earlier[file] for file in own if file in location.seen.earlier}


def _list_backup_files(location: BackupLocation, name: str, files: Mapping[str, int]) -> list[str]:
    """List a backup's files. All backups share one pass over the listing."""
    if location.seen.grouped[0] is not files:
        groups: dict[str, list[str]] = {}
        for file in sorted(files):
            groups.setdefault(file.partition(".")[0], []).append(file)
        location.seen.grouped = files, groups
    return location.seen.grouped[1].get(name, [])


def _select_original_files(
    location: BackupLocation, name: str, ring: Sequence[Keys], history: Mapping[str, Sequence[Version]]
) -> bool:
    """Record which earlier versions to read. Return whether the original of every overwritten file was found."""
    # The probe of the nodes writes each manifest twice, with the same bytes.
    rewritten = {file for file, versions in history.items() if len({version.tag for version in versions}) > 1}
    if not rewritten:
        return True
    manifest = _select_original_manifest(location, name, ring, history[name + MANIFEST])
    if manifest is None:
        return False
    found = [
        _select_original_version(location, file, size, sha256, history[file])
        for file, size, sha256, _ in list_expected_files(manifest)
        if file in rewritten
    ]
    return all(found)


def _select_original_manifest(
    location: BackupLocation, name: str, ring: Sequence[Keys], versions: Sequence[Version]
) -> Manifest | None:
    file, current = name + MANIFEST, versions[-1]
    pinned = find_verified_pin(location, name, ring)
    is_unchecked = pinned and pinned == location.seen.get("unchecked", name)
    # Such a pin yields to earlier versions. If its own has expired, only later ones are left.
    if is_unchecked and any(digest_manifest(text) == pinned for _, text in _read_manifest_versions(location, file, versions)):
        pinned = ""
    for version, text in _read_manifest_versions(location, file, versions):
        if pinned and digest_manifest(text) != pinned:
            continue
        try:
            manifest = verify_manifest(text, name, ring, location.address)
        except KubernetesError:
            continue
        if current.size != len(text) or location.read(file) != text:
            location.seen.earlier[file] = version
        pin_manifest(location, manifest, text)
        return manifest
    return None


def _read_manifest_versions(location: BackupLocation, file: str, versions: Sequence[Version]) -> Iterator[tuple[Version, bytes]]:
    for version in versions:
        if version.size <= _LARGEST_MANIFEST:
            yield version, b"".join(location.pieces(file, "" if version.tag == versions[-1].tag else version.id))


def _select_original_version(location: BackupLocation, file: str, size: int, sha256: str, versions: Sequence[Version]) -> bool:
    """Select the version of `file` that matches `sha256`, and return whether one was found.

    The current version is tried first, because someone may have copied the original back.
    """
    current = versions[-1]
    for version in (current, *versions[:-1]):
        if version.size != size:
            continue
        key = f"{file} {version.tag}"
        digest = location.seen.get("digest", key) or digest_file(location, file, "" if version == current else version.id)
        location.seen.put("digest", key, digest)
        if digest == sha256:
            if version != current:
                location.seen.earlier[file] = version
            location.seen.put("sound", file, location.version(file))
            return True
    return False
