"""Finds the original version of each overwritten file in a bucket. The rest of the run then reads that version.

The original manifest is the pinned one, or else the first with a valid signature: a node can add versions, but no earlier ones.
It has the digests of the other files.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence

from sloth.backup.manifest import Manifest
from sloth.backup.names import MANIFEST
from sloth.backup.pins import digest_file, digest_manifest, find_read_pin, list_files, pin
from sloth.backup.place import Place
from sloth.backup.record import Keys
from sloth.backup.trusted import check_manifest
from sloth.errors import KubernetesError
from sloth.object_store.version import Version

_LARGEST_MANIFEST = 16 << 20  # bytes; a node can store gigabytes under a manifest's name


def choose_originals(place: Place, name: str, ring: Sequence[Keys], files: Mapping[str, int]) -> dict[str, Version]:
    """Map the files of a backup that are read from an earlier version to that version. Raises StateError."""
    if not ring or not place.may_have_versions:
        return {}
    start = f"{name}."
    own = _list_own(place, name, files)
    tags = hashlib.sha256(" ".join(map(place.version, own)).encode()).hexdigest()
    if place.seen.get("untouched", name) != tags and place.seen.earlier.keys().isdisjoint(own):
        history = {file: versions for file, versions in place.list_versions(start).items() if file in files}
        is_original = name + MANIFEST in history and _choose_files(place, name, ring, history)
        place.seen.put("untouched", name, tags if is_original and place.seen.earlier.keys().isdisjoint(own) else "")
    return {file: place.seen.earlier[file] for file in own if file in place.seen.earlier}


def _list_own(place: Place, name: str, files: Mapping[str, int]) -> list[str]:
    """List a backup's files. All backups share one pass over the listing."""
    if place.seen.grouped[0] is not files:
        groups: dict[str, list[str]] = {}
        for file in sorted(files):
            groups.setdefault(file.partition(".")[0], []).append(file)
        place.seen.grouped = files, groups
    return place.seen.grouped[1].get(name, [])


def _choose_files(place: Place, name: str, ring: Sequence[Keys], history: Mapping[str, Sequence[Version]]) -> bool:
    """Record which earlier versions to read. Return whether the original of every overwritten file was found."""
    # The probe of the nodes writes each manifest twice, with the same bytes.
    rewritten = {file for file, versions in history.items() if len({version.tag for version in versions}) > 1}
    if not rewritten:
        return True
    manifest = _choose_manifest(place, name, ring, history[name + MANIFEST])
    if manifest is None:
        return False
    found = [
        _choose_file(place, file, size, sha256, history[file])
        for file, size, sha256, _ in list_files(manifest)
        if file in rewritten
    ]
    return all(found)


def _choose_manifest(place: Place, name: str, ring: Sequence[Keys], versions: Sequence[Version]) -> Manifest | None:
    file, current = name + MANIFEST, versions[-1]
    pinned = find_read_pin(place, name, ring)
    is_unchecked = pinned and pinned == place.seen.get("unchecked", name)
    # Such a pin yields to earlier versions. If its own has expired, only later ones are left.
    if is_unchecked and any(digest_manifest(text) == pinned for _, text in _read_manifests(place, file, versions)):
        pinned = ""
    for version, text in _read_manifests(place, file, versions):
        if pinned and digest_manifest(text) != pinned:
            continue
        try:
            manifest = check_manifest(text, name, ring, place.address)
        except KubernetesError:
            continue
        if current.size != len(text) or place.read(file) != text:
            place.seen.earlier[file] = version
        pin(place, manifest, text)
        return manifest
    return None


def _read_manifests(place: Place, file: str, versions: Sequence[Version]) -> Iterator[tuple[Version, bytes]]:
    for version in versions:
        if version.size <= _LARGEST_MANIFEST:
            yield version, b"".join(place.pieces(file, "" if version.tag == versions[-1].tag else version.id))


def _choose_file(place: Place, file: str, size: int, sha256: str, versions: Sequence[Version]) -> bool:
    """Select the version of `file` that matches `sha256`, and return whether one was found.

    The current version is tried first, because someone may have copied the original back.
    """
    current = versions[-1]
    for version in (current, *versions[:-1]):
        if version.size != size:
            continue
        key = f"{file} {version.tag}"
        digest = place.seen.get("digest", key) or digest_file(place, file, "" if version == current else version.id)
        place.seen.put("digest", key, digest)
        if digest == sha256:
            if version != current:
                place.seen.earlier[file] = version
            place.seen.put("sound", file, place.version(file))
            return True
    return False
