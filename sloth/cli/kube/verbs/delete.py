"""`sloth kube delete`: objects by name, by selector or by file, and waiting until they are gone."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Literal

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.durations import seconds, wait_until
from sloth.cli.kube.target import KubeTarget
from sloth.errors import UsageError
from sloth.model.options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.workloads.deleting import How, Target

MANY = 10  # named objects above which a person is asked
_WITH_CONTENT = ("Namespace", "CustomResourceDefinition")  # with them go objects that nobody named
Propagation = Literal["background", "foreground", "orphan"]
What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., KIND/NAME..., or KIND with --selector or --all.")]
Files = Annotated[list[str] | None, Option("--filename", "-f", help="Use the objects named in these manifests; - for stdin.")]
Kustomize = Annotated[list[str] | None, Option("--kustomize", "-k", help="Use the objects that this Kustomize folder renders.")]
Form = Annotated[Literal["text", "name"], Option("--output", "-o", help="Output format.")]
Labels = Annotated[str, Option("--selector", "-l", help="Objects with these labels: app=web,tier!=db.")]
Fields = Annotated[str, Option("--field-selector", help="Objects with these fields: status.phase=Failed.")]
All = Annotated[bool, Option("--all", help="All objects of the kind in the namespace.")]
Everywhere = Annotated[bool, Option("--all-namespaces", "-A", help="In all namespaces.")]
Cascade = Annotated[
    Propagation, Option("--propagation", "--cascade", help="Delete owned objects after or before their owner, or keep them.")
]
Grace = Annotated[int, Option("--grace-period", help="Seconds each pod has to terminate.")]
Now = Annotated[bool, Option("--now", help="Give pods one second to terminate.")]
Force = Annotated[bool, Option("--force", help="Delete pods without waiting for their containers to stop; asks first.")]
Uid = Annotated[str, Option("--uid", help="Only if the object has this UID.")]
Version = Annotated[str, Option("--resource-version", help="Only if the object still has this resource version.")]
Missing = Annotated[bool, Option("--ignore-not-found", help="Exit 0 if the object does not exist.")]
DryRun = Annotated[bool, Option("--dry-run", help="Server-side dry run: delete nothing.")]
Wait = Annotated[float | None, wait_until("all are gone")]
Timeout = Annotated[float, Option("--timeout", read=seconds, metavar="TIME", help="Time limit for waiting: 60s, 5m.")]
Yes = Annotated[bool, Option("--yes", "-y", help="Do not ask for confirmation.")]


@dataclass(frozen=True)
class Chosen:
    """The objects to delete, as the command line names them."""

    what: Sequence[str]
    files: Sequence[str]
    kustomize: Sequence[str]
    labels: str
    fields: str
    every: bool
    everywhere: bool
    uid: str

    @property
    def manifests(self) -> bool:
        """Whether manifests say it."""
        return bool(self.files or self.kustomize)

    @property
    def selected(self) -> bool:
        """Whether the cluster says which objects these are, and not the command line."""
        return bool(self.labels or self.fields or self.every)


@verb("delete", "sloth kube delete deploy/web svc/web", "sloth kube delete pods -l app=web", many=True)
def delete(
    target: KubeTarget,
    what: What = None,
    *,
    files: Files = None,
    kustomize: Kustomize = None,
    labels: Labels = "",
    fields: Fields = "",
    every: All = False,
    everywhere: Everywhere = False,
    propagation: Cascade = "background",
    grace: Grace = -1,
    now: Now = False,
    force: Force = False,
    uid: Uid = "",
    version: Version = "",
    missing_ok: Missing = False,
    dry_run: DryRun = False,
    wait: Wait = None,
    timeout: Timeout = 0.0,
    form: Form = "text",
    yes: Yes = False,
) -> Outcome:
    """Delete objects. Asks first for many objects, selectors and namespaces."""
    from sloth.kube.workloads.deleting import How

    chosen = Chosen(what or (), files or (), kustomize or (), labels, fields, every, everywhere, uid)
    given = _grace(grace, now=now, force=force)
    how = How(_words()[propagation], given, version, dry_run, missing_ok=missing_ok or chosen.selected)
    # As at kubectl a timeout alone means to wait; `--wait=false` that it is of no matter.
    long = wait if wait == 0 else timeout or wait or 0.0
    return delete_objects(target, chosen, how, wait=long, yes=yes, force=force, names=form == "name")


def _grace(grace: int, *, now: bool, force: bool) -> int | None:
    """Seconds that pods have to end; None: their own. Raises UsageError (two options that say different things)."""
    if (now and (grace >= 0 or force)) or (force and grace > 0):
        raise UsageError(
            "kube/delete-what",
            "use only one of --now, --force and --grace-period",
            hint="leave the others out",
        )
    return 0 if force else 1 if now else grace if grace >= 0 else None


def _words() -> dict[str, Literal["Background", "Foreground", "Orphan"]]:
    return {"background": "Background", "foreground": "Foreground", "orphan": "Orphan"}


def delete_objects(
    target: KubeTarget, chosen: Chosen, how: How, *, wait: float, yes: bool, force: bool = False, names: bool = False
) -> Outcome:
    """The verb without its command line. Raises SlothError."""
    from sloth.cli.kube.query import word as kind_word

    check(chosen, how)
    with target.client() as client:
        found = _from_files(target, client, chosen) if chosen.manifests else _from_words(client, chosen)
        if not found:
            target.say("nothing found")
            return Outcome("KubeDelete")
        question = _question(found, chosen, force=force)
        if question and not (yes or how.dry_run):
            target.confirm(question, "\n".join(map(str, found)))
        done = client.delete_many(found, how, wait=wait)
    word = "would be deleted (dry run)" if how.dry_run else "deleted"
    if names:
        return Outcome("KubeDelete", text="\n".join(f"{kind_word(each.resource)}/{each.name}" for each in done))
    return Outcome("KubeDelete", text="\n".join(f"{each} {word}" for each in done))


def check(chosen: Chosen, how: How) -> None:
    """Refuse contradictory options. Raises UsageError."""
    one = not chosen.manifests and not chosen.selected
    wrong = ""
    if chosen.manifests == bool(chosen.what):
        wrong = "name objects, or a file with --filename"
    elif chosen.manifests and chosen.selected:
        wrong = "use files or a selector, not both"
    elif chosen.every and (chosen.labels or chosen.fields):
        wrong = "use --all or a selector, not both"
    elif chosen.everywhere and not chosen.selected:
        wrong = "--all-namespaces needs --selector, --field-selector or --all"
    elif (chosen.uid or how.version) and not one:
        wrong = "--uid and --resource-version need the name of one object"
    if wrong:
        raise UsageError("kube/delete-what", wrong, hint="fill in `sloth kube delete KIND NAME`")


def _from_files(target: KubeTarget, client: Client, chosen: Chosen) -> list[Target]:
    from sloth.cli.kube.sources import named_in
    from sloth.kube.workloads.deleting import Target

    return [Target(*each) for each in named_in(target, client, chosen.files, chosen.kustomize)]


def _from_words(client: Client, chosen: Chosen) -> list[Target]:
    from sloth.cli.kube.query import targets
    from sloth.kube.workloads.deleting import Target

    found: list[Target] = []
    for resource, names in targets(client, chosen.what):
        if names and chosen.selected:
            raise UsageError("kube/target", "use names or a selector, not both", hint="leave one of them out")
        if not names and not chosen.selected:
            raise UsageError(
                "kube/delete-what", f"which {resource.plural}?", hint=f"fill in `sloth kube delete {resource.plural} NAME`"
            )
        place = client.place(resource, None)
        found += [Target(resource, place, name, chosen.uid) for name in names]
        if not names:
            space = "*" if chosen.everywhere else None
            items = client.each(resource, space, labels=chosen.labels, fields=chosen.fields)
            metas = [item["metadata"] for item in items]
            found += [Target(resource, meta.get("namespace", ""), meta["name"], meta["uid"]) for meta in metas]
    return found


def _question(found: Sequence[Target], chosen: Chosen, *, force: bool) -> str:
    """The question to confirm, if there is one."""
    if force:
        return f"delete {len(found)} objects without waiting? Their containers may keep running"
    full = [each for each in found if each.resource.kind in _WITH_CONTENT]
    if full:
        return f"delete {len(found)} objects, {len(full)} of them with everything in them?"
    many = chosen.selected or len(found) > MANY
    return f"delete these {len(found)} objects?" if many else ""
