"""Stores each waiting plan in a private file, and decides when a plan has expired or is stale.

No two plans of a queue get the same short digest, so a late approval cannot apply a different plan.
"""

from __future__ import annotations

import base64
import fcntl
import hashlib
import os
import re
import secrets
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Literal, get_args

import msgspec

from sloth.errors import StateError, UsageError
from sloth.files.atomic_write import explain_read_errors, explain_write_errors, hold_flock, replace_file
from sloth.files.msgspec_thread_safety import prepare
from sloth.fleet.cluster_sources import ClusterInfo, Source
from sloth.fleet.plans.plan import SHORT_DIGEST_LENGTH, Plan
from sloth.fleet.plans.planned_change import Command, refuse_change
from sloth.fleet.request_scope import Scope
from sloth.manifests.encrypt_history_secrets import KeySeal
from sloth.model.change import Change, Mend
from sloth.runtime.load_spec_and_state import data_root

PLAN_LIFETIME = timedelta(hours=24)
MAX_PLANS = 200  # of a queue
MAX_BYTES = 24 << 20
# `sloth approve` takes proposals; the page takes the others. No queue can displace the plans of another.
Queue = Literal["proposals", "previews", "runs", "buttons"]
_REMEMBERED = 20_000  # short digests, of 65,536
_CHANGES = {each.__name__: each for each in get_args(Change)}


class Origin(msgspec.Struct, frozen=True):
    """Identifies a plan's cluster: how to find it again, and how to distinguish it from a later cluster of the same name."""

    source: Source
    name: str
    identity: str
    state: str = ""
    kubeconfig: str = ""
    files: Sequence[str] = ()

    def matches_cluster(self, cluster: ClusterInfo) -> bool:
        return (self.source, self.name) == (cluster.source, cluster.name_in_source)


class StoredPlan(msgspec.Struct, frozen=True, kw_only=True):
    """A plan with the data needed to approve it. `changes` is JSON, which is encrypted if `sealed` is true."""

    plan: Plan
    origin: Origin
    via: str
    changes: str
    sealed: bool = False
    marks: list[list[str]]  # of each change
    subjects: list[str] = []  # of sloth's own verbs, for RBAC
    salt: str = ""  # so that nobody can guess a Secret's value from the digest
    done: int = 0  # changes that were carried out
    at_work: bool = False  # the next one has begun
    command: Command | None = None  # of that one

    def compute_digest(self, changes: str) -> str:
        return hashlib.sha256(msgspec.json.encode([self.salt, self.origin.identity, changes, self.marks])).hexdigest()

    def is_stale(self, marks: Sequence[str], at: int = 0) -> bool:
        """Return whether change number `at` now has another outcome than shown. An interrupted change may have less to do."""
        if self.at_work and at == self.done:
            return not set(marks) <= set(self.marks[at])
        return list(marks) != self.marks[at]


def has_expired(since: datetime) -> bool:
    """Whether a plan that began to wait at this time has waited too long."""
    return datetime.now(UTC) - since >= PLAN_LIFETIME


def encode_changes(changes: Sequence[Change]) -> str:
    """Encode the changes as JSON. Raises UsageError."""
    try:
        return msgspec.json.encode([[type(each).__name__, each] for each in changes], enc_hook=dict).decode()
    except (UnicodeError, RecursionError):
        raise refuse_change("the change is not valid text, or is nested too deeply") from None


