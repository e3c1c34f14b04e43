"""Checks whether the nodes' access key can destroy backups, and names the command that adds the missing protection."""

from __future__ import annotations

import os

from sloth.backup.location import BackupLocation
from sloth.backup.names import MARK
from sloth.backup.storage import BucketLocation
from sloth.errors import StateError, UsageError
from sloth.model.spec import BackupSpec
from sloth.object_store.parse_state_url import StateUrl, parse_url

EXPLAIN = "sloth explain backup-unprotected"
SHARED_KEY = "the nodes have no bucket key of their own, and that of this machine may delete backups"
_R2 = ".r2.cloudflarestorage.com"


def _may_lock_state_out(bucket: StateUrl, state: str | None) -> bool:
    """Return whether bucket versioning could lock sloth out of the state at `state`. None means that the address is unknown."""
    # Ceph refuses conditional writes in a versioned bucket. That cannot be tried first: versioning can only be suspended again.
    if state == "" or not bucket.is_s3_outside_aws():
        return False
    if state is None:
        return True
    kept = parse_url(state)
    return kept.is_s3_outside_aws() and kept.bucket == bucket.bucket  # one store can have several endpoints


def describe_unversioned_bucket(backup: BackupSpec, state: str | None = None) -> tuple[str, str]:
    """Return a warning and a suggested command for a bucket without versioning."""
    if _R2 in backup.to:
        return "the key of the nodes can overwrite backups that no bucket lock of R2 covers", EXPLAIN
    summary = "the key of the nodes can overwrite backups, and the bucket keeps no old versions"
    if backup.to and _may_lock_state_out(parse_url(backup.to), state):
        return summary, EXPLAIN
    return summary, "sloth backup schedule --enable-versioning"


def list_upload_key_risks(location: BackupLocation, backup: BackupSpec, state: str) -> list[str]:
    """List the warnings to show before the nodes receive the bucket's access key."""
    risks = [] if backup.node_access_key else [f"{SHARED_KEY}: {EXPLAIN}"]
    versioning = location.versioning if isinstance(location, BucketLocation) else None
    # At AWS the key's policy is enough, which only the probe of the nodes can tell.
    if versioning is None or "endpoint" not in parse_url(backup.to).params:
        return risks
    try:
        if _R2 in backup.to or not versioning.is_enabled():
            risks.append(": ".join(describe_unversioned_bucket(backup, state)))
        else:
            versioning.list_versions(MARK)  # versions help only if this key may list them
    except StateError as error:
        risks.append(f"the key of the nodes may be able to overwrite backups ({error.summary}): {EXPLAIN}")
    return risks


def enable_versioning(location: BackupLocation, state: str = "") -> None:
    """Enable versioning for the backup location's whole bucket, unless that endangers the `state`.

    Raises UsageError or StateError.
    """
    if not isinstance(location, BucketLocation) or location.versioning is None:
        summary = f"{location.address} is no S3 bucket, so sloth cannot turn on its versioning"
        raise UsageError("backup/schedule-place", summary, where="spec.backup.to", hint="sloth explain spec.backup.to")
    if _may_lock_state_out(location.url, state or os.environ.get("SLOTH_STATE", "")) and not location.versioning.is_enabled():
        raise UsageError(
            "backup/bucket-has-state",
            f"bucket {location.url.bucket} also holds the state, which versioning can lock out",
            detail="stores such as Ceph refuse conditional writes in a versioned bucket; give the backups a bucket of their own",
            where="spec.backup.to",
            hint="sloth explain backup/bucket-has-state",
        )
    location.versioning.enable()
