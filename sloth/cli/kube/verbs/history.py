"""`sloth kube history` and `rollback`: list the recent applies of a set, and restore an earlier apply."""

from __future__ import annotations

from typing import Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.verbs.apply import (
    AllowDataLoss,
    Force,
    How,
    Manager,
    Recreate,
    Wait,
    Yes,
    confirm_and_apply,
    load_secret_seal,
    plan_manifests,
)
from sloth.cli.kube.write_options import ServerDryRun, WriteOptions
from sloth.errors import CredentialsError, KubernetesError
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_types import ApplySet
from sloth.model.common_command_options import Outcome

SetName = Annotated[str, Argument("SET", "Name of the set, as given to `apply --set`.")]
To = Annotated[int, Option("--to", help="Number of the apply. Default: the last complete one before the latest.")]


@verb("history", "sloth kube history shop", many=True)
def history(target: KubeTarget, set_name: SetName) -> Outcome:
    """List the last applies of a set."""
    return list_history(target, set_name)


@verb("rollback", "sloth kube rollback shop --to 3", many=True)
def rollback(
    target: KubeTarget,
    set_name: SetName,
    *,
    to: To = 0,
    force: Force = False,
    recreate: Recreate = False,
    allow_data_loss: AllowDataLoss = False,
    manager: Manager = "",
    dry_run: ServerDryRun = "none",
    wait: Wait = 0.0,
    yes: Yes = False,
) -> Outcome:
    """Restore a set to an earlier apply. Objects added since then are deleted."""
    writing = WriteOptions(dry_run=dry_run, manager=manager)
    how = How(set_name, force=force, recreate=recreate, allow_data_loss=allow_data_loss, prune=True, writing=writing)
    return roll_back(target, how, to, yes=yes, wait=wait)


def list_history(target: KubeTarget, set_name: str) -> Outcome:
    """List the recent applies of a set, for `sloth kube history`. Raises SlothError."""
    from sloth.cli.kube.multi_cluster import build_table_outcome

    with target.client() as client:
        known = client.manifests.history(set_name)
    if not known:
        return Outcome("KubeHistory", text=f"set {set_name} was never applied in namespace {client.namespace}")
    rows = [["APPLY", "WHEN", "BY", "OBJECTS", "CREATED", "CHANGED", "DELETED", "PLAN", "RESULT"]]
    for each in known:
        note = each.note
        counts = [str(number) for number in (note.objects, note.created, note.changed, note.deleted)]
        result = ("complete" if note.done else "incomplete") + (f", {note.why}" if note.why else "")
        rows.append([str(each.number), note.when or "-", note.by or "-", *counts, note.digest[:12] or "-", result])
    return build_table_outcome("KubeHistory", rows)


def roll_back(target: KubeTarget, how: How, number: int, *, yes: bool, wait: float) -> Outcome:
    """Restore a set to the apply `number`, for `sloth kube rollback`. Raises SlothError."""
    from sloth.kube.applying.rollback_history import objects, select_stored_apply

    with how.client(target) as client:
        chosen = how.chosen(client.namespace)
        assert chosen is not None  # noqa: S101  the name of the set is an argument
        kept = select_stored_apply(client.manifests.history(chosen.name, chosen.namespace), chosen, number)
        try:
            manifests = objects(kept, chosen, load_secret_seal(target))
        except (KubernetesError, CredentialsError):
            _reject_addon_set(target, chosen)
            raise
        plan = plan_manifests(client, manifests, chosen, how)
        return confirm_and_apply(
            target, client, Proposal(plan, chosen, how.force, f"rollback to {kept.number}"), how, yes=yes, wait=wait
        )


def _reject_addon_set(target: KubeTarget, chosen: ApplySet) -> None:
    """Raise KubernetesError if the set belongs to an addon, because the key for its Secrets is in the cluster's state."""
    from sloth.addon_manager.apply_set import PREFIX, SET_NAMESPACE

    if chosen.namespace == SET_NAMESPACE and chosen.name.startswith(PREFIX):
        addon, cluster = chosen.name.removeprefix(PREFIX), target.options.cluster
        raise KubernetesError(
            "kube/sealed",
            f"{chosen.name} is the set of the addon {addon}: only `sloth addons` can decrypt its Secrets",
            hint=f"sloth addons rollback {addon}" + (f" --cluster {cluster}" if cluster else ""),
        )
