"""Loads the version data in effect: the user's file, or else sloth's bundled file with the additions from a mirror."""

from __future__ import annotations

import os
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import cache, lru_cache
from pathlib import Path

from sloth.errors import ConfigError
from sloth.files.atomic_write import replace_file
from sloth.files.data_and_cache_directories import cache_dir
from sloth.files.directory_helpers import private
from sloth.model.kubernetes_version_rules import parse_version_numbers, sort_newest_first
from sloth.versions.parse_versions_toml import VersionData, parse_data

FILE = "versions.toml"
BUNDLED = Path(__file__).with_name(FILE)
MAX_BYTES = 1 << 20
_VARIABLE = "SLOTH_VERSIONS"

_parse = lru_cache(maxsize=4)(parse_data)


def version_data() -> VersionData:
    """Return the data in effect. A server that keeps running sees a replaced file. Raises ConfigError."""
    bundled = _load_bundled_data()
    if os.environ.get(_VARIABLE):
        return replace(
            _read_data_file(find_data_file()), newest=bundled.newest, source=bundled.source, unrecorded=bundled.unrecorded
        )
    mirrored = _load_mirror_data()
    return _merge_newer_data(bundled, mirrored) if mirrored else bundled


def find_data_file() -> Path:
    """Return the path of the newest file in effect."""
    if given := os.environ.get(_VARIABLE):
        return Path(given).expanduser()
    return cache_dir() / FILE if _load_mirror_data() else BUNDLED


def adopt_data(content: bytes) -> bool:
    """Keep a mirror's file if it is newer than the data in effect, and say whether it was kept. Raises ValueError."""
    if os.environ.get(_VARIABLE):
        return False
    offered = _parse(content)
    if offered.updated <= version_data().updated:
        return False
    if offered.updated > datetime.now(UTC).date() + timedelta(days=1):  # it would hide every later file
        raise ValueError(f"its date {offered.updated} is in the future")
    replace_file(private(cache_dir()) / FILE, content)
    return True


@cache
def _load_bundled_data() -> VersionData:
    return _read_data_file(BUNDLED)


def _load_mirror_data() -> VersionData | None:
    try:
        data = _parse((cache_dir() / FILE).read_bytes())
    except (OSError, ValueError):  # only a copy: the next run with the mirror replaces it
        return None
    return data if data.updated > _load_bundled_data().updated else None


def _read_data_file(path: Path) -> VersionData:
    try:
        with path.open("rb") as stream:
            content = stream.read(MAX_BYTES + 1)
        if len(content) > MAX_BYTES:
            raise ValueError(f"it is larger than {MAX_BYTES} bytes")
        return _parse(content)
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else str(error)
        raise ConfigError(
            "config/version-data",
            f"cannot use the version data in {path}: {reason}",
            detail=f"sloth's own file is {BUNDLED}",
            where=str(path),
            hint=f"unset {_VARIABLE}",
        ) from None


def _merge_newer_data(own: VersionData, newer: VersionData) -> VersionData:
    """Add the releases and end-of-support dates of `newer` to `own`.

    Known releases and the default version stay unchanged, because clusters without that mirror use the result too.
    """
    releases = {}
    for name, known in own.releases.items():
        rows = {**newer.releases[name], **known}
        releases[name] = {version: rows[version] for version in sort_newest_first(rows)}
    support = {}
    for product, known_days in own.support.items():
        days = {**known_days, **newer.support.get(product, {})}
        support[product] = {release: days[release] for release in sorted(days, key=parse_version_numbers, reverse=True)}
    return replace(own, updated=newer.updated, releases=releases, support=support)
