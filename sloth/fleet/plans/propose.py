"""Turns a fix into a stored plan. Nothing here changes a cluster or a spec."""

from __future__ import annotations

import asyncio
import hashlib
import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from sloth.errors import UsageError
from sloth.fleet import authorize_sloth_operations
from sloth.fleet.plans.actions import plan_action
from sloth.fleet.plans.allowed_operations import read_request
from sloth.fleet.plans.build_rollout_patches import build_rollout_patch
from sloth.fleet.plans.confirmation_name import choose_typed_name
from sloth.fleet.plans.dry_run_object_changes import plan_object_change
from sloth.fleet.plans.masked_text_guard import check_hidden_text
from sloth.fleet.plans.plan import Plan
from sloth.fleet.plans.plan_node_maintenance import BY_API, plan_maintenance_by_api
from sloth.fleet.plans.planned_change import Part, refuse_change
from sloth.fleet.plans.spec_permissions import check_editable_fields, is_resize
from sloth.fleet.plans.store import Origin, PlanStore, Queue, StoredPlan, build_plan_not_found_error, encode_changes
from sloth.fleet.plans.undo import dry_run_undo, find_last_change
from sloth.fleet.plans.widen_fix_to_application import widen_fix_to_application
from sloth.fleet.request_scope import Scope
from sloth.kube import ApiError, kubeconfig
from sloth.model.change import ActOnObjects, Change, EditSpec, Mend, RunOperation
from sloth.model.mask_guessable_secrets import work_for_owner
from sloth.model.redaction import redact
from sloth.model.secret import MASK, mask
from sloth.model.text_formatting import make_printable

MOST_CHANGES, LARGEST = 50, 1 << 20  # bytes
_LONGEST_TITLE = 200


async def propose(scope: Scope, fix: Mend, *, via: str = "assistant", by_model: bool = False) -> Plan:
    """Plan a fix, and store the plan for the user. Raises SlothError (`assistant/no-change` if nothing changes), ManyErrors.

    `by_model` means that a language model wrote the values, so the user knows the values only from the plan.
    """
    plan, _ = await make_plan(scope, fix, via=via, by_model=by_model)
    return plan


async def make_plan(
    scope: Scope, fix: Mend, *, via: str, by_model: bool = False, queue: Queue = "proposals"
) -> tuple[Plan, list[Part]]:
    """Plan a fix like `propose`, store the plan in the given queue, and return the plan with its parts."""
    if len(fix.changes) > MOST_CHANGES or len(encode_changes(fix.changes)) > LARGEST:
        raise refuse_change(f"a plan holds at most {MOST_CHANGES} changes and {LARGEST >> 20} MiB")
    if queue != "buttons" and any(map(needs_typed_name, fix.changes)):
        raise refuse_change("only a person can restore data", "use the tab Data of the application, or `sloth volumes restore`")
    fix = await widen_fix_to_application(scope, fix)
    subjects = [_find_required_permission(scope, each) for each in fix.changes]
    await require_permissions(scope, subjects)
    if any(subjects) and not all(subjects) and not scope.actor.is_owner:  # its process has this machine's rights
        raise refuse_change("changes of objects and operations of sloth need separate plans")
    changes = [await _resolve_relative_change(scope, each) for each in fix.changes]
    with TemporaryDirectory(prefix="sloth-plan-") as scratch:
        tried = [(each, await try_change(scope, each, Path(scratch))) for each in changes]
    changes, parts = [change for change, part in tried if part.lines], [part for _, part in tried if part.lines]
    if not parts:
        raise UsageError("assistant/no-change", f"nothing would change: {sanitize_line(fix.title)}", hint="sloth ask help")
    _refuse_overlap(parts)
    risks = [risk for part in parts for risk in part.risks]
    steps = [step for part in parts for step in part.steps]
    if by_model:
        risks += check_hidden_text(steps)
    typed_name = next((part.typed_name for part in parts if part.typed_name), "") or choose_typed_name(
        scope.cluster.name, steps, operation_loses_data=any(part.loses_data for part in parts)
    )
    plan = Plan(
        digest="",
        cluster=sanitize_line(scope.cluster.name),
        title=sanitize_line(fix.title)[:_LONGEST_TITLE],
        lines=tuple(sanitize_line(line) for part in parts for line in part.lines),
        risks=tuple(dict.fromkeys(map(sanitize_line, risks))),
        price=", ".join(part.price for part in parts if part.price),
        confirm=sanitize_line(typed_name),
    )
    text = encode_changes(changes)
    kept = StoredPlan(
        plan=plan,
        origin=await identify_cluster(scope),
        via=via,
        changes=text,
        sealed=_may_hold_secret(text, parts),
        marks=[list_fingerprints(each) for each in parts],
        subjects=sorted(set(filter(None, subjects))),
    )
    return await asyncio.to_thread(PlanStore.of(scope, queue).add, kept), parts


def needs_typed_name(change: Change) -> bool:
    """Return whether the server requires the user to type the plan's `confirm` name to approve it. Raises UsageError."""
    return isinstance(change, RunOperation) and read_request(change).operation.needs_typed_name


@work_for_owner()
def _may_hold_secret(changes: str, parts: Sequence[Part]) -> bool:
    """Return whether the changes must be encrypted. Others stay plain, so a terminal with another passphrase can approve them."""
    if "Secret" in changes or any(step.entry.kind == "Secret" for part in parts for step in part.steps):
        return True
    return redact(changes) != changes or any(MASK in line for part in parts for line in part.lines)


