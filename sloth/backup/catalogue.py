"""The catalogue of a cluster's backups: their storage, contents and usability."""

from __future__ import annotations

import json
import os
import time
import urllib.parse
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sloth.backup.append_only_bucket_policy import build_policy
from sloth.backup.choose_most_current_backup import (
    choose_most_current_backup,
    require_certain_newest,
    require_newer_files_readable,
    require_unambiguous,
)
from sloth.backup.detect_replaced_backups import unpin_backup
from sloth.backup.integrity import Row as Row  # noqa: PLC0414
from sloth.backup.integrity import inspect_backup as inspect_backup  # noqa: PLC0414
from sloth.backup.integrity import mark_superseded as mark_superseded  # noqa: PLC0414
from sloth.backup.location import BackupLocation
from sloth.backup.location_cache import Seen, locate_cache_file
from sloth.backup.manifest import Manifest, UnreadableManifest, split_signature
from sloth.backup.manifest_trust import read_trusted_manifest as read_trusted_manifest  # noqa: PLC0414
from sloth.backup.names import (
    ARCHIVE,
    DAMAGED,
    MANIFEST,
    MARK,
    VERIFIED,
    list_backups_with_manifest,
    list_complete_backups,
    may_share_full_backups,
    parse_backup_time,
    parse_cluster_name,
    parse_owning_backup,
)
from sloth.backup.retention import DAY
from sloth.backup.scripts import UploadSettings, render_local_storage_script, render_s3_upload, send_to_folder
from sloth.backup.state_entries import find_future_dated, find_other_location, get_keyring, get_last_location, has_backups
from sloth.backup.track_restore_lineage import Lineages, read_lineages
from sloth.errors import ConfigError, KubernetesError, SlothError, StateError, UsageError
from sloth.files.data_and_cache_directories import data_dir
from sloth.model.common_command_options import Options
from sloth.model.kubernetes_version_rules import format_minor_version, minor
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import BackupSpec, ClusterSpec
from sloth.model.text_formatting import pluralize

if TYPE_CHECKING:
    from sloth.backup.read_only_needed_backups import BackupSearch
    from sloth.object_store.parse_state_url import StateUrl


def open_backup_location(options: Options, spec: ClusterSpec) -> BackupLocation:
    """Return the backup location that the spec configures. Raises UsageError, CredentialsError or StateError."""
    from sloth.backup.storage import BucketLocation, DirectoryLocation, open_location

    root, backup = data_dir(options.state_dir), spec.backup
    if backup.to:
        location = open_location(_parse_location_url(backup), _resolve_credentials(backup.access_key, backup.secret_key))
    else:
        location = DirectoryLocation(root / "backups" / spec.name, own=True)
    if isinstance(location, BucketLocation):
        location.warn = options.user.warn
    location.seen = Seen(locate_cache_file(root, spec.name, location.address), saves=options.dry_run is None)
    return location


def _parse_location_url(backup: BackupSpec) -> StateUrl:
    from sloth.object_store.parse_state_url import parse_url

    try:
        return parse_url(backup.to)
    except UsageError as error:
        raise ConfigError(
            "backup/place", f"spec.backup.to: {error.summary}", detail=error.detail, where="spec.backup.to", hint=error.hint
        ) from error


def _resolve_credentials(access_key: Mapping[str, Any], secret_key: Mapping[str, Any]) -> dict[str, str]:
    from sloth.contracts.resolve_secret_references import resolve

    if not access_key or not secret_key:
        return {}
    return {
        "access_key_id": resolve(access_key).reveal(),
        "secret_access_key": resolve(secret_key).reveal(),
    }


def require_mounted(location: BackupLocation, cluster: str, record: Record) -> None:
    """Raise StateError `backup/not-mounted` if a folder that had backups is now an empty mount point."""
    from sloth.backup.storage import DirectoryLocation

    if not isinstance(location, DirectoryLocation) or location.own or location.read(MARK):
        return
    used = get_last_location(record)
    if not used and record.backup.get("last") and not list_complete_backups(location.names(), cluster):
        # By a version of sloth that left no mark: the spec of the last `up` tells where.
        used = ((record.document.get("spec") or {}).get("backup") or {}).get("to", "")
    if used == location.address:
        raise StateError(
            "backup/not-mounted",
            f"{location.folder} does not contain the backups of {cluster}: its disk is not mounted",
            detail=f"to use another disk from now on: touch {location.folder / MARK}",
            where=location.address,
            hint=f"mount {location.folder}",
        )


