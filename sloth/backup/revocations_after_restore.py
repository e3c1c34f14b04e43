"""Records in the state the revocations that a restore must repeat, so that an interrupted restore loses none."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass, replace

from sloth.backup.state_entries import get_unfinished_restore
from sloth.errors import KubernetesError, SlothError
from sloth.model.saved_cluster_state import Record

# The flags of `sloth certs rotate`. The CAs come first, because an old kubeconfig can read the other keys.
_ROTATIONS = ("ca", "service-account-key", "join-tokens")
_PLANNED, _DUE = "revocations", "rotations_due"


@dataclass(frozen=True, kw_only=True)
class Revocations:
    """The revocations to repeat after a restore, as determined before the restore replaced the data."""

    restore: str = ""  # the ID of the restore; "" for a survivor, whose data is current
    rotations: Sequence[str] = ()
    valid_credentials: Sequence[str] = ()  # the UIDs of the accounts from `app grant` that the cluster has confirmed
    valid_signing_keys: Sequence[str] = ()  # the IDs of the service projects' keys that the cluster has confirmed
    unreplaced_keys: Sequence[str] = ()  # afterwards: the Secrets whose replacement the API refused, with the reasons
    warnings: Sequence[str] = ()


def find_planned_revocations(record: Record) -> Revocations | None:
    """Return the revocations of the unfinished restore, if it has any."""
    values, restore = record.backup.get(_PLANNED), get_unfinished_restore(record)
    return Revocations(**values) if values and restore and values["restore"] == restore.id else None


def with_planned_revocations(record: Record, revocations: Revocations) -> Record:
    return replace(record, backup={**record.backup, _PLANNED: asdict(revocations)})


def explain_unreplaced_keys(record: Record) -> list[SlothError]:
    """Return the error of the last restore, if it could not replace a service project's key."""
    failures = record.backup.get(_PLANNED, {}).get("unreplaced_keys")
    summary = "a restore has brought back signing keys that may have been revoked, and could not replace them"
    hint = "sloth explain backup/key-not-replaced"
    return [KubernetesError("backup/key-not-replaced", summary, detail="\n".join(failures), hint=hint)] if failures else []


def list_due_rotations(record: Record) -> list[str]:
    """List the rotations that a restore has undone, in the order in which they must be repeated."""
    return [name for name in _ROTATIONS if name in record.backup.get(_DUE, ())]


def with_due_rotations(record: Record, names: Collection[str]) -> Record:
    others = {key: value for key, value in record.backup.items() if key != _DUE}
    return replace(record, backup={**others, _DUE: sorted(names)} if names else others)


def explain_due_rotations(record: Record) -> list[KubernetesError]:
    summary = "a restore has brought back replaced keys, which are valid until their rotation is repeated"
    return [
        KubernetesError("certs/rotation-unfinished", summary, hint=f"sloth certs rotate --{name}")
        for name in list_due_rotations(record)[:1]
    ]
