"""Stores the uploads, edits, undos and Helm rollbacks that a person has previewed in the web UI as waiting plans."""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import secrets
from collections.abc import Callable
from contextlib import ExitStack

import msgspec

from sloth.errors import SlothError, UsageError
from sloth.files.msgspec_thread_safety import prepare
from sloth.fleet.changes.apply_uploaded_manifests import Upload
from sloth.fleet.changes.draft import Draft, Source, build_stale_plan_error
from sloth.fleet.changes.edit import Edit
from sloth.fleet.changes.undo import Undo
from sloth.fleet.changes.undo_history import ChangeHistory
from sloth.fleet.helm.rollback import Rollback
from sloth.fleet.plans.plan import Plan
from sloth.fleet.plans.propose import identify_cluster
from sloth.fleet.plans.store import PlanStore, StoredPlan
from sloth.fleet.request_scope import Scope

# Digests and marks depend on the values of Secrets. Nobody can test a guess without this key, which is stored only encrypted.
_KEY = secrets.token_bytes(32)
_NOT_WAITING = ("assistant/bad-digest", "assistant/no-plan", "assistant/plan-at-work")


class _Content(msgspec.Struct, frozen=True):
    """The encrypted part of a preview: the key for its fingerprints, and one upload, edit, undo or rollback."""

    key: bytes
    upload: Upload | None = None
    edit: Edit | None = None
    undo: str = ""
    rollback: Rollback | None = None


class Previews:
    """One user's previews for one cluster. All methods raise SlothError and ManyErrors."""

    def __init__(self, scope: Scope, history: ChangeHistory) -> None:
        self._scope = scope
        self._history = history
        self._store = PlanStore.of(scope, "previews")

    async def add(self, source: Source, draft: Draft) -> str:
        """Store a previewed change with the outcome that the user saw, and return the plan's digest."""
        lines = tuple(f"{step.label}: {step.action}" for step in draft.steps)
        stored = StoredPlan(
            plan=Plan(digest="", cluster=self._scope.cluster.name, title=source.verb, lines=lines),
            origin=await identify_cluster(self._scope),
            via="ui",
            changes=msgspec.json.encode(_wrap_source(source)).decode(),
            sealed=True,
            marks=[await asyncio.to_thread(_list_step_fingerprints, _KEY, draft)],
        )
        return (await asyncio.to_thread(self._store.add, stored)).digest

    async def find_source(self, digest: str) -> Source:
        """Return the upload, edit, undo or rollback from which a waiting plan was created."""
        with ExitStack() as stack:
            _, content = await asyncio.to_thread(self._claim, stack, digest)
        return self._unwrap_source(content)

    async def take(self, digest: str, check: Callable[[Draft], None]) -> tuple[Source, Draft]:
        """Repeat the dry run and, if the outcome is the same, consume the plan and return its source and draft.

        If `check` raises, the plan keeps waiting.
        """
        with ExitStack() as stack:
            stored, content = await asyncio.to_thread(self._claim, stack, digest)
            if (await identify_cluster(self._scope)).identity != stored.origin.identity:
                raise build_stale_plan_error([f"{stored.plan.cluster} is another cluster than the one that was planned for"])
            source = self._unwrap_source(content)
            draft = await source.compare(self._scope.client)
            marks = await asyncio.to_thread(_list_step_fingerprints, content.key, draft)
            if stored.is_stale(marks):
                planned = set(stored.marks[0])
                raise build_stale_plan_error(
                    [step.label for step, mark in zip(draft.steps, marks, strict=True) if mark not in planned]
                )
            check(draft)
            await asyncio.to_thread(self._store.remove, digest)
        return source, draft

    def _claim(self, stack: ExitStack, digest: str) -> tuple[StoredPlan, _Content]:
        try:
            stored, _ = stack.enter_context(self._store.claim(digest))
        except SlothError as error:
            if error.code not in _NOT_WAITING:
                raise
            raise _build_unknown_plan_error() from None
        if stored.plan.digest != digest or not stored.origin.matches_cluster(self._scope.cluster):
            raise _build_unknown_plan_error()
        return stored, msgspec.json.decode(self._store.read_changes(stored), type=prepare(_Content))

    def _unwrap_source(self, content: _Content) -> Source:
        return content.upload or content.edit or content.rollback or Undo(self._history, content.undo)


def compute_digest(source: Source, draft: Draft) -> str:
    """Compute the digest that identifies an immediately applied change in the audit log."""
    parts = [*(hashlib.sha256(text).hexdigest() for text in source.content), *_list_step_fingerprints(_KEY, draft)]
    return hmac.digest(_KEY, "".join(parts).encode(), "sha256").hex()


def _wrap_source(source: Source) -> _Content:
    if isinstance(source, Upload):
        return _Content(_KEY, upload=source)
    if isinstance(source, Edit):
        return _Content(_KEY, edit=source)
    if isinstance(source, Rollback):
        return _Content(_KEY, rollback=source)
    assert isinstance(source, Undo)  # noqa: S101  there is no other source
    return _Content(_KEY, undo=source.change)


def _list_step_fingerprints(key: bytes, draft: Draft) -> list[str]:
    return [hmac.digest(key, step.mark.encode(), "sha256").hex() for step in draft.steps]


def _build_unknown_plan_error() -> UsageError:
    return UsageError("web/no-plan", "this plan has been applied or forgotten", hint="preview the changes again")
