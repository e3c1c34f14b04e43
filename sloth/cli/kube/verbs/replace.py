"""`sloth kube replace`: replaces existing objects with the objects in manifests."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option, OptionGroup, verb
from sloth.cli.kube.durations import DEFAULT_WAIT, build_wait_option, parse_seconds
from sloth.cli.kube.manifest_sources import ManifestOptions, read_manifests, require_objects, warn_of_subfolders
from sloth.cli.kube.report_changed_objects import Results
from sloth.cli.kube.select_objects import Selected
from sloth.cli.kube.send_raw_api_request import Raw, send_raw
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.cli.kube.verbs.delete import PROPAGATION, Cascade, Grace, delete_selected, normalize_grace_period, warn_of_deletion
from sloth.cli.kube.write_options import Creating, check_creation, with_last_applied
from sloth.errors import UsageError
from sloth.kube.applying.parse_manifests import Manifest, strip_stored_metadata
from sloth.kube.faults import ApiError
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import Object
from sloth.kube.workloads.deleting import How
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

Part = Annotated[str, Option("--subresource", metavar="NAME", help="Subresource to replace: status, scale.")]
_HINT = "sloth kube replace --help"


class Forcing(msgspec.Struct, OptionGroup, frozen=True):
    """The options of --force."""

    force: Annotated[bool, Option("--force", help="Delete the object and create it again.")] = False
    cascade: Cascade = "background"
    grace: Grace = -1
    timeout: Annotated[
        float, Option("--timeout", read=parse_seconds, metavar="TIME", help="Time limit for the old object to go. Default: 5m.")
    ] = 0.0
    wait: Annotated[float, build_wait_option("the old object is gone")] = 0.0


@verb("replace", "sloth kube replace -f web.yaml", many=True)
def replace(
    target: KubeTarget, *, forcing: Forcing, part: Part = "", raw: Raw = "", given: ManifestOptions, writing: Creating
) -> Outcome:
    """Replace whole objects: fields that the manifest lacks are removed. `apply` keeps what others have set."""
    if raw:
        others = part or forcing != Forcing() or writing != Creating() or given != ManifestOptions(given.files)
        return send_raw(target, "PUT", raw, given.files, other_options=others)
    problems = {
        "name a manifest with --filename": given == ManifestOptions(),
        "--grace-period and --timeout need --force": not forcing.force and (forcing.grace >= 0 or forcing.timeout),
        "--force does not go with --subresource": forcing.force and part,
    }
    refuse_if(problems, _HINT)
    sources = given.sources(target)
    found = require_objects(read_manifests(target, sources), "replace")
    if given.below is None:
        warn_of_subfolders(target, sources, found)
    results = writing.results(target)
    with writing.client(target) as client:
        if forcing.force and writing.dry_run != "client":
            client.on_loss = None  # a deletion by itself would seem to lose what the creation brings back
            _warn_of_recreation(target, client, found, forcing)

        def replace_one(manifest: Manifest) -> None:
            item = writing.annotate(target, manifest.object)
            if LAST_APPLIED in (item["metadata"].get("annotations") or {}):
                item = with_last_applied(item)
            if writing.dry_run == "client":
                results.add(item, "replaced")
            elif forcing.force:
                _recreate(client, strip_stored_metadata(item), forcing, results, dry_run=writing.on_server)
            else:
                results.add(_replace_object(client, manifest, item, part, dry_run=writing.on_server), "replaced")

        results.for_each(found, replace_one)
    return results.outcome()


def _replace_object(client: Client, manifest: Manifest, item: Object, part: str, *, dry_run: bool) -> Object:
    """Replace the object. If the manifest has no resource version, use the current version, as custom resources need one."""
    if not item["metadata"].get("resourceVersion"):
        live = client.get(manifest.kind, manifest.name, manifest.namespace or None)
        item = apply_merge_patch(item, {"metadata": {"resourceVersion": live["metadata"]["resourceVersion"]}})
    return client.replace(item, subresource=part, dry_run=dry_run)


def _with_server_defaults(client: Client, item: Object) -> Object:
    """Return the object as the server would create it, so that its defaults do not seem to be lost."""
    meta = item["metadata"]
    twin = apply_merge_patch(item, {"metadata": {"name": None, "generateName": f"{meta['name'][:40]}-"}})
    try:
        return {**client.create(twin, dry_run=True), "metadata": meta}
    except ApiError:  # the old object holds its address or its quota
        return item


def _identify_object(client: Client, item: Object) -> Selected:
    meta = item["metadata"]
    resource = client.resource(f"{item['apiVersion']}/{item['kind']}")
    return Selected(resource, client.place(resource, meta.get("namespace")), meta["name"])


def _warn_of_recreation(target: KubeTarget, client: Client, found: Sequence[Manifest], forcing: Forcing) -> None:
    """Warn of what recreating the objects would lose, before the first deletion. One search covers all objects."""
    selected = []
    successors = []
    for manifest in found:
        try:
            old = _identify_object(client, manifest.object)
            new = _with_server_defaults(client, strip_stored_metadata(manifest.object))
        except UsageError:
            continue  # its kind is still to come, or it is refused when its turn comes
        selected.append(old)
        successors.append(new)
    warn_of_deletion(target, client, selected, PROPAGATION[forcing.cascade], successors)


def _recreate(client: Client, item: Object, forcing: Forcing, results: Results, *, dry_run: bool) -> None:
    """Delete the object and create it again, if the server would accept the new one. Raises ApiError."""
    check_creation(client, item)
    old = _identify_object(client, item)
    how = How(PROPAGATION[forcing.cascade], normalize_grace_period(forcing.grace), dry_run=dry_run, missing_ok=True)
    failures, printed = len(results.errors), len(results.items)
    delete_selected(client, [old], how, results, 0.0 if dry_run else forcing.timeout or forcing.wait or DEFAULT_WAIT)
    del results.items[printed:]  # --output prints only the new object
    if len(results.errors) == failures:
        results.add(item if dry_run else client.create(item), "replaced")
