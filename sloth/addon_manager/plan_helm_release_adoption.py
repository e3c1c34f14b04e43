"""Plans how sloth takes over a release that Helm installed: finds the release and its running objects.

Helm's revisions are not signed, so sloth uses a revision only to locate objects. Every applied value comes from the spec's chart
or is already in the cluster. See docs/decisions/0029-charts.md.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from sloth.addon_manager.apply_set import is_helm_manager, list_helm_managers
from sloth.addon_manager.chart_renderer import ChartRenderer
from sloth.addon_manager.find_chart_generated_secrets import SecretKey, list_secret_values
from sloth.addon_manager.find_last_applied_rendering import has_outdated_text
from sloth.addon_manager.helm_revision_store import DEPLOYED, Release
from sloth.addon_manager.keep_post_hook_changes import merge_hook_changes
from sloth.addon_manager.manifest_source_protocols import Object, Sample
from sloth.addon_manager.object_lookup import fetch_live_objects, get_object_identity
from sloth.addon_manager.omit_controller_filled_fields import without_placeholders
from sloth.addon_manager.preserve_ignored_fields import preserve_ignored_fields
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.addon_manager.rendering_diff import (
    blank_fields,
    build_unordered_outline,
    find_differences,
    format_field_path,
    get_field,
    matches_renderings,
)
from sloth.addon_manager.run_helm_hooks import list_hook_events
from sloth.errors import KubernetesError, ManyErrors, SlothError, flat
from sloth.kube.applying.apply_set_members import has_keep_annotation
from sloth.kube.applying.plan_types import Change
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.kube.losses.write_and_loss_types import format_named_list
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT

_USER_CREATED_KINDS = ("Secret", "ConfigMap", "PersistentVolumeClaim")  # people create these for a chart before they install it
_AFTER_APPLY = {"post-install", "post-upgrade"}
_BCRYPT = re.compile(r"\$ .*\b2a\b")  # Helm's `bcrypt` and `htpasswd` write `$2a$`; an outline has the sorted words


@dataclass(frozen=True, kw_only=True)
class Adoption:
    """A running Helm release that sloth did not deploy."""

    revision: int  # Helm's last one; 0 if its Secrets are gone
    objects: Sequence[Object]  # the rendering that runs; only for comparisons if there are `differences`
    differences: Sequence[str] = ()  # why the spec needs an upgrade
    notes: Sequence[str] = ()
    hashes: Sequence[str] = ()  # fields that stay, although they may be of another password than the spec's

    def list_keys(self) -> set[SecretKey]:
        """Return the Secret keys that the release's chart rendered, or an empty set if they are unknown."""
        return set(list_secret_values(self.objects)) if self.revision else set()


def is_helm_installation(renderer: ChartRenderer, installed: Sequence[Release]) -> bool:
    """Return whether Helm has installed this release, and sloth has not completed its adoption."""
    if any(release.succeeded and not release.foreign for release in installed):
        return False
    if any(release.foreign for release in installed):
        return True
    return any(
        map(_is_sign_of_installation, _read_live_objects(renderer, _list_non_hook_objects(renderer.render_cached(1).objects)))
    )


def _is_sign_of_installation(live: Object) -> bool:
    """Return whether a live object proves that the release is installed.

    Objects that `helm uninstall` keeps, or that were only handed over, do not count, because install hooks must then run.
    """
    if LABEL in (live["metadata"].get("labels") or {}) or has_keep_annotation(live) or live["kind"] in KINDS_WITH_CONTENT:
        return False
    return live["kind"] not in _USER_CREATED_KINDS or any(map(is_helm_manager, live["metadata"].get("managedFields") or ()))


def plan_adoption(renderer: ChartRenderer, installed: Sequence[Release], sample: Sample) -> Adoption:
    """Compare the installed release with the spec. `sample` is the spec rendered as an upgrade.

    Raises KubernetesError if the release is of another chart.
    """
    by_helm = [release for release in installed if release.foreign]
    adoption = _adopt_from_revision(renderer, by_helm[-1], sample) if by_helm else _adopt_from_live_objects(renderer, sample)
    has_post_hooks = any(_AFTER_APPLY.intersection(list_hook_events(item)) for item in sample.first.objects)
    return _with_changes_of_hooks(renderer, adoption) if has_post_hooks and not adoption.differences else adoption


