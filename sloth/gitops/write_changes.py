"""Writes object changes into the branch's files that define the objects, or explains why a change cannot be written."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

from sloth.config.edit_spec_file import Edit
from sloth.config.enable_and_disable_addons import enable_addons
from sloth.config.load import Loaded, load
from sloth.config.preserve_file_encoding import decode_text, encode_like_original
from sloth.config.set_spec_values_by_path import edit_values
from sloth.errors import ConfigError, UsageError
from sloth.files.go_safe_yaml_writer import format_editable_yaml
from sloth.fleet.changes.three_way_merge import merge_three_way, strip_server_fields
from sloth.git.bare_clone import FILE, Blob
from sloth.gitops.manifest_editing import build_unwritable_error, keep_list_order, rewrite_object
from sloth.kube import Client
from sloth.kube.applying.parse_manifests import parse_manifests, prepare_for_apply
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.strategic_merge import PatchError, find_directives, strategic_merge, supports_strategic_merge
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import Object
from sloth.manifests.read_apply_sources import KUSTOMIZATIONS
from sloth.model.change import ActOnObjects, ApplyManifests, Change, DeleteObject, EditSpec, PatchObject, RunOperation
from sloth.runtime.read_commit_files import GitFiles

_TOOL_METADATA_KEYS = ("applyset.kubernetes.io/part-of", LAST_APPLIED)


@dataclass(frozen=True, kw_only=True)
class EditObject:
    """An object as it was in the cluster, and after a user's edit. Only the difference is written to the object's file."""

    original: Object
    edited: Object


@dataclass(frozen=True, kw_only=True)
class RewriteSpec:
    """A spec file as it is on this machine, and after a user's edit. `position` is its index among the spec's files."""

    position: int
    original: bytes
    edited: bytes


FileChange: TypeAlias = Change | EditObject | RewriteSpec


def write_changes(files: GitFiles, client: Client, changes: Sequence[FileChange]) -> dict[str, Blob | None]:
    """Apply `changes` to the branch's files, and return the changed files, stored in the bare clone. Raises SlothError."""
    writer = _ChangeWriter(files, client)
    for change in changes:
        writer.write(change)
    copy = files.source.copy
    listed = copy.list_files(files.source.commit)
    modes = {name: listed[name].mode if name in listed else FILE for name in writer.changed}
    stored = {name: None if text is None else copy.store(text, modes[name]) for name, text in writer.changed.items()}
    return {name: blob for name, blob in stored.items() if blob != listed.get(name)}


