"""Edits values in a spec file without changing comments, order, quotes and line endings.

After an edit, the spec is loaded from the new text and must differ only in the edited value. Otherwise, the edit is refused with
instructions for editing the file by hand.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from sloth.config.load import STDIN, Loaded, load, read_spec_file
from sloth.config.preserve_file_encoding import decode_text, encode_like_original
from sloth.config.yaml_reader import parse_spec_file
from sloth.errors import ConfigError, UsageError
from sloth.files.yaml_edit import KeyPath, YamlEditor

_POOLS = ("spec", "pools")


@dataclass(frozen=True, kw_only=True)
class Edit:
    """An edit that is ready to be written."""

    texts: Mapping[str, bytes]  # file -> its new content
    before: Mapping[str, bytes]  # file -> the content that was changed
    loaded: Loaded  # the spec of the new content
    notes: tuple[str, ...]  # for people: `sloth.yaml:9: count of pool work: 3 → 2`
    unedited: Mapping[str, Any] | None = None  # the spec before an edit of counts and hosts


def edit_file(file: str, content: bytes, change: Callable[[YamlEditor], None], hint: str) -> bytes:
    """Return the content of a spec file after a change, with the same encoding and line endings.

    Raises ConfigError if `change` raises ValueError. `hint` tells the user how to make the change by hand.
    """
    try:
        document = YamlEditor(decode_text(content))
        change(document)
    except ValueError as error:
        raise _not_editable_error(file, str(error), hint) from None
    return encode_like_original(document.text, content)


def _not_editable_error(file: str, why: str, hint: str) -> ConfigError:
    return ConfigError("config/not-editable", f"cannot edit {file}", detail=why, where=file, hint=hint)


def edit_pool_nodes(loaded: Loaded, counts: Mapping[str, int], hosts: Collection[tuple[str, str]] = ()) -> Edit:
    """Prepare an edit that sets the pools' `counts` and removes `hosts`, given as (pool, host name). Writes nothing.

    Raises UsageError for a spec from standard input, ConfigError if the result would be invalid or the format is not supported.
    """
    if STDIN in loaded.files:
        raise UsageError(
            "usage/spec-from-stdin",
            "cannot edit a spec that is read from standard input",
            hint="pass the spec file with `-f`",
        )
    before = {name: read_spec_file(name) for name in loaded.files}
    counts = {**counts, **_counts_after_host_removal(loaded, hosts)}
    hint = _describe_manual_edit(counts, hosts)
    texts, notes = dict(before), []
    for index, pool in enumerate(loaded.spec.pools):
        path = (*_POOLS, index)
        if pool.name in counts:
            mark = loaded.origins.get((*path, "count")) or loaded.origins[(*path, "name")]
            file = loaded.environment.file if loaded.is_shared(mark.file) else mark.file
            texts[file] = edit_file(file, texts[file], partial(_set_count, pool.name, counts[pool.name]), hint)
            where = f"{file}:{mark.line}" if file == mark.file else file
            notes.append(f"{where}: count of pool {pool.name}: {pool.count} → {counts[pool.name]}")
        if leaving := [at for at, host in enumerate(pool.hosts) if (pool.name, host.name) in hosts]:
            file = loaded.origins[(*path, "hosts")].file
            if loaded.is_shared(file):
                raise _not_editable_error(file, "the main cluster has these hosts too", hint)
            texts[file] = edit_file(file, texts[file], partial(_drop_hosts, pool.name, leaving), hint)
            for at in leaving:
                line = loaded.origins[(*path, "hosts", at)].line
                notes.append(f"{file}:{line}: removed host {pool.hosts[at].name} from pool {pool.name}")
    after = load(loaded.files, texts=texts, kept=loaded)
    if dict(after.raw) != _expected_spec(loaded, counts, hosts):
        raise _not_editable_error(loaded.files[-1], "other values of the spec would change", hint)
    changed = {name: text for name, text in texts.items() if text != before[name]}
    return Edit(texts=changed, before=before, loaded=after, notes=tuple(notes), unedited=loaded.raw)


def _set_count(pool: str, count: int, document: YamlEditor) -> None:
    ensure_pool_entry(document, pool)
    document.put((*_find_pool(document, pool), "count"), count)


def ensure_pool_entry(document: YamlEditor, name: str) -> None:
    """Add an entry for an inherited pool to an environment's overlay file, unless the file already has that entry."""
    spec = parse_spec_file(document.text.encode(), "").plain().get("spec")
    if not spec:
        document.put(("spec",), {"pools": [{"name": name}]})
    elif not spec.get("pools"):
        document.put(_POOLS, [{"name": name}])
    elif name not in [pool.get("name") for pool in spec["pools"]]:
        document.put((*_POOLS, len(spec["pools"])), {"name": name})


def _drop_hosts(pool: str, indexes: Sequence[int], document: YamlEditor) -> None:
    path = _find_pool(document, pool)
    for at in reversed(indexes):
        document.drop((*path, "hosts", at))


def _find_pool(document: YamlEditor, name: str) -> KeyPath:
    """Find a pool by name, because an overlay may list the pools in another order. Raises ValueError."""
    pools = parse_spec_file(document.text.encode(), "").plain()["spec"][
        "pools"
    ]  # unlike `get`, this reads `2024-01-01` as a name
    return (*_POOLS, [pool["name"] for pool in pools].index(name))


def _counts_after_host_removal(loaded: Loaded, hosts: Collection[tuple[str, str]]) -> dict[str, int]:
    """Return the counts that remain after removing `hosts`, for pools that set both `count` and `hosts`."""
    return {
        pool.name: pool.count - sum(name == pool.name for name, _ in hosts)
        for index, pool in enumerate(loaded.spec.pools)
        if ("spec", "pools", index, "count") in loaded.origins and any(name == pool.name for name, _ in hosts)
    }


def _expected_spec(loaded: Loaded, counts: Mapping[str, int], hosts: Collection[tuple[str, str]]) -> dict[str, Any]:
    wanted: dict[str, Any] = copy.deepcopy(dict(loaded.raw))
    for pool in wanted["spec"]["pools"]:
        pool["count"] = counts.get(pool["name"], pool["count"])
        gone = {host for name, host in hosts if name == pool["name"]}
        if gone:
            pool["hosts"] = [host for host in pool["hosts"] if host["name"] not in gone]
            pool["count"] = len(pool["hosts"])
    return wanted


def _describe_manual_edit(counts: Mapping[str, int], hosts: Collection[tuple[str, str]]) -> str:
    what = [f"count: {count} in pool {name}" for name, count in counts.items()]
    what += [f"no host {host} in pool {name}" for name, host in hosts]
    return f"write {' and '.join(what)} by hand, then `sloth up`"
