"""Approves and applies stored plans. No other module turns a plan into a change, and the assistant cannot import this one."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory

from msgspec.structs import replace as replace_fields

from sloth.errors import KubernetesError, SlothError, StateError, UsageError
from sloth.fleet.changes.draft import Outcome, Step
from sloth.fleet.plans.allowed_operations import LOSS_CODES, Request, read_request
from sloth.fleet.plans.plan import SHORT_DIGEST_LENGTH, Plan
from sloth.fleet.plans.planned_change import Command, Part
from sloth.fleet.plans.propose import (
    find_plan,
    identify_cluster,
    list_fingerprints,
    needs_typed_name,
    require_permissions,
    sanitize_line,
    try_change,
)
from sloth.fleet.plans.run_sloth_subprocess import run_sloth_command
from sloth.fleet.plans.store import PlanStore, Queue, StoredPlan
from sloth.fleet.plans.undo import open_history
from sloth.fleet.plans.watch_new_pods import watch_new_pods
from sloth.fleet.request_scope import Scope
from sloth.kube import ApiError
from sloth.kube.audit.auditor import person
from sloth.kube.audit.non_api_changes import describe_change, log_change
from sloth.kube.workloads.deleting import Target
from sloth.model.change import Change, RunOperation
from sloth.model.common_command_options import Options
from sloth.model.predicted_outage_types import parse_pending_pods
from sloth.model.text_formatting import pluralize
from sloth.runtime.load_spec_and_state import data_root

WAIT = 120.0  # seconds for changed objects to become healthy
_SHOWN = 9  # lines of a stale plan, then and now


@dataclass(frozen=True, kw_only=True)
class Approval:
    """The result of applying a plan. `healthy` is null if nothing was watched."""

    plan: Plan
    healthy: bool | None
    text: str


async def approve(
    scope: Scope, prefix: str, *, wait: float = WAIT, say: Callable[[str], None] = lambda text: None, queue: Queue = "proposals"
) -> Approval:
    """Repeat the dry run, and apply the plan once if the outcome is the same; or resume it. Raises SlothError, ManyErrors."""
    store, digest = PlanStore.of(scope, queue), (await find_plan(scope, prefix, queue)).plan.digest
    began = time.monotonic()
    with ExitStack() as stack:
        kept, lock = await asyncio.to_thread(stack.enter_context, store.claim(digest))
        work = _PlanAttempt(scope, store, kept, lock, Path(stack.enter_context(TemporaryDirectory(prefix="sloth-plan-"))))
        try:
            steps = await work.run()
        except SlothError as error:
            if error.code in ("assistant/stale-plan", "kube/plan-stale", "plan/moved"):
                await asyncio.to_thread(store.remove, digest)
            raise
        await asyncio.to_thread(store.remove, digest)
    done = f"Plan {digest[:SHORT_DIGEST_LENGTH]} was carried out"
    if work.ready:
        done += f" ({pluralize(work.ready, 'node')} Ready)"
    if work.pending:
        done += f"; {'; '.join(work.pending)}"
    if not steps:
        return Approval(plan=kept.plan, healthy=True if work.ready else None, text=f"{done}.")
    if not wait:
        return Approval(plan=kept.plan, healthy=None, text=f"{done}.")
    say(f"{done}; waiting up to {wait:g} s until it is healthy")
    try:
        await _wait_for_objects(scope, steps, wait)
        changed = [each.result or each.given or {} for each in steps if each.action != "delete" and not _is_paused(each)]
        await watch_new_pods(scope.client, changed, began, wait)
    except SlothError as error:
        if isinstance(error, ApiError) and error.status == 403:
            return Approval(plan=kept.plan, healthy=None, text=f"{done}; its result could not be watched: {error.summary}")
        return Approval(plan=kept.plan, healthy=False, text=f"{done}, but {error.summary}\n{error.detail}".rstrip())
    names = ", ".join(dict.fromkeys(f"{each.label} is {'gone' if each.action == 'delete' else 'healthy'}" for each in steps))
    return Approval(plan=kept.plan, healthy=True, text=sanitize_line(f"{done}: {names}."))


async def consume_operation_plan(scope: Scope, digest: str, typed_name: str = "") -> tuple[Request, Command | None]:
    """Consume a button's single-operation plan if its outcome is unchanged. The caller starts the run. Raises SlothError."""
    store = PlanStore.of(scope, "buttons")
    with ExitStack() as stack:
        kept, lock = await asyncio.to_thread(stack.enter_context, store.claim(digest))
        work = _PlanAttempt(scope, store, kept, lock, Path(stack.enter_context(TemporaryDirectory(prefix="sloth-plan-"))))
        changes = (await asyncio.to_thread(store.read_fix, kept)).changes
        if any(map(needs_typed_name, changes)) and typed_name != kept.plan.confirm:
            summary = f"the name {kept.plan.confirm} was not typed: nothing was changed"
            raise UsageError("usage/not-confirmed", summary, hint="send the application's name as `confirm`")
        (change,), (part,) = await work.check()
        assert isinstance(change, RunOperation)  # noqa: S101  no other change of a button needs a right of sloth
        await asyncio.to_thread(store.remove, digest)
    return read_request(change), part.command


