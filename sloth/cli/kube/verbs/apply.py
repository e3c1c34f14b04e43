"""`sloth kube apply`: manifests into the cluster, by the apply engine."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.durations import wait_until
from sloth.cli.kube.sources import ManifestOptions
from sloth.cli.kube.target import KubeTarget
from sloth.errors import UsageError
from sloth.kube.applying.proposal import Proposal
from sloth.model.options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.manifests import Manifest
    from sloth.kube.applying.plan import ApplySet, Plan
    from sloth.kube.applying.saved import Saved
    from sloth.manifests.seal import KeySeal
    from sloth.manifests.sources import Sources

PlanFile = Annotated[Path | None, Argument("PLAN", "A plan saved by `diff --out`, instead of manifests.")]
SetName = Annotated[str, Option("--set", help="Record the objects as a set of this name, for --prune, history and rollback.")]
Force = Annotated[bool, Option("--force-conflicts", help="Take ownership of fields that other managers own.")]
Recreate = Annotated[bool, Option("--recreate", help="Delete and recreate objects whose change is to an immutable field.")]
Prune = Annotated[bool, Option("--prune", help="Delete objects that are no longer in the set.")]
PruneGuarded = Annotated[bool, Option("--prune-guarded", help="Prune also namespaces and CRDs, with all objects in them.")]
DryRun = Annotated[bool, Option("--dry-run", help="Show the changes after a server-side dry run; change nothing.")]
Wait = Annotated[float, wait_until("all is ready")]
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
Form = Annotated[str, Option("--output", "-o", help="Print the objects instead: name, json, yaml, jsonpath=...")]
Validate = Annotated[str, Option("--validate", help="strict, or ignore: drop unknown fields instead of refusing them.")]
# Always true here; accepted because scripts written for kubectl have it.
ServerSide = Annotated[bool, Option("--server-side", hidden=True)]
Yes = Annotated[bool, Option("--yes", "-y", help="Do not ask before objects are deleted or recreated.")]

_STRICT, _LENIENT = ("strict", "true"), ("ignore", "warn", "false")
# The server shares itself out fairly (API Priority and Fairness), and says 429 when it is too much: nothing is held back here.
UNBOUND: dict[str, Any] = {"rate": 2000.0, "burst": 4000}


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
    prune: Prune = False,
    prune_guarded: PruneGuarded = False,
    manager: Manager = "",
    take_over: TakeOver = None,
    validate: Validate = "strict",
    dry_run: DryRun = False,
    wait: Wait = 0.0,
    form: Form = "text",
    yes: Yes = False,
    server_side: ServerSide = True,
) -> Outcome:
    """Apply manifests: a dry run of all of them, then server-side apply in stages."""
    how = How(
        set_name,
        force=force,
        recreate=recreate,
        prune=prune or prune_guarded,
        guarded=prune_guarded,
        manager=manager,
        take_over=tuple(take_over or ()),
        strict=strictness(validate),
        labels=labels,
        form=form,
    )
    sources = given.sources(target, set_name)
    if plan is not None:
        return apply_plan(target, plan, sources, how, dry_run=dry_run, yes=yes, wait=wait)
    return show(target, sources, how) if dry_run else apply_manifests(target, sources, how, yes=yes, wait=wait)


@dataclass(frozen=True)
class How:
    """The choices of one `apply`, `diff` or `rollback`."""

    set_name: str = ""
    force: bool = False
    recreate: bool = False
    prune: bool = False
    guarded: bool = False
    manager: str = ""
    take_over: tuple[str, ...] = ()
    strict: bool = True
    labels: str = ""
    form: str = "text"

    def __post_init__(self) -> None:
        if self.prune and not self.set_name:
            raise UsageError("kube/no-set", "--prune needs --set NAME", hint="--set NAME")
        if self.labels and self.set_name:
            raise UsageError(
                "kube/no-set", "--selector does not go with --set: a set is always applied whole", hint="--set NAME alone"
            )
        if self.form not in ("text", "name"):
            from sloth.cli.kube.output import renderer

            renderer(self.form)  # a form that is none is said before anything is asked

    def manifests(self, target: KubeTarget, sources: Sources) -> list[Manifest]:
        """Those that are meant. Raises UsageError, KubernetesError."""
        from sloth.cli.kube.sources import manifests
        from sloth.kube.label_selectors import selected

        found = manifests(target, sources)
        return [each for each in found if selected(each.object["metadata"].get("labels") or {}, self.labels)]

    def client(self, target: KubeTarget) -> Client:
        """A client that owns fields by this name. Raises SlothError."""
        found = target.client(**UNBOUND, **({"manager": self.manager} if self.manager else {}))
        found.api.strict = self.strict
        return found

    def chosen(self, namespace: str) -> ApplySet | None:
        """The set, if one is named."""
        from sloth.kube.applying.plan import ApplySet

        return ApplySet(self.set_name, namespace, self.prune, self.guarded) if self.set_name else None


def strictness(text: str) -> bool:
    """Read the value of --validate. Raises UsageError."""
    if text not in (*_STRICT, *_LENIENT):
        raise UsageError(
            "kube/which-check", f"--validate is strict or ignore, not `{text}`", hint="--validate=ignore, or leave it out"
        )
    return text in _STRICT


def planned(client: Client, manifests: Sequence[Manifest], chosen: ApplySet | None, how: How, *, at_once: bool = False) -> Plan:
    """The plan. Raises SlothError."""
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


def show(target: KubeTarget, sources: Sources, how: How, out: Path | None = None) -> Outcome:
    """Show the plan, and save it if asked to. Raises SlothError."""
    from sloth.cli.kube.plan_text import planned_objects, render
    from sloth.kube.applying.saved import Saved

    if out is not None and target.label:
        raise UsageError(
            "kube/which-clusters", "a saved plan is for one cluster only", hint="--cluster NAME instead of --clusters"
        )
    with how.client(target) as client:
        chosen = how.chosen(client.namespace)
        plan = planned(client, how.manifests(target, sources), chosen, how)
        text = render(plan)
        if out is not None:
            saved = Saved(
                client.connection.cluster_id(),
                plan.changes,
                chosen,
                how.force,
                how.recreate,
                how.manager,
                how.take_over,
                how.strict,
            )
            text += f"\nplan {_write(target, out, saved)[:12]} saved: sloth kube apply {out}"
    return Outcome("KubeDiff", text=text) if how.form == "text" else planned_objects(plan, how.form)


def _write(target: KubeTarget, out: Path, saved: Saved) -> str:
    """Save the plan with mode 0600 and return its digest. Other files are not overwritten. Raises UsageError, StateError."""
    from sloth.files.durable import create_file, explain_write_errors, replace_file
    from sloth.kube.applying.saved import KIND, save

    if out.exists() and f'"kind": "{KIND}"'.encode() not in out.read_bytes()[:400]:
        raise UsageError("kube/no-plan", f"{out} exists and is not a plan: not overwritten", hint="give --out another name")
    text, digest = save(saved, key_seal(target))
    with explain_write_errors(out.parent):
        (replace_file if out.exists() else create_file)(out, text)
    return digest


def key_seal(target: KubeTarget) -> KeySeal:
    """The key that encrypts values of Secrets."""
    from sloth.files.paths import data_dir
    from sloth.manifests.seal import KeySeal

    return KeySeal(data_dir(target.options.state_dir))


def apply_manifests(target: KubeTarget, sources: Sources, how: How, *, yes: bool, wait: float) -> Outcome:
    """Plan, ask before deletions, and apply. Raises SlothError."""
    with how.client(target) as client:
        chosen = how.chosen(client.namespace)
        plan = planned(client, how.manifests(target, sources), chosen, how, at_once=True)
        return finish(target, client, Proposal(plan, chosen, how.force), yes=yes, wait=wait, form=how.form)


def apply_plan(target: KubeTarget, path: Path, sources: Sources, how: How, *, dry_run: bool, yes: bool, wait: float) -> Outcome:
    """Apply a saved plan if the cluster has not changed since. Raises SlothError."""
    from sloth.cli.kube.plan_text import render
    from sloth.kube.applying.saved import load, still

    if sources.named or how != How():
        raise UsageError("kube/plan-options", "a saved plan takes no other options", hint=f"sloth kube apply {path}")
    if not path.is_file():
        raise UsageError("kube/no-file", f"plan {path} not found", hint=f"fill in `sloth kube diff -f FILE --out {path}`")
    with target.client(**UNBOUND) as client:
        saved = load(path.read_bytes(), key_seal(target), str(path), client.connection.cluster_id())
        name = saved.chosen.name if saved.chosen else ""
        again = How(name, force=saved.force, recreate=saved.recreate, take_over=saved.take_over)
        client.manager, client.strict = saved.manager or client.manager, saved.strict
        plan = planned(client, saved.manifests(), saved.chosen, again)
        still(saved, plan, str(path))
        if dry_run:
            return Outcome("KubeDiff", text=render(plan))
        proposal = Proposal(plan, saved.chosen, saved.force, saved_digest=saved.digest)
        # Whoever saved the plan saw what goes; applying it is the answer to the question.
        return finish(target, client, proposal, yes=True, wait=wait)


def finish(target: KubeTarget, client: Client, proposal: Proposal, *, yes: bool, wait: float, form: str = "text") -> Outcome:
    """Ask before deletions, apply the plan, record it and wait. Raises SlothError."""
    from sloth.cli.kube.plan_text import applied_objects, render
    from sloth.cli.kube.unenforced import tell_unenforced

    plan = proposal.plan
    gone = [each for each in plan.changes if each.action in ("delete", "recreate")]
    if gone and not yes:
        question = f"delete {len(gone)} objects{', and recreate those marked with ±' if any(x.why for x in gone) else ''}?"
        target.confirm(question, render(plan))
    done = client.manifests.apply(proposal, seal=key_seal(target) if proposal.chosen else None)
    tell_unenforced(target, plan)
    if wait:
        found = [(client.resource(each.resource), each.namespace, each.name) for each in done]
        client.wait_many(found, seconds=wait)
    return Outcome("KubeApply", text=render(plan)) if form == "text" else applied_objects(client, done, form)
