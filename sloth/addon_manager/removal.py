"""Removes an addon: first its webhooks and APIServices, then its workloads. User data stays unless the user names it."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.apply_set import SET_NAMESPACE, delete_object, get_apply_set_name
from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.data_loss_guard import classify_loss, describe_kept_objects, exclude_data_deletions, list_losses
from sloth.addon_manager.definition import is_catalogue_chart, is_in_catalogue
from sloth.addon_manager.describe_addon_changes import describe_changes
from sloth.addon_manager.find_chart_generated_secrets import SecretKey, find_volumes, list_secret_values
from sloth.addon_manager.find_objects_added_by_helm import find_helm_additions
from sloth.addon_manager.helm_revision_store import UNINSTALLED, Release, Releases
from sloth.addon_manager.longhorn.read_replica_status import ADDON as LONGHORN
from sloth.addon_manager.longhorn.uninstall_checks_and_cleanup import delete_orphaned_budgets, refuse_volumes_in_use
from sloth.addon_manager.manifest_source_protocols import Object, Say, with_changes
from sloth.addon_manager.object_lookup import list_crd_kinds
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.addon_manager.run_helm_hooks import assess_hook_replacements, format_hook_names, run_hooks, select_hooks
from sloth.errors import KubernetesError, UsageError
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.losses import Write, find_all_losses
from sloth.kube.resource import format_object_title
from sloth.model.addon_plan import AddonLoss, ObjectChange
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.apply_set_members import Entry

_API_EXTENSION_KINDS = ("APIService", "ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")
_WEBHOOKS = ("validatingwebhookconfigurations", "mutatingwebhookconfigurations")
_UNINSTALLING = "uninstalling"  # status of a release, as in Helm
_KINDS = "customresourcedefinitions"
_GONE = 300.0  # seconds that custom resources may take to be deleted: their controller may clean up elsewhere
_FINALIZED = 60.0  # seconds for one of the addon's own


@dataclass(frozen=True, kw_only=True)
class Removal:
    """The planned changes and data losses of removing an addon."""

    proposal: Proposal
    losses: Sequence[AddonLoss]
    keeps_passwords: bool  # a volume stays, and with it what the chart has generated


def _plan_removal(name: str, kinds: Collection[str], stored: Sequence[Release], client: Client) -> Removal:
    """Determine which objects are deleted and which stay. Raises UsageError for a kind that the addon does not have; ApiError."""
    if name == LONGHORN:
        refuse_volumes_in_use(client)
    proposal = client.manifests.plan(set_name=get_apply_set_name(name), namespace=SET_NAMESPACE, prune=True)
    strays = find_helm_additions(stored, client)
    live = [*(change.live for change in proposal.changes if change.live), *strays]
    # Revisions also have the StatefulSets that an interrupted removal has deleted already.
    listed = [item for release in stored for item in (*release.objects, *release.hooks)]
    generated = _list_generated_keys(name, stored, live)
    keeps_passwords = bool(generated and find_volumes(name, [*live, *listed], client))
    if not keeps_passwords:  # but a Secret that was kept when it left the chart is kept again
        signed = [release for release in stored if release.state]
        current = set(map(format_object_title, signed[-1].objects if signed else live))
        generated = {(title, key) for title, key in generated if title not in current}
    proposal = exclude_data_deletions(proposal, client, generated=generated, strays=strays)
    # The user has asked for this deletion. The objects that go with it need no option of their own, as volumes do.
    asked = {loss.text for loss in proposal.losses if loss.code == "object"}
    losses = list_losses(proposal, client)
    definitions = [item for kind, item in _list_addon_crds(name, kinds, client).items() if kind in kinds]
    for item, found in zip(
        definitions, client.run(find_all_losses([Write("delete", item) for item in definitions])), strict=True
    ):
        asked |= {loss.text for loss in found if loss.code in ("object", "secret")}
        losses += [classify_loss(loss, item, client) for loss in found]
    losses = [replace(loss, needs="") if loss.text in asked else loss for loss in losses]
    return Removal(proposal=proposal, losses=losses, keeps_passwords=keeps_passwords)


def _list_generated_keys(name: str, stored: Sequence[Release], live: Sequence[Object]) -> set[SecretKey]:
    if any(release.state for release in stored):
        return {key for release in stored for key in release.generated}
    if is_in_catalogue(name) and not is_catalogue_chart(name):
        return set()
    return set(list_secret_values(live))  # it may be a chart that has no release


def _list_delete_hooks(stored: Sequence[Release]) -> dict[str, list[Object]]:
    """Return the chart's delete hooks by event.

    After an interrupted removal, the pre-delete hooks are omitted: they have already run, and the objects that they need may be
    gone.
    """
    if not stored:
        return {}
    events = ("post-delete",) if stored[-1].status == _UNINSTALLING else ("pre-delete", "post-delete")
    return {event: select_hooks(event, stored[-1].hooks) for event in events}


@dataclass(frozen=True, kw_only=True)
class RemovalPreview:
    """What the user sees before a removal."""

    objects: Sequence[ObjectChange]  # those that are deleted
    losses: Sequence[AddonLoss]
    hooks: Sequence[str]  # a sentence for each event
    notes: Sequence[str]  # losses that need no consent, and what stays


def describe_removal(
    name: str, kinds: Collection[str], key: str, client: Client, _say: Say, *, hooks: bool = True
) -> RemovalPreview:
    """Find what `remove` would do. Raises UsageError for a kind that the addon does not have; ApiError."""
    stored = [] if is_in_catalogue(name) else Releases(name, key, client).read()
    removal = _plan_removal(name, kinds, stored, client)
    losses, hook_notes = list(removal.losses), []
    for event, found in _list_delete_hooks(stored if hooks else ()).items():
        if found:
            hook_notes.append(f"These {event} hooks of its chart will run: {format_hook_names(found)}")
            losses += assess_hook_replacements(stored[-1].identity, found, client).losses
    notes = [*(loss.text for loss in losses if not loss.needs), *describe_kept_objects(removal.proposal)]
    deleted = [change for change in removal.proposal.changes if change.action == "delete" and change.live]
    return RemovalPreview(objects=describe_changes(deleted), losses=losses, hooks=hook_notes, notes=notes)


def remove_release(
    name: str, kinds: Collection[str], key: str, client: Client, say: Say, *, consent: Consent, hooks: bool = True
) -> bool:
    """Remove an addon that may be a chart, with its delete hooks and its Helm revisions. Raises the same errors as `remove`."""
    releases = Releases(name, key, client)
    stored = releases.read()
    removal = _plan_removal(name, kinds, stored, client)
    consent.announce(name, removal.losses, say)
    events = _list_delete_hooks(stored if hooks else ())
    if events and stored[-1].state is None:
        say(f"{name}: sloth did not write revision {stored[-1].revision}, so its delete hooks do not run")
    if "pre-delete" in events:
        run_hooks(stored[-1].make_hook_run(), "pre-delete", events["pre-delete"], client, say, consent=consent)
        releases.set_status(stored[-1], _UNINSTALLING)
    if events.get("pre-delete"):
        removal = _plan_removal(name, kinds, stored, client)
        consent.announce(name, removal.losses, say)
    _delete_objects(name, kinds, removal.proposal, client, say)
    if events:
        run_hooks(stored[-1].make_hook_run(), "post-delete", events["post-delete"], client, say, consent=consent)
    # Only its stored rendering fits the passwords of a chart that does not look them up.
    kept = [release for release in stored if release.state] if removal.keeps_passwords else []
    releases.delete(release for release in stored if release not in kept)
    for release in kept:
        releases.set_status(release, UNINSTALLED)
    return True


def remove(name: str, kinds: Collection[str], client: Client, say: Say, *, consent: Consent | None = None) -> bool:
    """Delete the addon's objects and history.

    Of the addon's custom kinds, only those in `kinds` (such as `certificates.cert-manager.io`) are deleted. Raises UsageError for
    a kind that the addon does not have. Raises KubernetesError, ApiError.
    """
    removal = _plan_removal(name, kinds, (), client)
    (consent or Consent()).announce(name, removal.losses, say)
    _delete_objects(name, kinds, removal.proposal, client, say)
    return True


def _delete_objects(name: str, kinds: Collection[str], plan: Proposal, client: Client, say: Say) -> None:
    definitions = _list_addon_crds(name, kinds, client)
    gone = list_crd_kinds([item for kind, item in definitions.items() if kind in kinds])
    plan = with_changes(plan, [change for change in plan.changes if (change.entry.group, change.entry.kind) not in gone])
    staying = _delete_crds(name, kinds, client, say)  # first, while their controller runs
    going = [each.entry for each in plan.changes if each.action == "delete"]
    groups = {item["spec"]["group"] for item in staying.values()}
    _delete_objects_with_finalizers([each for each in going if each.group in groups], client, say)
    # Without its pods, what the API server calls would block requests for other objects, and the deletion of namespaces.
    called = [each for each in going if each.kind in _API_EXTENSION_KINDS]
    kept = [
        part["metadata"]["name"]
        for apply in client.manifests.history(get_apply_set_name(name), SET_NAMESPACE)
        for part in apply.parts
    ]
    _report_remaining_objects(name, staying, client, say)
    for text in describe_kept_objects(plan):
        say(text)
    for entry in called:
        delete_object(client, entry.resource, entry.name, None)
    services = {(each.namespace, each.name) for each in going if each.kind == "Service"}
    _delete_webhooks(services, client)
    client.manifests.apply(plan)
    _delete_webhooks(services, client)  # its pods may have registered them again
    if name == LONGHORN:
        delete_orphaned_budgets(client)
    for each in (*kept, get_apply_set_name(name)):
        delete_object(client, "configmaps", each, SET_NAMESPACE)


def _delete_webhooks(services: Collection[tuple[str, str]], client: Client) -> None:
    """Delete configurations that call only these Services: Kyverno and Longhorn register theirs when they start."""
    for kind in _WEBHOOKS if services else ():
        for item in client.list(kind):
            called = [hook["clientConfig"].get("service", {}) for hook in item.get("webhooks") or ()]
            if called and all((each.get("namespace"), each.get("name")) in services for each in called):
                delete_object(client, kind, item["metadata"]["name"], None)


def _list_addon_crds(name: str, kinds: Collection[str], client: Client) -> dict[str, Any]:
    """Return the addon's CRDs by name. Raises UsageError if one of `kinds` belongs to someone else."""
    own = {item["metadata"]["name"]: item for item in client.list(_KINDS, labels=f"{LABEL}={name}")}
    others = sorted(set(kinds) - own.keys())
    found = client.look_up([(client.resource(_KINDS), "", each) for each in others])
    strange = [each for each, item in zip(others, found, strict=True) if item or "." not in each]
    if strange:
        raise UsageError(
            "addons/unknown-kind",
            f"{name} has no custom kind {', '.join(strange)}",
            detail=f"its kinds: {', '.join(sorted(own)) or 'none'}",
            hint=f"sloth kube get {_KINDS} -l {LABEL}={name}",
        )
    return own


