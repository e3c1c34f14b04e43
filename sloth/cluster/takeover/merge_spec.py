"""Merges the user's edits of an imported spec into the applied spec, and renders the result while preserving comments."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from sloth.backup.state_entries import get_installed_schedule
from sloth.config.load import Loaded, load, load_recorded_spec
from sloth.config.set_spec_values_by_path import edit_values
from sloth.errors import ManyErrors, SlothError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.saved_cluster_state import Record

Document = Mapping[str, Any]
_LOCATION = ("to", "accessKey", "secretKey")
_MACHINE = ("address", "port", "hostKey")


def merge_spec(imported: Document, edited: Loaded, record: Record, *, keeps_location: bool) -> Document:
    """Return the state's spec with the user's edits since the import applied.

    With `keeps_location`, the backup location is taken from the user's file.
    """
    if edited.omits_version:  # an omitted version comes from the state, so it is not an edit
        edited = edited.with_version(imported["spec"]["kubernetes"]["version"])
    merged = _merge_three_way(imported, edited.raw, load_recorded_spec(record.document).raw)
    spec = dict(merged["spec"])
    spec["pools"] = [_carry_over_host_edits(pool, imported, edited.raw) if pool.get("hosts") else pool for pool in spec["pools"]]
    # `backup create` and `backup schedule` read the spec file without saving it in the state.
    backup = dict(spec.get("backup", {}))
    if keeps_location or not backup.get("to"):
        backup = {key: value for key, value in backup.items() if key not in _LOCATION}
        backup |= {key: value for key, value in edited.raw["spec"].get("backup", {}).items() if key in _LOCATION}
    if (schedule := get_installed_schedule(record)[0]) and backup.get("to") and not backup.get("schedule"):
        backup["schedule"] = schedule
    return {**merged, "spec": {**spec, "backup": backup}}


def render_spec(document: Document, texts: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return new contents for the user's spec files, so that loading the files gives the spec in `document`.

    `texts` maps the path of the main spec file, and then of each overlay, to the file's current content. Where possible, only
    the changed values are edited, which preserves comments and formatting. Otherwise, the whole document is written to the main
    file, and the overlays are emptied.
    """
    wanted = load_recorded_spec(document)
    with suppress(SlothError, ManyErrors):
        loaded = load(list(texts), texts=texts, kept=wanted)
        edit = edit_values(loaded, dict(_list_changes(loaded.raw["spec"], wanted.raw["spec"], ())), texts)
        if edit.loaded.raw == wanted.raw:
            return {**texts, **edit.texts}
    first, *overlays = texts
    emptied = yaml_text({"metadata": {"name": wanted.spec.name}}).encode()  # without a name, it would select another cluster
    return {first: yaml_text(dict(document)).encode(), **dict.fromkeys(overlays, emptied)}


def _carry_over_host_edits(pool: Document, imported: Document, edited: Document) -> Document:
    """Copy the user's edits of a host's address, port or host key to that host's successor in the pool.

    Edited hosts that have left since the export are paired, in order, with the hosts that have joined since the export.
    """
    old, own = (_find_hosts(document, pool["name"]) for document in (imported, edited))
    hosts = {host["name"]: host for host in pool["hosts"]}
    moved = [name for name in own if name not in hosts and any(own[name].get(key) != old[name].get(key) for key in _MACHINE)]
    successors = [name for name in hosts if name not in own]
    hosts |= {name: {**own[former], "name": name} for name, former in zip(successors, moved, strict=False)}
    return {**pool, "hosts": list(hosts.values()), "count": len(hosts)}


def _find_hosts(document: Document, pool: str) -> dict[str, Document]:
    return {host["name"]: host for each in document["spec"]["pools"] if each["name"] == pool for host in each.get("hosts", ())}


def _merge_three_way(base: Any, ours: Any, theirs: Any) -> Any:
    """Perform a three-way merge. The user's value wins a conflict, but a host or pool that has left is never restored."""
    if ours == base or (theirs is None and isinstance(base, Mapping)):
        return theirs
    old, own, new = _index_by_name(base) or {}, _index_by_name(ours), _index_by_name(theirs)
    if theirs == base or own is None or new is None:
        return ours
    merged = {key: _merge_three_way(old.get(key), own.get(key), new.get(key)) for key in {**new, **own}}
    merged = {key: value for key, value in merged.items() if value is not None}
    return merged if isinstance(ours, Mapping) else list(merged.values())


def _list_changes(before: Any, after: Any, path: tuple[str, ...]) -> Iterator[tuple[str, Any]]:
    if before == after:
        return
    old, new = _index_by_name(before), _index_by_name(after)
    if old is None or new is None or old.keys() - new.keys() or any("." in key for key in new):
        yield ".".join(path), after
        return
    for key, value in new.items():
        if not (key == "count" and new.get("hosts")):  # the count is derived from the hosts when the spec is loaded
            yield from _list_changes(old.get(key), value, (*path, key))


def _index_by_name(value: Any) -> Mapping[str, Any] | None:
    """Convert a list of named entries to a mapping by name. A mapping is returned unchanged, and anything else gives None."""
    if isinstance(value, list) and all(isinstance(item, Mapping) and "name" in item for item in value):
        return {item["name"]: item for item in value}
    return value if isinstance(value, Mapping) else None
