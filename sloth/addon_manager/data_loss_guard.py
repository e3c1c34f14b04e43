"""Decides how an addon change handles each data loss: keep the data, ask the user, or require `--allow-data-loss`.

`sloth.kube.losses` finds the losses.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.addon_manager.definition import is_catalogue_chart
from sloth.addon_manager.find_chart_generated_secrets import SecretKey
from sloth.addon_manager.manifest_source_protocols import Object, with_changes
from sloth.addon_manager.object_lookup import CRD_KIND, fetch_live_objects, get_object_identity, name_of
from sloth.addon_manager.render_manifest_templates import DATABASE, LABEL, MAJOR, RELEASE_NAME
from sloth.errors import KubernetesError
from sloth.kube.applying.apply_set_members import has_keep_annotation
from sloth.kube.applying.data_loss_consent import add_losses
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_types import Change, build_inventory_entry
from sloth.kube.losses import Loss, find_losses
from sloth.kube.losses.crd_changes import list_dropped_crd_fields
from sloth.kube.losses.removed_keys_and_fields import is_foreign_value
from sloth.kube.losses.write_and_loss_types import format_named_list
from sloth.kube.resource import format_object_title
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT
from sloth.model.addon_plan import AddonLoss, Needs

if TYPE_CHECKING:
    from sloth.kube import Client

_TOKEN = "kubernetes.io/service-account-token"  # noqa: S105  the type of a Secret
_CERTIFICATE_KEYS = {"tls.crt", "tls.key", "ca.crt", "ca.key"}  # many charts renew them in each upgrade
_MAX_PATHS = 5  # in the sentence about a definition


def exclude_data_deletions(
    proposal: Proposal, client: Client, *, generated: Collection[SecretKey] | None = None, strays: Sequence[Object] = ()
) -> Proposal:
    """Return the proposal without the deletions of volumes and of Secrets whose values no source can restore.

    `generated` holds the Secret keys that the chart generated. If it is None, the keys are unknown and every Secret of a chart is
    kept. `strays` are live objects outside the apply set that are also due for deletion.
    """
    known = {change.entry.key for change in proposal.changes}
    extra = [
        Change(
            "keep" if has_keep_annotation(live) or live["kind"] in KINDS_WITH_CONTENT else "delete",
            build_inventory_entry(live, live),
            live=live,
        )
        for live in strays
        if build_inventory_entry(live).key not in known
    ]
    changes = [*proposal.changes, *client.run(add_losses(extra, (client.manager,)))]
    for index, change in enumerate(changes):
        if change.action != "delete" or change.live is None:
            continue
        if is_volume(change.live, change.losses) or _is_irreplaceable_secret(change.live, generated, client):
            changes[index] = replace(change, action="keep", losses=())
    return with_changes(proposal, changes)


def keep_claim_sizes(objects: Sequence[Object], client: Client) -> list[Object]:
    """Return the objects of an earlier revision with the present sizes of their claims, which cannot shrink."""
    claims = [item for item in objects if item["kind"] == "PersistentVolumeClaim"]
    sizes = {get_object_identity(live): live["spec"]["resources"] for live in fetch_live_objects(claims, client) if live}
    return [
        {**item, "spec": {**item["spec"], "resources": sizes[get_object_identity(item)]}}
        if get_object_identity(item) in sizes
        else item
        for item in objects
    ]


def is_volume(live: Object, losses: Sequence[Loss]) -> bool:
    """Return whether the losses of an object's deletion name the object itself as a volume."""
    return any(loss.code == "volume" and _is_loss_of_object(loss, live) for loss in losses)


def _is_loss_of_object(loss: Loss, item: Object) -> bool:
    return (loss.kind, loss.namespace, loss.name) == get_object_identity(item)


def _is_irreplaceable_secret(live: Object, generated: Collection[SecretKey] | None, client: Client) -> bool:
    if not is_secret(live) or not live.get("data") or live.get("type") == _TOKEN:  # a token that stays would go on working
        return False
    if any(is_foreign_value(live, key, (client.manager,)) for key in live["data"]):
        return True
    if generated is None:
        addon = (live["metadata"].get("labels") or {}).get(LABEL, "")
        return is_catalogue_chart(addon) or RELEASE_NAME in (live["metadata"].get("annotations") or {})
    return any((format_object_title(live), key) in generated for key in live["data"])


def describe_kept_objects(proposal: Proposal) -> list[str]:
    """Return a note about the objects that are kept although the addon no longer includes them, if there are any."""
    kept = [
        change.entry for change in proposal.changes if change.action == "keep" and change.entry.kind not in KINDS_WITH_CONTENT
    ]
    return [f"these objects are kept: {', '.join(f'{entry.kind} {entry.name}' for entry in kept)}"] if kept else []


def list_losses(proposal: Proposal, client: Client, *, narrowing: Needs = "yes") -> list[AddonLoss]:
    """Return the losses that the proposal causes. `narrowing` is the consent that a CRD needs to lose unused fields."""
    found = []
    for change in proposal.changes:
        if change.live:
            found += [classify_loss(loss, change.live, client) for loss in change.losses]
        elif change.object:
            found += [classify_loss(loss, change.object, client) for loss in change.losses if loss.code == "writer"]
        if change.live and change.object and change.action == "change":
            found += describe_removed_crd_fields(change.live, change.object, narrowing)
    return list(dict.fromkeys(found))


