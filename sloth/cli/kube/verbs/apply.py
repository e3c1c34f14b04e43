"""Implements `sloth kube apply`, which applies manifests to the cluster."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.durations import build_wait_option, parse_seconds
from sloth.cli.kube.manifest_sources import ManifestOptions, filter_by_labels, read_manifests, require_objects
from sloth.cli.kube.report_changed_objects import Results, with_errors
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.cli.kube.write_options import WriteOptions, set_validation
from sloth.errors import KubernetesError, ManyErrors, SlothError, UsageError, flat
from sloth.kube.applying.data_loss_consent import refuse_recreation_losses
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.model import shared_cli_flag_names
from sloth.model.common_command_options import Outcome
from sloth.model.text_formatting import pluralize

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.parse_manifests import Manifest
    from sloth.kube.applying.plan_file import SavedPlan
    from sloth.kube.applying.plan_types import ApplySet, Plan
    from sloth.manifests.encrypt_history_secrets import KeySeal
    from sloth.manifests.read_apply_sources import Sources

PlanFile = Annotated[Path | None, Argument("PLAN", "A plan saved by `diff --out`, instead of manifests.")]
SetName = Annotated[str, Option("--set", help="Record the objects as a set of this name, for --prune, history and rollback.")]
Force = Annotated[bool, Option("--force-conflicts", help="Take ownership of fields that other managers own.")]
Recreate = Annotated[
    bool, Option("--recreate", "--force", help="Delete and recreate objects whose change is to an immutable field.")
]
AllowDataLoss = Annotated[
    bool, Option(*shared_cli_flag_names.DATA_LOSS, help="Let --recreate destroy the data that the plan names.")
]
Prune = Annotated[
    bool, Option("--prune", help="Delete objects that are no longer in the set, or that --selector or --all finds beside these.")
]
Every = Annotated[bool, Option("--all", help="With --prune: all applied objects in the namespaces of the manifests.")]
Allowlist = Annotated[
    list[str] | None,
    Option("--prune-allowlist", metavar="GROUP/VERSION/KIND", help="With --selector or --all: prune only this kind; repeatable."),
]
PruneGuarded = Annotated[bool, Option("--prune-guarded", help="Prune also namespaces and CRDs, with all objects in them.")]
Wait = Annotated[float, build_wait_option("all is ready")]
Timeout = Annotated[
    float,
    Option("--timeout", read=parse_seconds, metavar="TIME", help="Time limit of --wait, and for --recreate to delete an object."),
]
Manager = Annotated[str, Option("--field-manager", help="Field manager for these changes. Default: sloth.")]
TakeOver = Annotated[
    list[str] | None,
    Option(
        "--take-over",
        metavar="MANAGER",
        help="Take over all fields of this manager: helm, kubectl-create; repeatable.",
    ),
]
Labels = Annotated[str, Option("--selector", "-l", help="Only objects with these labels: app=web.")]
# Apply is always on the server's side; scripts written for kubectl have the option.
ServerSide = Annotated[bool | None, Option("--server-side", hidden=True)]
Yes = Annotated[bool, Option(*shared_cli_flag_names.YES, help="Do not ask before objects are deleted or recreated.")]

_ACTIONS = {"create": "created", "change": "configured", "recreate": "configured", "same": "unchanged"}
# The server shares itself out fairly (API Priority and Fairness), and says 429 when it is too much: nothing is held back here.
HIGH_RATE_LIMITS: dict[str, Any] = {"rate": 2000.0, "burst": 4000}


@verb("apply", "sloth kube apply -f app.yaml", "sloth kube apply -k overlays/prod --set shop --prune", many=True)
def apply(
    target: KubeTarget,
    plan: PlanFile = None,
    *,
    given: ManifestOptions,
    set_name: SetName = "",
    labels: Labels = "",
    force: Force = False,
    recreate: Recreate = False,
    allow_data_loss: AllowDataLoss = False,
    prune: Prune = False,
    prune_guarded: PruneGuarded = False,
    every: Every = False,
    allowlist: Allowlist = None,
    take_over: TakeOver = None,
    wait: Wait = 0.0,
    timeout: Timeout = 0.0,
    yes: Yes = False,
    server_side: ServerSide = None,
    writing: WriteOptions,
) -> Outcome:
    """Apply manifests: a dry run of all of them, then server-side apply in stages."""
    how = How(
        set_name,
        force=force,
        recreate=recreate,
        allow_data_loss=allow_data_loss,
        prune=prune or prune_guarded,
        guarded=prune_guarded,
        every=every,
        allowlist=tuple(allowlist or ()),
        take_over=tuple(take_over or ()),
        labels=labels,
        server_side=server_side,
        timeout=timeout,
        writing=writing,
    )
    wait = wait and (timeout or wait)
    sources = given.sources(target, set_name)
    if plan is not None:
        return apply_saved_plan(target, plan, sources, how, wait=wait)
    with how.client(target) as client:
        made = how.plan(target, client, sources, at_once=writing.dry_run == "none")
        return confirm_and_apply(target, client, Proposal(made, how.chosen(client.namespace), force), how, yes=yes, wait=wait)


@dataclass(frozen=True)
class How:
    """The options of one `apply`, `diff` or `rollback`."""

    set_name: str = ""
    force: bool = False
    recreate: bool = False
    prune: bool = False
    guarded: bool = False
    every: bool = False
    allowlist: tuple[str, ...] = ()
    take_over: tuple[str, ...] = ()
    labels: str = ""
    server_side: bool | None = None
    timeout: float = 0.0
    allow_data_loss: bool = False
    writing: WriteOptions = field(default_factory=WriteOptions)

    def __post_init__(self) -> None:
        if self.prune and not (self.set_name or self.labels or self.every):
            raise UsageError("kube/no-set", "--prune needs --set NAME, --selector or --all", hint="--set NAME")
        if self.set_name and (self.labels or self.every or self.allowlist):
            summary = "--selector, --all and --prune-allowlist do not go with --set: a set is always applied whole"
            raise UsageError("kube/no-set", summary, hint="--set NAME alone")
        problems = {
            "use --all or --selector, not both": self.every and self.labels,
            "--prune-allowlist needs --prune": self.allowlist and not self.prune,
            "sloth always applies on the server's side: --server-side cannot be turned off": self.server_side is False,
        }
        refuse_if(problems, "sloth kube apply --help")

    def client(self, target: KubeTarget) -> Client:
        """Open a client that uses the chosen field manager. Raises SlothError."""
        manager = self.writing.manager
        client = target.client(warns=False, **HIGH_RATE_LIMITS, **({"manager": manager} if manager else {}))
        set_validation(client, self.writing.validate)
        client.overrules_own_updates = True
        return client

    def plan(self, target: KubeTarget, client: Client, sources: Sources, *, at_once: bool = False) -> Plan:
        """Return the plan for applying `sources`. Raises SlothError."""
        from sloth.cli.kube.pruning import find_prunable
        from sloth.kube.applying.parse_manifests import prepare_for_apply

        found = require_objects(filter_by_labels(read_manifests(target, sources), self.labels), "apply")
        found = [prepare_for_apply(replace(each, object=self.writing.annotate(target, each.object))) for each in found]
        by_selector = self.prune and not self.set_name
        plan = plan_manifests(client, found, self.chosen(client.namespace), self, at_once=at_once and not by_selector)
        if not by_selector:
            return plan
        gone = find_prunable(client, plan, self.labels, self.allowlist, namespace=target.namespace, guarded=self.guarded)
        return replace(plan, changes=(*plan.changes, *gone))

    def chosen(self, namespace: str) -> ApplySet | None:
        """Return the ApplySet that `--set` names, or None."""
        from sloth.kube.applying.plan_types import ApplySet

        return ApplySet(self.set_name, namespace, self.prune, self.guarded) if self.set_name else None


def plan_manifests(
    client: Client, manifests: Sequence[Manifest], chosen: ApplySet | None, how: How, *, at_once: bool = False
) -> Plan:
    """Plan the apply of `manifests` with the options in `how`. Raises SlothError."""
    return client.manifests.plan(
        *manifests,
        set_name=chosen.name if chosen else "",
        namespace=chosen.namespace if chosen else None,
        prune=bool(chosen and chosen.prune),
        prune_guarded=bool(chosen and chosen.prune and chosen.guarded),
        force=how.force,
        recreate=how.recreate,
        take_over=how.take_over,
        at_once=at_once,
    ).plan


def show_plan(target: KubeTarget, sources: Sources, how: How, out: Path | None = None) -> Outcome:
    """Show the plan, and save it if asked to. Raises SlothError."""
    from sloth.cli.kube.format_apply_plan import format_apply_plan
    from sloth.kube.applying.plan_file import SavedPlan

    if out is not None and target.label:
        raise UsageError(
            "kube/which-clusters", "a saved plan is for one cluster only", hint="--cluster NAME instead of --clusters"
        )
    if out is not None and how.prune and not how.set_name:
        raise UsageError("kube/no-set", "a saved plan can prune only a set", hint="--set NAME")
    with how.client(target) as client:
        plan = how.plan(target, client, sources)
        text = format_apply_plan(plan)
        if out is not None:
            cluster, chosen = client.connection.cluster_id(), how.chosen(client.namespace)
            saved = SavedPlan(
                cluster, plan.changes, chosen, how.force, how.recreate, how.writing.manager, how.take_over, client.strict
            )
            text += f"\nplan {_save_plan(target, out, saved)[:12]} saved: sloth kube apply {out}"
            if fields := saved.list_unsealed():
                target.say(f"Warning: {out} repeats what looks like credentials, unencrypted, from {', '.join(fields[:5])}")
    return Outcome("KubeDiff", text=text)


def _save_plan(target: KubeTarget, out: Path, saved: SavedPlan) -> str:
    """Save the plan with mode 0600 and return its digest. Other files are not overwritten. Raises UsageError, StateError."""
    from sloth.files.atomic_write import create_file, explain_write_errors, replace_file
    from sloth.kube.applying.plan_file import KIND, serialize_plan

    if out.exists() and f'"kind": "{KIND}"'.encode() not in out.read_bytes()[:400]:
        raise UsageError("kube/no-plan", f"{out} exists and is not a plan: not overwritten", hint="give --out another name")
    text, digest = serialize_plan(saved, load_secret_seal(target))
    with explain_write_errors(out.parent):
        (replace_file if out.exists() else create_file)(out, text)
    return digest


def load_secret_seal(target: KubeTarget) -> KeySeal:
    """The key that encrypts values of Secrets."""
    from sloth.files.data_and_cache_directories import data_dir
    from sloth.manifests.encrypt_history_secrets import KeySeal

    return KeySeal(data_dir(target.options.state_dir))


def apply_saved_plan(target: KubeTarget, path: Path, sources: Sources, how: How, *, wait: float) -> Outcome:
    """Apply a saved plan if the cluster has not changed since. Raises SlothError."""
    from sloth.kube.applying.plan_file import check_plan_is_current, load_saved_plan

    if sources.named or how != How(
        server_side=how.server_side,
        timeout=how.timeout,
        allow_data_loss=how.allow_data_loss,
        writing=WriteOptions(dry_run=how.writing.dry_run),
    ):
        raise UsageError("kube/plan-options", "a saved plan takes no other options", hint=f"sloth kube apply {path}")
    if not path.is_file():
        raise UsageError("kube/no-file", f"plan {path} not found", hint=f"fill in `sloth kube diff -f FILE --out {path}`")
    with how.client(target) as client:
        saved = load_saved_plan(path.read_bytes(), load_secret_seal(target), str(path), client.connection.cluster_id())
        namespaces = {each.entry.namespace for each in saved.changes} - {""}
        if target.namespace and namespaces and target.namespace not in namespaces:
            summary = f"the plan is for namespace {', '.join(sorted(namespaces))}, but --namespace is {target.namespace}"
            raise UsageError("kube/other-namespace", summary, hint=f"sloth kube apply {path}")
        how = replace(how, force=saved.force, recreate=saved.recreate, take_over=saved.take_over)
        client.manager, client.strict = saved.manager or client.manager, saved.strict
        plan = plan_manifests(client, saved.manifests(), saved.chosen, how)
        check_plan_is_current(saved, plan, str(path))
        # Whoever saved the plan saw what goes; applying it is the answer to the question.
        proposal = Proposal(plan, saved.chosen, saved.force, saved_digest=saved.digest)
        return confirm_and_apply(target, client, proposal, how, yes=True, wait=wait)


def confirm_and_apply(target: KubeTarget, client: Client, proposal: Proposal, how: How, *, yes: bool, wait: float) -> Outcome:
    """Ask before deletions, apply the plan, record it and wait. The plan goes to stderr, kubectl's lines to stdout."""
    from sloth.cli.kube.format_apply_plan import format_apply_plan
    from sloth.cli.kube.network_policy_warning import warn_unenforced_policies

    plan, writing, results = proposal.plan, how.writing, how.writing.results(target)
    gone = [each for each in plan.changes if each.action in ("delete", "recreate")]
    if writing.dry_run == "none" and not how.allow_data_loss:
        refuse_recreation_losses(plan)  # before the question, whose answer would not help
    if gone and not yes and writing.dry_run == "none":
        recreating = ", and recreate those marked with ±" if any(change.why for change in gone) else ""
        question = f"delete {pluralize(len(gone), 'object')}{recreating}?"
        target.confirm(question, format_apply_plan(plan))
    elif not writing.form:
        target.say(format_apply_plan(plan))
    else:
        for loss in plan.losses:
            target.warn_of_loss(loss)
    if writing.dry_run == "none":
        proposal = replace(proposal, plan=replace(plan, deletion_timeout=how.timeout))
        try:
            seal = load_secret_seal(target) if proposal.chosen else None
            done = client.manifests.apply(proposal, seal=seal, allow_data_loss=how.allow_data_loss)
        except (SlothError, ManyErrors) as error:
            results.errors += flat([error])
            _report_created_objects(client, plan, results)
            return results.outcome()
        warn_unenforced_policies(target, plan)
        if wait:
            objects = [(client.resource(each.resource), each.namespace, each.name) for each in done]
            results.for_each([objects], lambda each: client.wait_many(each, seconds=wait))
    return _report_applied_objects(target, client, plan, how, results)