class _ChangeWriter:
    def __init__(self, files: GitFiles, client: Client) -> None:
        self._files, self._client, self._texts = files, client, dict(files.texts)
        self.changed: dict[str, bytes | None] = {}

    def write(self, change: FileChange) -> None:
        if isinstance(change, ApplyManifests):
            for each in parse_manifests([("manifest", change.text.encode(errors="surrogatepass"))]):
                self._put(_strip_generated_fields(prepare_for_apply(each).object), change.namespace)
        elif isinstance(change, EditObject):
            entry = build_inventory_entry(change.original)
            file, old = self._require_object(entry.resource, entry.namespace, entry.name)
            self._rewrite_object(
                file,
                old,
                merge_three_way(_strip_generated_fields(change.original), _strip_generated_fields(change.edited), old)[0],
            )
        elif isinstance(change, (PatchObject, DeleteObject)):
            file, old = self._require_object(change.kind, change.namespace, change.name)
            self._rewrite_object(file, old, _apply_patch(old, change) if isinstance(change, PatchObject) else None)
        elif isinstance(change, RewriteSpec):
            self._rewrite_spec(change)
        elif isinstance(change, ActOnObjects):
            raise build_unwritable_error(f"`{change.action}` is an action: no file describes it")
        else:
            before = self._files.loaded
            edit = _edit_spec(load(before.files, home=self._files.source.home, kept=before), change)
            for name, text in edit.texts.items():
                Path(name).write_bytes(text)  # the next edit begins there
                self._save(Path(name).relative_to(self._files.root).as_posix(), text)

    def _rewrite_spec(self, change: RewriteSpec) -> None:
        source = self._files.source
        file = source.paths[change.position]
        committed = (self._files.root / file).read_bytes()
        if decode_text(committed) != decode_text(change.original):  # the pull request would undo or publish the difference
            summary = f"{file} of {source.label} differs from the file that you edited; nothing was pushed"
            hint = f"`git pull` in {source.home}, and push what is only there; then repeat your edit"
            raise ConfigError("config/changed-meanwhile", summary, hint=hint)
        self._save(file, encode_like_original(decode_text(change.edited), committed))

    def _find_object(self, group: str, kind: str, namespace: str | None, name: str) -> tuple[str, Object] | None:
        """Return the file that defines an object, and the object. `namespace` is None for cluster-scoped kinds."""
        for file, text in self._texts.items():
            for each in parse_manifests([(file, text)]) if name.encode() in text or b"\0" in text else ():
                entry, default = build_inventory_entry(each.object), self._client.namespace
                if (entry.group, entry.kind, entry.name) == (group, kind, name) and (
                    namespace is None or (entry.namespace or default) == (namespace or default)
                ):
                    return file, each.object
        return None

    def _require_object(self, kind: str, namespace: str, name: str) -> tuple[str, Object]:
        resource = self._client.resource(kind)
        found = self._find_object(resource.group, resource.kind, namespace if resource.namespaced else None, name)
        if found is None:
            raise build_unwritable_error(
                f"no file in spec.git.manifests of {self._files.source.label} defines {resource.kind} {name}"
            )
        return found

    def _put(self, item: Object, namespace: str) -> None:
        entry = build_inventory_entry(item)
        try:
            namespaced = self._client.resource(entry.resource).namespaced
        except UsageError:  # its definition comes with it
            namespaced = True
        namespace = (entry.namespace or namespace) if namespaced else ""
        if namespace not in ("", self._client.namespace):
            item = {**item, "metadata": {**item["metadata"], "namespace": namespace}}
        if found := self._find_object(entry.group, entry.kind, namespace if namespaced else None, entry.name):
            self._rewrite_object(*found, item)
            return
        folders = map(self._files.source.locate, self._files.loaded.spec.git.manifests)
        folder = next((each for each in folders if f"{each}/{KUSTOMIZATIONS[0]}" not in self._texts), None)
        if folder is None:
            raise build_unwritable_error(
                f"spec.git.manifests names no directory of plain manifests for {entry.kind} {entry.name}"
            )
        stem = re.sub(r"[^a-z0-9.]+", "-", f"{namespace} {entry.name} {entry.kind}".lower()).strip("-.")[-200:]
        file = posixpath.normpath(f"{folder}/{stem}.yaml")
        if file in self._texts or (self._files.root / file).exists():
            raise build_unwritable_error(f"{file} exists, and does not define {entry.kind} {entry.name}")
        self._save(file, format_editable_yaml(item).encode())

    def _rewrite_object(self, file: str, old: Object, new: Object | None) -> None:
        if posixpath.basename(file) in KUSTOMIZATIONS:
            raise build_unwritable_error(
                f"{old['kind']} {old['metadata']['name']} is rendered by {file}, so it has no file of its own"
            )
        self._save(file, rewrite_object(file, self._texts[file], old, new))

    def _save(self, file: str, text: bytes | None) -> None:
        path, root = self._files.root / file, self._files.root
        if path.resolve() != path:
            raise build_unwritable_error(f"{file} is reached through a symbolic link, to {path.resolve().relative_to(root)}")
        self.changed[file] = text
        if file not in self._files.source.paths:
            self._texts[file] = text or b""


def _edit_spec(loaded: Loaded, change: EditSpec | RunOperation) -> Edit:
    if isinstance(change, EditSpec):
        return edit_values(loaded, change.values)
    counts = {pool.name: pool.count for pool in loaded.spec.pools}
    if change.verb == "nodes-add" and (pool := change.values["pool"]) in counts:
        return edit_values(loaded, {f"pools.{pool}.count": counts[pool] + change.values["count"]})
    if change.verb == "addons-install":
        return enable_addons(loaded, [str(change.values["name"])], {})
    raise build_unwritable_error(f"`{change.verb.replace('-', ' ')}` is an operation: no file describes it")


def _apply_patch(item: Object, change: PatchObject) -> Object:
    meta = {key: value for key, value in (change.patch.get("metadata") or {}).items() if key not in ("resourceVersion", "uid")}
    patch = {key: value for key, value in {**change.patch, "metadata": meta}.items() if value != {}}
    try:
        strategic = change.how == "strategic" and supports_strategic_merge(item)
        new: Object = keep_list_order(item, strategic_merge(item, patch)) if strategic else apply_merge_patch(item, patch)
        if path := next(find_directives(new), ""):
            raise PatchError(path, "the file lacks this field")
    except PatchError as error:
        raise build_unwritable_error(f"the change of {item['kind']} {change.name} does not fit its file: {error}") from None
    return new


def _strip_generated_fields(item: Object) -> Object:
    """Return the object without the fields that the cluster and tools have written."""
    meta = strip_server_fields(item)["metadata"]
    for part in ("labels", "annotations"):
        meta[part] = {key: value for key, value in (meta.get(part) or {}).items() if key not in _TOOL_METADATA_KEYS}
    return {**strip_server_fields(item), "metadata": {key: value for key, value in meta.items() if value != {}}}
