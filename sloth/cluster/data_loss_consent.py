"""Asks the user once for consent to data loss.

A run lists all data that will be lost before making its first change, and must not delete any other data.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from sloth.cluster.predict_volume_loss import Loss, refuse_data_loss, shorten_outages, with_volume_backups
from sloth.errors import Interrupted, ManyErrors, SlothError
from sloth.model.overridable_refusal import Waiver
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.model.user_interaction import digest_losses, is_unlisted_loss
from sloth.phases.addons.losses import ListAddonLosses
from sloth.phases.discovery import connect_phases, find_server_phases
from sloth.phases.machines.check_deletion_protection import CheckProtections, group_by_cloud
from sloth.phases.nodes.list_drain_losses import ListLostPods
from sloth.phases.volumes.guard import describe_unknown_volumes
from sloth.runtime.confirmation import confirm
from sloth.runtime.predict_workload_outages import announce_outages

if TYPE_CHECKING:
    from sloth.model.addon_plan import AddonComparisons, AddonLosses
    from sloth.model.predicted_outage_types import Outages
    from sloth.runtime.run_context import RunContext


@dataclass(frozen=True, kw_only=True)
class Consent:
    """Describes the actions that the user has already agreed to, which therefore need no prompt."""

    yes: bool = False
    allows_data_loss: bool = False
    covers_addons: bool = False  # if False, the two flags above apply only to nodes and allow no data loss in addons
    removals: frozenset[str] = frozenset()  # nodes that an approval or the command's own prompt has already listed


def confirm_data_loss(
    context: RunContext, loss: Loss, question: str = "", *, yes: bool, allowed: bool, outages: Outages | None = None
) -> frozenset[str]:
    """Get the user's consent to the listed data loss, and forbid any other loss for the rest of the run.

    Depending on the flags, the losses are refused, shown in a prompt, or printed as a warning. `question` is any other text that
    needs confirmation. `allowed` is true if the command has `--allow-data-loss`. `outages` are included in the prompt, or printed
    as warnings if there is no prompt.

    Returns the run's `shown_losses`, which the context passes to every cluster that it builds from now on. Raises KubernetesError
    or UsageError.
    """
    loss = with_volume_backups(context, loss)
    if outages is not None:
        question = announce_outages(context, shorten_outages(outages, loss), asks=bool(question) and not yes) + question
    shown = context.options.shown_losses
    if context.options.dry_run is not None:
        context.options.dry_run.add(f"{loss.text}{question}")
    if not allowed:
        _require_data_loss_flag(context, loss, question)
    if shown is not None:  # the losses were already shown by an approved plan or an earlier call
        _refuse_unlisted_losses(loss, shown)
    elif not question and not allowed and loss.addon_losses_needing_consent:
        question = f"Change {', '.join(loss.addon_losses_needing_consent)}?"
    if question and not yes:
        confirm(context.options.user, f"{loss.text}{question}")
    elif loss.text and shown is None:
        context.warn(loss.text.rstrip())
    if shown is None:
        unknown = map(describe_unknown_volumes, loss.unknown if allowed else ())
        shown = frozenset(digest_losses([loss.text, *unknown]))
        context.options = replace(context.options, shown_losses=shown)
    return shown


def _require_data_loss_flag(context: RunContext, loss: Loss, question: str) -> None:
    """Raise KubernetesError for data losses that need `--allow-data-loss`.

    An interactive user can instead accept exactly the listed losses at a prompt.
    """
    try:
        refuse_data_loss(loss, command=context.options.command)
    except SlothError as error:
        if context.options.shown_losses is None and not loss.error:  # otherwise the list of losses is incomplete
            text = loss.text + "\n".join([*loss.obstacles, question.removesuffix("Continue?")])
            shown = frozenset(digest_losses([loss.text]))
            error.waiver = Waiver(ALLOW_DATA_LOSS, text, context.record.cluster, shown, covers=f"{loss.text}{question}")
        raise


def _refuse_unlisted_losses(loss: Loss, shown: Collection[str]) -> None:
    volumes = [volume for volume in loss.volumes if is_unlisted_loss(str(volume), shown)]
    addons = {name: [each for each in losses if is_unlisted_loss(each.text, shown)] for name, losses in loss.addons.items()}
    refuse_data_loss(Loss(volumes, addons=addons), late=True)


def check_protections(context: RunContext, names: Collection[str]) -> None:
    """Refuse to remove nodes that have deletion protection, before prompting or marking any node. Raises SlothError."""
    cluster = context.cluster(as_recorded=True)
    if group_by_cloud(names, cluster):
        context.run([CheckProtections(names)], cluster)


def build_addon_loss_phase(
    context: RunContext, names: Sequence[str] = (), question: str = "", *, yes: bool, allowed: bool
) -> ListAddonLosses:
    """Return the phase that asks once about the data loss in the given addons, or in all addons by default."""
    return ListAddonLosses(context.fetcher, partial(_ask_about_addons, context, question, yes=yes, allowed=allowed), names)


def _ask_about_addons(
    context: RunContext, question: str, addons: AddonLosses, *, yes: bool, allowed: bool
) -> frozenset[str] | None:
    if not context.record.founded:  # A new cluster has no data yet, and `Addons` prompts if one addon overwrites another.
        return context.options.shown_losses
    return confirm_data_loss(context, Loss(addons=addons), question, yes=yes, allowed=allowed)


def compare_addons(context: RunContext, unreachable: Mapping[str, Exception]) -> AddonComparisons | None:
    """Compare the spec's addons with the running cluster, without changing anything.

    Returns None if the cluster does not respond.
    """
    # These phases do not wait for an unreachable worker to time out.
    phases = [*find_server_phases(context.tools), ListAddonLosses(context.fetcher)]
    try:
        return context.attempt(phases, context.cluster(as_recorded=True).with_silent(unreachable)).compared
    except Interrupted:
        raise
    except (SlothError, ManyErrors):  # the run itself will repair or report the failure
        return None


def dry_run_drains(context: RunContext, names: Sequence[str]) -> None:
    """In a dry run, list the pods that would be lost with the named nodes, and raise the errors that a drain would raise.

    The check is needed because a dry run skips the drains themselves.
    """
    members = [name for name in names if context.record.node(name).joined]
    if context.options.dry_run is None or not members:
        return
    listing = ListLostPods(members, context.options.dry_run.add, hint=f"sloth nodes drain {' '.join(members)} --dry-run")
    context.run([*connect_phases(context.tools), listing], context.cluster(as_recorded=True))
