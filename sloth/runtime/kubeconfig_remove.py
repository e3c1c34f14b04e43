"""Removes the entries of a deleted cluster from the user's kubeconfigs."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from shlex import quote

from sloth.errors import StateError
from sloth.files.directory_helpers import private
from sloth.files.path_exists import is_file
from sloth.files.yaml_edit import YamlEditor
from sloth.kube.kubeconfig import paths
from sloth.runtime.kubeconfig_merge import edit_kubeconfig, find_entry_index, list_section_entries, load, read_kubeconfig

_MERGED_FILES_LIST = "kubeconfigs"  # file in the cluster's folder: where it was merged into, one path a line
ADDRESSES = "api-addresses"  # beside it: the URLs that its API has had, the newest last


def remember_merged_file(folder: Path, path: Path) -> None:
    """Remember that the cluster was merged into this file, because $KUBECONFIG may differ at its deletion."""
    known = list_merged_files(folder)
    if path.absolute() not in known:
        with suppress(OSError):  # the files of $KUBECONFIG and ~/.kube/config are looked through all the same
            (private(folder) / _MERGED_FILES_LIST).write_text("".join(f"{each}\n" for each in [*known, path.absolute()]), "utf-8")


def list_merged_files(folder: Path) -> list[Path]:
    """Return the kubeconfig files into which the cluster was merged."""
    try:
        return [Path(line) for line in (folder / _MERGED_FILES_LIST).read_text("utf-8").splitlines()]
    except (OSError, ValueError):
        return []


def clear_merge_history(folder: Path) -> None:
    (folder / _MERGED_FILES_LIST).unlink(missing_ok=True)
    (folder / ADDRESSES).unlink(missing_ok=True)


def remove_cluster(kubeconfig: str, others: Iterable[Path] = ()) -> list[str]:
    """Remove the cluster from kubectl's files and from `others`. Return notes for the user, including any leftover entries."""
    new = load(kubeconfig)
    if not new.get("clusters") or not new.get("users"):
        return []
    gone = _DeletedCluster(new["clusters"][0]["name"], new["users"][0]["name"], new["clusters"][0]["cluster"])
    messages: list[str] = []
    seen: set[Path] = set()
    for files in (paths(), paths(env={}), *([path] for path in others)):
        there = [path for path in files if is_file(path) and path.resolve() not in seen]
        seen |= {path.resolve() for path in there}
        messages += _remove_from_files(there, gone)
    return messages


@dataclass(frozen=True)
class _DeletedCluster:
    """The names of a cluster's entries."""

    name: str
    user: str
    cluster: Mapping[str, str]

    def is_meant(self, documents: Iterable[YamlEditor]) -> bool:
        """Return whether the entry with this name in `documents` has the deleted cluster's address or CA."""
        named = [
            each for document in documents for each in list_section_entries(document, "clusters") if each.get("name") == self.name
        ]
        there = (named[0].get("cluster") or {}) if named else {}
        keys = self.cluster.keys() & {"server", "certificate-authority-data"}
        return any(there.get(key) == self.cluster[key] for key in keys)

    def contexts(self, document: YamlEditor, *, ours: bool = True) -> list[str]:
        """Return this cluster's contexts, under any name, that use sloth's user, or another user if `ours` is false."""
        pairs = [
            (each["name"], each.get("context") or {}) for each in list_section_entries(document, "contexts") if each.get("name")
        ]
        return [name for name, to in pairs if to.get("cluster") == self.name and (to.get("user") == self.user) is ours]


def _remove_from_files(files: list[Path], gone: _DeletedCluster) -> Iterator[str]:
    documents = {}
    for path in files:
        with suppress(StateError):  # what is no kubeconfig leads nowhere
            documents[path] = read_kubeconfig(path, gone.name)
    if not gone.is_meant(documents.values()):
        return
    contexts = {name for document in documents.values() for name in gone.contexts(document)}
    for path, document in documents.items():
        if (
            contexts & set(gone.contexts(document))
            or any(_has_cluster_entries(document, gone))
            or document.get("current-context") in contexts
        ):
            yield from _remove_from_file(path, document.text, gone, contexts)


def _has_cluster_entries(document: YamlEditor, gone: _DeletedCluster) -> Iterator[bool]:
    yield find_entry_index(document, "clusters", gone.name) >= 0
    yield find_entry_index(document, "users", gone.user) >= 0


def _remove_from_file(path: Path, before: str, gone: _DeletedCluster, contexts: set[str]) -> Iterator[str]:
    delete = f"kubectl --kubeconfig {quote(str(path))} config delete-context"
    try:
        notes = edit_kubeconfig(path, gone.name, lambda document: _delete_entries(document, gone, contexts))
        after = read_kubeconfig(path, gone.name)
    except StateError as error:
        yield f"{path} still contains {gone.name} ({error.summary}): {delete} {gone.name}"
        return
    yield from notes
    if after.text != before:
        yield f"removed {gone.name} from {path}"
    yield from (f"the cluster of context {name} no longer exists: {delete} {name}" for name in gone.contexts(after, ours=False))


def _delete_entries(document: YamlEditor, gone: _DeletedCluster, contexts: set[str]) -> None:
    for section, names in (("contexts", contexts), ("users", {gone.user}), ("clusters", {gone.name})):
        listed = list_section_entries(document, section)
        for at in reversed(range(len(listed))):
            if listed[at].get("name") in names:
                document.drop((section, at))
    if document.get("current-context") in contexts:
        document.put(("current-context",), "")