def _delete_crds(name: str, kinds: Collection[str], client: Client, say: Say) -> dict[str, Any]:
    """Delete the CRDs that `kinds` names, and return the addon's other CRDs."""
    own = _list_addon_crds(name, kinds, client)
    if others := sorted(set(kinds) - own.keys()):  # an interrupted removal may have deleted them
        say(f"not found, so not deleted: {', '.join(others)}")
    for each in kinds:
        delete_object(client, _KINDS, each, None)
    if kinds:
        client.wait(_KINDS, list(kinds), until="delete", seconds=stretched(_GONE))
    return {each: item for each, item in own.items() if each not in kinds}


def _delete_objects_with_finalizers(entries: Collection[Entry], client: Client, say: Say) -> None:
    """Delete the objects that have a finalizer while their controller still runs.

    A broken controller does not stop the removal.
    """
    found = client.look_up([(client.resource(each.resource), each.namespace, each.name) for each in entries])
    for each, item in zip(entries, found, strict=True):
        if item and item["metadata"].get("finalizers"):
            try:
                delete_object(client, each.resource, each.name, each.namespace or None)
                client.wait(each.resource, each.name, each.namespace or None, until="delete", seconds=stretched(_FINALIZED))
            except KubernetesError as error:
                say(f"{each.kind} {each.name} stays until its finalizers are removed: {error.summary}")


def _report_remaining_objects(name: str, kinds: dict[str, Any], client: Client, say: Say) -> None:
    staying = {each: count for each, item in kinds.items() if (count := _count_custom_objects(item, client))}
    if staying:
        found = ", ".join(f"{count} {each}" for each, count in sorted(staying.items()))
        words = " ".join(f"--delete-kind {each}" for each in sorted(staying))
        say(f"these objects stay: {found}\nto delete them as well: sloth addons remove {name} {words}")


def _count_custom_objects(definition: dict[str, Any], client: Client) -> int:
    """Count the objects of a custom kind."""
    spec = definition["spec"]
    version = next(each["name"] for each in spec["versions"] if each["served"])
    page = client.page(f"{spec['group']}/{version}/{spec['names']['kind']}", "*", limit=1)
    return len(page.items) + page.left
