"""Reads and updates the backup entries in the state: keys, verification results, and an unfinished restore."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, fields, replace
from secrets import token_hex
from typing import Any

from sloth.backup.read_key_certificate import compute_fingerprint, is_successor_of, list_replaced_fingerprints
from sloth.errors import StateError
from sloth.model.cluster_id import get_cluster_id
from sloth.model.run_history import MAX_RUNS, RunHistory
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret

# Kept when the cluster is deleted.
_KEPT_AFTER_DELETE = (
    "keys", "older", "last", "place", "restored", "passed", "lineage", "revision", "drilled", "inventory", "imported_keep",
    "vouched", "deleted",
)  # fmt: skip
IMPORT_KEYS = "fill in `sloth state import --backup-keys FILE`"
_REVISION_GAP = 1_000_000_000  # more than a cluster is expected to write after a backup


@dataclass(frozen=True, kw_only=True)
class Keys:
    """A set of backup keys in PEM. `key` decrypts data for `certificate`, and the control plane signs with `signing_key`."""

    certificate: str
    key: Secret | None  # None: from a state replica of an earlier release, or from one that was stored during a rotation
    signing_key: Secret
    signing_public: str
    vouches_for: frozenset[str] = field(default=frozenset(), compare=False)  # see sloth.backup.key_rotation

    def require_key(self, purpose: str = "open a backup") -> Secret:
        """Return the private key. Raises StateError if this computer does not have the key."""
        if self.key is None:
            raise build_missing_key_error(purpose)
        return self.key


@dataclass(frozen=True, kw_only=True)
class UnfinishedRestore:
    """An unfinished restore. `name` is a backup, or a node whose own data is used."""

    name: str
    begun: int  # Unix seconds
    node: str  # the control-plane node that comes first
    survivor: bool = False  # not from a backup, but from the data of `node`
    follows_logs: bool = False  # no backup was named, so databases that have lost their data get their newest writes

    @property
    def id(self) -> str:
        """An ID that distinguishes this restore from an earlier restore of the same backup.

        The ID is written to a node when that node's part of the restore is done.
        """
        return f"{self.name}/{self.begun}"


@dataclass(frozen=True, kw_only=True)
class OperationResult:
    """Result of the last verification or restore."""

    name: str
    at: int  # Unix seconds, when it ended
    seconds: float  # how long it took
    behind: int = 0  # seconds between the backup and the begin of the restore: what would have been lost


def get_current_keys(record: Record) -> Keys | None:
    """The cluster's backup keys, if any."""
    return next(iter(get_keyring(record)), None)


def get_keyring(record: Record) -> tuple[Keys, ...]:
    """Return all keys that decrypt this cluster's backups: the current keys, then replaced keys and keys from replaced states."""
    stored = [record.backup.get("keys"), *record.backup.get("older", ())]
    ring = [Keys(**values) for values in stored if values]
    if vouched := record.backup.get("vouched"):
        ring = [replace(keys, vouches_for=frozenset(vouched.get(compute_fingerprint(keys.certificate), ()))) for keys in ring]
    return _put_newest_first(ring)  # a rollback by an older sloth does not


def lacks_private_key(record: Record) -> bool:
    """Tell whether new backups are encrypted for a key that only another computer has."""
    keys = get_current_keys(record)
    return keys is not None and keys.key is None


def require_private_key(ring: Sequence[Keys], sealed_for: str, purpose: str) -> Secret:
    """Return the private key for a trusted manifest's fingerprint. Raises StateError."""
    return next(keys for keys in ring if compute_fingerprint(keys.certificate) == sealed_for).require_key(purpose)


def build_missing_key_error(purpose: str) -> StateError:
    # No KubernetesError, which callers take for damage of the backup.
    detail = "the control plane gets the key when whoever has made or last replaced the key runs `sloth up`"
    summary = f"cannot {purpose}: this computer does not have the private backup key"
    return StateError("backup/no-private-key", summary, detail=detail, hint="sloth explain backup/no-private-key")


def without_private_keys(record: Record) -> Record:
    ring = [_serialize_keys(replace(keys, key=None)) for keys in get_keyring(record)]
    return _with_backup_entries(record, keys=ring[0], older=ring[1:]) if ring else record


def is_signer_trusted(digest: str, signer: str, ring: Sequence[Keys]) -> bool:
    """Return whether the key with the fingerprint `signer` is trusted for the file with this digest or seal."""
    is_replaced = any(signer in list_replaced_fingerprints(keys.certificate) for keys in ring)
    return not is_replaced or any(digest in keys.vouches_for for keys in ring)


def _put_newest_first(ring: Sequence[Keys]) -> tuple[Keys, ...]:
    """Move the last successor of the first keys to the front, so that replaced keys never encrypt again."""
    successors = [keys for keys in ring[1:] if is_successor_of(keys.certificate, ring[0].certificate)]
    newest = max(successors, key=lambda keys: len(list_replaced_fingerprints(keys.certificate)), default=None)
    return tuple(sorted(ring, key=lambda keys: keys is not newest))


