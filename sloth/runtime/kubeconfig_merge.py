"""Edits the user's kubeconfig in place. Everything except the cluster's entries stays unchanged.

The files to read, and the file that receives new entries, are chosen as in kubectl (client-go: tools/clientcmd/config.go,
ModifyConfig).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from shlex import quote
from typing import Any

from sloth.errors import StateError
from sloth.files.directory_helpers import private
from sloth.files.encoding import decode_file
from sloth.files.path_exists import exists
from sloth.files.yaml_edit import YamlEditor
from sloth.kube.kubeconfig import paths
from sloth.kube.kubeconfig_write import lock_kubeconfig, write_kubeconfig

SECTIONS = {"clusters": "cluster", "users": "user", "contexts": "context"}
# Where a cluster is and who somebody is can be said in several ways, of which only one may be there.
_EXCLUSIVE_KEYS = {
    "clusters": {"server", "certificate-authority", "certificate-authority-data", "insecure-skip-tls-verify"},
    "users": {
        "client-certificate", "client-certificate-data", "client-key", "client-key-data", "token", "tokenFile", "username",
        "password", "exec", "auth-provider",
    },
    "contexts": set(),
}  # fmt: skip


def choose_target_file() -> Path:
    """Return the file for new entries: the first file in $KUBECONFIG that exists, or else the last file listed."""
    listed = paths()
    return next((path for path in listed if exists(path)), listed[-1])


def merge_kubeconfig(kubeconfig: str) -> tuple[Path, list[str]]:
    """Merge the cluster, user and context into the files that contain them, or else the target file. Select the context.

    Returns the file with the current context, and notes for the user. Raises StateError.
    """
    new, main, notes = load(kubeconfig), choose_target_file(), []
    name = new["clusters"][0]["name"]
    there = {path: read_kubeconfig(path, name) for path in paths() if exists(path)}
    for section in SECTIONS:
        entry = new[section][0]
        home = next((path for path, document in there.items() if find_entry_index(document, section, entry["name"]) >= 0), main)
        if home != main:
            notes += edit_kubeconfig(home, name, partial(_upsert_entry, section=section, entry=entry))
            new[section] = []
    return main, notes + merge_into(main, new)


def merge_into(path: Path, new: Mapping[str, Any]) -> list[str]:
    """Merge the entries of a kubeconfig into this file, with its current context. Raises StateError."""

    def merged(document: YamlEditor) -> None:
        if document.empty:
            document.fill(new)
            return
        for section in SECTIONS:
            for entry in new[section]:
                _upsert_entry(document, section, entry)
        if document.get("current-context") != new["current-context"]:
            document.put(("current-context",), new["current-context"])

    notes = edit_kubeconfig(path, new["current-context"], merged)
    if path.stat().st_mode & 0o077:
        notes.append(f"others on this machine can read {path}, which contains a private key: chmod 600 {quote(str(path))}")
    return notes


def load(kubeconfig: str) -> dict[str, Any]:
    """Parse the kubeconfig in a record."""
    import yaml

    return dict(yaml.safe_load(kubeconfig))


def list_section_entries(document: YamlEditor, section: str) -> list[dict[str, Any]]:
    """Entries of a section, including empty ones (`-`)."""
    return [each or {} for each in document.get(section) or []]


def find_entry_index(document: YamlEditor, section: str, name: str) -> int:
    """Index of the entry with that name in a section; -1 if there is none."""
    return next((at for at, each in enumerate(list_section_entries(document, section)) if each.get("name") == name), -1)


def _upsert_entry(document: YamlEditor, section: str, entry: Mapping[str, Any]) -> None:
    """Update an entry field by field, so that the user's namespace, proxy and comments stay; replace it if that fails."""
    at, inner = find_entry_index(document, section, entry["name"]), SECTIONS[section]
    if at >= 0:
        try:
            _update_fields(document, (section, at, inner), entry[inner], _EXCLUSIVE_KEYS[section])
            return
        except ValueError:  # an alias to another entry, for example
            document.drop((section, at))
    there = document.get(section)
    document.put((section, len(there)) if there else (section,), entry if there else [entry])


def _update_fields(document: YamlEditor, key_path: tuple[str | int, ...], new: Mapping[str, str], ways: set[str]) -> None:
    have = document.get(*key_path)
    if not have:
        document.put(key_path, new)
        return
    for key, value in new.items():
        if have.get(key) != value:
            document.put((*key_path, key), value)
    for key in have.keys() & ways - new.keys():
        document.drop((*key_path, key))


def edit_kubeconfig(path: Path, cluster: str, edit: Callable[[YamlEditor], None]) -> list[str]:
    """Edit a file in place under kubectl's lock. Returns a note about a removed stale lock. Raises StateError."""
    try:
        private(path.resolve().parent)
        with lock_kubeconfig(path) as note:
            document, content = _read_document_and_bytes(path, cluster)
            before = document.text
            edit(document)
            if document.text != before:
                write_kubeconfig(path, document.text, content)
            return [note] if note else []
    except OSError as error:
        if isinstance(error, FileExistsError) and str(error.filename).endswith(".lock"):
            raise StateError(
                "kubeconfig/locked",
                f"another program is writing {path}",
                detail=f"{error.filename} has existed for ten seconds; sloth removes it after a minute",
                where=str(path),
                hint=f"sloth kubeconfig --merge --cluster {cluster}",
            ) from error
        raise StateError(
            "kubeconfig/not-written", f"cannot write {path}: {error.strerror}", where=str(path), hint=_separate_file_hint(cluster)
        ) from error
    except ValueError as error:
        raise StateError(
            "kubeconfig/shared",
            f"{path} was not changed: other entries depend on an entry of this cluster",
            detail=str(error),
            where=str(path),
            hint=_separate_file_hint(cluster),
        ) from error


def read_kubeconfig(path: Path, cluster: str) -> YamlEditor:
    """Read the file without changing it. Raises StateError if it is not a kubeconfig."""
    return _read_document_and_bytes(path, cluster)[0]


def _read_document_and_bytes(path: Path, cluster: str) -> tuple[YamlEditor, bytes]:
    try:
        content = path.read_bytes()
        document = YamlEditor(decode_file(content))
    except FileNotFoundError:
        return YamlEditor(""), b""
    except UnicodeDecodeError as error:
        raise _invalid_kubeconfig_error(
            path, cluster, f"byte {error.start + 1} is neither UTF-8 nor UTF-16 with a byte-order mark"
        ) from error
    except (OSError, ValueError) as error:
        raise _invalid_kubeconfig_error(path, cluster, str(error)) from error
    if not document.empty and not _is_kubeconfig(document.get()):
        raise _invalid_kubeconfig_error(path, cluster, "its top level is not that of a kubeconfig")
    return document, content


def _is_kubeconfig(whole: Any) -> bool:
    if not isinstance(whole, dict) or whole.get("kind", "Config") != "Config":
        return False
    listed = [whole.get(section) or [] for section in SECTIONS]
    return all(isinstance(each, list) and all(isinstance(entry, dict | None) for entry in each) for each in listed)


def _invalid_kubeconfig_error(path: Path, cluster: str, why: str) -> StateError:
    return StateError(
        "kubeconfig/not-a-kubeconfig",
        f"{path} is not a valid kubeconfig, so it was not changed",
        detail=why,
        where=str(path),
        hint=_separate_file_hint(cluster),
    )


def _separate_file_hint(cluster: str) -> str:
    """Command that writes a separate kubeconfig, for `kubectl --kubeconfig`."""
    return f"sloth kubeconfig --cluster {cluster} > {cluster}.kubeconfig"
