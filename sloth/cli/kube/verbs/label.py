"""`sloth kube label` and `annotate`: the labels and annotations of objects."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Annotated

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, OptionGroup, verb
from sloth.cli.kube.report_changed_objects import Results, name_of
from sloth.cli.kube.select_objects import Selection
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.cli.kube.write_options import Local, WriteOptions, edit_objects
from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome
from sloth.model.text_formatting import make_printable

Words = Annotated[
    list[str] | None, Argument("KIND/NAME ... KEY=VALUE", "Objects, then the changes: KEY=VALUE sets, KEY- removes.")
]
Version = Annotated[str, Option("--resource-version", help="Only if the object still has this resource version.")]


class Labelling(msgspec.Struct, OptionGroup, frozen=True):
    """The options that `label` and `annotate` share."""

    overwrite: Annotated[bool, Option("--overwrite", help="Replace values that are already set.")] = False
    version: Version = ""
    listed: Annotated[bool, Option("--list", help="Print the values of the objects.")] = False
    local: Local = False


@verb("label", "sloth kube label pod/web-0 tier=front", "sloth kube label nodes --all disk-", many=True)
def label(target: KubeTarget, words: Words = None, *, options: Labelling, selection: Selection, writing: WriteOptions) -> Outcome:
    """Set or remove labels of objects."""
    return _change_or_list_metadata(target, words or (), "labels", options, selection=selection, writing=writing)


@verb("annotate", "sloth kube annotate deploy/web owner=shop-team", many=True)
def annotate(
    target: KubeTarget, words: Words = None, *, options: Labelling, selection: Selection, writing: WriteOptions
) -> Outcome:
    """Set or remove annotations of objects."""
    return _change_or_list_metadata(target, words or (), "annotations", options, selection=selection, writing=writing)


def split_changes(words: Sequence[str], hint: str) -> tuple[list[str], dict[str, str | None]]:
    """Split the arguments into object names and changes, where None removes a key. If a key is set twice, the last value wins.

    Raises UsageError.
    """
    what: list[str] = []
    changes: dict[str, str | None] = {}
    for word in words:
        key, sign, value = word.partition("=")
        if not sign and not word.endswith("-"):
            refuse_if({f"objects come before changes: {word}": changes}, hint)
            what.append(word)
            continue
        name = key if sign else key.removesuffix("-")
        both = name in changes and (changes[name] is None) == bool(sign)
        refuse_if({f"`{word}` has no key": not name, f"{name} is both set and removed: name each key only once": both}, hint)
        changes[name] = value if sign else None
    return what, changes


def _change_or_list_metadata(
    target: KubeTarget, words: Sequence[str], field: str, options: Labelling, *, selection: Selection, writing: WriteOptions
) -> Outcome:
    hint = "sloth kube label --help" if field == "labels" else "sloth kube annotate --help"
    what, changes = split_changes(words, hint)
    problems = {
        "name the changes as KEY=VALUE or KEY-, or use --list": bool(changes) == options.listed,
        "--list does not go with --output or --resource-version": options.listed and (writing.form or options.version),
    }
    refuse_if(problems, hint)
    if not options.listed:
        edit = partial(_edit_metadata, field=field, changes=changes, overwrite=options.overwrite)
        return edit_objects(target, what, selection, writing, edit, hint=hint, local=options.local, version=options.version)
    results = Results(target)
    if options.local:
        items = selection.read_local_objects(target, what, hint, on_server=writing.on_server)
    else:
        with target.client() as client:
            items = selection.objects(target, client, what, results, hint)
    for item in items:
        results.lines += [make_printable(f"{key}={value}") for key, value in (item["metadata"].get(field) or {}).items()]
    return results.outcome()


def _edit_metadata(item: Object, field: str, changes: Mapping[str, str | None], *, overwrite: bool) -> str:
    """Apply `changes` to the labels or annotations of `item`.

    Raises UsageError if a value would be replaced without --overwrite.
    """
    old = item["metadata"].get(field) or {}
    for key, value in changes.items():
        if not overwrite and value is not None and old.get(key, value) != value:
            raise UsageError(
                "kube/has-value", f"{name_of(item)} already has {key}={old[key]}", hint="use --overwrite to replace it"
            )
    new = {key: value for key, value in {**old, **changes}.items() if value is not None}
    if new != old:
        item["metadata"][field] = new
    if field == "annotations":
        return "annotated"
    kinds = {value is None for value in changes.values()}
    return "not labeled" if new == old else "modified" if len(kinds) == 2 else "unlabeled" if True in kinds else "labeled"
