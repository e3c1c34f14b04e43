"""Finds the backup that has a namespace, and reads the namespace from it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from sloth.addon_manager.render_manifest_templates import LABEL as ADDON_LABEL
from sloth.backup.catalogue import catalogue, choose_backup
from sloth.backup.choose_most_current_backup import require_newer_files_readable
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.errors import KubernetesError, UsageError
from sloth.kube.wire import Object
from sloth.operations.backup.namespace.build_restore_manifests import (
    CLAIM,
    TRANSIENT_KINDS,
    UNFINISHED,
    is_default_object,
    kind_of,
    labels_of,
)
from sloth.operations.backup.snapshot.read_kubernetes_objects import Key, Snapshot
from sloth.operations.backup.snapshot.run_reader_script import open_reader
from sloth.runtime.refuse_forged_backups import require_trusted_backup
from sloth.runtime.run_context import RunContext

# Field that names a cluster-scoped object -> its kind in etcd's keys.
_REFERENCES = {
    "ingressClassName": "ingressclasses",
    "priorityClassName": "priorityclasses",
    "runtimeClassName": "runtimeclasses",
    "storageClassName": "storageclasses",
}


@dataclass(frozen=True, kw_only=True)
class SavedNamespace:
    """A namespace and its objects, as stored in a backup."""

    manifest: Manifest
    namespace: Object = field(repr=False)
    objects: Sequence[Object] = field(repr=False)
    unreadable: Mapping[Key, str]
    volumes: Mapping[str, Object] = field(repr=False)  # the PersistentVolumes of its claims, by name
    needs: Sequence[Object] = field(repr=False)  # other cluster-scoped objects that it relies on
    passed_over: Sequence[str] = ()  # sentences about newer backups

    @property
    def name(self) -> str:
        return str(self.namespace["metadata"]["name"])

    @property
    def has_addon(self) -> bool:
        return any(ADDON_LABEL in labels_of(item) for item in self.objects)


class _UnusableBackup(Exception):
    """A backup cannot be used to restore the namespace. The message continues a sentence about the backup."""


def find_namespace(
    context: RunContext, location: BackupLocation, namespace: str, backup: str, *, allowed: bool = False
) -> SavedNamespace:
    """Read the namespace from `backup`, or from the newest backup that has the namespace with contents. Raises SlothError."""
    cluster = context.loaded.spec.name
    first = choose_backup(location, cluster, context.record, backup)
    require_trusted_backup(context.options, location, context.record, first, allowed=allowed)
    rows = [] if backup else [row for row in catalogue(location, cluster, context.record) if not row.superseded]
    older = [row.manifest for row in rows if row.manifest and row.taken < first.taken]
    passed_over: dict[str, str] = {}
    with open_reader(context, location, first) as reader:
        for manifest in (first, *older):
            require_newer_files_readable(manifest, rows, context.record, with_volumes=False)
            try:
                damaged = {row.name: f"is {row.shown_state}" for row in rows if row.problem and row.taken > manifest.taken}
                return _read_namespace(reader.open(manifest), manifest, namespace, damaged | passed_over, is_named=bool(backup))
            except _UnusableBackup as lack:
                passed_over[manifest.name] = str(lack)
            except KubernetesError as error:
                if backup or error.code != "backup/damaged":
                    raise
                passed_over[manifest.name] = "is damaged"
    require_newer_files_readable(None, rows, context.record, with_volumes=False)
    summary = f"{backup} does not have namespace {namespace}" if backup else f"no backup has namespace {namespace} with contents"
    detail = "\n".join(_describe_skipped_backups(passed_over))
    raise UsageError("backup/no-objects", summary, detail=detail, hint="sloth backup show --objects --kind namespaces")


def _read_namespace(
    snapshot: Snapshot, manifest: Manifest, name: str, passed_over: Mapping[str, str], *, is_named: bool
) -> SavedNamespace:
    """Read a namespace from a snapshot. Raises _UnusableBackup. A backup that the user has named is taken as it is."""
    own_key = Key("namespaces", "", name)
    found = snapshot.read([own_key]).objects if own_key in snapshot.keys else []
    if not found:
        raise _UnusableBackup("does not have the namespace")
    meta = found[0]["metadata"]
    if meta.get("deletionTimestamp") and not is_named:
        raise _UnusableBackup("was made while the namespace was being deleted")
    if UNFINISHED in meta.get("annotations", {}) and not is_named:
        raise _UnusableBackup("was made during an unfinished restore of the namespace")
    contents = snapshot.read(key for key in snapshot.keys if key.namespace == name and key.kind not in TRANSIENT_KINDS)
    if all(map(is_default_object, contents.objects)) and not contents.unreadable and not is_named:
        raise _UnusableBackup("has the namespace without contents")
    bound = {item["spec"].get("volumeName") for item in contents.objects if kind_of(item) == CLAIM}
    volumes = snapshot.read(key for key in snapshot.keys if key.kind == "persistentvolumes" and key.name in bound).objects
    return SavedNamespace(
        manifest=manifest,
        namespace=found[0],
        objects=contents.objects,
        unreadable=contents.unreadable,
        volumes={volume["metadata"]["name"]: volume for volume in volumes},
        needs=_read_dependencies(snapshot, name, contents.objects),
        passed_over=_describe_skipped_backups(passed_over),
    )


def _read_dependencies(snapshot: Snapshot, namespace: str, objects: Sequence[Object]) -> list[Object]:
    """Read the classes that the objects name, and the roles and bindings that give the namespace's accounts their permissions."""
    bindings = snapshot.read(key for key in snapshot.keys if key.kind == "clusterrolebindings").objects
    own = [each for each in bindings if any(subject.get("namespace") == namespace for subject in each.get("subjects") or ())]
    named = {key for item in (*objects, *own) for key in _find_references(item)}
    return [*own, *snapshot.read(key for key in snapshot.keys if key in named).objects]


def _find_references(value: object) -> Iterator[Key]:
    if isinstance(value, list):
        for inner in value:
            yield from _find_references(inner)
    elif isinstance(value, dict):
        if value.get("kind") == "ClusterRole":
            yield Key("clusterroles", "", str(value.get("name")))
        for name, inner in value.items():
            if name in _REFERENCES and isinstance(inner, str):
                yield Key(_REFERENCES[name], "", inner)
            yield from _find_references(inner)


def _describe_skipped_backups(passed_over: Mapping[str, str]) -> list[str]:
    """Return one sentence for each reason why backups were skipped."""
    lines = []
    for reason in dict.fromkeys(passed_over.values()):
        first, *more = [name for name, each in passed_over.items() if each == reason]
        lines.append(f"{first} {reason}" + (f", like {len(more)} more" if more else ""))
    return lines