def get_unfinished_restore(record: Record) -> UnfinishedRestore | None:
    """The unfinished restore, if any."""
    values: Mapping[str, Any] | None = record.backup.get("restoring")
    return UnfinishedRestore(**values) if values else None


def get_last_result(record: Record, kind: str) -> OperationResult | None:
    """Return the last result of `kind`, which is `verified` or `restored`, or None."""
    values: Mapping[str, Any] | None = record.backup.get(kind)
    return OperationResult(**values) if values else None


def is_unchecked_import(record: Record) -> bool:
    """Return whether the state was imported without a run history. A later restore makes the cluster match the state."""
    restored = get_last_result(record, "restored")
    return record.imported_at > (restored.at if restored else 0)


def with_keys(record: Record, keys: Keys) -> Record:
    return _with_backup_entries(record, keys=_serialize_keys(keys))


def with_merged_keys(record: Record, others: Iterable[Keys]) -> Record:
    """Add `others` to the keys for decryption.

    The first key becomes the current key if the state had none; otherwise only a successor of the current key does.
    """
    have = get_keyring(record)
    merged: dict[str, Keys] = {}
    for keys in (*have, *others):
        known = merged.get(keys.certificate, keys)
        merged[keys.certificate] = replace(known if known.key else keys, vouches_for=known.vouches_for | keys.vouches_for)
    ring = _put_newest_first(list(merged.values()))
    vouched = {compute_fingerprint(keys.certificate): sorted(keys.vouches_for) for keys in ring if keys.vouches_for}
    if ring == have and vouched == record.backup.get("vouched", {}):
        return record
    return _with_backup_entries(with_keys(record, ring[0]), older=[_serialize_keys(keys) for keys in ring[1:]], vouched=vouched)


def record_after_delete(record: Record) -> Record | None:
    """Return the state to keep after a cluster is deleted: the backup keys, and the spec, which has the backup location.

    Return None if no backup or key outlives the cluster, or if only other computers can decrypt the backups. A new cluster must
    not encrypt for keys that only other computers hold.
    """
    if not any(keys.key for keys in get_keyring(record)):
        return None
    if get_installed_schedule(record)[0] and not has_backups(record):  # its only backups were on the control plane
        return None
    kept = {name: value for name, value in record.backup.items() if name in _KEPT_AFTER_DELETE}
    if "lineage" in kept:
        kept["founding"] = token_hex(8)  # the restore has not ended a cluster that is created after it
    if get_cluster_id(record):  # the last id stands for the deletion, which is later than every copy
        runs = [*get_full_run_history(record).ids, token_hex(6)][-MAX_RUNS:]
        kept["deleted"] = {"clusters": [*list_deleted_cluster_ids(record), get_cluster_id(record)], "runs": runs}
    after = replace(record.without_cluster(), backup=kept, components=record.components)
    return after.with_loaded_images(record.loaded_images)


def list_deleted_cluster_ids(record: Record) -> list[str]:
    """List the IDs of the deleted clusters whose backup keys this cluster has inherited."""
    return list(record.backup.get("deleted", {}).get("clusters", ()))


def get_full_run_history(record: Record) -> RunHistory:
    """Return the run history including the runs of deleted predecessor clusters, so that `down` makes no export outdated."""
    return replace(record.history, ids=(*record.backup.get("deleted", {}).get("runs", ()), *record.history.ids))


def get_initial_lineage(record: Record) -> str:
    """Return the lineage of this cluster's data until its first restore."""
    return str(record.backup.get("founding", ""))


def with_unfinished_restore(record: Record, what: UnfinishedRestore | None) -> Record:
    """Set or clear the unfinished restore."""
    return _with_backup_entries(record, restoring=asdict(what) if what else {})


def with_last_result(record: Record, kind: str, what: OperationResult) -> Record:
    return _with_backup_entries(record, **{kind: asdict(what)})


def with_completed_restore(record: Record, what: OperationResult, passed: Iterable[str] | None) -> Record:
    """Record a restore, and the backups in `passed`, which are newer than the restored backup.

    `passed` is None if no backup was restored. The backups are recorded by name, because their times come from nodes and
    `what.at` comes from this machine, and either clock may be wrong.
    """
    return _with_backup_entries(
        with_last_result(record, "restored", what), tried={}, passed={} if passed is None else {"names": sorted(passed)}
    )


def with_restore_attempt(record: Record, name: str, younger: Iterable[str]) -> Record:
    """Record which backup a restore is attempting, and the newer backups, such as the backup that the restore created first."""
    return _with_backup_entries(record, tried={"name": name, "younger": sorted(younger)})