def _report_applied_objects(target: KubeTarget, client: Client, plan: Plan, how: How, results: Results) -> Outcome:
    """Report a line for each object, or print the objects as they are now."""
    writing = how.writing
    applied = [each for each in plan.changes if each.object]
    items = [each.result or each.object or {} for each in applied]
    if writing.form not in ("", "name") and writing.dry_run == "none":
        current = client.manifests.read_applied([each.entry for each in applied])
        items = [live or item for live, item in zip(current, items, strict=True)]
    if writing.form:
        return with_errors(target, writing.render(items, as_list=len(items) > 1), results.errors)
    for change, item in zip(applied, items, strict=True):
        results.add(item, "serverside-applied" if how.server_side else _ACTIONS[change.action])
    for entry in (each.entry for each in plan.changes if each.action == "delete"):
        results.add_line(f"{f'{entry.kind.lower()}.{entry.group}'.rstrip('.')}/{entry.name} pruned")
    return results.outcome()


def _report_created_objects(client: Client, plan: Plan, results: Results) -> None:
    """After a failed apply, add the objects that were created anyway to `results`."""
    if not all(isinstance(error, KubernetesError) for error in results.errors):
        return
    entries = [each.entry for each in plan.changes if each.action == "create"]
    with suppress(SlothError):  # the first failure is the one to report
        for item in client.manifests.read_applied(entries):
            if item:
                results.add(item, "created")
