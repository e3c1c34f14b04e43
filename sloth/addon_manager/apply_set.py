"""Compares one addon's objects with the cluster, and applies the objects with a revision history.

The objects are managed as an apply set of `client.manifests`.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from textwrap import indent
from typing import TYPE_CHECKING, TypeVar

from sloth.addon_manager.helm_release_ownership import ReleaseIdentity
from sloth.addon_manager.manifest_source_protocols import Object, Say, with_changes
from sloth.addon_manager.object_lookup import fetch_live_objects
from sloth.addon_manager.render_manifest_templates import LABEL, MARKER_SUFFIX, RELEASE_NAME, RELEASE_NAMESPACE
from sloth.addon_manager.restore_workload_update_strategy import is_strategy_rejected, with_strategy_type
from sloth.errors import KubernetesError, ManyErrors, SlothError, flat
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.apply_set_members import Entry
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal
    from sloth.kube.applying.manifests_api_types import Proposal
    from sloth.kube.applying.plan_types import Change

# Words of notes that the plan of a deploy recognizes.
ONLY_IMAGE = "only the image is deployed"
UNDONE_EDITS = "others changed these fields, which go back"
SET_NAMESPACE = "kube-system"  # has the lists of members and the histories
PREFIX = "addon-"
HELM = ("helm",)  # the field manager of Helm's own commands
_ADMISSION_TIMEOUT = 300.0  # seconds that a webhook may take to answer
_RETRY_INTERVAL = 1.0  # seconds between two attempts
_SHARED = ("Namespace",)  # kinds that others may have created
# As the API server says it: apiserver/pkg/admission/plugin/webhook/errors; kubernetes/plugin/pkg/admission/serviceaccount.
_TRANSIENT_ADMISSION_ERROR = re.compile(r'failed calling webhook|serviceaccount "[^"]*" not found')
T = TypeVar("T")


def get_apply_set_name(addon: str) -> str:
    """Return the name of the apply set that holds the addon's objects."""
    return f"{PREFIX}{addon}"


def describe_object_origin(addon: str, item: Object) -> str:
    """Return the `where` text for errors about this object."""
    return f"{addon}: {item['kind']} {item['metadata']['name']}"


def is_helm_manager(entry: Object) -> bool:
    """Return whether an entry of `managedFields` is Helm's. Helm as a library writes under the name of the calling program."""
    annotations = (entry.get("fieldsV1") or {}).get("f:metadata", {}).get("f:annotations", {})
    manager = str(entry.get("manager"))
    return manager in HELM or ("helm" in manager and f"f:{RELEASE_NAME}" in annotations)


def list_helm_managers(objects: Sequence[Object], client: Client) -> list[str]:
    """Return the field manager names with which Helm has written these objects."""
    entries = [
        entry for live in fetch_live_objects(objects, client) if live for entry in live["metadata"].get("managedFields") or ()
    ]
    return sorted({*HELM, *(entry["manager"] for entry in entries if is_helm_manager(entry))})


def read_set_members(addon: str, client: Client) -> list[Object]:
    """Return the existing objects of the addon's apply set. Raises ApiError."""
    from sloth.kube.applying.apply_set_members import members

    (parent,) = client.look_up([(client.resource("configmaps"), SET_NAMESPACE, get_apply_set_name(addon))])
    listed = []
    for entry in members(parent):
        meta = {"namespace": entry.namespace, "name": entry.name}
        listed.append({"apiVersion": entry.resource.rpartition("/")[0], "kind": entry.kind, "metadata": meta})
    return [live for live in fetch_live_objects(listed, client) if live]


def plan_apply_set(
    addon: str,
    version: str,
    objects: Sequence[Object],
    client: Client,
    say: Say,
    *,
    seal: Seal | None,
    take_over: Sequence[str] = (),
) -> Proposal:
    """Return the changes that applying `objects` would make. `say` reports who changed the fields that will be reverted.

    Raises ApiError or KubernetesError.
    """
    from sloth.addon_manager.data_loss_guard import (
        refuse_other_major,
    )  # these load sloth.kube, which `sloth validate` does without
    from sloth.addon_manager.omit_controller_filled_fields import without_filled_keys
    from sloth.kube.applying.parse_manifests import Manifest

    refuse_other_major(objects, client)
    items = [Manifest(item, describe_object_origin(addon, item)) for item in without_filled_keys(objects, client)]
    plan = partial(
        client.manifests.plan,
        *items,
        set_name=get_apply_set_name(addon),
        namespace=SET_NAMESPACE,
        prune=True,
        take_over=take_over,
    )
    try:
        found = plan()
    except (SlothError, ManyErrors) as error:
        problems = flat([error])
        _refuse_dropped_api_versions(addon, version, problems)
        if is_strategy_rejected(problems) and (typed := [with_strategy_type(each) for each in objects]) != list(objects):
            return plan_apply_set(addon, version, typed, client, say, seal=seal, take_over=take_over)
        if any(each.code != "kube/owned" for each in problems):
            raise
        found = plan(force=True)
        for each in problems if found.plan.before else ():
            say(f"{addon}: {UNDONE_EDITS}:\n{indent(each.detail, '    ')}")
    return replace(_without_expired_jobs(addon, found, client, seal), why=version, public=select_public_objects)


