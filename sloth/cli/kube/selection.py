"""Which objects a verb is about: named ones, or those of a kind that a selector takes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Any

import msgspec

from sloth.cli.kube.arguments import Option, OptionGroup
from sloth.cli.kube.durations import seconds
from sloth.cli.kube.target import KubeTarget
from sloth.errors import UsageError

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.resource import Resource

Seconds = Annotated[float, Option("--timeout", read=seconds, metavar="TIME", help="Time limit: 90s, 5m, 1h30m; 0 checks once.")]
Labels = Annotated[str, Option("--selector", "-l", help="Objects with these labels, instead of names.")]
All = Annotated[bool, Option("--all", help="All objects of the kind in the namespace, instead of names.")]


def chosen(client: Client, what: Sequence[str], labels: str, hint: str, *, every: bool = False) -> list[tuple[Resource, str]]:
    """Kind and name of each, in the context's namespace. Raises UsageError: neither names nor a selector, or both; ApiError."""
    from sloth.cli.kube.query import targets

    found: list[tuple[Resource, str]] = []
    for kind, names in targets(client, what):
        if [bool(names), bool(labels), every].count(True) != 1:
            raise UsageError("kube/target", "name objects, or use a selector", hint=hint)
        found += [(kind, name) for name in names]
        if not names:
            found += [(kind, item["metadata"]["name"]) for item in client.list(kind, labels=labels)]
    return found


class Selection(msgspec.Struct, OptionGroup, frozen=True):
    """Objects by manifest or selector, where a verb also takes their names."""

    files: Annotated[
        list[str] | None, Option("--filename", "-f", metavar="FILE", help="The objects named in these manifests; - for stdin.")
    ] = None
    kustomize: Annotated[list[str] | None, Option("--kustomize", "-k", metavar="FOLDER", help="Those of a Kustomize folder.")] = (
        None
    )
    labels: Annotated[str, Option("--selector", "-l", metavar="LABELS", help="Objects with these labels: app=web.")] = ""
    fields: Annotated[
        str, Option("--field-selector", metavar="FIELDS", help="Objects with these fields: status.phase=Failed.")
    ] = ""
    every: Annotated[bool, Option("--all", help="All objects of the kind.")] = False
    everywhere: Annotated[bool, Option("--all-namespaces", "-A", help="In all namespaces.")] = False

    def objects(self, target: KubeTarget, client: Client, what: Sequence[str], hint: str) -> list[dict[str, Any]]:
        """The objects as they are in the cluster, with apiVersion and kind. Raises UsageError, ApiError."""
        from sloth.cli.kube.query import targets
        from sloth.cli.kube.sources import named_in

        selected = bool(self.labels or self.fields or self.every)
        files = self.files or self.kustomize
        if bool(files) == bool(what) or (files and selected) or (self.everywhere and not selected):
            raise UsageError("kube/target", "name objects, a file, or a kind with a selector or --all", hint=hint)
        if files:
            named = named_in(target, client, self.files or (), self.kustomize or ())
            return [client.get(kind, name, place or None) for kind, place, name in named]
        found: list[dict[str, Any]] = []
        for kind, names in targets(client, what):
            if bool(names) == selected:
                raise UsageError("kube/target", "name objects, or use a selector", hint=hint)
            space = "*" if self.everywhere else None
            items = client.get_many(kind, names) if names else client.list(kind, space, labels=self.labels, fields=self.fields)
            found += [{"apiVersion": kind.api_version, "kind": kind.kind, **item} for item in items]
        if not found:
            target.say("nothing found")
        return found