def mark(location: BackupLocation) -> None:
    """Write the marker file that shows that a directory contains backups."""
    from sloth.backup.storage import DirectoryLocation

    if isinstance(location, DirectoryLocation) and not location.read(MARK):
        location.write(MARK, b"Backups of sloth are here. Without this file none are brought here any more.\n")


def mark_location_if_mounted(location: BackupLocation, cluster: str, record: Record) -> None:
    """Write the marker file into a backup directory that is mounted here and on the nodes.

    A missing directory is created only directly below a mount point. Raises StateError.
    """
    from sloth.backup.storage import DirectoryLocation

    if not isinstance(location, DirectoryLocation):
        return
    parent = location.folder.parent
    if location.folder.is_dir() or (parent != parent.parent and parent.is_mount()):
        require_mounted(location, cluster, record)
        mark(location)


def catalogue(place: BackupLocation, cluster: str, record: Record) -> list[Row]:
    """Return all backups of the cluster, newest first. Each unusable backup includes the reason."""
    return read_catalogue(place, cluster, record)[0]


def read_catalogue(location: BackupLocation, cluster: str, record: Record) -> tuple[list[Row], Lineages]:
    """Return all backups of the cluster, newest first, and the restore lineages against which they were checked."""
    require_mounted(location, cluster, record)
    files = location.sizes()
    lineages = read_lineages(location, cluster, record, files)
    return [
        inspect_backup(location, name, get_keyring(record), files, lineages)
        for name in list_backups_with_manifest(files, cluster)
    ], lineages


def search_catalogue(
    location: BackupLocation,
    cluster: str,
    record: Record,
    *,
    named: str = "",
    follows: bool = False,
    files: Mapping[str, int] | None = None,
) -> BackupSearch:
    """Read only the backups that are needed to determine the newest backup, and the `named` backup. Raises StateError.

    With `follows`, the lineage of the `named` backup decides which restores onto other machines were only rehearsals.
    """
    from sloth.backup.read_only_needed_backups import BackupSearch

    require_mounted(location, cluster, record)
    files = location.sizes() if files is None else files
    is_followed = follows and named + MANIFEST in files
    chosen = inspect_backup(location, named, get_keyring(record), files).contents if is_followed else None
    lineages = read_lineages(location, cluster, record, files, chosen.lineage if chosen else None)
    return BackupSearch(location, cluster, record, files, lineages).begin(named)


def sort_newest_first(rows: Collection[Row]) -> list[Row]:
    """Sort backups newest first. Backups that a wrong clock dated in the future come last."""
    ahead = find_future_dated({row.name: row.taken for row in rows}, time.time())
    return sorted(rows, key=lambda row: (row.name in ahead, -row.taken))


def find_newest_usable_name(options: Options, spec: ClusterSpec, record: Record) -> str:
    """Return the name of the backup that `restore` would use, or `in doubt`.

    Return "" if there is no backup or the backup location is unreachable.
    """
    try:
        return choose_backup(open_backup_location(options, spec), spec.name, record, "").name
    except SlothError as error:
        return "in doubt" if error.code in ("backup/which", "backup/unreadable") else ""


def describe_remaining_backups(options: Options, spec: ClusterSpec, record: Record, *, forget: bool) -> str:
    """Describe the backups that remain after a cluster is deleted. Return "" if there are none."""
    if not get_keyring(record):
        return ""
    try:
        location = open_backup_location(options, spec)
        count = len(list_complete_backups(location.names(), spec.name))
        if not count and not forget and not has_backups(record):
            return ""  # an export has made the key
        if not count:
            return f"Its backup key {'is deleted' if forget else 'stays in the state'}; no backup was found at {location.address}"
        what = f"{pluralize(count, 'backup')} at {location.address}"
    except SlothError as error:
        what = f"backups at {spec.backup.to}, which cannot be reached now ({error.summary})"
    if forget:
        return f"Nobody can decrypt its backups any more, because their key is deleted: {what}"
    return f"Its backups stay, and the state of {spec.name} keeps their key for `sloth backup restore`: {what}"


def find_backup(location: BackupLocation, cluster: str, record: Record, name: str) -> Row:
    """Return the backup called `name`, or else the newest backup, whether usable or not. Raises SlothError."""
    require_mounted(location, cluster, record)
    files = location.sizes()
    names = list_backups_with_manifest(files, cluster)
    if not names or (name and name not in names):
        raise _build_not_found_error(location, name or f"of {cluster}", names)
    if name:
        lineages = read_lineages(location, cluster, record, files)
        return replace(inspect_backup(location, name, get_keyring(record), files, lineages), is_named=True)
    foreign: list[Row] = []
    search = search_catalogue(location, cluster, record, files=files)
    require_unambiguous(search.rows, search.lineages, location)
    for row in sort_newest_first(search.rows):
        if row.lacks_key:
            foreign.append(row)
        elif not row.superseded:
            return row
    if foreign:
        return foreign[0]  # its problem says which key is missing
    raise _build_not_found_error(location, f"of the restored {cluster}", names)


