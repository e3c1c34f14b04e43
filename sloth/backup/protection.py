"""What keeps the key of the nodes from destroying backups, and the command that adds what is missing."""

from __future__ import annotations

from sloth.backup.names import MARK
from sloth.backup.place import Place
from sloth.backup.places import BucketPlace
from sloth.errors import StateError, UsageError
from sloth.model.spec import BackupSpec
from sloth.object_store.url import parse_url

EXPLAIN = "sloth explain backup-unprotected"
SHARED_KEY = "the nodes have no bucket key of their own, and that of this machine may delete backups"
_R2 = ".r2.cloudflarestorage.com"


def describe_open_bucket(backup: BackupSpec) -> tuple[str, str]:
    """Give a sentence and a command for a bucket without versions."""
    if _R2 in backup.to:
        return "the key of the nodes can overwrite backups that no bucket lock of R2 covers", EXPLAIN
    summary = "the key of the nodes can overwrite backups, and the bucket keeps no old versions"
    return summary, "sloth backup schedule --enable-versioning"


def list_risks(place: Place, backup: BackupSpec) -> list[str]:
    """List the warnings for whoever is about to give nodes the key."""
    risks = [] if backup.node_access_key else [f"{SHARED_KEY}: {EXPLAIN}"]
    versioning = place.versioning if isinstance(place, BucketPlace) else None
    # At AWS the key's policy is enough, which only the probe of the nodes can tell.
    if versioning is None or "endpoint" not in parse_url(backup.to).params:
        return risks
    try:
        if _R2 in backup.to or not versioning.is_enabled():
            risks.append(": ".join(describe_open_bucket(backup)))
        else:
            versioning.list_versions(MARK)  # versions help only if this key may list them
    except StateError as error:
        risks.append(f"the key of the nodes may be able to overwrite backups ({error.summary}): {EXPLAIN}")
    return risks


def enable_versioning(place: Place) -> None:
    """Turn on the versioning of the place's whole bucket. Raises UsageError, StateError."""
    if not isinstance(place, BucketPlace) or place.versioning is None:
        summary = f"{place.address} is no S3 bucket, so sloth cannot turn on its versioning"
        raise UsageError("backup/schedule-place", summary, where="spec.backup.to", hint="sloth explain spec.backup.to")
    place.versioning.enable()