def _adopt_from_revision(renderer: ChartRenderer, release: Release, sample: Sample) -> Adoption:
    wanted = dict(sample.first.details)
    _require_same_chart(release, wanted)
    _require_same_namespace(release)
    stored = _list_non_hook_objects(renderer.place(renderer.chart.read_manifest(str(release.stored.get("manifest", "")))))
    adoption = Adoption(revision=release.revision, objects=stored, differences=list(_list_input_differences(release, wanted)))
    if adoption.differences:
        return adoption
    is_edited = not renderer.chart.has_templates_of(release.stored)  # in a random field, `matches_renderings` cannot see that
    for first, second in _list_candidate_renderings(renderer, release.revision, sample):
        if not matches_renderings(first, second, stored) or (
            is_edited and has_outdated_text(first, second, stored, wanted["config"])
        ):
            continue
        running = _read_running_objects(renderer, first, stored)
        if running is None:
            return replace(adoption, differences=["an object with generated values was deleted"])
        return replace(adoption, objects=running)
    return replace(adoption, differences=["the chart renders other objects than the release has"])


def _require_same_chart(release: Release, wanted: Object) -> None:
    theirs, ours = (get_field(document, ("chart", "metadata", "name")) for document in (release.stored, wanted))
    if theirs != ours:
        raise KubernetesError(
            "addons/installed-by-others",
            f"{release.addon}: the Helm release {release.identity.title} is not of the chart {ours}",
            detail=f"its chart is {theirs}" if theirs else f"its revision {release.revision} cannot be read",
            hint=f"correct `chart` of `{release.addon}` in spec.addons, or give it another `releaseName`",
        )


def _require_same_namespace(release: Release) -> None:
    """Raise KubernetesError if the release runs in another namespace than its revisions.

    Flux stores revisions beside its HelmRelease, whatever `targetNamespace` says (fluxcd/helm-controller, issue 185).
    """
    target = release.stored.get("namespace")
    if target != release.namespace:
        raise KubernetesError(
            "addons/installed-by-others",
            f"{release.addon}: the Helm release {release.name} runs in the namespace {target}",
            detail=f"only its revisions are in {release.namespace}",
            hint=f"set `namespace: {target}` for {release.addon} in spec.addons",
        )


def _list_input_differences(release: Release, wanted: Object) -> Iterator[str]:
    if release.status != DEPLOYED:
        yield f"its revision {release.revision} has the status {release.status}"
    version = get_field(wanted, ("chart", "metadata", "version"))
    if release.chart_version != version:
        yield f"its version is {release.chart_version} and the spec's is {version}"
    defaults = dict(_flatten_values(get_field(wanted, ("chart", "values")) or {}))
    before, after = (defaults | dict(_flatten_values(document.get("config") or {})) for document in (release.stored, wanted))
    paths = sorted(path for path in {*before, *after} if not _is_same_value(before.get(path), after.get(path)))
    if paths:
        yield f"the spec differs in {format_named_list('value', paths)}"


def _is_same_value(before: Any, after: Any) -> bool:
    """Return whether two chart values are equal. `--set pin=1234` gives a number, while a secret reference gives a string."""
    return bool(before == after) or (isinstance(before, int) and str(before) == after)