def select_public_objects(objects: Sequence[Object]) -> list[Object]:
    """Select an application's marker ConfigMap and Ingress domains from a revision's objects.

    A deploy that has only a kubeconfig reads these parts of the revision.
    """
    plain = [item for item in objects if RELEASE_NAME not in (item["metadata"].get("annotations") or {})]
    markers = [item for item in plain if (item["kind"], item["metadata"]["name"]) == ("ConfigMap", _get_marker_name(item))]
    sites = [
        {
            "kind": "Ingress",
            "metadata": {key: item["metadata"].get(key) for key in ("name", "namespace")},
            "spec": {"rules": [{"host": rule.get("host")} for rule in item.get("spec", {}).get("rules") or ()]},
        }
        for item in plain
        if markers and item["kind"] == "Ingress"
    ]
    return [*markers, *sites]


def _get_marker_name(item: Object) -> str:
    return str((item["metadata"].get("labels") or {}).get(LABEL)) + MARKER_SUFFIX


def list_unencrypted_sets(client: Client) -> list[str]:
    """Return the addons' sets that have a revision which an earlier release has stored without encryption. Raises ApiError."""
    from sloth.kube.applying.rollback_history import NOT_SEALED

    names = {
        part["metadata"]["name"].rpartition(".apply-")[0] for part in client.list("configmaps", SET_NAMESPACE, labels=NOT_SEALED)
    }
    return sorted(name for name in names if name.startswith(PREFIX))


def encrypt_stored_revisions(client: Client, seal: Seal) -> bool:
    """Encrypt the revisions that an earlier release stored unencrypted, and return whether there were any.

    Raises ApiError or CredentialsError.
    """
    from sloth.kube.applying.plan_types import ApplySet
    from sloth.kube.applying.rollback_history import seal_stored_apply

    names = list_unencrypted_sets(client)
    for name in names:
        for revision in client.manifests.history(name, SET_NAMESPACE):
            written, deleted = seal_stored_apply(revision, ApplySet(name, SET_NAMESPACE), seal, select_public_objects)
            for part in written:
                client.apply(part, force=True)
            for part in deleted:
                delete_object(client, "configmaps", part["metadata"]["name"], SET_NAMESPACE)
    return bool(names)


def _refuse_dropped_api_versions(addon: str, version: str, problems: Sequence[SlothError]) -> None:
    """Raise KubernetesError if the server rejected a CRD that drops a stored API version.

    The usual workaround, to recreate the CRD, would delete its objects.
    """
    if said := [text for each in problems if "status.storedVersions" in (text := f"{each.summary}\n{each.detail}".strip())]:
        raise KubernetesError(
            "addons/stored-version",
            f"{addon} {version} drops an API version in which objects may still be stored: migrate them first",
            detail="\n".join(said),
            hint=f"sloth kube get customresourcedefinitions -l {LABEL}={addon} "
            "-o custom-columns=name:.metadata.name,stored:.status.storedVersions",
        )


def refuse_foreign_installation(addon: str, plan: Proposal, client: Client, *, release: ReleaseIdentity | None = None) -> None:
    """Raise KubernetesError if a first install would take over objects that someone else installed.

    The objects of a chart's `release` are allowed. Objects that were kept when the addon was removed still belong to the addon.
    """
    if plan.plan.before:
        return
    foreign = [live for _, live in _find_foreign_objects(addon, plan, client) if not (release and release.owns(live))]
    if not foreign:
        return
    summary = f"{addon} is installed already, but not by sloth"
    hint = _advise_adoption(addon, foreign) or _advise_handover(release, foreign)
    if owner := next(filter(None, ((live["metadata"].get("labels") or {}).get(LABEL) for live in foreign)), ""):
        summary = f"{addon} would take over objects of the addon {owner}"
        hint = f"if you have renamed `{owner}` in spec.addons, restore its name; otherwise give the new objects other names"
    raise KubernetesError(
        "addons/installed-by-others",
        summary,
        detail="\n".join(f"{live['kind']} {live['metadata']['name']}" for live in foreign),
        hint=hint or f"remove `{addon}` from spec.addons, then run `sloth up`",
    )


def _advise_adoption(addon: str, objects: Sequence[Object]) -> str:
    """Return the hint for objects of a Helm release that belongs to no addon, or an empty string."""
    for live in objects:
        annotations = live["metadata"].get("annotations") or {}
        if RELEASE_NAME in annotations and LABEL not in (live["metadata"].get("labels") or {}):
            fields = f"`releaseName: {annotations[RELEASE_NAME]}` and `namespace: {annotations.get(RELEASE_NAMESPACE)}`"
            return f"to adopt their Helm release, replace `{addon}` in spec.addons by an entry with its `chart`, {fields}"
    return ""


