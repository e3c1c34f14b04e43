"""Stores one user's last changes in one cluster, so that the changes can be undone.

Each file has two lines: the summary for listings, and the objects before and after the change. The values of Secrets are
encrypted.
"""

from __future__ import annotations

import base64
import hashlib
import re
import secrets
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal

import msgspec

from sloth.errors import UsageError
from sloth.files.atomic_write import explain_read_errors, explain_write_errors, replace_file
from sloth.files.directory_helpers import private
from sloth.files.msgspec_thread_safety import prepare
from sloth.fleet.changes.draft import Outcome
from sloth.fleet.changes.parse_manifests import strip_managed_fields
from sloth.kube.applying.extract_and_encrypt_secrets import (
    decrypt_json,
    encrypt_json,
    extract_secret_values,
    mask_secret_values,
    restore_secret_values,
)
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.wire import Object, dumps
from sloth.manifests.encrypt_history_secrets import KeySeal

KEPT_CHANGES = 20
_ID = re.compile(r"[0-9]{20}-[0-9a-f]{8}")


@dataclass(frozen=True, kw_only=True)
class ChangedObject:
    """An object that a change created or changed."""

    action: Literal["create", "change"]
    group: str
    kind: str
    namespace: str
    name: str
    uid: str


@dataclass(frozen=True, kw_only=True)
class AppliedChange:
    """A plan that was applied."""

    id: str
    at: datetime
    verb: str
    objects: list[ChangedObject]
    undone: bool = False


class _Kept(msgspec.Struct):
    created: list[bool]
    objects: list[Object]  # of each outcome the object before, unless it was created, and after
    sealed: str


class ChangeHistory:
    """Stores one user's recent changes under `root`, sloth's data directory. All methods block, and can raise StateError."""

    def __init__(self, root: Path, cluster: str, user: str) -> None:
        self._owner = hashlib.sha256(dumps([cluster, user])).hexdigest()[:32]
        self._folder, self._seal = root / "ui" / "changes" / self._owner, KeySeal(root)

    def add(self, verb: str, outcomes: Sequence[Outcome]) -> AppliedChange:
        """Save a change, and delete the oldest changes.

        Raises CredentialsError if the change has a Secret and there is no key.
        """
        now = datetime.now(UTC)
        listed = [_summarize_object(after, created=before is None) for before, after in outcomes]
        change = AppliedChange(id=f"{now:%Y%m%d%H%M%S%f}-{secrets.token_hex(4)}", at=now, verb=verb, objects=listed)
        objects = [strip_managed_fields(item) for outcome in outcomes for item in outcome if item]
        hidden = extract_secret_values(objects)
        sealed = (
            base64.b64encode(encrypt_json(hidden, self._seal, self._get_encryption_context(change.id))).decode() if hidden else ""
        )
        kept = _Kept([before is None for before, _ in outcomes], [mask_secret_values(each) for each in objects], sealed)
        self._write(change, dumps(kept))
        return change

    def list_changes(self) -> list[AppliedChange]:
        """List the saved changes, newest first. Damaged files are skipped."""
        changes = []
        with explain_read_errors(self._folder):
            for path in self._list_files():
                with suppress(FileNotFoundError, msgspec.DecodeError), path.open("rb") as file:
                    changes.append(msgspec.json.decode(file.readline(), type=prepare(AppliedChange)))
        return changes

    def read(self, change: str) -> list[Outcome]:
        """Return each object before and after a saved change. Raises UsageError or KubernetesError (`kube/sealed`)."""
        kept = None
        with explain_read_errors(self._folder), suppress(FileNotFoundError, msgspec.DecodeError):
            if _ID.fullmatch(change):
                kept = msgspec.json.decode(
                    (self._folder / f"{change}.jsonl").read_bytes().partition(b"\n")[2], type=prepare(_Kept)
                )
        if kept is None:
            summary = f"this change is not among your last {KEPT_CHANGES}, or has been undone"
            raise UsageError("web/no-change", summary, hint="edit the object to change it back")
        hidden = (
            decrypt_json(base64.b64decode(kept.sealed), self._seal, self._get_encryption_context(change)) if kept.sealed else {}
        )
        objects = iter(restore_secret_values(kept.objects, hidden))
        return [(None if created else next(objects), next(objects)) for created in kept.created]

    def mark_undone(self, change: str) -> None:
        """Mark a change as undone. The change stays in the list, but its saved objects are deleted."""
        for each in self.list_changes():
            if each.id == change:
                self._write(replace(each, undone=True), b"")

    def _write(self, change: AppliedChange, objects: bytes) -> None:
        with explain_write_errors(self._folder):
            replace_file(private(self._folder) / f"{change.id}.jsonl", msgspec.json.encode(change) + b"\n" + objects)
            for path in self._list_files()[KEPT_CHANGES:]:
                path.unlink(missing_ok=True)

    def _list_files(self) -> list[Path]:
        return sorted(self._folder.glob("[0-9]*.jsonl"), reverse=True)

    def _get_encryption_context(self, change: str) -> str:
        return f"change {change} of {self._owner}"


def _summarize_object(item: Object, *, created: bool) -> ChangedObject:
    entry = build_inventory_entry(item, item)
    identity = {"group": entry.group, "kind": entry.kind, "namespace": entry.namespace, "name": entry.name, "uid": entry.uid}
    return ChangedObject(action="create" if created else "change", **identity)
