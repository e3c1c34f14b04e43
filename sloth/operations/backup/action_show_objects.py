"""Implements `sloth backup show --objects`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import partial

from sloth.backup.catalogue import choose_backup
from sloth.errors import KubernetesError, UsageError
from sloth.kube.resource import match
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import Object
from sloth.managed.unsupported_commands import NO_BACKUP, refuse_managed
from sloth.model.common_command_options import Options, Outcome
from sloth.model.redaction import redact_document
from sloth.model.text_formatting import pluralize
from sloth.operations.backup.command_requirements import READ_BACKUP
from sloth.operations.backup.namespace.build_restore_manifests import without_identity
from sloth.operations.backup.snapshot.read_kubernetes_objects import Key, Snapshot
from sloth.operations.backup.snapshot.run_reader_script import open_reader
from sloth.operations.backup.snapshot.yaml_output import print_yaml
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.open_backup_location import open_location
from sloth.runtime.refuse_forged_backups import require_trusted_backup
from sloth.runtime.run_context import run_context


@dataclass(frozen=True, kw_only=True)
class Filter:
    """Selects the objects to show. An empty field matches all objects."""

    namespace: str = ""
    kinds: Sequence[str] = ()
    name: str = ""  # * is any text


def show_objects(options: Options, name: str, wanted: Filter, *, show_secrets: bool) -> Outcome:
    """Print objects of the backup with that name, or of the newest. Raises SlothError."""
    loaded = load_selected_spec(options)
    refuse_managed(loaded.spec, NO_BACKUP)
    location = open_location(options, loaded)
    with run_context(options, loaded, READ_BACKUP, lock=False, quiet=True) as context:
        manifest = choose_backup(location, loaded.spec.name, context.record, name)
        require_trusted_backup(options, location, context.record, manifest, allowed=None)
        with open_reader(context, location, manifest) as reader:
            snapshot = reader.open(manifest)
            contents = snapshot.read(_select_object_keys(snapshot, wanted, manifest.name))
    objects = [without_identity(item) for item in contents.objects]
    if not show_secrets:
        objects = [_hide_secrets(item) for item in objects]
    unreadable = [{"object": str(key), "reason": reason} for key, reason in contents.unreadable.items()]
    failure = None
    if unreadable:
        summary = f"{pluralize(len(unreadable), 'object')} of {manifest.name} cannot be read"
        detail = "\n".join(f"{key}: {reason}" for key, reason in contents.unreadable.items())
        failure = KubernetesError("backup/unreadable-objects", summary, detail=detail, hint="sloth backup drill --keep")
    return Outcome(
        "BackupObjects",
        data={"cluster": loaded.spec.name, "name": manifest.name, "objects": objects, "unreadable": unreadable},
        show=partial(print_yaml, objects),
        exit=failure.exit if failure else 0,
        failure=failure,
        reports_failure=failure is not None,
    )


def _select_object_keys(snapshot: Snapshot, wanted: Filter, backup: str) -> list[Key]:
    """Return the matching objects' keys. Raises UsageError if none match: a misspelt name must not look like an empty backup."""
    keys = [key for key in snapshot.keys if fnmatchcase(key.name, wanted.name or "*")]
    if wanted.namespace:
        keys = [key for key in keys if wanted.namespace == (key.name if key.kind == "namespaces" else key.namespace)]
    if keys and wanted.kinds:
        resources = {match(snapshot.resources.values(), kind) for kind in wanted.kinds} - {None}
        keys = [key for key in keys if snapshot.resources.get(key.kind) in resources]
    elif keys:
        keys = [key for key in keys if key.kind != "events"]
    if not keys:
        detail = "an older backup may have it: name one"
        raise UsageError("backup/no-objects", f"{backup} has no object that matches", detail=detail, hint="sloth backup list")
    return sorted(keys, key=lambda key: key.kind != "namespaces")


def _hide_secrets(item: Object) -> Object:
    """Redact an object's secrets, and drop kubectl's last-applied annotation, in which redaction would miss the values."""
    meta = item["metadata"]
    if LAST_APPLIED in meta.get("annotations", {}):
        meta = {**meta, "annotations": {key: value for key, value in meta["annotations"].items() if key != LAST_APPLIED}}
    hidden: Object = redact_document({**item, "metadata": meta})
    return hidden
