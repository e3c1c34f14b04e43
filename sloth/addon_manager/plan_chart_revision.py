"""Decides whether a chart needs a new revision, and which objects the revision contains (docs/decisions/0029-charts.md)."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name, read_set_members
from sloth.addon_manager.avoid_restarting_adopted_pods import without_needless_restarts
from sloth.addon_manager.carry_generated_values import KeptValues
from sloth.addon_manager.chart_renderer import ChartRenderer
from sloth.addon_manager.data_loss_guard import describe_regenerated_values
from sloth.addon_manager.describe_addon_changes import keyed_digest
from sloth.addon_manager.desired_chart_revision import Revision
from sloth.addon_manager.desired_installation_types import has_inline_secrets
from sloth.addon_manager.detect_chart_output_changes import Baseline
from sloth.addon_manager.find_chart_generated_secrets import (
    SecretKey,
    find_generated_keys,
    find_regenerated_keys,
    find_volumes,
    list_secret_values,
    read_live_secret_values,
)
from sloth.addon_manager.find_last_applied_rendering import find_last_applied
from sloth.addon_manager.helm_revision_store import DEPLOYED, UNINSTALLED, Origin, Release, Releases, State, list_installed
from sloth.addon_manager.manifest_source_protocols import Chart, Object, Sample, Source
from sloth.addon_manager.migrate_chart_fingerprint import convert_fingerprint
from sloth.addon_manager.namespaces import DEFAULT_NAMESPACE
from sloth.addon_manager.object_lookup import fetch_live_objects, get_object_identity
from sloth.addon_manager.patches import apply_addon_patches
from sloth.addon_manager.plan_helm_release_adoption import Adoption, is_helm_installation, plan_adoption
from sloth.addon_manager.preserve_ignored_fields import preserve_ignored_fields, without_ignored
from sloth.addon_manager.render_manifest_templates import LABEL, RELEASE_NAME
from sloth.addon_manager.rendering_diff import RANDOM_NAME, blank_fields, find_differences, find_random_fields, matches_renderings
from sloth.addon_manager.run_helm_hooks import find_running_hook, list_hook_events
from sloth.errors import KubernetesError
from sloth.kube.applying.apply_set_members import has_keep_annotation
from sloth.kube.applying.rollback_history import Kept
from sloth.kube.resource import format_object_title
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT
from sloth.model.addon_plan import AddonLoss
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal

_LOOKUP_CHANGED_NOTE = (
    "an object that its chart looks up may have changed since it was rendered; to render it again, change one of its values"
)


@dataclass(frozen=True)
class ChartRelease:
    """Plans the revisions of one of the spec's Helm charts in one cluster."""

    spec: AddonSpec
    version: str
    source: Source
    chart: Chart
    key: str
    client: Client
    coming: Sequence[Object]  # definitions that earlier addons are about to install
    samples: dict[str, Sample]  # as in `Fetcher`
    seal: Seal | None

    @property
    def namespace(self) -> str:
        return self.spec.namespace or DEFAULT_NAMESPACE

    @property
    def releases(self) -> Releases:
        return Releases(self.spec.name, self.key, self.client)

    @cached_property
    def _inputs_digest(self) -> str:
        return keyed_digest(self.key, [self.source.digest, self.source.secrets(), [dict(each) for each in self.spec.patches]])

    def _has_same_inputs(self, release: Release) -> bool:
        return release.state is not None and release.state.inputs == self._inputs_digest

    @cached_property
    def _renderer(self) -> ChartRenderer:
        return ChartRenderer(self.spec, self.chart, self.key, self.client, self.coming)

    @cached_property
    def _stored_revisions(self) -> list[Release]:
        return self.releases.read_release_revisions(self._renderer.identity)

    @cached_property
    def _installed_revisions(self) -> list[Release]:
        return list_installed(self._stored_revisions)

    @cached_property
    def _current_revisions(self) -> list[Release]:
        """The revisions deployed by sloth whose values may be in the cluster, oldest first."""
        removed = [release for release in self._stored_revisions if release.status == UNINSTALLED]
        signed = [release for release in (*removed, *self._installed_revisions) if release.state]
        return signed[max((index for index, release in enumerate(signed) if release.succeeded), default=0) :]

    def resolve(self) -> Revision:
        """Return the deployed revision if nothing has changed since, else the next one. Raises SlothError."""
        latest = self._installed_revisions[-1] if self._installed_revisions else None
        if latest is None or latest.state is None or not self._has_same_inputs(latest):
            return self._plan_next_revision()
        state, latest = latest.state, convert_fingerprint(latest, self._renderer)
        resumed = state.adopted and not any(release.succeeded and not release.foreign for release in self._installed_revisions)
        if not resumed and (latest.status != DEPLOYED or self._is_outdated(latest, state)):
            return self._plan_next_revision()
        definitions = apply_addon_patches(self._renderer.definitions, self.spec, whole=False)
        return Revision(
            release=latest,
            definitions=self._renderer.select_own_definitions(definitions),
            earlier=self._stored_revisions,
            operation="adopt" if resumed else "",
            digest=keyed_digest(self.key, [self._inputs_digest, latest.revision]),
            confidential=state.confidential,
            notes=[_LOOKUP_CHANGED_NOTE] if not resumed and self._may_miss_lookup(latest, state) else [],
        )

    def _may_miss_lookup(self, release: Release, state: State) -> bool:
        """Return whether a Helm `lookup` in the chart may have an effect that `_is_outdated` cannot detect.

        Such an effect is no reason to upgrade, because the chart's own hooks and pods may change the lookup's result again after
        every upgrade.
        """
        origin = release.origin
        if origin.baseline is None:
            return False
        now = self._renderer.render_raw(state.rendered_as)
        others_changed = origin.lookups not in ("", keyed_digest(self.key, release.select_foreign_lookups(now.lookups)))
        if origin.baseline.random:
            return others_changed or bool(origin.baseline.find_changed_lookups(now, self.key))
        if not others_changed:
            return False
        objects = self._renderer.patch_and_label_all(self._renderer.place(now.objects))
        return not matches_renderings(objects, objects, [*release.objects, *release.hooks])

    def _is_outdated(self, release: Release, state: State) -> bool:
        """Return whether cluster data that the deployed chart looks up has changed."""
        baseline = release.origin.baseline
        if not baseline or not baseline.is_outdated(self._renderer.render_cached(state.rendered_as), self.key, release.titles):
            return False
        # A chart that misses its own Secret generates a new password. The stored one is put back first.
        return list_secret_values(release.objects).keys() <= read_live_secret_values(release.objects, self.client).keys()

    def with_baseline(self, release: Release) -> Release:
        """Add a baseline of the chart's lookups, now that its objects exist. A reused rendering keeps its baseline."""
        assert release.state  # noqa: S101  sloth has just deployed it
        if release.origin.baseline:
            return release
        number = release.state.rendered_as
        try:
            baseline = Baseline.of(self._renderer.render(number), self._renderer.render(number, again=True), self.key)
        except KubernetesError as error:
            if error.code != "kube/render":
                raise
            return release  # some charts refuse to be installed over themselves; then only their inputs are compared
        return replace(release, origin=replace(release.origin, baseline=baseline))

    def _choose_operation(self, history: Sequence[Kept]) -> tuple[str, int]:
        """Return the operation and the number of the next revision, for a release that Helm did not install."""
        installed = self._installed_revisions
        if any(release.succeeded for release in installed):
            return "upgrade", installed[-1].revision + 1
        # An adoption that was cut off may have marked every object already. It must not end as an install.
        if any(release.revision > 1 or (release.state and release.state.adopted) for release in installed):
            return "upgrade", 2
        if history and self._runs_without_release():
            return ("adopt", 1) if history[0].note.why == self.version else ("upgrade", 2)
        return "install", 1

    def _render_next(self, history: Sequence[Kept]) -> tuple[Sample, str, Adoption | None]:
        """Return a new rendering, the operation that applies it, and the release that Helm has installed, if there is one."""
        if not is_helm_installation(self._renderer, self._installed_revisions):
            operation, number = self._choose_operation(history)
            return self._render_sample(number), operation, None
        sample = self._render_sample(self._installed_revisions[-1].revision + 1 if self._installed_revisions else 2)
        adoption = plan_adoption(self._renderer, self._installed_revisions, sample)
        if history and any(release.state and not release.state.adopted for release in self._installed_revisions):
            adoption = replace(adoption, differences=adoption.differences or ["an earlier upgrade was applied in part"])
        return sample, "upgrade" if adoption.differences else "adopt", adoption

    def _read_previous_objects(self, sample: Sample, adoption: Adoption | None) -> list[Object]:
        """Return the objects that hold the values generated so far. Later objects in the list take precedence.

        A signed revision counts more than the cluster, except for its hooks, which may never have run.
        """
        releases = sorted(self._current_revisions, key=lambda release: release.succeeded or release.status == UNINSTALLED)
        hooks = [hook for release in releases for hook in release.hooks]
        own_hooks = set(map(get_object_identity, sample.first.objects if adoption else hooks))
        wanted = [*sample.first.objects, *(adoption.objects if adoption else ())]
        live = [
            item
            for item in filter(None, fetch_live_objects(wanted, self.client))
            if self._renderer.identity.owns(item) or (list_hook_events(item) and get_object_identity(item) in own_hooks)
        ]
        signed = [item for release in releases for item in release.objects]
        stored = preserve_ignored_fields(signed, self.spec.ignore, self.client)
        return [*hooks, *(() if self._current_revisions else self._live_objects), *live, *stored]

    def _plan_next_revision(self) -> Revision:
        moved = self._read_moved_revisions()
        history = self.client.manifests.history(get_apply_set_name(self.spec.name), SET_NAMESPACE)
        sample, operation, adoption = self._render_next(history)
        previous = self._read_previous_objects(sample, adoption)
        fresh, kept = self._make_revision(sample, operation, previous)
        if adoption:
            fresh = replace(fresh, adoption=adoption, digest=keyed_digest(self.key, [fresh.digest, adoption.revision]))
        running = adoption.objects if adoption else ()
        renderings = [self._renderer.patch_and_label_all(each.objects) for each in (sample.first, sample.second)]
        random = find_generated_keys(*renderings)
        present = read_live_secret_values([*fresh.list_all(), *running], self.client)
        if adoption:  # applications add keys of their own, which stay
            rendered = adoption.list_keys() | list_secret_values(fresh.list_all()).keys()
            present = {key: value for key, value in present.items() if key in rendered}
        generated = random | self._find_earlier_generated_keys(present)
        present = self._recall_secret_values(fresh, random, generated) | present
        # These keys keep their generated value, even if the text around that value changes.
        intact = kept.intact & {key for key, value in list_secret_values(previous).items() if present.get(key) == value}
        revision = fresh
        if adoption and operation == "adopt":
            revision = self._with_running_objects(fresh, self._renderer.finish(running, whole=False)[1])
        elif operation == "adopt" and kept.intact:  # the new rendering may still have other checksums
            revision = self._adopt_legacy_objects(fresh)
        elif (
            fresh.random
            or find_regenerated_keys(fresh.list_objects_to_write(), present, generated)
            or self._has_running_hook(operation)
        ):
            revision = self._adopt_legacy_objects(fresh) if operation == "adopt" else self._reuse_stored_rendering(fresh, present)
        lost = kept.lost
        if revision.release is not fresh.release:
            lost = set()
            intact = intact - find_regenerated_keys(revision.list_all(), list_secret_values(fresh.list_all()), intact)
        renewed = self._find_renewed_keys(revision, present, generated - intact) | lost
        if revision.release is fresh.release:
            generated = random | kept.intact | (generated - renewed)  # a removal also keeps passwords outside Secrets
        release = revision.release
        assert release.state  # noqa: S101  it is new, or one of sloth's
        newest = self._current_revisions[-1] if self._current_revisions else None
        last = next(filter(self._has_same_inputs, reversed(self._current_revisions)), newest)
        former = last.objects if last and (history or not running) else running or self._live_objects
        release = replace(
            release,
            objects=without_needless_restarts(release.objects, former),
            state=replace(release.state, first_apply=history[0].number + 1 if history else 1),
            origin=replace(release.origin, generated=sorted(generated), version=self.version, timeout=self.spec.timeout),
        )
        renewals = self._describe_renewals(revision, renewed, unasked=bool(lost))
        return replace(revision, release=release, earlier=[*moved, *self._stored_revisions], renewals=renewals)

    def _read_moved_revisions(self) -> list[Release]:
        """Return the addon's revisions in its former namespace. Raises KubernetesError if their release name differs."""
        identity = self._renderer.identity
        found = [] if self._current_revisions else [release for release in self.releases.read() if release.identity != identity]
        for release in found:
            if release.state and release.name != identity.name:
                raise KubernetesError(
                    "addons/release-name",
                    f"{self.spec.name} is installed as the release {release.name}, and `releaseName` is immutable",
                    detail="a release of another name would be a new installation, without the old volumes and passwords",
                    hint=f"set `releaseName: {release.name}` for {self.spec.name} in spec.addons",
                )
        return [release for release in found if release.name == identity.name]

    def _has_running_hook(self, operation: str) -> bool:
        """Return whether the last attempt left a hook running. The hook's name may contain the revision number."""
        if not self._current_revisions or self._current_revisions[-1].succeeded:
            return False
        last = self._current_revisions[-1]
        events = (f"pre-{operation}", f"post-{operation}")
        return any(find_running_hook(last.make_hook_run(), event, last.hooks, self.client) for event in events)

    def _find_renewed_keys(
        self, revision: Revision, present: Mapping[SecretKey, str], generated: Collection[SecretKey]
    ) -> set[SecretKey]:
        """Return the Secret keys that get new values. An ignored key counts only if its new value may be in another field."""
        written = revision.list_objects_to_write()
        renewed = find_regenerated_keys(written, present, generated)
        managed = without_ignored(revision.release.objects, self.spec.ignore)
        ignored = list_secret_values(revision.release.objects).keys() - list_secret_values(managed)
        titles = {title for title, _ in ignored}
        others = [item for item in written if format_object_title(item) not in titles]
        if not ignored or any(get_object_identity(item) in revision.random for item in others):
            return renewed
        return renewed - (ignored & read_live_secret_values(written, self.client).keys())

    def _make_revision(self, sample: Sample, operation: str, previous: Sequence[Object]) -> tuple[Revision, KeptValues]:
        """Return the revision that has the new rendering with the generated values of the `previous` objects."""
        first, second, number = sample.first, sample.second, sample.revision
        kept = KeptValues(first.objects, second.objects, previous)
        is_random = bool(find_random_fields(first.objects, second.objects))
        second = replace(second, objects=KeptValues(second.objects, first.objects, previous).objects)
        details = {**first.details, "notes": kept.substitute_old_values(first.details["notes"])}
        first = replace(first, objects=kept.objects, details=details)
        definitions, objects, hooks = self._renderer.finish(first.objects)
        random = find_random_fields([*objects, *hooks], self._renderer.patch_and_label_all(second.objects))
        secret = self.source.confidential or bool(self.source.secrets()) or has_inline_secrets(self.spec) or is_random
        state = State(inputs=self._inputs_digest, rendered_as=number, confidential=secret, adopted=operation == "adopt")
        release = Release(
            addon=self.spec.name,
            name=self._renderer.identity.name,
            namespace=self.namespace,
            revision=number,
            objects=objects,
            hooks=hooks,
            details=first.details,
        )
        lookups = release.select_foreign_lookups(first.lookups)
        stable = blank_fields(first.objects, find_differences(first.objects, second.objects))
        parts = [self._inputs_digest, stable, self._renderer.definitions]
        if is_random and lookups:
            parts.append(lookups)
        states = [earlier.state for earlier in self._installed_revisions[-2:]]
        had_secrets = any(not earlier or earlier.confidential for earlier in states)
        adopting = operation != "install" and not any(earlier.succeeded for earlier in self._installed_revisions)
        origin = Origin(lookups=keyed_digest(self.key, lookups), chart_version=release.chart_version)
        revision = Revision(
            release=replace(release, state=state, origin=origin),
            definitions=self._renderer.select_own_definitions(definitions),
            operation=operation,
            digest=keyed_digest(self.key, parts),
            random=random,
            confidential=secret or had_secrets or adopting,
        )
        return revision, kept

    def _reuse_stored_rendering(self, fresh: Revision, present: Mapping[SecretKey, str]) -> Revision:
        """Return the revision with the stored rendering of the same inputs, if such a rendering is still valid.

        That is the case after a failure, after one of Helm's own commands, and after a removal that kept a volume.
        """
        stored = next(filter(self._has_same_inputs, reversed(self._current_revisions)), None)
        if stored is None or stored.state is None or (stored.status == DEPLOYED and stored is self._installed_revisions[-1]):
            return fresh
        if stored.status == UNINSTALLED and not (present or self._find_volumes(fresh)):
            return fresh
        # With a baseline, the next run notices a changed `lookup`. Without one, the change may be what fixes the failure.
        origin, now = stored.origin, fresh.release.origin
        if not origin.baseline and origin.lookups not in ("", now.lookups):
            return fresh
        release = replace(stored, revision=fresh.release.revision, state=replace(stored.state, adopted=False))
        changing = {title for title, _ in find_regenerated_keys(release.objects, present, present)}
        random = {
            get_object_identity(item): fresh.random.get(get_object_identity(item), ())
            for item in release.objects
            if format_object_title(item) in changing
        }
        return replace(fresh, release=release, random=random, confidential=True)

    def _adopt_legacy_objects(self, fresh: Revision) -> Revision:
        """Return the revision with the objects that sloth applied before it stored releases, unless the chart has changed."""
        if self._renderer.templates is None:
            return fresh
        first, second = (self._renderer.finish(objects, whole=False)[1] for objects in self._renderer.templates)
        values = fresh.release.details.get("config")
        applied = find_last_applied(self.spec.name, first, second, values, self.client, seal=self.seal)
        if applied is None:
            return fresh
        with_content = [item for item in fresh.release.objects if item["kind"] in KINDS_WITH_CONTENT]
        return self._with_running_objects(fresh, [*with_content, *map(self._renderer.identity.mark, applied)])

    def _with_running_objects(self, fresh: Revision, objects: Sequence[Object]) -> Revision:
        """Return `fresh` with the running `objects` instead of its own objects."""
        # The random values of a new hook would not be those of the old objects.
        hooks = [hook for hook in fresh.release.hooks if fresh.random.get(get_object_identity(hook)) in (None, [RANDOM_NAME])]
        return replace(fresh, release=replace(fresh.release, objects=objects, hooks=hooks), random={})

    def _find_earlier_generated_keys(self, present: Mapping[SecretKey, str]) -> set[SecretKey]:
        """Return the Secret keys that the chart generated earlier. A comparison of renderings misses looked-up keys."""
        found = {key for release in self._current_revisions for key in release.origin.generated or ()}
        unnoted = [release for release in self._current_revisions if release.origin.generated is None]
        unknown = list_secret_values([item for release in unnoted for item in release.objects])
        if not self._current_revisions:
            unknown = {**present, **list_secret_values(self._live_objects)}
        if not unknown or self._renderer.templates is None:
            return found | unknown.keys()
        first, second = self._renderer.templates
        return found | find_generated_keys(first, second) | (unknown.keys() - list_secret_values(first).keys())

    def _recall_secret_values(
        self, fresh: Revision, random: Collection[SecretKey], generated: Collection[SecretKey]
    ) -> dict[SecretKey, str]:
        """Return the stored values that are still in use, even if their Secret was deleted or gets another name."""
        if not generated or not (self._current_revisions or fresh.adoption):
            return {}
        removed = [release for release in self._current_revisions if release.status == UNINSTALLED]
        last = fresh.adoption or (removed[-1] if removed else self._current_revisions[0])
        has_volumes = bool(self._find_volumes(fresh))
        if fresh.operation != "upgrade" and not (removed and has_volumes):
            return {}
        stored = list_secret_values(last.objects)
        if not has_volumes:
            return stored
        titles = set(map(format_object_title, fresh.list_all()))
        leaving = {key: value for (title, key), value in stored.items() if title not in titles and (title, key) in generated}
        return {(title, key): leaving[key] for title, key in random if key in leaving} | stored

    def _describe_renewals(self, revision: Revision, renewed: Collection[SecretKey], *, unasked: bool) -> list[AddonLoss]:
        if not renewed:
            return []
        deployed = self._current_revisions[0] if self._current_revisions else None
        is_unedited = deployed is not None and deployed.succeeded and self._has_same_inputs(deployed)
        # An adoption promises to renew nothing. So does a changed `lookup` if the generated keys are unknown.
        is_unknown = is_unedited and deployed is not None and deployed.origin.generated is None
        promised = unasked or is_unknown or bool(revision.adoption)
        written = revision.list_objects_to_write()
        return describe_regenerated_values(written, renewed, self._find_volumes(revision), promised=promised)

    def _find_volumes(self, revision: Revision) -> list[str]:
        return find_volumes(self.spec.name, revision.list_all(), self.client)

    def _render_sample(self, revision: int) -> Sample:
        """Render the chart twice. The sample that a plan or a prompt has shown is reused while it is still valid."""
        first = self._renderer.render_cached(revision)
        shown = self.samples.get(self.spec.name)
        fits = shown is not None and (shown.inputs, shown.revision) == (self._inputs_digest, revision)
        if shown and fits and not Baseline.of(shown.first, shown.second, self.key).is_outdated(first, self.key):
            return shown
        second = self._renderer.render(revision, again=True)
        sample = Sample(inputs=self._inputs_digest, revision=revision, first=first, second=second)
        self.samples[self.spec.name] = sample
        return sample

    @cached_property
    def _live_objects(self) -> list[Object]:
        """The addon's objects in the cluster, without those that it may share with others."""
        members = read_set_members(self.spec.name, self.client)
        own = [item for item in members if (item["metadata"].get("labels") or {}).get(LABEL) == self.spec.name]
        return [item for item in own if item["kind"] not in KINDS_WITH_CONTENT]

    def _runs_without_release(self) -> bool:
        """Return whether the chart runs without a stored release, because an older sloth stored none or it was deleted."""
        applied = {
            get_object_identity(item)
            for item in self._live_objects
            if RELEASE_NAME not in (item["metadata"].get("annotations") or {})
        }
        if not self._stored_revisions:
            applied |= {
                get_object_identity(item)
                for item in self._live_objects
                if self._renderer.identity.owns(item) and not has_keep_annotation(item)
            }
        return bool(applied) and any(get_object_identity(item) in applied for item in self._renderer.render_cached(1).objects)
