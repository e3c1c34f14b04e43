"""Describes a change to the user and asks for confirmation once."""

from __future__ import annotations

from dataclasses import replace

from sloth.cluster.change.planning import Change
from sloth.cluster.change.pre_change_safety_review import Review
from sloth.cluster.change.request import UP
from sloth.cluster.data_loss_consent import Consent, compare_addons, confirm_data_loss
from sloth.cluster.describe_host_data_loss import announce_node_data
from sloth.config.diff_against_applied_spec import format_extra_edits_warning, list_edited_settings
from sloth.model.progress_event_types import Event
from sloth.phases.plan_node_changes import list_leaving_nodes
from sloth.runtime.run_context import RunContext


def require_consent(context: RunContext, change: Change, review: Review, consent: Consent) -> None:
    """Ask the user to confirm the parts of the change that `consent` does not already cover.

    Afterwards, the run may lose only the data that the review lists. Raises UsageError or KubernetesError.
    """
    request = change.request
    # A repair without a list of problems skips these notes, because an earlier repair printed them or nobody is watching.
    if request.repairs or not request.is_repair:
        _announce_extra_work(context, change)
        announce_node_data(context, change.going)
    is_agreed = consent.removals.issuperset(change.going) and not request.repairs
    question = "" if is_agreed else " ".join(filter(None, [request.repairs, describe_removals(context, change), "Continue?"]))
    if not request.is_repair:
        question = _announce_credentials(context, question, consent)
    loss = review.loss
    if consent.covers_addons and not change.going and review.compared is None:
        if not question or request.is_repair:
            return  # only addons can lose data here, and the phase that compares the addons shows its own prompt
        compared = compare_addons(context, request.silent)
        loss = replace(loss, addons=compared.losses if compared else {})
    confirm_data_loss(context, loss, question, yes=consent.yes, allowed=consent.allows_data_loss, outages=review.outages)


def _announce_credentials(context: RunContext, question: str, consent: Consent) -> str:
    """Extend the prompt with the credentials that a running cluster will receive.

    If there is no prompt, print the description of the credentials as a note.
    """
    if not any(pool.autoscale for pool in context.loaded.spec.pools):
        return question
    from sloth.cluster.autoscaling_notes import describe_credential_handover

    text = describe_credential_handover(context.loaded.spec, context.record)
    asks = bool(text and context.record.document)
    if text and (consent.yes or not asks):
        context.adapters.emit(Event(kind="note", title=text))
    return f"{text}\n{question or 'Continue?'}" if asks else question


def _announce_extra_work(context: RunContext, change: Change) -> None:
    """Report everything that the run will do beyond what its command line asked for."""
    request, pending = change.request, change.before.goal
    if pending and pending.commands != (UP,) and (request.finishes_pending_change or request.command in pending.commands):
        context.adapters.emit(Event(kind="note", title=f"continuing {pending.title}"))
    is_about_nodes = request.command != UP and not request.is_repair
    if is_about_nodes and (edits := list_edited_settings(change.before.document, context.loaded.raw)):
        context.warn(format_extra_edits_warning(edits))
    if change.turns and change.turns[0].kind == "make-room":
        names = ", ".join(change.turns[0].going)
        context.warn(f"{names} leave before new nodes join: pods that fit on no other node are down meanwhile")
    if at_cloud := ", ".join(filter(change.before.is_at_cloud, change.kept)):
        context.warn(f"--keep-volumes deletes {at_cloud} first: the cloud may then have no server of that size left")


def describe_removals(context: RunContext, change: Change) -> str:
    """Describe the nodes whose machines will be deleted, except for nodes that a repair already lists with their problems."""
    if not change.going:
        return ""
    # Saved approvals contain digests of these sentences.
    request = change.request
    staying = {lease.name for lease in change.turns[-1].plan.leases}
    listed = request.replace if request.is_repair else ()
    recreated = [name for name in change.replaced if name in staying and name not in listed]
    others = [name for name in change.going if name not in (*recreated, *request.remove, *listed)]
    sentences = []
    if recreated:
        names = ", ".join(recreated)
        sentences.append(f"{_describe_replacement_order(change)}These nodes will be drained, deleted and recreated: {names}.")
    if request.remove:
        successors = change.turns[0].plan.successors if request.order == "add-first" else ()
        when = f" when {', '.join(successors)} are Ready" if successors else ""
        notes = f" ({'; '.join(request.edit.notes)})" if request.edit else ""
        sentences.append(f"These nodes will be drained and deleted{when}: {', '.join(request.remove)}{notes}.")
    if others:
        why = "are no longer in the spec" if _are_dropped_from_spec(context, change, others) else "are left of an unfinished run"
        sentences.append(f"These nodes {why} and will be drained and deleted{' too' if sentences else ''}: {', '.join(others)}.")
    return " ".join(sentences)


def _are_dropped_from_spec(context: RunContext, change: Change, names: list[str]) -> bool:
    if change.request.is_repair:
        return False
    unmarked = change.before.with_nodes({name: {"leaving": name in change.request.remove} for name in change.before.nodes})
    dropped = list_leaving_nodes(context.loaded.spec, replace(unmarked, goal=None))
    return {*change.replaced, *(lease.name for lease in dropped)}.issuperset(names)


def _describe_replacement_order(change: Change) -> str:
    """Explain whether a spare node covers for each replaced node, or whether the node is deleted first."""
    spares = dict.fromkeys(batch.plan.add[0] for batch in change.turns if batch.spare_for)
    text = f"A spare node joins first, and is deleted when the new server is Ready: {', '.join(spares)}.\n" if spares else ""
    taken_out = [lease for batch in change.turns if batch.kind == "take-out" for lease in batch.plan.remove]
    if not taken_out or change.kept or change.request.is_repair:
        return text
    names = [lease.name for lease in taken_out]
    text += f"{', '.join(names) if spares else 'Each'} is deleted before its successor is created, because that gets its name"
    if all(lease.ordinal for lease in taken_out):
        return f"{text}; to add first: sloth nodes replace {' '.join(names)} --add-first\n"
    return f"{text} and host.\n"