def _build_not_found_error(location: BackupLocation, name: str, names: Sequence[str]) -> UsageError:
    return UsageError(
        "backup/unknown",
        f"backup {name} not found at {location.address}",
        detail="\n".join(names[:10]) or "there are no backups",
        hint="sloth backup list",
    )


def choose_backup(location: BackupLocation, cluster: str, record: Record, name: str, *, certain: bool = False) -> Manifest:
    """Return the backup called `name`, or else the newest usable backup. Raises KubernetesError, StateError or UsageError.

    With `certain`, also refuses to choose if times and contents disagree about the newest, or if this record may be outdated.
    """
    search = search_catalogue(location, cluster, record, named=name)
    # Any backup may have a later revision than the newest.
    rows, lineages = search.read_all() if certain and not name else search.rows, search.lineages
    if not name:
        require_unambiguous(rows, lineages, location, restoring=certain)
    named = next((row for row in rows if row.name == name), None)
    if name and not named:
        raise _build_not_found_error(location, name, search.names)
    if named and named.unread:
        raise named.unread.as_error("")
    if named and named.contents and location.size(name + ARCHIVE) == named.contents.archive_size:
        return named.contents  # despite a note of damage: the file may have been repaired, and is checked when it is opened
    if named and named.problem:
        read_trusted_manifest(location, name, get_keyring(record))  # it may know better what is wrong
        raise KubernetesError("backup/damaged", named.problem, where=location.address, hint="sloth backup list")
    usable = [row.manifest for row in rows if row.manifest and (name == row.name or not (name or row.superseded))]
    if not usable:
        require_newer_files_readable(None, rows, record, with_volumes=False)
        elsewhere = find_other_location(record, location.address)
        raise KubernetesError(
            "backup/none",
            f"no usable backup of {cluster} at {location.address}",
            detail="\n".join(f"{row.name}: {row.problem or row.superseded}" for row in rows[:10]),
            hint=f"set spec.backup.to to {elsewhere}, where the last backup was stored" if elsewhere else "sloth backup create",
        )
    if name:
        return usable[0]
    record = lineages.update(record)
    latest = choose_most_current_backup(usable, record)
    require_newer_files_readable(latest, rows, record, with_volumes=certain)
    if certain:
        require_certain_newest(latest, usable, record)
    return latest


def check_compatible(manifest: Manifest, distribution: str, version: str) -> None:
    """Raise UsageError `backup/does-not-fit` if this Kubernetes cannot read the data.

    An API server does not read data of a newer minor version (kubernetes.io, "Version Skew Policy": no downgrades).
    """
    made = f"{manifest.distribution} {manifest.kubernetes}"
    field, value = "", ""
    if manifest.distribution != distribution:
        field, value = "distribution", manifest.distribution
    elif minor(manifest.kubernetes) > minor(version):
        field, value = "version", f'"{format_minor_version(manifest.kubernetes)}"'
    if field:
        raise UsageError(
            "backup/does-not-fit",
            f"{manifest.name} was created with {made}: it cannot be restored with {distribution} {version}",
            where=f"spec.kubernetes.{field}",
            hint=f"set spec.kubernetes.{field} to {value}, then `sloth backup restore`",
        )


def mark_verified(location: BackupLocation, manifest: Manifest, at: int, seconds: float) -> None:
    """Store a file next to the backup that records the backup's verification."""
    note = {"name": manifest.name, "at": at, "seconds": round(seconds, 1), **manifest.content}
    location.write(manifest.name + VERIFIED, json.dumps(note).encode() + b"\n")


def delete_backups(location: BackupLocation, *names: str) -> None:
    """Delete backups in the given order. Each manifest is deleted first, so that no incomplete backup is ever listed."""
    if not names:
        return
    volumes = defaultdict(list)
    for file in location.names():
        volumes[parse_owning_backup(file)].append(file)
    for name in names:
        for file in (*(name + suffix for suffix in (MANIFEST, VERIFIED, DAMAGED, ARCHIVE)), *volumes[name]):
            location.delete(file)
        unpin_backup(location, name, volumes[name])


