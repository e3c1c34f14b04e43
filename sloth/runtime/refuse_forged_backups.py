"""Guards against using a backup that may have been forged by someone who holds a replaced backup key."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.backup.catalogue import search_catalogue
from sloth.backup.key_rotation import describe_newer_key, generate_successor_keys, with_successor_keys
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.state_entries import get_keyring, require_private_key, with_merged_keys
from sloth.errors import KubernetesError
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.runtime.confirmation import ask_yes_no


@dataclass(frozen=True)
class Consent:
    """The user's consent to use a doubtful backup. By default, nothing is accepted."""

    digest: str = ""  # of the doubtful manifest
    is_key_replaced: bool = False  # the record's current key, by another record

    def apply(self, record: Record) -> Record:
        """Return the record that trusts the backup from now on. A replaced key is not reused in the restored cluster."""
        if self.is_key_replaced:
            record = with_successor_keys(record, generate_successor_keys(record))
        if not self.digest:
            return record
        return with_merged_keys(record, [replace(get_keyring(record)[0], vouches_for=frozenset([self.digest]))])


def require_trusted_backup(
    options: Options, location: BackupLocation, record: Record, manifest: Manifest, *, allowed: bool | None
) -> Consent:
    """Require the backup's private key and, if the backup is doubtful, the user's consent. Raises SlothError.

    `allowed`: whether `--allow-data-loss` was given. A command without that flag passes None, and asks.
    """
    require_private_key(get_keyring(record), manifest.sealed_for, f"open {manifest.name}")
    rows = search_catalogue(location, manifest.cluster, record, named=manifest.name).rows
    row = next((row for row in rows if row.contents == manifest), None)
    if row is None:
        summary = f"the manifest of {manifest.name} has changed during this run"
        raise KubernetesError("backup/damaged", summary, where=location.address, hint="sloth backup list")
    newer = describe_newer_key(rows)
    if not newer and not row.is_unvouched:
        return Consent()
    summary = f"{manifest.name} may be false: a replaced key has signed it"
    reason = newer or "it was not seen when that key was replaced"
    if allowed:
        options.user.warn(f"{summary}; {reason}")
    elif allowed is not None:
        hint = f"if you know that it is genuine, add {ALLOW_DATA_LOSS}"
        raise KubernetesError("backup/untrusted", summary, detail=reason, where=location.address, hint=hint)
    elif not options.user.can_answer or not ask_yes_no(options.user, f"{summary}; {reason}. Continue?"):
        hint = "sloth explain backup/untrusted"
        raise KubernetesError("backup/untrusted", summary, detail=reason, where=location.address, hint=hint)
    return Consent(row.digest, is_key_replaced=bool(newer))