def _flatten_values(values: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    if not isinstance(values, dict):
        yield path.removeprefix("."), values
        return
    for key, inner in values.items():
        yield from _flatten_values(inner, f"{path}.{key}")


def _list_candidate_renderings(
    renderer: ChartRenderer, revision: int, sample: Sample
) -> Iterator[tuple[list[Object], list[Object]]]:
    """Yield pairs of renderings that Helm may have produced: as an upgrade, before any object existed, and as `revision`."""
    yield _list_non_hook_objects(sample.first.objects), _list_non_hook_objects(sample.second.objects)
    if renderer.templates:
        definitions = set(map(get_object_identity, renderer.definitions)) - set(map(get_object_identity, sample.first.objects))
        first, second = (
            [item for item in objects if get_object_identity(item) not in definitions] for objects in renderer.templates
        )
        yield _list_non_hook_objects(first), _list_non_hook_objects(second)
    try:
        yield (
            _list_non_hook_objects(renderer.render_cached(revision).objects),
            _list_non_hook_objects(renderer.render(revision, again=True).objects),
        )
    except KubernetesError as error:
        if error.code != "kube/render":  # some charts refuse to be installed over themselves
            raise


def _adopt_from_live_objects(renderer: ChartRenderer, sample: Sample) -> Adoption:
    """Plan an adoption without Helm's Secrets.

    A rendering counts as running if applying it would change only fields that differ between renderings.
    """
    upgrade, install = _list_non_hook_objects(sample.first.objects), _list_non_hook_objects(renderer.render_cached(1).objects)
    pairs = [(upgrade, _list_non_hook_objects(sample.second.objects)), (upgrade, install)]
    if renderer.templates:
        pairs.append((_list_non_hook_objects(renderer.templates[0]), _list_non_hook_objects(renderer.templates[1])))
    for rendered in (upgrade, install):
        running = _read_running_objects(renderer, rendered, [_blank_varying_fields(item, pairs) for item in rendered])
        if running is None or _lacks_generated_keys(running, rendered):
            continue
        is_outdated = has_outdated_text(*pairs[0], running, sample.first.details.get("config"))
        if not is_outdated and _dry_run_apply(renderer, running) == []:
            return Adoption(revision=0, objects=running, hashes=_find_salted_hash_fields(*pairs[0]))
    return Adoption(revision=0, objects=_read_live_objects(renderer, upgrade), differences=["its objects differ from the spec's"])


def _find_salted_hash_fields(first: Sequence[Object], second: Sequence[Object]) -> list[str]:
    """Return the names of the fields that have a salted hash."""
    outline = build_unordered_outline(first)
    paths = [
        path
        for path in find_differences(outline, build_unordered_outline(second))
        if _BCRYPT.search(str(get_field(outline, path)))
    ]
    return [" ".join([*path[1:2], format_field_path(path[3:])]).strip() or format_field_path(path) for path in paths]


def _blank_varying_fields(item: Object, pairs: Sequence[tuple[Sequence[Object], Sequence[Object]]]) -> Object:
    for pair in pairs:
        one, other = (
            next((twin for twin in objects if get_object_identity(twin) == get_object_identity(item)), None) for objects in pair
        )
        if one and other:
            item = blank_fields(item, filter(None, find_differences(one, other)))
    return item


def _lacks_generated_keys(running: Sequence[Object], rendered: Sequence[Object]) -> bool:
    """Return whether the chart generates a key that the cluster does not have."""
    return any(set(new.get("data") or ()) - set(old.get("data") or ()) for old, new in zip(running, rendered, strict=True))


def _read_running_objects(renderer: ChartRenderer, rendered: Sequence[Object], stored: Sequence[Object]) -> list[Object] | None:
    """Return the `stored` objects, using the cluster's live value for each field that differs from `rendered`.

    Return None if a needed live value no longer exists.
    """
    fresh = {get_object_identity(item): item for item in rendered}
    live = {get_object_identity(item): item for item in _read_live_objects(renderer, stored)}
    found = []
    for item in stored:
        identity = get_object_identity(item)
        if identity in live:
            found.append(_merge_live_values(item, fresh.get(identity), live[identity]))
        elif item == fresh.get(identity):
            found.append(item)
        elif identity in fresh or item["kind"] != "Job":  # a Job with a random name has run and expired
            return None
    return found


def _merge_live_values(stored: Any, rendered: Any, live: Any) -> Any:
    if stored == rendered:
        return rendered
    if isinstance(stored, dict) and isinstance(live, dict):
        rendered = rendered if isinstance(rendered, dict) else {}
        fields = {key: _merge_live_values(stored.get(key), rendered.get(key), live.get(key)) for key in {**stored, **rendered}}
        return {key: value for key, value in fields.items() if value is not None}
    sides = (stored, rendered, live)
    if all(isinstance(side, list) for side in sides) and _list_names(stored) == _list_names(rendered) == _list_names(live):
        return [_merge_live_values(*items) for items in zip(*sides, strict=True)]
    return live


def _list_names(items: Sequence[Any]) -> list[Any]:
    return [get_field(item, ("name",)) for item in items]


def _with_changes_of_hooks(renderer: ChartRenderer, adoption: Adoption) -> Adoption:
    """Keep the fields that a post hook may have patched, such as a webhook's `failurePolicy`.

    No hook will run to patch them again.
    """
    accepted = {}
    notes = []
    for change in _dry_run_apply(renderer, adoption.objects) or ():
        if change.live and change.object and change.result:
            accepted[get_object_identity(change.live)] = merge_hook_changes(change.live, change.object, change.result)
            fields = format_named_list("field", [field.path for field in change.fields])
            notes.append(f"{change.entry.kind} {change.entry.name} keeps {fields}, which a post hook may have changed")
    return replace(adoption, objects=[accepted.get(get_object_identity(item), item) for item in adoption.objects], notes=notes)


def _dry_run_apply(renderer: ChartRenderer, objects: Sequence[Object]) -> list[Change] | None:
    """Return the changes that applying `objects` would make, or None if the server rejects them. The plan explains that later."""
    client = renderer.client
    marked = [renderer.identity.mark(item) for item in without_placeholders(objects, client)]
    sent = preserve_ignored_fields(marked, renderer.spec.ignore, client)
    try:
        plan = client.manifests.plan(*sent, force=True, take_over=list_helm_managers(sent, client))
    except (SlothError, ManyErrors) as error:
        if not all(cause.code.startswith("kube/") for cause in flat([error])):
            raise
        return None
    return [change for change in plan.changes if change.action != "same"]


def _list_non_hook_objects(objects: Sequence[Object]) -> list[Object]:
    return [fold_string_data(item) for item in objects if not list_hook_events(item)]


def _read_live_objects(renderer: ChartRenderer, objects: Sequence[Object]) -> list[Object]:
    return [live for live in fetch_live_objects(objects, renderer.client) if live and renderer.identity.owns(live)]
