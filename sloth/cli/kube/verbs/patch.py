"""`sloth kube patch`: change fields of objects by a patch."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Annotated, Any, Literal

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, OptionGroup, verb
from sloth.cli.kube.manifest_sources import require_objects
from sloth.cli.kube.select_objects import Selected, Selection
from sloth.cli.kube.validate_argument_values import parse_document, read_file, refuse_if
from sloth.cli.kube.write_options import Local, WriteOptions
from sloth.errors import UsageError
from sloth.kube.json_patch import apply_json_patch
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.strategic_merge import PatchError, strategic_merge, supports_strategic_merge
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., or KIND/NAME...")]
Patch = Annotated[str, Option("--patch", "-p", metavar="PATCH", help="The patch, as JSON or YAML.")]
PatchFile = Annotated[Path | None, Option("--patch-file", help="Read the patch from this file; - for stdin.")]
Type = Annotated[
    Literal["strategic", "merge", "json"], Option("--type", help="Kind of patch. Custom resources take merge or json only.")
]
Part = Annotated[str, Option("--subresource", metavar="NAME", help="Subresource to patch: status, scale.")]
_HINT = "sloth kube patch --help"


@verb(
    "patch",
    """sloth kube patch deploy/web -p '{"spec": {"replicas": 3}}'""",
    "sloth kube patch widget/a --type merge --patch-file patch.yaml",
    many=True,
)
def patch(
    target: KubeTarget,
    what: What = None,
    *,
    text: Patch = "",
    file: PatchFile = None,
    how: Type = "strategic",
    part: Part = "",
    local: Local = False,
    selection: Selection,
    writing: WriteOptions,
) -> Outcome:
    """Change fields of objects by a strategic merge patch, a JSON merge patch or a JSON patch."""
    if bool(text) == bool(file):
        raise UsageError("kube/patch", "give the patch with --patch or --patch-file", hint=_HINT)
    refuse_if({"--subresource needs a cluster, so it does not go with --local": part and local}, _HINT)
    change = parse_patch(target.shared("patch", lambda: read_file(file)) if file else os.fsencode(text), how, "the patch")
    results = writing.results(target)

    def report(old: Object, new: Object) -> None:
        results.add(new, "patched (no change)" if new == old else "patched")

    if local:
        items = selection.read_local_objects(target, what or (), _HINT, on_server=writing.on_server)
        results.for_each(items, lambda item: report(item, writing.annotate(target, apply_patch(item, change, how))))
        return results.outcome()
    with writing.client(target) as client:

        def patch_one(each: Selected) -> None:
            resource, namespace, name = each.place
            old = client.get(resource, name, namespace or None, subresource=part)
            if writing.dry_run == "client":
                new = apply_patch(old, change, how)
            else:
                new = client.patch(
                    resource, name, change, namespace or None, how=how, subresource=part, dry_run=writing.on_server
                )
            report(old, new if part else writing.record_change(target, client, new))

        found = selection.resolve(target, client, what or (), results, _HINT)
        results.for_each(found if results.errors else require_objects(found, "patch"), patch_one)
    return results.outcome()


def parse_patch(text: bytes, how: str, what: str) -> Any:
    """Parse a patch of this type. Raises UsageError."""
    found = parse_document(text, what, _HINT)
    if not isinstance(found, list if how == "json" else dict):
        wanted = "a list of operations" if how == "json" else "an object"
        raise UsageError("kube/patch", f"a {how} patch is {wanted}", hint=_HINT)
    return found


def apply_patch(item: Object, change: Any, how: str) -> Object:
    """Patch an object without a server. Raises UsageError."""
    if how == "strategic" and not supports_strategic_merge(item):
        raise UsageError("kube/patch", f"a {item.get('kind')} takes no strategic merge patch", hint="use --type merge")
    try:
        new = {"merge": apply_merge_patch, "json": apply_json_patch, "strategic": strategic_merge}[how](item, change)  # type: ignore[operator]
    except PatchError as error:
        raise UsageError("kube/patch", "the patch cannot be applied", detail=str(error), hint=_HINT) from error
    if not isinstance(new, dict) or not {"apiVersion", "kind"} <= new.keys():
        raise UsageError("kube/patch", "the patch leaves no object", hint=_HINT)
    return new


class Overrides(msgspec.Struct, OptionGroup, frozen=True):
    """A patch for the object that `run` or `expose` generates."""

    text: Annotated[str, Option("--overrides", metavar="JSON", help="A patch for the new object.")] = ""
    how: Annotated[Literal["merge", "strategic", "json"], Option("--override-type", help="Kind of that patch.")] = "merge"

    def apply(self, item: Object) -> Object:
        if not self.text:
            return item
        return apply_patch(item, parse_patch(os.fsencode(self.text), self.how, "--overrides"), self.how)
