"""`sloth kube scale`: how many replicas."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Annotated

from sloth.cli.kube.arguments import Argument, Option, count, verb
from sloth.cli.kube.durations import wait_until
from sloth.cli.kube.selection import All, Labels, chosen
from sloth.cli.kube.target import KubeTarget
from sloth.model.options import Outcome

What = Annotated[list[str], Argument("KIND/NAME", "KIND NAME..., KIND/NAME..., or KIND with --selector or --all.")]
Replicas = Annotated[int, Option("--replicas", read=count, metavar="NUMBER", help="The new number of replicas.")]
Current = Annotated[int, Option("--current-replicas", help="Only if this is the current number.")]
Version = Annotated[str, Option("--resource-version", help="Only if the object still has this resource version.")]
DryRun = Annotated[bool, Option("--dry-run", help="Server-side dry run: change nothing.")]
Wait = Annotated[float, wait_until("all are ready")]


@verb("scale", "sloth kube scale deploy/web --replicas 3", many=True)
def scale(
    target: KubeTarget,
    what: What,
    *,
    replicas: Replicas,
    current: Current = -1,
    version: Version = "",
    labels: Labels = "",
    every: All = False,
    dry_run: DryRun = False,
    wait: Wait = 0.0,
) -> Outcome:
    """Set the number of replicas of a Deployment, StatefulSet, ReplicaSet or scalable custom resource."""
    only = Only(None if current < 0 else current, version)
    return scale_objects(target, what, replicas, only, labels=labels, every=every, dry_run=dry_run, wait=wait)


@dataclass(frozen=True)
class Only:
    """Preconditions of the change."""

    current: int | None = None
    version: str = ""


def scale_objects(
    target: KubeTarget,
    what: Sequence[str],
    replicas: int,
    only: Only,
    *,
    labels: str,
    every: bool = False,
    dry_run: bool,
    wait: float,
) -> Outcome:
    """The verb without its command line. Raises SlothError."""
    with target.client() as client:
        named = chosen(client, what, labels, "sloth kube scale deploy/web --replicas 3", every=every)
        found = [(kind, client.place(kind, None), name) for kind, name in named]
        if only == Only():
            client.scale_many(found, replicas, dry_run=dry_run)
        else:
            for kind, place, name in found:
                client.scale(kind, name, replicas, place, current=only.current, version=only.version, dry_run=dry_run)
        if wait and not dry_run:
            client.wait_many(found, seconds=wait)
    if not found:
        target.say("nothing found")
    word = f"would have {replicas} replicas (dry run)" if dry_run else f"has {replicas} replicas now"
    return Outcome("KubeScale", text="\n".join(f"{kind.singular or kind.plural}/{name} {word}" for kind, _, name in found))
