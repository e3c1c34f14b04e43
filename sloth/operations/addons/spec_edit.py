"""The edits of the spec that belong to `sloth addons add` and `remove`."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

from sloth.addon_manager.definition import CNI, catalogue, is_in_catalogue, load_addon_for_spec, with_template_defaults
from sloth.cluster.change.update_spec_file import write_spec_edit
from sloth.cluster.write_spec_and_read_drafts import write_spec_files
from sloth.config.default_addons import with_defaults
from sloth.config.edit_spec_file import Edit
from sloth.config.enable_and_disable_addons import Values, disable_addon, enable_addons
from sloth.config.load import Loaded
from sloth.errors import ManyErrors, SlothError, UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AddonSpec, ClusterSpec
from sloth.operations.addons.parse_set_flags import parse_settings, split_key
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.find_spec_files import find_spec_files, peek_spec
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.run_context import RunContext


def plan_addition(options: Options, names: Sequence[str], settings: Sequence[str], removals: Sequence[str] = ()) -> Edit:
    """Return the edit that adds these addons. Raises UsageError, ConfigError."""
    if chart := next((name for name in names if "/" in name), ""):
        summary = f"`{chart}` is not in the catalogue; a chart or directory needs an entry in the spec"
        raise UsageError("plugin/unknown-addon", summary, hint="sloth help spec.addons")
    if (settings or removals) and len(names) > 1:
        raise UsageError(
            "usage/not-together",
            f"{'--set' if settings else '--unset'} is for one addon at a time",
            hint="sloth addons add --help",
        )
    loaded = load(options)
    written = {addon.name: addon for addon in loaded.spec.addons}
    for name in names:
        if name not in written and not is_in_catalogue(name):
            _refuse_capability_name(name)
    addons = [load_addon_for_spec(written.get(name, with_template_defaults(AddonSpec(name=name)))) for name in names]
    values = parse_settings(settings, addons[0].values)
    edit = enable_addons(
        loaded, names, _expand_worker_shorthand(values, written.get(names[0])), [split_key(key) for key in removals]
    )
    for text in edit.loaded.warnings:
        if text not in loaded.warnings:
            options.user.warn(text)
    return edit


def _expand_worker_shorthand(values: Values, entry: AddonSpec | None) -> Values:
    """Expand a worker that is written as a bare command into a map, so that a value below the worker can be set."""
    workers = entry.values.get("workers", {}) if entry and entry.use else {}
    short = [path[1] for path in values if len(path) > 2 and path[0] == "workers" and path[1] in workers]
    long: Values = {("workers", name): {"command": workers[name]} for name in short if not isinstance(workers[name], Mapping)}
    return {**long, **values}


def _refuse_capability_name(word: str) -> None:
    """Raise UsageError if `word` is a capability such as `ingress`, and name the addons that provide the capability."""
    if offers := [addon.name for addon in catalogue() if word in addon.provides]:
        detail = f"{word} comes with {' or '.join(offers)}"
        hint = f"sloth addons add {offers[0]}" if len(offers) == 1 else "sloth addons list"
        raise UsageError("plugin/unknown-addon", f"unknown addon `{word}`", detail=detail, hint=hint)


def plan_removal(options: Options, loaded: Loaded, record: Record | None, name: str) -> Edit | None:
    """Return the edit that removes an addon from the spec; None if none is needed or the user must edit. Raises SlothError."""
    if not is_addon_enabled(with_defaults(loaded.spec, record), name) or name in (CNI, loaded.spec.network.cni):
        return None
    if options.cluster:
        if not peek_spec(find_spec_files(options), options.env).may_select(options.cluster):
            return None
        loaded = load(options)
    if not all(map(os.path.isfile, loaded.files)):
        return None
    if not is_addon_enabled(with_defaults(loaded.spec, record), name):  # only the applied spec has it
        return Edit(texts={}, before={}, loaded=loaded, notes=())
    others = replace(loaded.spec, addons=tuple(addon for addon in loaded.spec.addons if addon.name != name))
    return disable_addon(loaded, name, is_default=is_addon_enabled(with_defaults(others, record), name))


def is_addon_enabled(spec: ClusterSpec, name: str) -> bool:
    return any(addon.name == name and addon.enabled for addon in spec.addons)


def describe_edit(edit: Edit) -> list[str]:
    return [f"the spec is edited: {note}" for note in edit.notes]


def write_spec_only(options: Options, edit: Edit, kind: str, data: dict[str, Any], *, ending: str) -> Outcome:
    """Write a spec edit that needs no change in a cluster. Raises ConfigError."""
    end_dry_run(options, *describe_edit(edit))
    write_spec_files(edit.texts, edit.before)
    data = {"cluster": edit.loaded.spec.name, **data, "spec": list(edit.notes)}
    return Outcome(kind, data=data, text="\n".join([*edit.notes, ending]))


@contextmanager
def editing_spec(context: RunContext, edit: Edit | None) -> Iterator[Callable[[], None]]:
    """Yield a function that writes the edit, to be called after consent.

    A failure undoes the edit, unless an addon has been installed or removed by then.
    """
    installed = dict(context.record.addons)
    is_written = False

    def write() -> None:
        nonlocal is_written
        if edit and edit.texts and not is_written:
            write_spec_edit(context, edit)
            is_written = context.options.dry_run is None

    try:
        yield write
    except (SlothError, ManyErrors):
        if edit and is_written:
            with suppress(SlothError):  # the first failure is the one to report
                if dict((context.adapters.state.load() or context.record).addons) == installed:
                    write_spec_files({name: edit.before[name] for name in edit.texts}, edit.texts)
                    context.warn(
                        f"the edit of {', '.join(edit.texts)} is undone; `sloth addons plan` shows if the cluster differs"
                    )
        raise
