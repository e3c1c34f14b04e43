"""`sloth kube apply view-last-applied` and `set-last-applied`: the manifest that an object was last applied from."""

from __future__ import annotations

import json
from typing import Annotated, Literal

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.report_changed_objects import Printing, Results, name_of
from sloth.cli.kube.select_objects import Filenames, Selected, Selection
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.cli.kube.write_options import DryRun, patch_object, with_last_applied
from sloth.errors import KubernetesError
from sloth.kube.applying.field_takeover import list_manager_entries
from sloth.kube.applying.managed_field_set_operations import extract_fields
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

# Not sloth's usual name: the next apply takes over all fields of whoever has written the annotation.
_MANAGER = "sloth-last-applied"


@verb("apply view-last-applied", "sloth kube apply view-last-applied deploy/web", many=True)
def view_last_applied(
    target: KubeTarget,
    what: Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., or KIND/NAME...")] = None,
    *,
    form: Annotated[Literal["yaml", "json"], Option("--output", "-o", help="Output format.")] = "yaml",
    selection: Selection,
) -> Outcome:
    """Print kubectl's last-applied annotation of an object, or else the fields that sloth's apply owns."""
    results = Results(target, Printing(form))
    with target.client() as client:
        items = selection.objects(target, client, what or (), results, "sloth kube apply view-last-applied --help")
        results.for_each(items, lambda item: results.add(_extract_last_applied(item, client.manager), ""))
    return results.outcome()


@verb("apply set-last-applied", "sloth kube apply set-last-applied -f app.yaml --create-annotation", many=True)
def set_last_applied(
    target: KubeTarget,
    *,
    create: Annotated[bool, Option("--create-annotation", help="Also for objects that lack the annotation.")] = False,
    dry_run: DryRun = "none",
    files: Filenames,
    printing: Printing,
) -> Outcome:
    """Store manifests in kubectl's last-applied annotation, and change nothing else."""
    hint = "sloth kube apply set-last-applied --help"
    refuse_if({"name a manifest with --filename": not files.has_files}, hint)
    results = Results(target, printing, dry_run)
    with target.client(manager=_MANAGER) as client:

        def annotate(each: Selected) -> None:
            live = each.get(client)
            if not create and not _get_last_applied_annotation(live):
                raise _build_never_applied_error(live, "add --create-annotation")
            text = _get_last_applied_annotation(with_last_applied(apply_merge_patch(each.manifest or {}, each.stub)))
            patch = {"metadata": {"annotations": {LAST_APPLIED: text}}}
            new = (
                apply_merge_patch(live, patch)
                if dry_run == "client"
                else patch_object(client, live, patch, dry_run=dry_run == "server")
            )
            results.add(new, "configured")

        results.for_each(Selection.of(files).resolve(target, client, (), results, hint), annotate)
    return results.outcome()


def _get_last_applied_annotation(item: Object) -> str:
    return str((item["metadata"].get("annotations") or {}).get(LAST_APPLIED, ""))


def _extract_last_applied(item: Object, manager: str) -> Object:
    """Return the manifest that was last applied to an object. Raises KubernetesError if the object was never applied."""
    try:
        if isinstance(noted := json.loads(_get_last_applied_annotation(item)), dict):
            return noted
    except ValueError:
        pass
    for entry in list_manager_entries(item):
        if (entry.get("manager"), entry.get("operation")) == (manager, "Apply"):
            identity: Object = {"f:apiVersion": {}, "f:kind": {}, "f:metadata": {"f:name": {}, "f:namespace": {}}}
            found: Object = extract_fields(item, apply_merge_patch(identity, entry.get("fieldsV1") or {}))
            return found
    raise _build_never_applied_error(item, f"sloth kube get {name_of(item)} -o yaml --show-managed-fields")


def _build_never_applied_error(item: Object, hint: str) -> KubernetesError:
    return KubernetesError("kube/not-found", f"{name_of(item)} has no last-applied annotation", hint=hint)
