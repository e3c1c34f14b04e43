"""`sloth kube rollout`: how far an update is, what there was before, and back to it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Annotated, Any

from sloth.cli.kube.arguments import GROUPS, Argument, Option, verb
from sloth.cli.kube.durations import wait_until
from sloth.cli.kube.selection import Labels, Seconds, chosen
from sloth.cli.kube.target import KubeTarget
from sloth.model.options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.resource import Resource

What = Annotated[
    list[str],
    Argument("KIND/NAME", "KIND NAME..., KIND/NAME..., or KIND with --selector: deployments, statefulsets, daemonsets."),
]
Number = Annotated[int, Option("--revision", help="Show the pod template of this revision.")]
To = Annotated[int, Option("--to-revision", help="Revision to restore. Default: the previous one.")]
DryRun = Annotated[bool, Option("--dry-run", help="Server-side dry run: change nothing.")]
Watch = Annotated[bool, Option("--watch/--no-watch", "-w", help="Wait until the rollout ends (default); --no-watch looks once.")]
Wait = Annotated[float, wait_until("it is rolled out")]


GROUPS["rollout"] = "Follow and control the rollouts of workloads."


@verb("rollout status", "sloth kube rollout status deploy/web", many=True)
def status(target: KubeTarget, what: What, *, labels: Labels = "", timeout: Seconds = 300.0, watch: Watch = True) -> Outcome:
    """Wait for a rollout to complete. Exit code 15: it failed or timed out."""
    long = timeout if watch else 0.0
    return _each(target, what, labels, lambda client, kind, name: _status(target, client, kind, name, long))


@verb("rollout history", "sloth kube rollout history deploy/web", many=True)
def history(target: KubeTarget, what: What, *, labels: Labels = "", revision: Number = 0) -> Outcome:
    """List the revisions of a workload, or show one."""
    return _each(target, what, labels, lambda client, kind, name: _history(client, kind, name, revision))


@verb("rollout undo", "sloth kube rollout undo deploy/web", many=True)
def undo(
    target: KubeTarget, what: What, *, labels: Labels = "", to: To = 0, dry_run: DryRun = False, wait: Wait = 0.0
) -> Outcome:
    """Roll back to the previous revision, or to a given one."""
    return _each(
        target, what, labels, lambda client, kind, name: _undo(target, client, kind, name, to, dry_run=dry_run, wait=wait)
    )


@verb("rollout restart", "sloth kube rollout restart deploy/web", many=True)
def restart(target: KubeTarget, what: What, *, labels: Labels = "", dry_run: DryRun = False, wait: Wait = 0.0) -> Outcome:
    """Restart all pods of a workload, following its update strategy."""
    return _each(
        target, what, labels, lambda client, kind, name: _restart(target, client, kind, name, dry_run=dry_run, wait=wait)
    )


@verb("rollout pause", "sloth kube rollout pause deploy/web", many=True)
def pause(target: KubeTarget, what: What, *, labels: Labels = "", dry_run: DryRun = False) -> Outcome:
    """Pause the rollout of a Deployment; changes wait until it is resumed."""
    return _each(target, what, labels, lambda client, kind, name: _pause(client, kind, name, True, dry_run))


@verb("rollout resume", "sloth kube rollout resume deploy/web", many=True)
def resume(target: KubeTarget, what: What, *, labels: Labels = "", dry_run: DryRun = False) -> Outcome:
    """Resume the rollout of a Deployment."""
    return _each(target, what, labels, lambda client, kind, name: _pause(client, kind, name, False, dry_run))


def _each(target: KubeTarget, what: Sequence[str], labels: str, act: Callable[[Client, Resource, str], str]) -> Outcome:
    """One after the other. Raises SlothError of the first that fails."""
    with target.client() as client:
        found = chosen(client, what, labels, "sloth kube rollout status deploy/web")
        texts = [act(client, kind, name) for kind, name in found]
    if not found:
        target.say("nothing found")
    return Outcome("KubeRollout", text="\n".join(texts))


def _word(kind: Resource, name: str) -> str:
    return f"{kind.singular or kind.plural}/{name}"


def _status(target: KubeTarget, client: Client, kind: Resource, name: str, seconds: float) -> str:
    from sloth.kube.plain_table import cell

    found = client.rollout.status(kind, name, seconds=seconds, say=lambda text: target.say(cell(text)))
    return f"{_word(kind, name)}: {cell(found.text)}"


def _history(client: Client, kind: Resource, name: str, number: int) -> str:
    from sloth.cli.kube.formats.objects import documents
    from sloth.kube.plain_table import aligned, cell
    from sloth.kube.workloads import revisions

    found = client.rollout.history(kind, name)
    if number:
        one = revisions.chosen(found, number, _word(kind, name))
        return f"{_word(kind, name)} revision {number}\n{documents([one.template], 'yaml', single=True)}"
    rows = [["REVISION", "CURRENT", "IMAGES", "CHANGE-CAUSE"]]
    rows += [
        [str(each.number), "*" if each.current else "", _images(each.template), cell(each.cause or "<none>")] for each in found
    ]
    return f"{_word(kind, name)}\n{aligned(rows)}"


def _images(template: dict[str, Any]) -> str:
    return ",".join(str(each.get("image", "")) for each in (template.get("spec") or {}).get("containers") or ())


def _then(target: KubeTarget, client: Client, kind: Resource, name: str, *, text: str, seconds: float) -> str:
    """The text, and after a wait that it is rolled out."""
    return f"{text}\n{_status(target, client, kind, name, seconds)}" if seconds else text


def _undo(target: KubeTarget, client: Client, kind: Resource, name: str, to: int, *, dry_run: bool, wait: float) -> str:
    revision, changed = client.rollout.undo(kind, name, to=to, dry_run=dry_run)
    word = "would go" if dry_run else "goes"
    text = f"{word} back to revision {revision.number}" if changed else f"is as in revision {revision.number}: nothing to do"
    return _then(target, client, kind, name, text=f"{_word(kind, name)} {text}", seconds=0 if dry_run else wait)


def _restart(target: KubeTarget, client: Client, kind: Resource, name: str, *, dry_run: bool, wait: float) -> str:
    client.rollout.restart(kind, name, dry_run=dry_run)
    text = "would restart (dry run)" if dry_run else "restarts"
    return _then(target, client, kind, name, text=f"{_word(kind, name)} {text}", seconds=0 if dry_run else wait)


def _pause(client: Client, kind: Resource, name: str, paused: bool, dry_run: bool) -> str:
    changed = (client.rollout.pause if paused else client.rollout.resume)(kind, name, dry_run=dry_run)
    state = "paused" if paused else "resumed"
    if not changed:
        return f"{_word(kind, name)} already {state}"
    return f"{_word(kind, name)} {'would be ' if dry_run else 'is '}{state}"