class PlanStore:
    """One queue of one user. `user` is empty for the owner of this machine. All methods block, and raise SlothError."""

    def __init__(self, root: Path, user: str = "", queue: Queue = "proposals") -> None:
        self._root = root
        own = root / "plans" / hashlib.sha256(user.encode()).hexdigest()[:16]
        self._folder = own if queue == "proposals" else own / queue

    @classmethod
    def of(cls, scope: Scope, queue: Queue = "proposals") -> PlanStore:
        return cls(data_root(scope.options), scope.actor.name, queue)

    def add(self, new: StoredPlan) -> Plan:
        """Assign a digest to the plan, and store the plan. If a plan with the same outcome is waiting, its digest is reused."""
        changes = new.changes
        if new.sealed:
            changes = base64.b64encode(KeySeal(self._root).close(changes.encode(), "a plan")).decode()
        with explain_write_errors(self._folder), hold_flock(self._folder / "lock"):
            for old in self.list():
                if old.marks != new.marks:  # spares hashing a large upload once for every plan
                    continue
                if msgspec.structs.replace(new, salt=old.salt).compute_digest(new.changes) == old.plan.digest:
                    return old.plan if old.plan.begun else self._renew_expiry(old)
            kept = self._issue_digest(new)
            plan = self.save(msgspec.structs.replace(kept, changes=changes)).plan
            self._prune()
        return plan

    def _renew_expiry(self, old: StoredPlan) -> Plan:
        with suppress(StateError, UsageError), self.claim(old.plan.digest) as (kept, _):  # unless it is being approved
            return self.save(kept).plan
        return old.plan

    def save(self, kept: StoredPlan) -> StoredPlan:
        """Write the plan to its file, and restart its lifetime."""
        expires = f"{datetime.now(UTC) + PLAN_LIFETIME:%Y-%m-%dT%H:%M:%SZ}"
        kept = msgspec.structs.replace(kept, plan=replace(kept.plan, expires=expires))
        with explain_write_errors(self._folder):
            replace_file(self._folder / f"{kept.plan.digest}.json", msgspec.json.encode(kept))
        return kept

    def list(self, prefix: str = "") -> Sequence[StoredPlan]:
        """List the stored plans, newest first. Expired and damaged plans are skipped."""
        found, now = [], f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"
        with explain_read_errors(self._folder):
            for path, _ in self._list_files(prefix):
                with suppress(FileNotFoundError, msgspec.DecodeError, UnicodeDecodeError):
                    found.append(msgspec.json.decode(path.read_bytes(), type=prepare(StoredPlan)))
        return [each for each in found if each.plan.expires > now]

    def find(self, prefix: str) -> StoredPlan:
        if not re.fullmatch(f"[0-9a-fA-F]{{{SHORT_DIGEST_LENGTH},64}}", prefix):
            summary = f"{prefix[:70]!r} is not a digest: type at least its first {SHORT_DIGEST_LENGTH} characters"
            raise UsageError("assistant/bad-digest", summary, hint="sloth approve")
        found = self.list(prefix.lower())
        if len(found) != 1:
            raise build_plan_not_found_error(prefix)
        return found[0]

    def read_changes(self, kept: StoredPlan) -> str:
        """Decrypt a plan's changes, and check them against its digest."""
        text = kept.changes
        if kept.sealed:
            text = KeySeal(self._root).open(base64.b64decode(text), "a plan").decode()
        if kept.compute_digest(text) != kept.plan.digest:
            summary = f"the file of plan {kept.plan.digest[:SHORT_DIGEST_LENGTH]} was edited; nothing was changed"
            raise StateError(
                "assistant/stale-plan", summary, hint=f"sloth approve {kept.plan.digest[:SHORT_DIGEST_LENGTH]} --reject"
            )
        return text

    def read_fix(self, kept: StoredPlan) -> Mend:
        pairs = msgspec.json.decode(self.read_changes(kept), type=list[tuple[str, Any]])
        return Mend(
            title=kept.plan.title, changes=tuple(msgspec.convert(values, prepare(_CHANGES[name])) for name, values in pairs)
        )

    @contextmanager
    def claim(self, prefix: str) -> Iterator[tuple[StoredPlan, int]]:
        """Lock a plan, and yield it with the lock. The lock is released when the last process that has inherited it ends."""
        digest = self.find(prefix).plan.digest
        with explain_write_errors(self._folder):
            lock = os.open(self._folder / f"{digest}.lock", os.O_RDWR | os.O_CREAT, 0o600)
        try:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                summary = f"plan {digest[:SHORT_DIGEST_LENGTH]} is being carried out by another process"
                raise StateError("assistant/plan-at-work", summary, hint="wait for it to end") from None
            yield self.find(digest), lock  # it may have been finished meanwhile
        finally:
            os.close(lock)

    def remove(self, digest: str) -> None:
        with explain_write_errors(self._folder):
            for suffix in ("json", "lock"):
                (self._folder / f"{digest}.{suffix}").unlink(missing_ok=True)

    def _issue_digest(self, new: StoredPlan) -> StoredPlan:
        ledger = self._folder / "issued"
        issued = ledger.read_text("latin-1").split()[-_REMEMBERED:] if ledger.exists() else []
        taken = {*issued, *(path.name[:SHORT_DIGEST_LENGTH] for path, _ in self._list_files())}
        while True:
            kept = msgspec.structs.replace(new, salt=secrets.token_hex(16))
            if (digest := kept.compute_digest(new.changes))[:SHORT_DIGEST_LENGTH] not in taken:
                replace_file(ledger, " ".join([*issued, digest[:SHORT_DIGEST_LENGTH]]).encode())
                return msgspec.structs.replace(kept, plan=replace(kept.plan, digest=digest))

    def _prune(self) -> None:
        """Delete expired plans, and the oldest plans beyond the limits unless they have begun."""
        size = 0
        for number, (path, stat) in enumerate(self._list_files()):
            size += stat.st_size
            expired = has_expired(datetime.fromtimestamp(stat.st_mtime, UTC))
            surplus = number >= MAX_PLANS or (number and size > MAX_BYTES)
            if expired or (surplus and not any(each.plan.begun for each in self.list(path.stem))):
                self.remove(path.stem)

    def _list_files(self, prefix: str = "") -> Sequence[tuple[Path, os.stat_result]]:
        found = []
        for path in self._folder.glob(f"{prefix}*.json"):
            with suppress(FileNotFoundError):
                found.append((path, path.stat()))
        return sorted(found, key=lambda each: each[1].st_mtime_ns, reverse=True)


def build_plan_not_found_error(prefix: str) -> UsageError:
    detail = "It was carried out, rejected or found stale, has expired, or was made by another user or for another cluster."
    return UsageError("assistant/no-plan", f"plan {prefix} not found", detail=detail, hint="sloth approve")
