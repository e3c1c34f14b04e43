"""Implements `sloth approve`, with which a person approves or rejects one of the assistant's plans."""

from __future__ import annotations

import os
from dataclasses import asdict, replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from sloth.cli.select_assistant_cluster import format_plans, run_in_cluster
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.duration_option import DurationOption

if TYPE_CHECKING:
    from sloth.fleet.plans.approve import Approval
    from sloth.fleet.plans.store import StoredPlan
    from sloth.fleet.request_scope import Scope

WAIT = 120  # seconds
Digest = Annotated[str, typer.Argument(help="The plan's digest, or its first 4 characters. Default: list the waiting plans.")]
Reject = Annotated[bool, typer.Option("--reject", help="Forget the plan instead.")]
Show = Annotated[bool, typer.Option("--show", help="Only show the plan.")]
Wait = Annotated[float, DurationOption("--wait", max="1d", help="Wait so long until all is healthy; 0: do not wait.")]
Member = Annotated[str, typer.Option("--member", hidden=True)]  # of `sloth ui`, which has checked their rights


def register(app: typer.Typer) -> None:
    """Register the command."""

    @subcommand(app, "approve")
    def approve(
        options: Options,
        digest: Digest = "",
        *,
        reject: Reject = False,
        show: Show = False,
        wait: Wait = WAIT,
        member: Member = "",
    ) -> Outcome:
        """Carry out a plan of the assistant, unless the cluster has changed since."""
        return approve_or_reject_plan(options, digest, reject=reject, show=show, wait=wait, member=member)


def approve_or_reject_plan(
    options: Options, digest: str, *, reject: bool = False, show: bool = False, wait: float = WAIT, member: str = ""
) -> Outcome:
    """Approve, reject or show the plan `digest`, or list the waiting plans. Raises SlothError, ManyErrors."""
    from sloth.fleet.plans import approve as approval
    from sloth.fleet.plans.plan import SHORT_DIGEST_LENGTH
    from sloth.fleet.plans.store import PlanStore, build_plan_not_found_error
    from sloth.runtime.load_spec_and_state import data_root

    store = PlanStore(data_root(options), member)
    if not digest and not reject:
        plans = [each.plan for each in store.list() if options.cluster in ("", each.origin.name)]
        text = format_plans(plans[::-1], options) or 'No plan is waiting.\nnext: sloth ask "what is wrong"'
        return Outcome("Proposals", data={"plans": [asdict(each) for each in plans]}, text=text)
    kept = store.find(digest)
    if options.cluster not in ("", kept.origin.name):
        raise build_plan_not_found_error(digest)
    if show:
        return Outcome("Proposals", data={"plans": [asdict(kept.plan)]}, text=format_plans([kept.plan], options))
    if reject:
        plan = approval.reject_plan(options, member, digest)
        return Outcome("Rejection", data={"plan": asdict(plan)}, text=f"Plan {plan.digest[:SHORT_DIGEST_LENGTH]} was rejected.")
    return _report_approval(_apply_plan(options, kept, member, wait))


def _apply_plan(options: Options, kept: StoredPlan, member: str, wait: float) -> Approval:
    from sloth.fleet.acting_user import Actor
    from sloth.fleet.plans.approve import approve
    from sloth.fleet.plans.plan import format_plan

    origin = kept.origin
    options = replace(options, state=origin.state, files=tuple(map(Path, origin.files)), env="")
    options.user.notify(format_plan(kept.plan, ""))

    async def work(scope: Scope) -> Approval:
        return await approve(replace(scope, actor=Actor(member)), kept.plan.digest, wait=wait, say=options.user.notify)

    before = os.environ.get("KUBECONFIG")
    if origin.kubeconfig:
        os.environ["KUBECONFIG"] = origin.kubeconfig
    try:
        return run_in_cluster(options, origin.source, origin.name, "", work)
    finally:
        os.environ.pop("KUBECONFIG", None)  # a conversation stays with its cluster
        if before:
            os.environ["KUBECONFIG"] = before


def _report_approval(done: Approval) -> Outcome:
    from sloth.errors import KubernetesError

    if done.healthy is not False:
        return Outcome("Approval", data=asdict(done), text=done.text)
    failure = KubernetesError(
        "assistant/not-healthy", "the plan was carried out, but the result is not healthy", hint='sloth ask "what is wrong"'
    )
    text = f'{done.text}\nnext: sloth ask "what is wrong", or sloth ask undo'
    return Outcome("Approval", data=asdict(done), text=text, exit=failure.exit, failure=failure)
