"""Edits a kubeconfig entry in place, in the file that defines the entry. Comments, order and quotes are preserved."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Self

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.errors import UsageError
from sloth.files.yaml_edit import YamlEditor
from sloth.kube import kubeconfig
from sloth.runtime import kubeconfig_merge
from sloth.runtime.kubeconfig_merge import SECTIONS, find_entry_index

_HEAD = {"apiVersion": "v1", "kind": "Config"}


def load_kubeconfig(target: KubeTarget) -> kubeconfig.Kubeconfig:
    return kubeconfig.load(target.kubeconfig)


def _read_kubeconfig_files(target: KubeTarget) -> dict[Path, dict[str, Any]]:
    return {path: kubeconfig.read(path.read_bytes(), str(path)) for path in kubeconfig.paths(target.kubeconfig) if path.is_file()}


def _default_file(target: KubeTarget) -> Path:
    return target.kubeconfig or kubeconfig_merge.choose_target_file()


def edit_kubeconfig_file(
    target: KubeTarget, edit: Callable[[YamlEditor], None], path: Path | None = None, *, current: bool = False
) -> Path:
    """Edit a kubeconfig file, and return its path.

    The file is `path`, or with `current` the file that sets the current context, or else the file for new entries, which is
    created. Raises StateError.
    """
    if current:
        path = next((path for path, document in _read_kubeconfig_files(target).items() if document.get("current-context")), None)
    path = path or _default_file(target)

    def edit_filled(document: YamlEditor) -> None:
        if document.empty:
            document.fill(_HEAD)
        edit(document)

    for note in kubeconfig_merge.edit_kubeconfig(path, "", edit_filled):
        target.say(note)
    return path


class Entry:
    """A cluster, user or context of the kubeconfig, which may not exist yet. `fields` holds the entry as its file has it.

    Raises UsageError without a name.
    """

    def __init__(self, target: KubeTarget, section: str, name: str) -> None:
        self._target, self._section, self._name, self._kind = target, section, name, SECTIONS[section]
        if not name:
            raise UsageError("kube/target", f"the name of the {self._kind} is empty", hint="sloth kube config --help")
        self.path, self.exists, self.fields = _default_file(target), False, dict[str, Any]()
        for path, document in _read_kubeconfig_files(target).items():
            for each in document.get(section) or ():
                if not self.exists and isinstance(each, dict) and each.get("name") == name:
                    self.path, self.exists, self.fields = path, True, each.get(self._kind) or {}

    def require(self) -> Self:
        if not self.exists:
            known = ", ".join(sorted(getattr(load_kubeconfig(self._target), self._section))) or "none"
            summary = f"the kubeconfig has no {self._kind} `{self._name}`"
            raise UsageError("kube/unknown-context", summary, detail=f"known: {known}", hint="sloth kube config view")
        return self

    def update(self, changes: Mapping[str, Any]) -> None:
        """Set fields, and remove those whose new value is empty or false. Raises StateError."""
        wanted = {key: value for key, value in changes.items() if value}

        def edit(document: YamlEditor) -> None:
            index, listed = find_entry_index(document, self._section, self._name), document.get(self._section)
            entry_path = (self._section, index, self._kind)
            if index < 0:
                entry = {"name": self._name, self._kind: wanted}
                document.put((self._section, len(listed)) if listed else (self._section,), entry if listed else [entry])
            elif not document.get(*entry_path):
                document.put(entry_path, wanted)
            else:
                for key, value in wanted.items():
                    document.put((*entry_path, key), value)
                for key in changes.keys() - wanted.keys():
                    if key in (document.get(*entry_path) or ()):
                        document.drop((*entry_path, key))

        edit_kubeconfig_file(self._target, edit, self.path)

    def rename(self, name: str) -> None:
        def edit(document: YamlEditor) -> None:
            document.put((self._section, find_entry_index(document, self._section, self._name), "name"), name)

        edit_kubeconfig_file(self._target, edit, self.path)

    def delete(self) -> Path:
        def edit(document: YamlEditor) -> None:
            document.drop((self._section, find_entry_index(document, self._section, self._name)))

        return edit_kubeconfig_file(self._target, edit, self.path)
