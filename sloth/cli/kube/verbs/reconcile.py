"""`sloth kube auth reconcile`: adds the rules and subjects of RBAC manifests to the cluster's roles and bindings."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option, verb
from sloth.cli.kube.manifest_sources import require_objects
from sloth.cli.kube.select_objects import Filenames
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.cli.kube.write_options import WriteOptions, check_creation
from sloth.kube.applying.parse_manifests import Manifest, strip_stored_metadata
from sloth.kube.applying.reconcile_rbac import GROUP, reconcile_binding, reconcile_role
from sloth.kube.faults import ApiError
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

Permissions = Annotated[bool, Option("--remove-extra-permissions", help="Remove rules that the manifest lacks.")]
Subjects = Annotated[bool, Option("--remove-extra-subjects", help="Remove subjects that the manifest lacks.")]
_AUTOUPDATE = "rbac.authorization.kubernetes.io/autoupdate"


@verb("reconcile", "sloth kube auth reconcile -f rbac.yaml", many=True)
def reconcile(
    target: KubeTarget, *, permissions: Permissions = False, subjects: Subjects = False, files: Filenames, writing: WriteOptions
) -> Outcome:
    """Create roles and bindings, or add to them. A binding with another role is recreated; other kinds are skipped."""
    refuse_if({"name a manifest with --filename": not files.has_files}, "sloth kube reconcile --help")
    found = [each for each in require_objects(files.read(target), "reconcile") if each.kind.startswith(f"{GROUP}/")]
    results = writing.results(target)
    with writing.client(target) as client:

        def reconcile_one(manifest: Manifest) -> None:
            wanted = strip_stored_metadata(writing.annotate(target, manifest.object))
            resource = client.resource(manifest.kind)
            [live] = client.look_up([(resource, client.place(resource, manifest.namespace or None), manifest.name)])
            if live is None:
                new = wanted
            elif wanted["kind"].endswith("Binding"):
                new = reconcile_binding(live, wanted, remove_extra=subjects)
            else:
                new = reconcile_role(live, wanted, remove_extra=permissions)
            if live and new != live and (live["metadata"].get("annotations") or {}).get(_AUTOUPDATE) == "false":
                target.say(f"Warning: {manifest.name} is not changed: it has the annotation {_AUTOUPDATE}: false")
                new = live
            if new != live and writing.dry_run != "client":
                new = _write_object(client, manifest, live, new, dry_run=writing.on_server)
            results.add(new, "reconciled")

        results.for_each(found, reconcile_one)
    return results.outcome()


def _write_object(client: Client, manifest: Manifest, live: Object | None, new: Object, *, dry_run: bool) -> Object:
    """Create, update or recreate the object. Raises ApiError."""
    namespace = client.place(client.resource(manifest.kind), manifest.namespace or None)
    try:
        if live and live.get("roleRef") == new.get("roleRef"):
            return client.replace(new, dry_run=dry_run)
        if live:  # roleRef is immutable
            check_creation(client, new)
            client.delete(manifest.kind, manifest.name, namespace or None, uid=live["metadata"]["uid"], dry_run=dry_run)
        return new if live and dry_run else client.create(new, dry_run=dry_run)
    except ApiError as error:
        if live or error.status != 404 or not namespace:
            raise
    client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}, dry_run=dry_run)
    return new if dry_run else client.create(new)