def remove_unfinished(place: BackupLocation, cluster: str, *, scheduled: bool = False) -> None:
    """Delete the volume backups that belong to a backup without a manifest. The caller must hold the cluster's lock.

    Nodes do not take that lock. If nodes upload scheduled backups, the files of the last week are therefore kept, because an
    upload may be in progress.
    """
    files = place.names()
    listed = list_backups_with_manifest(files, cluster)
    owners = set(map(parse_owning_backup, files)) - set(listed)
    names = [name for name in sorted(owners) if parse_cluster_name(name) == cluster]
    names = [name for name in names if not (scheduled and time.time() - parse_backup_time(name) < 7 * DAY)]
    # A base whose manifest was lost still serves the differences of its week.
    needed: set[str] = set()
    for name in listed:
        if any(may_share_full_backups(name, other) for other in names):
            try:
                needed |= split_signature(place.read(name + MANIFEST)).manifest.base_backups
            except UnreadableManifest:
                needed |= {other for other in names if may_share_full_backups(name, other)}
    delete_backups(place, *(name for name in names if name not in needed))


def prepare_node_uploads(options: Options, spec: ClusterSpec, record: Record, *, rehearse: bool) -> UploadSettings:
    """Return the nodes' upload settings, and mark the backup directory if possible. Raises UsageError or CredentialsError."""
    if not spec.backup.to:
        return UploadSettings(render_local_storage_script(spec))
    sending = build_upload_settings(spec)
    if sending.curl:
        return replace(sending, list_risks=lambda: _list_bucket_risks(options, spec))
    if not rehearse:
        with suppress(StateError):  # the nodes say whether they see the folder
            mark_location_if_mounted(open_backup_location(options, spec), spec.name, record)
    return sending


def _list_bucket_risks(options: Options, spec: ClusterSpec) -> list[str]:
    from sloth.backup.check_bucket_delete_protection import list_upload_key_risks

    try:
        return list_upload_key_risks(open_backup_location(options, spec), spec.backup, options.state)
    except SlothError as error:
        return [f"cannot tell whether the bucket protects backups: {error.summary}"]


def build_upload_settings(spec: ClusterSpec) -> UploadSettings:
    """Settings for uploads from nodes. Raises UsageError, CredentialsError."""
    backup = spec.backup
    address = _parse_location_url(backup) if backup.to else None
    if address is None or address.scheme not in ("file", "s3"):
        raise UsageError(
            "backup/schedule-place",
            f"nodes cannot store backups at {backup.to or 'this machine'} directly",
            where="spec.backup.to",
            hint="set spec.backup.to to s3://BUCKET/PREFIX?region=REGION, or to file:///PATH mounted on the nodes",
        )
    if address.scheme == "file":
        return UploadSettings(send_to_folder(str(address.folder)))
    keys = _resolve_credentials(backup.node_access_key, backup.node_secret_key) or _resolve_credentials(
        backup.access_key, backup.secret_key
    )
    region = address.params.get("region") or os.environ.get("AWS_REGION", "us-east-1" if "endpoint" in address.params else "")
    if not keys or not region:
        raise UsageError(
            "backup/schedule-credentials",
            "nodes need a key and the region to upload backups to the bucket",
            where="spec.backup",
            hint="set spec.backup.accessKey and secretKey to {env: NAME}, and ?region= in spec.backup.to",
        )
    user = f"{keys['access_key_id']}:{keys['secret_access_key']}".replace("\\", "\\\\").replace('"', '\\"')
    program = render_s3_upload(_build_upload_url(address, region), proxy=spec.network.proxy is not None)
    return UploadSettings(program, Secret(f'aws-sigv4 = "aws:amz:{region}:s3"\nuser = "{user}"\n'))


def build_node_key_policy(spec: ClusterSpec) -> dict[str, Any]:
    """Return the bucket policy for the nodes' access key. Raises UsageError or ConfigError."""
    if not spec.backup.to.startswith("s3://"):
        summary = f"{spec.backup.to or 'this machine'} is no S3 bucket, so nodes have no key for it"
        raise UsageError("backup/schedule-place", summary, where="spec.backup.to", hint="sloth explain spec.backup.to")
    return build_policy(_parse_location_url(spec.backup), spec.name)


def _build_upload_url(address: StateUrl, region: str) -> str:
    # The prefix is the key as it stands. curl would read brackets and braces as patterns, and the store `%20` as a blank.
    return f"{address.build_bucket_url(region)}/{urllib.parse.quote(address.prefix)}".rstrip("/")