async def load_plan_and_fix(scope: Scope, prefix: str) -> tuple[Plan, Mend]:
    """Return a waiting plan of this cluster and its fix, which may contain values of Secrets. Raises SlothError."""
    kept = await find_plan(scope, prefix)
    return kept.plan, await asyncio.to_thread(PlanStore.of(scope).read_fix, kept)


async def find_plan(scope: Scope, prefix: str, queue: Queue = "proposals") -> StoredPlan:
    """Return the stored plan of this cluster whose digest begins with `prefix`. Raises SlothError."""
    kept = await asyncio.to_thread(PlanStore.of(scope, queue).find, prefix)
    if not kept.origin.matches_cluster(scope.cluster):
        raise build_plan_not_found_error(prefix)
    return kept


async def try_change(scope: Scope, change: Change, scratch: Path) -> Part:
    """Dry-run one change, and return its planned outcome. Raises SlothError, ManyErrors."""
    if isinstance(change, ActOnObjects):
        return await plan_action(scope.client, change)
    if not isinstance(change, (EditSpec, RunOperation)):
        return await plan_object_change(scope, change)
    if isinstance(change, RunOperation) and not _find_required_permission(scope, change):
        values = read_request(change).values
        return await (
            dry_run_undo(scope, values) if change.verb == "undo" else plan_maintenance_by_api(scope.client, change.verb, values)
        )
    from sloth.fleet.plans.dry_runs import dry_run_operation, dry_run_reconcile  # the spec's modules are slow to import

    if isinstance(change, RunOperation) and change.verb == "reconcile":
        return await dry_run_reconcile(scope)
    return await dry_run_operation(scope, change, scratch)


async def require_permissions(scope: Scope, subjects: Sequence[str]) -> None:
    """Require that the user has the `create` permission for each of `subjects`. Raises SlothError."""
    for subject in sorted(set(filter(None, subjects))):
        await authorize_sloth_operations.require_permission(scope.actor, scope.client, "create", subject)


async def identify_cluster(scope: Scope) -> Origin:
    """Identify the cluster. A cluster with a state is identified by its CA, even if its API is down. Raises SlothError."""
    connection, source = scope.client.connection, scope.cluster.source
    signs: list[object] = [connection.ca]
    if source != "record":
        signs.append(connection.server)
        with suppress(ApiError):
            signs.append((await scope.client.get("namespaces", "kube-system"))["metadata"]["uid"])
    return Origin(
        source,
        scope.cluster.name_in_source,
        identity=hashlib.sha256(repr([source, scope.cluster.name_in_source, *signs]).encode()).hexdigest(),
        state=scope.options.state,
        kubeconfig=os.pathsep.join(str(each.absolute()) for each in kubeconfig.paths()) if source == "context" else "",
        files=[str(each.absolute()) for each in scope.options.files],
    )


def list_fingerprints(part: Part) -> list[str]:
    """Return hashes of the part's marks and risks. Risks are included because a new risk also makes a plan stale."""
    return [hashlib.sha256(each.encode(errors="replace")).hexdigest() for each in (*part.marks, *part.risks)]


def sanitize_line(text: str) -> str:
    """Mask the secrets in `text`, and make it one printable line, whatever the cluster has put into it."""
    return make_printable(mask(text))


def _find_required_permission(scope: Scope, change: Change) -> str:
    """Return the RBAC subject that the change requires, or "" if the change uses the API with the user's own permissions."""
    if isinstance(change, RunOperation):
        subject: str = read_request(change).operation.right or ""
        if change.verb in BY_API and scope.cluster.source != "record":
            subject = ""
    elif isinstance(change, EditSpec):
        check_editable_fields(change)
        subject = "nodes" if is_resize(change) else "clusters"
    else:
        return ""
    if subject and scope.cluster.source != "record":
        summary = f"{scope.cluster.name} was not created by sloth, so sloth cannot operate its nodes"
        raise UsageError("assistant/no-record", summary, hint="use the tool that created it")
    return subject


async def _resolve_relative_change(scope: Scope, change: Change) -> Change:
    """Resolve the values that depend on the current state, such as `the last` or `one more`, to what they mean now."""
    if isinstance(change, (EditSpec, ActOnObjects)):
        return change
    if not isinstance(change, RunOperation):
        return replace(change, namespace=change.namespace or scope.namespace or scope.client.namespace)
    if change.verb.startswith("rollout-"):
        return await build_rollout_patch(scope, change.verb, read_request(change).values)
    if change.verb in ("nodes-add", "nodes-reduce", "nodes-resize"):
        from sloth.fleet.plans.dry_runs import build_pool_count_edit

        return await build_pool_count_edit(scope, change)
    return await find_last_change(scope) if change.verb == "undo" and not change.values else change


def _refuse_overlap(parts: Sequence[Part]) -> None:
    """Refuse changes that overlap, because each dry run saw the current cluster, not the result of the earlier changes."""
    if sum(bool(part.command and part.command.spec_after) for part in parts) > 1:
        raise refuse_change("a plan can apply the spec only once")
    touched: dict[str, set[str]] = {}
    for step in (step for part in parts for step in part.steps):
        paths = {each.path for each in step.fields} if step.action == "change" else {""}
        if any(one.startswith(other) or other.startswith(one) for one in paths for other in touched.get(step.label, ())):
            raise refuse_change(f"two changes concern the same fields of {step.label}")
        touched.setdefault(step.label, set()).update(paths)