def reject_plan(options: Options, user: str, prefix: str) -> Plan:
    """Delete a waiting plan without applying it. Blocks. Raises SlothError."""
    store = PlanStore(data_root(options), user)
    with store.claim(prefix) as (kept, _), log_change(data_root(options) / "audit", _build_audit_entry(kept, "reject", user)):
        store.remove(kept.plan.digest)
    return kept.plan


def _build_audit_entry(kept: StoredPlan, verb: str, user: str) -> dict[str, object]:
    plan, by = kept.plan, f"{user or person()} via {kept.via}"
    return describe_change(
        verb, "plans", plan.digest[:SHORT_DIGEST_LENGTH], by, cluster=plan.cluster, plan=plan.digest, title=plan.title
    )


@dataclass
class _PlanAttempt:
    """One attempt to apply a claimed plan. The progress is stored in the plan's file."""

    scope: Scope
    store: PlanStore
    kept: StoredPlan
    lock: int
    scratch: Path
    ready: int = 0  # nodes that `up` has waited for
    pending: Sequence[str] = ()  # sentences about pods that a drain has left without a node

    async def check(self) -> tuple[Sequence[Change], list[Part]]:
        """Return all changes, and the parts that are left to do. Raises SlothError if the plan is stale."""
        scope, first = self.scope, self.kept.done
        await require_permissions(scope, self.kept.subjects)
        if (await identify_cluster(scope)).identity != self.kept.origin.identity:
            raise self._build_stale_error([f"{scope.cluster.name} is another cluster than the one that was planned for"])
        changes = (await asyncio.to_thread(self.store.read_fix, self.kept)).changes
        return changes, [await self._replan_change(at, changes[at]) for at in range(first, len(changes))]

    async def run(self) -> list[Step]:
        scope, first = self.scope, self.kept.done
        changes, parts = await self.check()
        entry, done, steps = _build_audit_entry(self.kept, "approve", scope.actor.name), list[Outcome](), list[Step]()
        try:
            with log_change(data_root(scope.options) / "audit", entry):
                for at, tried in enumerate(parts, first):
                    # An earlier change may have taken minutes, or have touched the same object.
                    part = tried if at == first else await self._replan_change(at, changes[at])
                    await self._apply_part(at, part, str(entry["by"]), done)
                    steps += part.steps
        finally:
            if done:
                with suppress(SlothError):  # the change is made; an error would say that it is not
                    await asyncio.to_thread(open_history(scope).add, "approve", done)
        return steps

    async def _apply_part(self, at: int, part: Part, by: str, done: list[Outcome]) -> None:
        before = self.kept
        await self._save(done=at, at_work=True, command=part.command, plan=replace(before.plan, begun=True))
        try:
            if part.carry_out and part.lines:
                await part.carry_out(self.scope.client.part_of(before.plan.digest), done)
                self.pending = [*self.pending, *(await part.find_pending() if part.find_pending else ())]
            if part.command and part.lines:
                result = await run_sloth_command(self.scope.options, part.command, by=by, lock=self.lock)
                self.ready = len(result["data"]["nodes"]) if result["kind"] == "Up" else self.ready
                if "pending" in result.get("data", ()):
                    self.pending = [*self.pending, *parse_pending_pods(result["data"]["pending"]).lines]
        except StateError as error:
            # It has not begun. As an interrupted one it would later go on unchecked, whatever the other run has changed.
            if error.code == "state/locked":
                await asyncio.to_thread(self.store.save, before)
            raise
        except KubernetesError as error:
            if error.code in LOSS_CODES:  # the plan did not name this loss, so no second try can succeed
                raise self._build_stale_error([error.summary, error.detail]) from error
            raise
        await self._save(done=at + 1, at_work=False, command=None)

    async def _save(self, **fields: object) -> None:
        self.kept = await asyncio.to_thread(self.store.save, replace_fields(self.kept, **fields))

    async def _replan_change(self, at: int, change: Change) -> Part:
        kept = self.kept
        interrupted = kept.at_work and at == kept.done
        if interrupted and kept.command:
            from sloth.fleet.plans.dry_runs import find_resume_command

            if command := await find_resume_command(self.scope, kept.command):
                return Part(lines=kept.plan.lines, marks=[], command=command)
        try:
            part = await try_change(self.scope, change, self.scratch)
        except SlothError as error:
            if not (isinstance(error, ApiError) and error.status == 404) and error.code != "web/no-change":
                raise
            if interrupted:
                return Part(lines=[], marks=[])
            raise self._build_stale_error([error.summary]) from None
        marks = list_fingerprints(part)
        # The spec has the plan's edit already, and others that were not approved.
        has_other_edits = kept.command and kept.command.spec_after and not marks
        if has_other_edits or kept.is_stale(marks, at):
            raise self._build_stale_error(_list_plan_differences(kept.plan, part))
        return part

    def _build_stale_error(self, moved: Sequence[str]) -> StateError:
        outcome = "the rest was not done" if self.kept.plan.begun else "nothing was changed"
        summary = f"plan {self.kept.plan.digest[:SHORT_DIGEST_LENGTH]} is stale: the cluster has changed since; {outcome}"
        return StateError("assistant/stale-plan", summary, detail="\n".join(moved), hint="ask again for a new plan")


def _list_plan_differences(plan: Plan, part: Part) -> list[str]:
    then, now = [*plan.lines, *plan.risks], [sanitize_line(line) for line in (*part.lines, *part.risks)]
    moved = [f"planned: {line}" for line in then if line not in now][:_SHOWN]
    moved += [f"now:     {line}" for line in now if line not in then][:_SHOWN] if now else ["now:     nothing would change"]
    return moved or ["an object was created again, or a hidden value or the spec has changed"]


async def _wait_for_objects(scope: Scope, steps: Sequence[Step], seconds: float) -> None:
    client = scope.client
    found = [(each, await client.resource(each.entry.resource)) for each in steps]
    gone = [Target(kind, x.entry.namespace, x.entry.name, x.entry.uid) for x, kind in found if x.action == "delete"]
    changed = [(kind, x.entry.namespace, x.entry.name) for x, kind in found if x.action != "delete" and not _is_paused(x)]
    if gone:
        await client.wait_deleted(gone, seconds)
    if changed:
        await client.wait_many(changed, seconds=seconds)


def _is_paused(step: Step) -> bool:
    return bool(((step.result or {}).get("spec") or {}).get("paused"))
