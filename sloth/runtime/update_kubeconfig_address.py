"""Updates the user's merged kubeconfigs with the API server's current address.

An entry belongs to sloth if the entry has the cluster's name, the cluster's CA, and an address that the API once had. The former
addresses are kept in a file, because the run that moves the API may be interrupted, or may be a colleague's run.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from sloth.errors import StateError
from sloth.files.atomic_write import replace_file
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.files.directory_helpers import private
from sloth.files.yaml_edit import YamlEditor
from sloth.kube.kubeconfig import paths
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.runtime.kubeconfig_merge import edit_kubeconfig, find_entry_index, load, read_kubeconfig
from sloth.runtime.kubeconfig_remove import ADDRESSES, list_merged_files
from sloth.runtime.load_spec_and_state import data_root

MERGE = "sloth kubeconfig --merge"
_AUTHORITY = "certificate-authority-data"
_Entry = Mapping[str, Any]  # the `cluster` of a kubeconfig


@dataclass(frozen=True, kw_only=True)
class KubeconfigUpdate:
    """The result of updating the user's kubeconfigs to the API's current address."""

    server: str = ""
    former_server: str = ""  # "" if the address has not changed
    updated: Sequence[Path] = ()
    failed: Mapping[Path, str] = field(default_factory=dict)  # with the reason
    is_current: bool = False  # the entry that kubectl reads has this address and authority
    needs_merge: bool = False

    @property
    def lines(self) -> list[str]:
        """The messages for the user. Empty after most runs."""
        moved = [f"the API's address has changed from {self.former_server} to {self.server}"] if self.former_server else []
        return [
            *moved,
            *(f"{path} now has the new address" for path in self.updated),
            *(f"{path} still has the old address: {reason}" for path, reason in self.failed.items()),
        ]


def track_api_address(options: Options, record: Record) -> None:
    """Begin the list of addresses, before a run that may move the API."""
    folder = cluster_dir(data_root(options), record.cluster)
    if options.dry_run is None and _read_addresses(folder) is None:
        entry = _recorded_entry(record)
        _write_addresses(folder, [entry["server"]] if entry else [])


def remember_address(folder: Path, server: str) -> None:
    """Store `server` as the newest entry in the list of the API's addresses."""
    known = _read_addresses(folder) or []
    if known[-1:] != [server]:
        _write_addresses(folder, [*(each for each in known if each != server), server])


def update_kubeconfigs(options: Options, record: Record) -> KubeconfigUpdate:
    """Set the record's address in sloth's cluster entries. Users and contexts stay. An unchangeable file is only reported."""
    wanted = _recorded_entry(record)
    if not wanted or options.dry_run is not None:
        return KubeconfigUpdate()
    name, server = record.cluster, wanted["server"]
    folder = cluster_dir(data_root(options), name)
    known = _read_addresses(folder) or []
    updated, failed = [], {}
    for path in dict.fromkeys([*paths(), *paths(env={}), *list_merged_files(folder)]):
        if not _is_outdated(_read_entry(path, name), wanted, known):
            continue
        try:
            edit_kubeconfig(path, name, partial(_update_server_address, name, wanted, known))
            updated.append(path)
        except StateError as error:
            failed[path] = error.summary
    remember_address(folder, server)

    effective = next((entry for path in paths() if (entry := _read_entry(path, name))), {})  # for kubectl, the first file wins
    matches = [effective.get(key) == wanted.get(key) for key in ("server", _AUTHORITY)]
    is_new = known[-1:] != [server]
    return KubeconfigUpdate(
        server=server,
        former_server=known[-1] if known and is_new else "",
        updated=updated,
        failed=failed,
        is_current=all(matches),
        needs_merge=not all(matches) and (is_new or (bool(effective) and any(matches))),
    )


def _is_outdated(entry: _Entry, wanted: _Entry, known: Sequence[str]) -> bool:
    is_own = entry.get("server") in known and entry.get(_AUTHORITY) == wanted.get(_AUTHORITY)
    return is_own and entry["server"] != wanted["server"]


def _update_server_address(name: str, wanted: _Entry, known: Sequence[str], document: YamlEditor) -> None:
    if not _is_outdated(_find_entry(document, name), wanted, known):  # only now is the file locked
        return
    for key in ("server", "tls-server-name"):
        if key in wanted:
            document.put(("clusters", find_entry_index(document, "clusters", name), "cluster", key), wanted[key])


def _recorded_entry(record: Record) -> _Entry:
    clusters = load(record.kubeconfig.reveal()).get("clusters") if record.kubeconfig else None
    return clusters[0]["cluster"] if clusters else {}


def _read_entry(path: Path, name: str) -> _Entry:
    try:
        return _find_entry(read_kubeconfig(path, name), name) if path.is_file() else {}
    except (OSError, StateError):  # kubectl cannot use it either
        return {}


def _find_entry(document: YamlEditor, name: str) -> _Entry:
    at = find_entry_index(document, "clusters", name)
    entry = document.get("clusters", at, "cluster") if at >= 0 else None
    return entry if isinstance(entry, dict) else {}


def _read_addresses(folder: Path) -> list[str] | None:
    try:
        return (folder / ADDRESSES).read_text("utf-8").split()
    except (OSError, ValueError):
        return None


def _write_addresses(folder: Path, servers: Sequence[str]) -> None:
    with suppress(OSError):  # without the list, the user is told to merge
        replace_file(private(folder) / ADDRESSES, "".join(f"{server}\n" for server in servers).encode())
