"""`sloth kube wait`: until objects are ready, have a condition or a value, are there, or are gone."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.selection import Seconds
from sloth.cli.kube.target import KubeTarget
from sloth.errors import KubernetesError, UsageError
from sloth.model.options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.resource import Resource
    from sloth.kube.workloads.wait_conditions import Wanted

Target = tuple["Resource", str, str]
What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., KIND/NAME..., or KIND with --selector or --all.")]
Files = Annotated[list[str] | None, Option("--filename", "-f", help="Use the objects named in these manifests; - for stdin.")]
For = Annotated[
    str,
    Option("--for", help="condition=NAME[=VALUE], jsonpath=PATH[=VALUE], create or delete. Default: ready."),
]
Labels = Annotated[str, Option("--selector", "-l", help="Objects with these labels: app=web,tier!=db.")]
Fields = Annotated[str, Option("--field-selector", help="Objects with these fields: status.phase=Failed.")]
All = Annotated[bool, Option("--all", help="All objects of the kind in the namespace.")]
Everywhere = Annotated[bool, Option("--all-namespaces", "-A", help="In all namespaces.")]
EVERY = 1.0  # seconds between two looks


@dataclass(frozen=True)
class Which:
    """The objects that are meant, in the command line's own words."""

    what: Sequence[str] = ()
    files: Sequence[str] = ()
    labels: str = ""
    fields: str = ""
    every: bool = False
    everywhere: bool = False

    @property
    def selected(self) -> bool:
        """Whether the cluster says which objects these are, and not the command line."""
        return bool(self.labels or self.fields or self.every)


@verb("wait", "sloth kube wait deploy/web --timeout 5m", "sloth kube wait pod/web-0 --for delete", many=True)
def wait(
    target: KubeTarget,
    what: What = None,
    *,
    files: Files = None,
    until: For = "",
    labels: Labels = "",
    fields: Fields = "",
    every: All = False,
    everywhere: Everywhere = False,
    timeout: Seconds = 300.0,
) -> Outcome:
    """Wait until objects are ready (rolled out, bound, complete), or meet the condition of --for."""
    return wait_for(target, Which(what or (), files or (), labels, fields, every, everywhere), until, timeout)


def wait_for(target: KubeTarget, which: Which, until: str, seconds: float) -> Outcome:
    """The verb without its command line. Raises SlothError."""
    from sloth.kube.workloads.wait_conditions import CREATE, DELETE, wanted

    condition = wanted(until)
    if bool(which.files) == bool(which.what) or (which.files and which.selected):
        raise UsageError("kube/target", "name objects, or a file with --filename", hint="sloth kube wait deploy/web")
    with target.client() as client:
        found = _targets(target, client, which)
        if not found and condition.word == CREATE:
            found = _appeared(target, client, which, seconds)
        if not found and condition.word != DELETE:
            raise KubernetesError("kube/nothing-there", "no objects found to wait for", hint="sloth kube get")
        _wait(client, found, condition, seconds)
    if not found:
        target.say("nothing found")
    return Outcome(
        "KubeWait", text="\n".join(f"{kind.singular or kind.plural}/{name} {condition.text}" for kind, _, name in found)
    )


def _targets(target: KubeTarget, client: Client, which: Which) -> list[Target]:
    from sloth.cli.kube.query import targets
    from sloth.cli.kube.sources import named_in

    if which.files:
        return named_in(target, client, which.files)
    found: list[Target] = []
    for kind, names in targets(client, which.what):
        if bool(names) == which.selected:
            raise UsageError("kube/target", "name objects, or use a selector", hint="sloth kube wait deploy/web")
        found += [(kind, client.place(kind, None), name) for name in names]
        if not names:
            space = "*" if which.everywhere else None
            items = client.each(kind, space, labels=which.labels, fields=which.fields)
            found += [(kind, item["metadata"].get("namespace", ""), item["metadata"]["name"]) for item in items]
    return found


def _appeared(target: KubeTarget, client: Client, which: Which, seconds: float) -> list[Target]:
    """Look until a selector finds something; nothing if it does not in that time."""
    import time

    for _ in range(max(0, round(seconds / EVERY))):
        time.sleep(EVERY)
        found = _targets(target, client, which)
        if found:
            return found
    return []


def _wait(client: Client, found: Sequence[Target], condition: Wanted, seconds: float) -> None:
    from sloth.kube.workloads.wait_conditions import DELETE, READY, Until

    until: Until = "" if condition.word == READY else "delete" if condition.word == DELETE else condition.holds
    client.wait_many(found, until=until, seconds=seconds, every=EVERY)
