"""Changes only the image of an application, starting from the revision that runs. The spec is not needed for this."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name
from sloth.addon_manager.definition import parse_image_version
from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import get_object_identity, name_of
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.applications.application import Application
from sloth.applications.apply_deploy_stage import apply_known_objects
from sloth.applications.deploy_lock_and_history_store import lock_application, read_journal, update_journal
from sloth.applications.deployed_revision_configmap import (
    WORKLOADS,
    Configuration,
    find_marker_data,
    read_configuration,
    read_deployed_image,
    read_marker,
)
from sloth.applications.find_workloads_and_pods import find_web_deployment, list_application_objects
from sloth.applications.image_pull import Build
from sloth.applications.persist_dockerfile_volumes import list_unpersisted_volumes, refuse_unpersisted_volumes
from sloth.applications.predict_downtime_and_data_loss import list_newly_unpersisted
from sloth.applications.version_switch import Switch, Version, read_version_name, runs_other_version
from sloth.errors import KubernetesError, SlothError, UsageError
from sloth.kube import ApiError
from sloth.kube.applying.plan_types import ApplySet
from sloth.kube.applying.rollback_history import read_public_objects
from sloth.kube.response_cache import cache_reads, read_ahead
from sloth.model.addon_plan import AddonPlan, ObjectChange
from sloth.model.write_after_interrupt import allow_after_interrupt

if TYPE_CHECKING:
    from sloth.kube import Client

# Returns the version for the workloads and marker of a build. The flag says whether the version is new, or the last good one.
MakeVersion = Callable[[Sequence[Object], bool], Version]


@dataclass(frozen=True)
class ImageChangeResult:
    """The result of a deploy or rollback."""

    image: str
    written_image: str  # the image that the applied spec names
    objects: Sequence[Object] = ()  # empty if the build was already running

    @property
    def changed(self) -> bool:
        return bool(self.objects)

    def describe(self, cluster: str, name: str, seconds: float) -> dict[str, Any]:
        """Return the data that `sloth addons apply` would report for this change."""
        version, changes = parse_image_version(self.image), []
        for kind, namespace, title in map(get_object_identity, self.objects):
            change = ObjectChange(action="change", kind=kind, namespace=namespace, name=title)
            changes.append(replace(change, action="run", hook="migrate") if kind == "Job" else change)
        results = [AddonPlan(name=name, version=version, objects=tuple(changes)).as_result()] if changes else []
        return {"cluster": cluster, "addons": {name: version}, "changes": results, "seconds": round(seconds, 1)}


def load_configuration(app: Application, client: Client, marker: dict[str, str]) -> Configuration:
    """Return the configuration that a deploy starts from. Raises KubernetesError, ApiError.

    Members of the namespace can edit `marker`, the data of the ConfigMap `NAME-deployed`. A caller who can read the history in
    kube-system has more permissions than these members, and therefore uses the marker in the history. For other callers, the
    marker may describe only this application's workloads.
    """
    try:
        history = [each for each in client.manifests.history(get_apply_set_name(app.name), SET_NAMESPACE) if each.note.done]
    except ApiError as error:
        if error.status != 403:
            raise
    else:
        objects = read_public_objects(history[0], ApplySet(get_apply_set_name(app.name), SET_NAMESPACE)) if history else []
        marker = find_marker_data(app.name, objects)
    configuration = read_configuration(marker)
    if configuration is None or not _has_only_own_workloads(app, configuration):
        raise KubernetesError(
            "addons/no-revision",
            f"{app.name} has no usable revision in the namespace {app.namespace}",
            detail="An administrator stores the revision by running `sloth up` with the current spec.",
            hint="sloth plan",
        )
    return configuration


def _has_only_own_workloads(app: Application, configuration: Configuration) -> bool:
    def is_own(item: Object) -> bool:
        meta = item.get("metadata") or {}
        is_workload = item.get("kind") in WORKLOADS and item.get("apiVersion") in ("apps/v1", "batch/v1")
        is_named = f"{meta.get('name')}-".startswith(f"{app.name}-") and (meta.get("labels") or {}).get(LABEL) == app.name
        return is_workload and is_named and meta.get("namespace") == app.namespace

    stored = configuration.application
    return (stored.name, stored.namespace) == (app.name, app.namespace) and all(map(is_own, configuration.workloads))


class ImageChange:
    """A deploy or rollback of only the image. Create it with `begin_image_change`.

    All methods raise SlothError and ManyErrors.
    """

    def __init__(self, app: Application, client: Client, say: Say) -> None:
        self._client = client
        self.configuration = load_configuration(app, client, read_marker(app, client))
        self.app = self.configuration.application
        self.switch = Switch(self.app, client, say)
        self.needs_entry = False
        self._running = read_deployed_image(self.switch.deployed) or (self.app.image, Build())

    def deploy(self, image: str, make_version: MakeVersion | None = None, *, can_apply: bool = False) -> ImageChangeResult:
        """Pull the newest build of the image, or of the current tag, and switch to that build after its migration.

        Persisting an additional VOLUME requires applying the application's whole spec entry. If the image declares such a VOLUME
        and the caller `can_apply` the entry, set `needs_entry` instead of deploying.
        """
        image = image or self._running[0]
        objects = self.configuration.render(image, Build())
        web = find_web_deployment(self.app.name, objects)

        def pull() -> Build | None:
            build = self.switch.pull(objects, again=True, wait=self.configuration.wait)
            if web and list_unpersisted_volumes(web, build.folders or ()):
                if can_apply:
                    self.needs_entry = True
                    return None
                reason = "Only a command with the current spec and the cluster's state can add a directory to the PVC."
                remedy = f"To keep the files, an administrator runs `sloth app deploy {self.app.name} {image}` once."
                refuse_unpersisted_volumes(
                    self.app.name, list_newly_unpersisted(web, build.folders or (), self._client), reason, remedy
                )
            return build

        return self._run(image, pull, make_version or self._build_direct_version, migrates=True)

    def find_previous_build(self) -> tuple[str, Build]:
        """Return the last good build after an unfinished deploy, and otherwise the build before the running build."""
        if self._is_unfinished():
            return self._running
        builds = filter(None, map(read_deployed_image, reversed(read_journal(self.app, self._client).deploys)))
        if previous := next((build for build in builds if build != self._running), None):
            return previous
        raise UsageError("addons/no-previous", f"{self.app.name} has no earlier image", hint="sloth app deploy --help")

    def roll_back(self, image: str, build: Build) -> ImageChangeResult:
        """Switch to an earlier build, without a migration."""

        def pull() -> Build:
            self.switch.pull(self.configuration.render(image, build))  # the node may have deleted the earlier image
            return build

        return self._run(image, pull, self._build_direct_version, migrates=False)

    def _is_unfinished(self) -> bool:
        app, client = self.app, self._client
        return bool(read_journal(app, client).unfinished) or runs_other_version(app, self._render(*self._running)[0], client)

    def _render(self, image: str, build: Build) -> tuple[list[Object], Object | None]:
        """Return the objects of a build, and its migration."""
        objects = self.configuration.render(image, build)
        migration = next((item for item in objects if item["kind"] == "Job"), None)
        return [item for item in objects if item is not migration], migration

    def _run(
        self, image: str, pull: Callable[[], Build | None], make_version: MakeVersion, *, migrates: bool
    ) -> ImageChangeResult:
        result = ImageChangeResult(image, self.app.image)

        def prepare() -> Version | None:
            nonlocal result
            build = pull()
            if build is None or ((image, build) == self._running and not self._is_unfinished()):
                return None
            objects, migration = self._render(image, build)
            migration = migration if migrates else None
            result = replace(result, objects=[*objects, *([migration] if migration else [])])
            return replace(make_version(objects, True), migration=migration)

        try:
            self.switch.run(parse_image_version(image), prepare, lambda: make_version(self._render(*self._running)[0], False))
        finally:
            if failure := self.switch.failure:  # no state is written, so `sloth status` reads the failure here
                with allow_after_interrupt(), suppress(SlothError):
                    update_journal(self.app, self._client, lambda journal: replace(journal, failure=failure))
        return result

    def _build_direct_version(self, objects: Sequence[Object], _is_new: bool) -> Version:
        """Return a Version that applies the objects directly, for a caller who cannot access the ApplySet in kube-system."""
        app, client = self.app, self._client
        apply = partial(apply_known_objects, app, client)

        def apply_all() -> None:
            # A killed `sloth up` may have added a worker. This caller cannot delete the Deployment, but can stop its pods.
            known = {name_of(item) for item in objects if item["kind"] == "Deployment"}
            for name in {name_of(item) for item in list_application_objects(app, client, "deployments")} - known:
                client.patch("deployments", name, {"spec": {"replicas": 0}}, app.namespace)
            *others, marker = (item for item in objects if item["kind"] != "Deployment")
            apply(others)
            apply([marker])

        title = read_version_name(app.name, objects)
        return Version(title=title, objects=objects, apply_some=apply, apply_all=apply_all, stores_revision=False)


@contextmanager
def begin_image_change(app: Application, client: Client, say: Say) -> Iterator[ImageChange]:
    """Take the application's lock, and then read the revision that runs. Raises SlothError."""
    with lock_application(app, client, say), cache_reads():
        read_ahead(
            partial(read_marker, app, client), partial(client.manifests.history, get_apply_set_name(app.name), SET_NAMESPACE)
        )
        yield ImageChange(app, client, say)
