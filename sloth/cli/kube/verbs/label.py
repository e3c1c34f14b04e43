"""`sloth kube label` and `annotate`: the labels and annotations of objects."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.selection import Selection
from sloth.cli.kube.target import KubeTarget
from sloth.cli.kube.writing import Object, Writing, name_of
from sloth.errors import UsageError
from sloth.kube.merge_patch import patched
from sloth.model.options import Outcome

Words = Annotated[list[str], Argument("KIND/NAME ... KEY=VALUE", "Objects, then the changes: KEY=VALUE sets, KEY- removes.")]
Overwrite = Annotated[bool, Option("--overwrite", help="Replace values that are already set.")]
Version = Annotated[str, Option("--resource-version", help="Only if the object still has this resource version.")]
List = Annotated[bool, Option("--list", help="Print the values of the objects.")]


@verb("label", "sloth kube label pod/web-0 tier=front", "sloth kube label nodes --all disk-", many=True)
def label(
    target: KubeTarget,
    words: Words,
    *,
    selection: Selection,
    writing: Writing,
    overwrite: Overwrite = False,
    version: Version = "",
    listed: List = False,
) -> Outcome:
    """Set or remove labels of objects."""
    return _change(target, words, "labels", selection, writing, overwrite=overwrite, version=version, listed=listed)


@verb("annotate", "sloth kube annotate deploy/web owner=shop-team", many=True)
def annotate(
    target: KubeTarget,
    words: Words,
    *,
    selection: Selection,
    writing: Writing,
    overwrite: Overwrite = False,
    version: Version = "",
    listed: List = False,
) -> Outcome:
    """Set or remove annotations of objects."""
    return _change(target, words, "annotations", selection, writing, overwrite=overwrite, version=version, listed=listed)


def pairs(words: Sequence[str], hint: str) -> tuple[list[str], dict[str, str | None]]:
    """The words that name objects, and the changes; None removes. Raises UsageError."""
    what: list[str] = []
    changes: dict[str, str | None] = {}
    for word in words:
        key, sign, value = word.partition("=")
        if not sign and not word.endswith("-"):
            if changes:
                raise UsageError("kube/target", f"objects come before changes: {word}", hint=hint)
            what.append(word)
            continue
        name = key if sign else key.removesuffix("-")
        if not name or name in changes:
            raise UsageError("kube/target", f"`{word}`: a change needs a key, and each key only once", hint=hint)
        changes[name] = value if sign else None
    return what, changes


def _change(
    target: KubeTarget,
    words: Sequence[str],
    field: str,
    selection: Selection,
    writing: Writing,
    *,
    overwrite: bool,
    version: str,
    listed: bool,
) -> Outcome:
    hint = "sloth kube label --help" if field == "labels" else "sloth kube annotate --help"
    what, changes = pairs(words, hint)
    if bool(changes) == listed:
        raise UsageError("kube/target", "name the changes as KEY=VALUE or KEY-, or use --list", hint=hint)
    with writing.client(target) as client:
        items = selection.objects(target, client, what, hint)
        if listed:
            lines = [f"{key}={value}" for item in items for key, value in (item["metadata"].get(field) or {}).items()]
            return Outcome("KubeLabels", text="\n".join(lines))
        if not overwrite:
            _check(items, changes, field)
        patch: Object = {"metadata": {field: changes, **({"resourceVersion": version} if version else {})}}
        done = []
        for item in items:
            new = patched(item, patch)
            if writing.dry_run != "client":
                meta = item["metadata"]
                kind = f"{item['apiVersion']}/{item['kind']}"
                new = client.patch(kind, meta["name"], patch, meta.get("namespace"), dry_run=writing.on_server)
            done.append((new, _word(item, new, field, changes)))
        return writing.outcome(done)


def _check(items: Sequence[Object], changes: dict[str, str | None], field: str) -> None:
    """Before anything is changed. Raises UsageError: a value would be replaced."""
    for item in items:
        present = item["metadata"].get(field) or {}
        taken = [key for key, value in changes.items() if value is not None and present.get(key, value) != value]
        if taken:
            raise UsageError(
                "kube/has-value",
                f"{name_of(item)} already has {taken[0]}={present[taken[0]]}",
                hint="use --overwrite to replace it",
            )


def _word(old: Object, new: Object, field: str, changes: dict[str, str | None]) -> str:
    """What kubectl says of it."""
    if field == "annotations":
        return "annotated"
    if (old["metadata"].get(field) or {}) == (new["metadata"].get(field) or {}):
        return "not labeled"
    kinds = {value is None for value in changes.values()}
    return "modified" if len(kinds) == 2 else "unlabeled" if True in kinds else "labeled"