def _advise_handover(release: ReleaseIdentity | None, objects: Sequence[Object]) -> str:
    """Return the hint for a chart's objects that belong to no addon. They may be restored PVCs, which must not be deleted."""
    if not release or any(LABEL in (live["metadata"].get("labels") or {}) for live in objects):
        return ""
    marks = f"{RELEASE_NAME}={release.name} {RELEASE_NAMESPACE}={release.namespace}"
    return f"to hand them to the chart, annotate them with `{marks}`, and run `sloth plan`"


def refuse_takeover(
    addon: str, plan: Proposal, client: Client, *, release: ReleaseIdentity | None = None, exclusive: Sequence[str] = ()
) -> None:
    """Raise KubernetesError if an installed addon would take over another addon's object.

    A chart (an addon with a `release`) must not take over any other existing object either. As in Helm (pkg/action/validate.go),
    objects that are annotated with the chart's release are exempt. `exclusive` lists the kinds for which any addon is refused an
    existing object.
    """
    from sloth.kube.applying.apply_set_members import has_keep_annotation

    lines = []
    for entry, item in _find_foreign_objects(addon, plan, client) if plan.plan.before else ():
        owner, annotations = (item["metadata"].get("labels") or {}).get(LABEL), item["metadata"].get("annotations") or {}
        if entry.kind == "CustomResourceDefinition" or (release and release.is_annotated_on(item)):
            continue
        if owner and not has_keep_annotation(item):
            lines.append(f"{entry.kind} {entry.name} belongs to the addon {owner}")
        elif not owner and ((release and "helm.sh/hook" not in annotations) or entry.kind in exclusive):
            lines.append(f"{entry.kind} {entry.name} exists already")
    if lines:
        raise KubernetesError(
            "addons/installed-by-others",
            f"{addon} would take over objects of others",
            detail="\n".join(lines),
            hint=f"give them other names in the source or values of `{addon}`, then run `sloth up`",
        )


def _find_foreign_objects(addon: str, plan: Proposal, client: Client) -> list[tuple[Entry, Object]]:
    """Return the objects that are new to the apply set, and that already exist without the addon's label."""
    members = {each.key for each in plan.plan.before}
    new = [each.entry for each in plan.changes if each.action != "create" and each.entry.key not in members]
    there = [each for each in new if each.kind not in _SHARED]
    found = client.look_up([(client.resource(each.resource), each.namespace, each.name) for each in there])
    pairs = zip(there, found, strict=True)
    return [(each, item) for each, item in pairs if item and not _has_addon_label(addon, item)]


def _has_addon_label(addon: str, item: Object) -> bool:
    """Return whether `item` has the addon's label, or else the label of the addon's set, which survives `helm upgrade`."""
    from sloth.kube.applying.apply_set_members import PART_OF, compute_apply_set_id

    labels = item["metadata"].get("labels") or {}
    return bool(
        labels[LABEL] == addon
        if LABEL in labels
        else labels.get(PART_OF) == compute_apply_set_id(get_apply_set_name(addon), SET_NAMESPACE)
    )


def _without_expired_jobs(addon: str, proposal: Proposal, client: Client, seal: Seal | None) -> Proposal:
    """Leave expired Jobs out of the changes. A Job past its `ttlSecondsAfterFinished` runs again only if its manifest changes."""
    from sloth.kube.applying.plan_types import ApplySet
    from sloth.kube.applying.rollback_history import read_public_objects

    created = {each.key for each in proposal.plan.before if each.uid}

    def expired(change: Change) -> bool:
        job = change.action == "create" and change.entry.resource == "batch/v1/Job" and change.entry.key in created
        return job and "ttlSecondsAfterFinished" in (change.object or {}).get("spec", {})

    if not any(map(expired, proposal.changes)):
        return proposal
    last = next((each for each in client.manifests.history(get_apply_set_name(addon), SET_NAMESPACE) if each.note.done), None)
    applied = read_public_objects(last, ApplySet(get_apply_set_name(addon), SET_NAMESPACE), seal) if last else []
    entries = {each.key: each for each in proposal.plan.before}
    changes = [
        replace(each, action="same", settled=True, entry=entries[each.entry.key])
        if expired(each) and each.object in applied
        else each
        for each in proposal.changes
    ]
    return with_changes(proposal, changes)


def retry_until_admitted(attempt: Callable[[bool], T]) -> T:
    """Retry `attempt` until the API server admits the objects.

    An addon's own webhooks cannot admit objects until the addon's pods run. `attempt` receives True on the first call.
    """
    end, first = time.monotonic() + stretched(_ADMISSION_TIMEOUT), True
    while True:
        try:
            return attempt(first)
        except (SlothError, ManyErrors) as error:
            if time.monotonic() > end or not all(
                _TRANSIENT_ADMISSION_ERROR.search(f"{each.summary} {each.detail}") for each in flat([error])
            ):
                raise
        first = False
        time.sleep(_RETRY_INTERVAL)


def delete_object(client: Client, kind: str, name: str, namespace: str | None) -> None:
    """Delete an object. A missing object is not an error."""
    from sloth.kube import ApiError

    try:
        client.delete(kind, name, namespace)
    except ApiError as error:
        if error.status != 404:
            raise