def find_backup_tried_instead(record: Record, newest: str) -> str:
    """Return the backup that a failed restore chose instead of `newest`, or ""."""
    tried: Mapping[str, Any] | None = record.backup.get("tried")
    return str(tried["name"]) if tried and newest in tried["younger"] else ""


def with_next_revision(record: Record, snapshot: int) -> Record:
    """Choose the etcd revision at which a restored cluster starts: far above `snapshot` and above all earlier restores.

    `snapshot` is the snapshot's revision. A client that watches from a higher revision than etcd's gets neither events nor an
    error.
    """
    earlier = record.backup.get("revision", {}).get("first", 0)
    first = max(snapshot, earlier) + _REVISION_GAP
    return _with_backup_entries(record, revision={"first": first, "bump": first - snapshot})


def revision_bump(record: Record) -> int:
    """Return the number by which the current restore must raise its snapshot's revision."""
    return int(record.backup.get("revision", {}).get("bump", _REVISION_GAP))


def get_discarded_backups(record: Record) -> frozenset[str] | None:
    """Return the backups whose data the last restore discarded, or None if that is unknown."""
    noted: Mapping[str, list[str]] | None = record.backup.get("passed")
    return frozenset(noted["names"]) if noted else None


def with_last_backup(record: Record, name: str, taken: int, *, partial: bool = False) -> Record:
    """Record the newest backup created from this machine."""
    last = {"name": name, "taken": taken}
    return _with_backup_entries(record, last={**last, "partial": True} if partial else last)


def with_backup_location(record: Record, address: str) -> Record:
    """Record the location of the backups."""
    return _with_backup_entries(record, place=address)


def get_last_location(record: Record) -> str:
    """Last location of backups; "" if unknown."""
    address: str = record.backup.get("place", "")
    return address


def with_inventory_location(record: Record, address: str) -> Record:
    """Record that the backup location has a sealed inventory, so that every machine notices if the inventory goes missing."""
    return _with_backup_entries(record, inventory=address)


def find_other_location(record: Record, address: str) -> str:
    """Return the last used backup location if it differs from `address`, or else ""."""
    return "" if get_last_location(record) == address else get_last_location(record)


def has_backups(record: Record) -> bool:
    """Whether backups were made, restored or scheduled, other than on the control plane. Every export creates a key too."""
    in_use = (
        record.backup.get("last") or record.backup.get("passed") or get_last_location(record) or get_installed_schedule(record)[1]
    )
    return bool(get_keyring(record) and in_use)


def with_installed_schedule(record: Record, schedule: str, to: str) -> Record:
    """Record the schedule and location installed on the control plane."""
    return _with_backup_entries(record, scheduled={"schedule": schedule, "to": to} if schedule else {})


def get_installed_schedule(record: Record) -> tuple[str, str]:
    """Schedule and location last installed on the control plane; empty if unknown."""
    entry: Mapping[str, str] = record.backup.get("scheduled", {})
    return entry.get("schedule", ""), entry.get("to", "")


def with_first_backup_due(record: Record, *, is_due: bool) -> Record:
    """Record whether `up` has yet to start the first backup, so that an interrupted run is resumed."""
    return _with_backup_entries(record, first="due" if is_due else "")


def is_first_backup_due(record: Record) -> bool:
    return "first" in record.backup


def _serialize_keys(keys: Keys) -> dict[str, Any]:
    values = {each.name: getattr(keys, each.name) for each in fields(keys)}  # `asdict` would copy secrets
    del values["vouches_for"]  # stored in `vouched`
    return values


def _with_backup_entries(record: Record, **changes: Mapping[str, Any] | list[Any] | str) -> Record:
    return replace(record, backup={key: value for key, value in {**record.backup, **changes}.items() if value})


def build_status_summary(record: Record, now: float) -> dict[str, Any] | None:
    """Summarize the newest backup from this machine, the last verification and the last restore for `sloth status`.

    Return None if there is none of these.

    Times in seconds: `age` is None if the backup's time is in the future; `rpo` = how much newer the replaced data was than the
    backup; `rto` = duration of that restore.
    """
    last: Mapping[str, Any] | None = record.backup.get("last")
    verified, restored = get_last_result(record, "verified"), get_last_result(record, "restored")
    if not (last or verified or restored):
        return None
    return {
        "name": last["name"] if last else "",
        "age": max(0, int(now - last["taken"])) if last and not find_future_dated({"": last["taken"]}, now) else None,
        "verified": {"name": verified.name, "at": verified.at, "seconds": verified.seconds} if verified else None,
        "restored": (
            {"name": restored.name, "at": restored.at, "rto": restored.seconds, "rpo": restored.behind} if restored else None
        ),
    }


_MAX_CLOCK_SKEW = 600  # seconds by which clocks may differ


def find_future_dated(taken: Mapping[str, int], now: float) -> set[str]:
    """Return the backups whose time is in the future, and therefore unreliable."""
    return {name for name, at in taken.items() if at > now + _MAX_CLOCK_SKEW}
