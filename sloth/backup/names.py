"""Names of backups, `CLUSTER-YYYYMMDDTHHMMSSZ`, which sort by time, and their files."""

from __future__ import annotations

import calendar
import re
import secrets
import time
from collections.abc import Collection, Iterable
from functools import lru_cache

ARCHIVE = ".tar.gz.cms"  # the sealed archive
MANIFEST = ".json"  # what is in it, signed; written last: a backup without it does not exist
VERIFIED = ".verified.json"  # that it was restored into a scratch etcd, and when
DAMAGED = ".damaged"  # which of its files could not be opened, and why
MARK = ".sloth-backups"  # in a folder that holds backups: without it, it may be the empty mount point of a disk that is away
_VOLUME = ".volume-"
_STAMP = "%Y%m%dT%H%M%SZ"
_NAME = re.compile(r"(?P<cluster>[a-z0-9]([-a-z0-9]*[a-z0-9])?)-(?P<stamp>[0-9]{8}T[0-9]{6}Z)\Z")


def build_backup_name(cluster: str, taken: float) -> str:
    """Name for a backup of that cluster at that time (Unix seconds)."""
    return f"{cluster}-{time.strftime(_STAMP, time.gmtime(taken))}"


def parse_cluster_name(name: str) -> str:
    """Cluster of a backup; "" if the name is invalid."""
    found = _NAME.match(name)
    return found["cluster"] if found and _is_valid_timestamp(found["stamp"]) else ""


@lru_cache(maxsize=1 << 14)
def _is_valid_timestamp(stamp: str) -> bool:
    try:
        time.strptime(stamp, _STAMP)
    except ValueError:
        return False
    return True


def parse_backup_time(name: str) -> int:
    """Time of a backup in Unix seconds. Raises ValueError for an invalid name."""
    found = _NAME.match(name)
    if not found:
        raise ValueError(f"not the name of a backup: {name!r}")
    return calendar.timegm(time.strptime(found["stamp"], _STAMP))


def build_volume_filename(name: str, number: int) -> str:
    """Return the name of the file that holds volume `number` of the backup `name`."""
    return f"{name}{_VOLUME}{number}{ARCHIVE}"


def parse_owning_backup(file: str) -> str:
    """The backup to which a volume's file belongs; "" for any other file."""
    return file.rpartition(_VOLUME)[0] if file.endswith(ARCHIVE) else ""


def may_share_full_backups(name: str, other: str) -> bool:
    """Return whether two backups are close enough in time for one to depend on a full backup in the other."""
    return abs(parse_backup_time(name) - parse_backup_time(other)) < 7 * 86400


def make_kept_volume_name(cluster: str) -> str:
    """Make up the name under which `--keep-volumes` stores a volume."""
    # It fits the `????????T??????Z` of existing bucket policies. It is no time, so no release takes it for an unfinished backup.
    return f"{cluster}-kept-{secrets.token_hex(2)[:3]}T{secrets.token_hex(3)}Z"


def is_kept_volume_file(file: str, cluster: str) -> bool:
    """Return whether `--keep-volumes` created `file`, in this release or an earlier release."""
    name = re.escape(cluster)
    return bool(re.fullmatch(rf"({name}-kept-\w{{3}}T\w{{6}}Z\.volume-1|kept-{name}-[0-9a-f]{{12}}){re.escape(ARCHIVE)}", file))


def list_backups_with_manifest(files: Iterable[str], cluster: str) -> list[str]:
    """Names of that cluster's backups with a manifest, newest first."""
    found = [file.removesuffix(MANIFEST) for file in files if file.endswith(MANIFEST) and not file.endswith(VERIFIED)]
    return sorted((name for name in found if parse_cluster_name(name) == cluster), reverse=True)


def list_complete_backups(files: Collection[str], cluster: str) -> list[str]:
    """Names of that cluster's complete backups, newest first."""
    return [name for name in list_backups_with_manifest(files, cluster) if name + ARCHIVE in files]


def list_newer_backups(files: Collection[str], cluster: str, taken: int) -> list[str]:
    """List the complete backups that are newer than `taken`, according to the nodes' clocks."""
    return [name for name in list_complete_backups(files, cluster) if parse_backup_time(name) > taken]