def classify_loss(loss: Loss, written: Object, client: Client) -> AddonLoss:
    """Return a loss with the consent that it needs. `written` is the live object whose change causes it."""
    needs: Needs = ""
    in_this_secret = loss.code == "secret" and _is_loss_of_object(loss, written)
    if in_this_secret and written.get("type") == _TOKEN:
        needs = ""  # the cluster issues a new one
    elif loss.needs_consent:
        needs = "yes" if loss.code == "exposure" else "lose-volumes"
    elif in_this_secret and any(is_foreign_value(written, key, (client.manager,)) for key in loss.fields):
        needs = "yes"  # one of Helm's commands wrote it, and has it in its revision
    return AddonLoss(kind=loss.kind, namespace=loss.namespace, name=loss.name, text=loss.text, needs=needs)


def describe_removed_crd_fields(live: Object, wanted: Object, needs: Needs = "yes") -> list[AddonLoss]:
    """Return a loss if `wanted` removes fields from the CRD `live`. Return nothing for other objects."""
    paths = list_dropped_crd_fields(live, wanted) if live["kind"] == CRD_KIND else []
    if not paths:
        return []
    return [
        AddonLoss(
            kind=CRD_KIND, name=name_of(live), text=f"{format_object_title(live)} loses {_summarize_paths(paths)}", needs=needs
        )
    ]


def _summarize_paths(paths: Sequence[str]) -> str:
    more = f" and {len(paths) - _MAX_PATHS} more" if len(paths) > _MAX_PATHS else ""
    return ", ".join(paths[:_MAX_PATHS]) + more


def find_crds_to_skip(definitions: Sequence[Object], client: Client) -> dict[str, str]:
    """Map the name of each CRD in `crds/` that must stay unchanged to a note with the reason.

    A CRD is skipped if the chart's version is older (it only removes fields), or if an existing object would lose a field or
    become invalid. Helm skips all existing CRDs in `crds/`.
    """
    found = {}
    for item, live in zip(definitions, fetch_live_objects(definitions, client), strict=True):
        if not live or item["kind"] != CRD_KIND:
            continue
        paths = list_dropped_crd_fields(live, item)
        is_older = bool(paths) and not list_dropped_crd_fields(item, live)
        losses = [loss.text for loss in client.run(find_losses("change", live, item)) if loss.needs_consent]
        if is_older or losses:
            reason = f"the chart's lacks {_summarize_paths(paths)}" if paths else f"otherwise {losses[0]}"
            found[name_of(item)] = f"{format_object_title(item)} stays as it is, because {reason}"
    return found


def describe_regenerated_values(
    objects: Sequence[Object], renewed: Collection[SecretKey], volumes: Sequence[str], *, promised: bool = False
) -> list[AddonLoss]:
    """Return a loss for each of these objects in which generated values are replaced.

    Scripts pass --yes to every run. Therefore --yes is not enough consent if `volumes` may need the old values, or if the values
    were `promised` to stay.
    """
    found = []
    for item in objects:
        keys = sorted(key for title, key in renewed if title == format_object_title(item))
        if not keys:
            continue
        kind, namespace, name = get_object_identity(item)
        named = format_named_list("key" if is_secret(item) else "field", keys)
        text = f"{format_object_title(item)} loses the generated value of {named}"
        locks_out = bool(volumes) and not _CERTIFICATE_KEYS.issuperset(keys)
        if locks_out:
            text += f", which the data in {', '.join(volumes)} may need"
        needs: Needs = "lose-volumes" if locks_out or promised else "yes"
        found.append(AddonLoss(kind=kind, namespace=namespace, name=name, text=text, needs=needs))
    return list(dict.fromkeys(found))


def refuse_other_major(objects: Sequence[Object], client: Client, *, is_project: bool = False) -> None:
    """Raise KubernetesError if a database among these objects has a claim with data of another major version."""
    claims = [item for item in objects if item.get("kind") == "PersistentVolumeClaim" and _read_major(item)]
    if not claims:
        return
    for claim, live in zip(claims, fetch_live_objects(claims, client), strict=True):
        wanted, stored = _read_major(claim), _read_major(live or {})
        if stored and stored != wanted:
            name, namespace = claim["metadata"]["name"], claim["metadata"]["namespace"]
            raise KubernetesError(
                "addons/postgres-major",
                f"the database {namespace}/{name} has data of PostgreSQL {stored}, which {wanted} cannot open",
                detail=_describe_move(name, namespace, stored, wanted, is_project=is_project),
                hint=f"sloth kube get statefulsets,persistentvolumeclaims -n {namespace} -l {DATABASE}={name}",
            )


def _describe_move(name: str, namespace: str, stored: str, wanted: str, *, is_project: bool) -> str:
    new = f"{name.removesuffix(f'-{stored}')}-{wanted}"
    if is_project:
        version, place = f"database = {{ version = {stored} }}", " of the cluster"
        switch = f'Set `database = "{new}"` for this namespace in pyproject.toml, and deploy'
    else:
        version, place = f"version: {stored}", ", before the application"
        switch = f"Give the application `database: {new}`, and deploy it"
    return (
        f"Keep `{version}`. To move the data to {wanted}:\n"
        f"1. Add this to spec.addons{place}, and run `sloth up`:\n"
        f"   {{name: {new}, use: postgres, namespace: {namespace}, values: {{version: {wanted}}}}}\n"
        "2. Stop what writes to the database, and copy it:\n"
        f"   sloth kube exec -n {namespace} statefulset/{name} -- pg_dump > {name}.sql\n"
        f"   sloth kube exec -n {namespace} -i statefulset/{new} -- psql -1 -v ON_ERROR_STOP=1 -f - < {name}.sql\n"
        f"3. {switch}.\n"
        f"The PVC {name} keeps the old data until you delete it."
    )


def _read_major(claim: Object) -> str:
    return str(((claim.get("metadata") or {}).get("labels") or {}).get(MAJOR, ""))
