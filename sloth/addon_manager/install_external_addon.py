"""Compares and installs an addon that is not in the catalogue: a chart, or plain manifests."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.addon_manager.adoption_report import AdoptionReport
from sloth.addon_manager.apply_set import (
    HELM,
    SET_NAMESPACE,
    describe_object_origin,
    get_apply_set_name,
    list_helm_managers,
    plan_apply_set,
    refuse_foreign_installation,
    refuse_takeover,
    retry_until_admitted,
)
from sloth.addon_manager.collect_admission_warnings import dry_run_new_workloads
from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.data_loss_guard import describe_kept_objects, exclude_data_deletions, find_crds_to_skip, list_losses
from sloth.addon_manager.describe_addon_changes import Comparison, describe_changes, keyed_digest
from sloth.addon_manager.desired_chart_revision import Revision
from sloth.addon_manager.desired_installation_types import ExternalInstallation, PrecedingAddons, has_inline_secrets
from sloth.addon_manager.explain_rejected_objects import build_unknown_kinds_error, can_succeed_later, reword_api_rejection
from sloth.addon_manager.find_chart_generated_secrets import find_volumes
from sloth.addon_manager.find_objects_added_by_helm import find_helm_additions
from sloth.addon_manager.helm_release_ownership import ReleaseIdentity
from sloth.addon_manager.helm_revision_store import RELEASE, Release, Releases
from sloth.addon_manager.keep_post_hook_changes import merge_hook_changes
from sloth.addon_manager.manifest_source_protocols import Object, Say, Source, with_changes
from sloth.addon_manager.namespaces import (
    DEFAULT_NAMESPACE,
    SharedNamespace,
    build_namespace_object,
    create_namespace,
    find_shared_namespaces,
    is_namespace,
)
from sloth.addon_manager.object_lookup import (
    assign_namespaces,
    fetch_live_objects,
    find_served_kinds,
    get_group_and_kind,
    get_object_identity,
    list_crd_kinds,
    name_of,
)
from sloth.addon_manager.omit_controller_filled_fields import without_placeholders
from sloth.addon_manager.patches import apply_addon_patches
from sloth.addon_manager.pin_installed_chart_version import keep_chart_version
from sloth.addon_manager.plan_chart_revision import ChartRelease
from sloth.addon_manager.preserve_ignored_fields import describe_unused_rules, preserve_ignored_fields
from sloth.addon_manager.render_manifest_templates import with_addon_labels, with_config_digests
from sloth.addon_manager.rendering_diff import RANDOM_NAME, format_field_path
from sloth.addon_manager.run_helm_hooks import (
    assess_hook_replacements,
    find_running_hook,
    format_hook_names,
    run_hooks,
    select_hooks,
)
from sloth.errors import ManyErrors, SlothError, flat, raise_all
from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.data_loss_consent import add_losses
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.parse_manifests import Manifest
from sloth.kube.applying.plan_types import ApplySet, Change, build_inventory_entry
from sloth.kube.applying.planned_object import build_object_to_apply
from sloth.model.addon_plan import AddonLoss, AddonPlan, ObjectChange
from sloth.model.saved_cluster_state import FailedDeploy
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal


class ExternalAddon:
    """An external addon's objects for one cluster. The constructor fetches and renders the source, and raises SlothError."""

    failure: FailedDeploy | None = None  # for the record, after `install` has failed
    is_rolled_back = False  # whether that failure has replaced the new version with the earlier version
    deployed_plan: AddonPlan | None = None  # what `install` has done, if `compare` could not know all of it

    def __init__(self, wanted: ExternalInstallation, client: Client, earlier: PrecedingAddons) -> None:
        spec, version, key = wanted.spec, wanted.version, wanted.key
        self._name, self._version, self._key, self._client, self._earlier = spec.name, version, key, client, earlier
        self._namespace = spec.namespace or DEFAULT_NAMESPACE
        self._spec, self._seal = spec, wanted.fetcher.seal
        self._release = ReleaseIdentity.of(spec)
        self._warnings: list[str] = []
        entry = keep_chart_version(wanted, client, self._warnings.append)
        self._fetcher = wanted.fetcher
        if spec.chart and spec.secrets and wanted.fetcher.replaced:
            from sloth.addon_manager.read_live_environment_secrets import read_chart_secrets  # only an environment loads it

            wanted.fetcher.offer_present(spec, read_chart_secrets(spec, wanted.fetcher.replaced, key, client))
        source = wanted.fetcher.fetch(entry.spec)
        self._warnings += source.warnings
        self._chart: ChartRelease | None = None
        self._revision: Revision | None = None
        if source.chart:
            self._chart = ChartRelease(
                spec, version, source, source.chart, key, client, earlier.definitions, wanted.fetcher.samples, self._seal
            )
            self._revision = self._chart.resolve()
            entry.check(self._revision.release)
            staying = find_crds_to_skip(self._revision.definitions, client)
            if self._revision.operation:
                self._warnings += staying.values()
            objects = [item for item in self._revision.definitions if name_of(item) not in staying]
            objects += self._revision.release.objects
        else:
            objects = self._complete_objects(self._read_objects(source))
        self._digest = self._revision.digest if self._revision else keyed_digest(key, objects)
        self._confidential = self._revision.confidential if self._revision else has_inline_secrets(spec)
        has_secrets = spec.secrets or source.confidential or has_inline_secrets(spec)
        self._open_values = None if has_secrets else spec.values
        self._shared: list[SharedNamespace] = find_shared_namespaces(spec.name, objects, client)
        shared = {each.name for each in self._shared}
        self._objects = [each for each in objects if not (is_namespace(each) and each["metadata"]["name"] in shared)]
        self._new_namespace = fetch_live_objects([build_namespace_object(self._namespace)], client) == [None]

    @staticmethod
    def lock_entry(entry: AddonSpec, client: Client, say: Say) -> AbstractContextManager[None]:
        """Return the lock to hold while an addon is compared and installed. Only applications and databases need a lock."""
        return nullcontext()

    def _read_objects(self, source: Source) -> Sequence[Object]:
        return source.objects

    def _complete_objects(self, objects: Sequence[Object]) -> list[Object]:
        placed = assign_namespaces(objects, self._namespace, self._client, self._earlier.definitions)
        return with_config_digests(
            apply_addon_patches([with_addon_labels(each, self._name) for each in placed], self._spec), self._key
        )

    def _list_hooks(self, moment: str) -> list[Object]:
        """Return the hooks that run before (`pre`) or after (`post`) the objects are applied."""
        revision = self._revision
        return select_hooks(f"{moment}-{revision.operation}", revision.list_hooks(moment)) if revision else []

    def compare(self, say: Say) -> Comparison:
        """Compare the addon with the cluster.

        Raises KubernetesError if someone else has installed the addon; also raises ApiError or ManyErrors.
        """
        proposal = self._propose(say, hooks_pending=bool(self._list_hooks("pre")))
        release = self._release if self._chart else None
        refuse_foreign_installation(self._name, proposal, self._client, release=release)
        if not self._earlier.changing:  # else an earlier addon may be about to give them up
            # The policy of an isolated application would silently replace the rules of a hand-written policy with its name.
            exclusive = ["NetworkPolicy"] if self._spec.is_isolated else []
            refuse_takeover(self._name, proposal, self._client, release=release, exclusive=exclusive)
        objects = tuple(self._describe(proposal))
        losses = self._list_losses(proposal)
        notes = self._notes()
        if self._revision and self._revision.adoption:
            report = AdoptionReport(self._release, self._revision.adoption, proposal.changes)
            losses = tuple(
                report.add_required_consent(losses, has_volumes=bool(find_volumes(self._name, self._objects, self._client)))
            )
            notes += report.list_notes()
        plan = AddonPlan(name=self._name, version=self._version, objects=objects, digest=self._digest, losses=losses)
        kept = describe_kept_objects(proposal) if plan.changes else []
        for text in (*notes, *kept):
            say(f"{self._name}: {text}")
        return Comparison(proposal=proposal, plan=plan)

    def _list_losses(self, proposal: Proposal) -> tuple[AddonLoss, ...]:
        renewals = self._revision.renewals if self._revision else ()
        by_hooks = assess_hook_replacements(
            self._release, [*self._list_hooks("pre"), *self._list_hooks("post")], self._client
        ).losses
        return tuple(dict.fromkeys([*renewals, *self._list_object_losses(proposal), *by_hooks]))

    def _list_object_losses(self, proposal: Proposal) -> list[AddonLoss]:
        return list_losses(proposal, self._client)

    def _notes(self) -> list[str]:
        found = [*self._warnings, *describe_unused_rules(self._objects, self._spec.ignore)]
        if self._revision:
            found += self._revision.notes
            found += [f"its chart goes from {old} to {new}" for _, old, new in _describe_release_change(self._revision).fields]
            if self._revision.operation == "install" and any(release.foreign for release in self._revision.earlier):
                found.append("the history that `helm uninstall --keep-history` has left is replaced")
        for each in self._shared:
            if keys := each.conflicts():
                found.append(f"Namespace {each.name} is shared with others and keeps their {', '.join(keys)}")
        if self._revision and self._revision.operation == "adopt":
            hooks = [*select_hooks("pre-install", self._revision.release.hooks)]
            hooks += select_hooks("post-install", self._revision.release.hooks)
            if names := format_hook_names(hooks):
                found.append(f"it is installed already, so its install hooks do not run: {names}")
        return found

    def _propose(self, say: Say, *, hooks_pending: bool = False) -> Proposal:
        """Plan the changes. Predict the change of an object that the server can only validate after earlier addons or hooks."""
        objects = without_placeholders(self._objects, self._client)  # each time: a hook may have filled one in
        objects = preserve_ignored_fields(objects, self._spec.ignore, self._client)
        own = list_crd_kinds(objects)
        take_over = self._list_former_managers()
        namespace = build_namespace_object(self._namespace)
        extra = self._new_namespace and not any(is_namespace(each) and name_of(each) == self._namespace for each in objects)
        served = find_served_kinds(objects, self._client)
        later = [item for item, kind in zip(objects, served, strict=True) if kind is None and get_group_and_kind(item) not in own]
        if later and not (self._earlier.changing or hooks_pending):
            raise build_unknown_kinds_error(self._name, later)
        while True:
            postponed = set(map(id, later))
            now = [each for each in objects if id(each) not in postponed]
            try:
                # With its Namespace among them, objects in it are not sent as dry runs, which would fail.
                sent = [namespace, *now] if extra else now
                proposal = plan_apply_set(
                    self._name, self._version, sent, self._client, say, seal=self._seal, take_over=take_over
                )
                break
            except (SlothError, ManyErrors) as error:
                later += self._postponed(flat([error]), now, hooks_pending=hooks_pending)
        dry_run_new_workloads(proposal.changes, self._client)
        changes = [each for each in proposal.changes if not (extra and each.entry.key == build_inventory_entry(namespace).key)]
        proposal = with_changes(proposal, self._add_predicted_changes(changes, later, proposal.plan.before))
        if self._revision is None:
            return exclude_data_deletions(proposal, self._client)
        strays = find_helm_additions(self._revision.earlier, self._client)
        return exclude_data_deletions(proposal, self._client, generated=self._revision.release.generated, strays=strays)

    def _list_former_managers(self) -> Sequence[str]:
        if self._revision is None:
            return ()
        return list_helm_managers(self._objects, self._client) if self._revision.operation in ("adopt", "upgrade") else HELM

    def _postponed(self, errors: Sequence[SlothError], objects: Sequence[Object], *, hooks_pending: bool) -> list[Object]:
        """Return the objects that caused `errors`, to apply them later. Raises the errors that waiting cannot fix."""
        accounts = {DEFAULT_NAMESPACE, *(name_of(each) for each in objects if each["kind"] == "ServiceAccount")}
        redefined = list_crd_kinds(self._earlier.definitions)
        by_origin: dict[str, list[Object]] = {}
        for item in objects:
            by_origin.setdefault(describe_object_origin(self._name, item), []).append(item)
        found, failed = [], []
        for error in [each for each in errors if each.code != "kube/owned"] or errors:  # those are forced
            items = by_origin.get(error.where, [])
            waits = can_succeed_later(error, accounts, addons=self._earlier.changing, hooks=hooks_pending)
            if items and (waits or get_group_and_kind(items[0]) in redefined):
                found += items
            else:
                failed.append(
                    reword_api_rejection(self._name, error, items[0], confidential=self._confidential) if items else error
                )
        raise_all("not everything can be applied", failed)
        return found

    def _add_predicted_changes(
        self, changes: Sequence[Change], later: Sequence[Object], before: Collection[Entry]
    ) -> list[Change]:
        chosen, members = ApplySet(get_apply_set_name(self._name), SET_NAMESPACE), {each.key for each in before}
        predicted = []
        for item, live in zip(later, fetch_live_objects(later, self._client), strict=True):
            where = describe_object_origin(self._name, item)
            sent = build_object_to_apply(Manifest(item, where), self._namespace, "namespace" in item["metadata"], chosen)
            entry = build_inventory_entry(sent)
            predicted.append(Change("change" if entry.key in members else "create", entry, (), where, True, sent, live=live))
        predicted = list(self._client.run(add_losses(predicted, (self._client.manager,))))
        keys = {each.entry.key for each in predicted}
        return [*(each for each in changes if each.entry.key not in keys), *predicted]

    def _describe(self, proposal: Proposal) -> list[ObjectChange]:
        revision = self._revision
        members = describe_changes(proposal.changes, confidential=self._confidential, open_values=self._open_values)
        namespaces = [each.change() for each in self._shared]
        if self._new_namespace and not any((each.kind, each.name) == ("Namespace", self._namespace) for each in members):
            namespaces.append(ObjectChange(action="create", kind="Namespace", name=self._namespace))
        if not revision or not revision.operation:
            return [*namespaces, *members]
        release = _describe_release_change(revision)
        pre, post = (
            [_describe_hook_run(f"{at}-{revision.operation}", each) for each in self._list_hooks(at)] for at in ("pre", "post")
        )
        return [*namespaces, release, *(_mark_random_fields(each, revision) for each in (*pre, *members, *post))]

    def install(
        self, comparison: Comparison, seal: Seal | None, consent: Consent, say: Say, wait: Callable[[Sequence[Entry]], None]
    ) -> list[Entry]:
        """Apply the changes that `compare` found, run the hooks, and return the addon's objects.

        `wait` is called with the applied objects before the post hooks run. Raises SlothError, ManyErrors.
        """
        self._begin(comparison, consent, say)
        if not (self._chart and self._revision):
            entries = self._apply(comparison.proposal, seal, consent, say)
            if comparison.proposal.plan.before:  # its source may have been a chart until now
                releases = Releases(self._name, self._key, self._client)
                releases.delete(releases.read())
            wait(entries)
            return entries
        revision, releases = self._revision, self._chart.releases
        if not revision.operation:
            entries = self._apply(comparison.proposal, seal, consent, say)
            wait(entries)
            return entries
        for change in comparison.plan.changes:
            if change.kind == "Secret" and change.random and change.action == "change":
                say(f"{self._name}: {change.title} gets new random values: {', '.join(change.random)}")
        run = revision.release.make_hook_run(self._spec.timeout)
        before = self._list_hooks("pre")
        has_run_before = find_running_hook(run, f"post-{revision.operation}", self._list_hooks("post"), self._client)
        with releases.track_deployment(revision.release, "upgrade" if revision.operation == "upgrade" else "install"):
            if before and not has_run_before:
                new = [each for each in comparison.list_changed_crds() if name_of(each) in map(name_of, revision.definitions)]
                self._client.manifests.apply(self._client.manifests.plan(*new, force=True))
                run_hooks(run, f"pre-{revision.operation}", before, self._client, say, consent=consent)
            entries = self._apply(None if before else comparison.proposal, seal, consent, say)
            wait(entries)
            run_hooks(run, f"post-{revision.operation}", self._list_hooks("post"), self._client, say, consent=consent)
        release = self._accept_changes_of_hooks(revision.release, consent, say) if self._list_hooks("post") else revision.release
        releases.complete(self._chart.with_baseline(release), revision.earlier)
        return entries

    def _begin(self, comparison: Comparison, consent: Consent, say: Say) -> None:
        consent.announce(self._name, comparison.plan.losses, say)
        self._prepare_namespaces()

    def _prepare_namespaces(self) -> None:
        if self._new_namespace:
            create_namespace(self._namespace, self._client)
            self._new_namespace = False
        for each in self._shared:
            each.complete(self._client)

    def _accept_changes_of_hooks(self, release: Release, consent: Consent, say: Say) -> Release:
        """Keep the changes that post hooks made to the chart's objects, so that the next run does not undo them.

        For example, a hook may patch a webhook's `failurePolicy`.
        """
        changes = [each for each in self._propose(lambda _: None).changes if each.action == "change" and each.result]
        applied = {get_object_identity(each.result): each.result for each in changes if each.result}
        patched_by_hooks = [each for each in release.objects if get_object_identity(each) in applied]
        accepted = {
            get_object_identity(item): merge_hook_changes(live, item, applied[get_object_identity(item)])
            for item, live in zip(patched_by_hooks, fetch_live_objects(patched_by_hooks, self._client), strict=True)
            if live
        }
        if not accepted:
            return release
        self._objects = [accepted.get(get_object_identity(each), each) for each in self._objects]
        self._apply(None, None, consent, say)  # changes only who owns these fields
        return replace(release, objects=[accepted.get(get_object_identity(each), each) for each in release.objects])

    def _apply(self, proposal: Proposal | None, seal: Seal | None, consent: Consent, say: Say) -> list[Entry]:
        def attempt(first: bool) -> list[Entry]:
            now = proposal if first and proposal else self._propose(lambda _: None)
            consent.announce(self._name, self._list_object_losses(now), say)  # hooks and others may have written since
            return self._client.manifests.apply(now, seal=seal)

        try:
            return retry_until_admitted(attempt)
        except (SlothError, ManyErrors) as error:
            by_origin = {describe_object_origin(self._name, each): each for each in self._objects}
            for each in flat([error]):
                if each.where in by_origin:
                    reword_api_rejection(self._name, each, by_origin[each.where], confidential=self._confidential)
            raise


def _describe_release_change(revision: Revision) -> ObjectChange:
    release = revision.release
    action = "change" if revision.operation == "upgrade" else "create"
    if revision.adoption or (revision.operation == "adopt" and release.revision > 1):  # the second was interrupted
        action = "adopt"
    before = next((earlier.chart_version for earlier in reversed(revision.earlier) if earlier.succeeded), release.chart_version)
    fields = (("version", before, release.chart_version),) if before != release.chart_version else ()
    return ObjectChange(action=action, kind=RELEASE, namespace=release.namespace, name=release.name, fields=fields)


def _describe_hook_run(event: str, hook: Object) -> ObjectChange:
    namespace = hook["metadata"].get("namespace", "")
    return ObjectChange(action="run", kind=hook["kind"], namespace=namespace, name=name_of(hook), hook=event)


def _mark_random_fields(change: ObjectChange, revision: Revision) -> ObjectChange:
    """Mark the random fields of a change. A random name is hidden, because the next rendering produces another name."""
    paths = revision.random.get((change.kind, change.namespace, change.name), ())
    return replace(
        change, random=tuple(map(format_field_path, paths)), name="(random name)" if RANDOM_NAME in paths else change.name
    )
