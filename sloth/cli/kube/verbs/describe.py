"""`sloth kube describe`: objects in words, with their events."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.target import KubeTarget
from sloth.errors import UsageError
from sloth.model.options import Outcome

What = Annotated[
    list[str] | None, Argument("KIND [NAME]", "KIND, KIND NAME..., KIND/NAME... NAME* matches all names with that prefix.")
]
Everywhere = Annotated[bool, Option("--all-namespaces", "-A", help="In all namespaces.")]
Files = Annotated[list[str] | None, Option("--filename", "-f", help="Use the objects named in these manifests; - for stdin.")]
Labels = Annotated[str, Option("--selector", "-l", help="Label selector: app=web,tier!=db.")]


@verb("describe", "sloth kube describe pod web-0", many=True)
def describe(
    target: KubeTarget, what: What = None, *, files: Files = None, everywhere: Everywhere = False, labels: Labels = ""
) -> Outcome:
    """Describe objects: state, parts, related objects and events. Values of Secrets are not shown."""
    if bool(what) == bool(files) or (files and (everywhere or labels)):
        raise UsageError("kube/target", "name kinds or objects, or a file with --filename", hint="sloth kube describe pod/web")
    return describe_objects(target, what or (), "*" if everywhere else "", labels, files or ())


def describe_objects(target: KubeTarget, what: Sequence[str], namespace: str, labels: str, files: Sequence[str] = ()) -> Outcome:
    """The verb without its command line. Raises SlothError."""
    from datetime import UTC, datetime

    from sloth.cli.kube.query import targets
    from sloth.cli.kube.sources import named_in
    from sloth.kube.describing.sections import describe

    now, texts = datetime.now(UTC), []
    with target.client() as client:
        for kind, place, name in named_in(target, client, files) if files else ():
            texts.append(describe(client, kind, name, place, now=now))
        for kind, names in targets(client, what) if what else ():
            if names and (namespace or labels):
                raise UsageError("kube/target", "use names or a selector, not both", hint="leave one of them out")
            found = [(name, None) for name in names if not name.endswith("*")]
            begins = tuple(name[:-1] for name in names if name.endswith("*"))
            if begins or not names:
                items = client.list(kind, namespace or None, labels=labels)
                metas = [item["metadata"] for item in items if not begins or item["metadata"]["name"].startswith(begins)]
                found += [(meta["name"], meta.get("namespace")) for meta in metas]
            texts += [describe(client, kind, name, place, now=now) for name, place in found]
    if not texts:
        target.say("nothing found")
    return Outcome("KubeDescribe", text="\n\n\n".join(texts))
