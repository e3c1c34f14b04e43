"""Deploys an application or a database in stages, so that the old version serves until the new version is ready."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import retry_until_admitted
from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.definition import parse_image_version
from sloth.addon_manager.describe_addon_changes import Comparison, keyed_digest
from sloth.addon_manager.desired_installation_types import ExternalInstallation, PrecedingAddons
from sloth.addon_manager.install_external_addon import ExternalAddon
from sloth.addon_manager.manifest_source_protocols import Object, Say, Source
from sloth.addon_manager.object_lookup import fetch_live_objects, name_of
from sloth.applications.application import Application, has_own_database
from sloth.applications.apply_deploy_stage import Stages
from sloth.applications.complete_network_policies import Isolation
from sloth.applications.deploy_lock_and_history_store import get_journal_name, lock_application, parse_journal
from sloth.applications.deployed_revision_configmap import (
    CONFIGURATION,
    DIGEST,
    MIGRATION,
    WORKLOADS,
    Configuration,
    convert_legacy_marker,
    encode_build,
    get_marker_name,
    hide_configuration,
    read_build,
    read_configuration,
    read_deployed_image,
    render_marker,
    without_configuration,
)
from sloth.applications.detect_unintended_env_changes import list_unintended_changes
from sloth.applications.enforce_baseline_pod_security import LevelChange, plan_security_level
from sloth.applications.fill_secrets_from_cluster import complete_secrets, keep_newer_secrets, list_outdated_secrets
from sloth.applications.find_workloads_and_pods import (
    find_web_deployment,
    get_container,
    has_recreate_strategy,
    list_running_deployments,
    replaces_pods,
)
from sloth.applications.garage_bucket import GarageBucket, list_bucket_notes, render_egress_policy
from sloth.applications.image_pull import IMAGE_PLACEHOLDER, Build, pin_image_build, with_image
from sloth.applications.make_jobs_wait_for_services import with_service_wait
from sloth.applications.persist_dockerfile_volumes import (
    can_provision,
    discards_files,
    list_unpersisted_volumes,
    may_share_volume,
    parse_volume_paths,
    read_persisted_volumes,
    refuse_unpersisted_volumes,
    refuse_unshared_volume,
    suggest_volume,
)
from sloth.applications.pin_database_image_digest import read_image_digest, with_image_digest
from sloth.applications.pod_placement import (
    can_add_second_pod,
    leaves_pods_unchanged,
    with_database_placement,
    with_dns_targets,
    with_placement,
)
from sloth.applications.postgres import (
    OWNER,
    REPLICATED_OWNER,
    avoid_server_restart,
    create_password,
    find_database_server,
    is_replicated,
    lacks_password,
)
from sloth.applications.predict_downtime_and_data_loss import (
    find_unpersisted_volumes,
    inspect_running_image,
    list_deploy_losses,
    list_newly_unpersisted,
    list_object_losses,
)
from sloth.applications.prefetch_kubernetes_objects import prefetch_entry_objects, prefetch_plan_objects
from sloth.applications.pull_and_inspect_image import get_pull_job_name
from sloth.applications.read_and_apply_revisions import Revisions
from sloth.applications.render import PART_OF, render_entry
from sloth.applications.render_site_ingress import await_certificate, get_path, refuse_taken_domains
from sloth.applications.s3_bucket_settings import uses_garage
from sloth.applications.version_switch import Switch, Version, find_migration
from sloth.applications.volume_layout import list_volume_directories, read_layout
from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.response_cache import cache_reads
from sloth.model.addon_plan import AddonLoss, ObjectChange
from sloth.model.progress_event_types import Activity
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal

_CLAIM = "PersistentVolumeClaim"


class TemplateAddon(ExternalAddon):
    """An addon entry that is an application or a database. Its history lists only deploys whose pods became ready."""

    _deployed: Mapping[str, str]  # the data of the marker in the cluster

    def __init__(self, wanted: ExternalInstallation, client: Client, earlier: PrecedingAddons) -> None:
        self._app = Application.from_entry(wanted.spec)
        self._dns_targets = wanted.dns_targets
        prefetch_entry_objects(self._app, client)
        super().__init__(wanted, client, earlier)
        self._database = self._app.database if has_own_database(self._spec) else ""
        self._bucket = GarageBucket(self._spec, client) if uses_garage(self._spec) else None
        self._server = find_database_server(self._objects)
        live_server = self._live_server = fetch_live_objects([self._server], client)[0] if self._server else None
        self._server_digest = read_image_digest(self._server, live_server) if self._server else ""
        self._isolation = isolation = Isolation(wanted, self._objects, self._deployed, [self._live_web, live_server], client)
        self._warnings += isolation.list_notes()
        written = replace(self._app, image=self._spec.written_image or self._app.image)
        self._objects = self._postpone_new_defaults(self._objects, written)
        self._templates = avoid_server_restart(self._objects, live_server)
        self._wait = isolation.wait
        is_postponed = isolation.is_postponed
        self._level = LevelChange(self._namespace) if is_postponed else plan_security_level(self._spec, self._templates, client)
        if self._level.obstacle:
            self._warnings.append(f"the namespace {self._namespace} does not enforce the level baseline: {self._level.obstacle}")
        self._configuration = self._build_configuration(written)
        if (image := self._choose_image(written.image)) != self._app.image:
            self._app, self._version = replace(self._app, image=image), parse_image_version(image)
        # A deploy during a review must not change the digest of the reviewed plan.
        self._digest = keyed_digest(self._key, [isolation.with_policies(self._templates), written.image])
        self._unpinned = with_image(self._templates, image)
        self._web = find_web_deployment(self._name, self._unpinned)
        self._image = get_container(self._web)["image"] if self._web else ""
        if self._web:
            digests = self._digest_objects(self._pin_images(Build()))
            self._deployed = convert_legacy_marker(self._deployed, self._live_web, digests)
        build = read_build(self._deployed, self._image) if self._web else Build()
        self._is_inspected = False
        self._must_pull = build is None or self._spec.pulls_again or self._needs_volume_inspection(build)
        if build and not self._must_pull:
            self._persist_image_volumes(build, self._warnings.append)
        self._render(build or Build(has_shell=self._deployed.get("shell") == "true"))

    @staticmethod
    def lock_entry(entry: AddonSpec, client: Client, say: Say) -> AbstractContextManager[None]:
        return lock_application(Application.from_entry(entry), client, say)

    def _read_objects(self, source: Source) -> Sequence[Object]:
        """Render the entry's objects with values from the live cluster, and with a placeholder for the image."""
        entry, client = self._spec, self._client
        names = [
            ("configmaps", get_marker_name(entry.name)),
            ("configmaps", get_journal_name(entry.name)),
            ("deployments", entry.name),
            ("persistentvolumeclaims", f"{entry.name}-data"),
        ]
        wanted = [(client.resource(kind), self._namespace, name) for kind, name in names]
        marker, journal, self._live_web, self._claim = client.look_up(wanted)
        self._deployed = (marker or {}).get("data") or {}
        self._journal = parse_journal(journal if self._live_web else None)
        warn = self._warnings.append
        secrets = complete_secrets(entry, source.app_secrets, client, warn)
        main = self._fetcher.read_main_values([entry.env_file, *(each.get("env", "") for each in entry.secrets.values())])
        if shared := sorted(name for name, value in secrets.variables.items() if value in main):
            warn(f"these secrets equal the main cluster's: {', '.join(shared)}")
        outdated = list_outdated_secrets(entry, secrets, client, replaced=self._journal.replaced_secrets, key=self._key)
        outdated = [name for name in outdated if not source.app_secrets.may_restore(name)]
        if outdated or entry.is_deploy:
            secrets = keep_newer_secrets(entry, secrets, outdated, client, warn)
        self._secrets, self._kept = secrets, read_persisted_volumes(self._claim, self._live_web)
        refuse_unshared_volume(entry.name, entry.values, self._kept)
        is_due = entry.default_replicas > 1 and not (self._kept or list_volume_directories(entry.values))
        self._default_replicas = 2 if is_due and can_add_second_pod(entry, self._live_web, self._deployed, client) else 1
        return self._render_entry(self._kept)

    def _render_entry(self, declared: Sequence[str]) -> list[Object]:
        entry = self._spec.with_image(IMAGE_PLACEHOLDER) if self._app.image else self._spec
        entry = replace(entry, default_replicas=self._default_replicas)
        folders = [*list_volume_directories(entry.values), *declared]
        layout = read_layout(self._claim, self._live_web, folders) if folders else {}
        objects = render_entry(entry, self._secrets.variables, self._secrets.files, layout, declared)
        return [*objects, *render_egress_policy(entry, self._client)]

    def _postpone_new_defaults(self, objects: Sequence[Object], written: Application) -> list[Object]:
        """Postpone the new defaults that would replace running pods, until an edit of the entry replaces the pods anyway."""
        objects = with_database_placement(self._app, objects, self._live_server)
        plain = self._isolation.omit_postponed_parts(objects, self._live_web)
        if self._live_web and leaves_pods_unchanged(written, plain, read_configuration(self._deployed), self._live_web):
            return plain
        return self._isolation.omit_postponed_parts(with_placement(self._app, objects), self._live_web)

    def _persist_image_volumes(self, build: Build, say: Say) -> None:
        """Add the VOLUMEs of this build to the PVC, if the application can have one."""
        if not (self._web and (build.has_shell or build.folders)):
            return
        if not may_share_volume(self._spec.values, self._live_web):
            reason = "The site has several replicas."
            self._refuse_unpersisted_volumes(build, reason, "If the replicas can share the files", "shared: true")
            return
        declared = build.folders
        if declared is None and self._live_web:  # a marker of 0.5.0 lacks them
            declared = parse_volume_paths(find_unpersisted_volumes(self._live_web, self._client))
        added = list_unpersisted_volumes(self._web, declared or ())
        if not added:
            return
        if build.folders is None and not self._is_web_edited():  # an update of sloth must not stop the site
            say(f"its image keeps data in {', '.join(added)}, which every restart discards: add that path to `volume`")
            return
        objects = self._complete_objects(self._render_entry([*self._kept, *added]))
        objects = self._postpone_new_defaults(objects, self._configuration.application)
        claim = next(item for item in objects if (item["kind"], name_of(item)) == (_CLAIM, f"{self._name}-data"))
        if self._claim or list_volume_directories(self._spec.values) or can_provision(claim, self._client):
            say(f"the PVC {name_of(claim)} keeps {', '.join(added)}, which the image declares as a VOLUME")
            self._templates = avoid_server_restart(objects, self._live_server)
            self._configuration = self._build_configuration(self._configuration.application)
            self._unpinned = with_image(self._templates, self._app.image)
            self._web = find_web_deployment(self._name, self._unpinned)
        else:
            reason = "The cluster has no default StorageClass, or refuses the PVC."
            self._refuse_unpersisted_volumes(build, reason, "To keep the files", "class: STORAGECLASS")

    def _refuse_unpersisted_volumes(self, build: Build, reason: str, condition: str, setting: str) -> None:
        """Refuse a deploy that would begin to discard the data of a VOLUME.

        If the site already discards the VOLUME, only files written there stop the deploy.
        """
        folders = list_newly_unpersisted(self._web, build.folders or (), self._client) if self._web else []
        advice = f"{condition}, write {suggest_volume(self._spec.values, folders, setting)}."
        refuse_unpersisted_volumes(self._name, folders, reason, advice)

    def _needs_volume_inspection(self, build: Build) -> bool:
        """Return whether an edit replaces pods whose image has not been inspected for VOLUMEs yet."""
        is_unknown = build.folders is None and not build.has_shell
        return bool(is_unknown and self._wait and self._web and not discards_files(self._web) and self._is_web_edited())

    def _is_web_edited(self) -> bool:
        before = read_configuration(self._deployed)
        workloads = before.workloads if before else self._templates
        return find_web_deployment(self._name, workloads) != find_web_deployment(self._name, self._templates)

    def _choose_image(self, written: str) -> str:
        """Return the image that was deployed last, unless this is a deploy or the spec's image has been edited since."""
        if self._spec.pulls_again:
            return self._app.image
        if configuration := read_configuration(self._deployed):
            then, deployed = configuration.application.image, read_deployed_image(self._deployed)
        else:  # users delete the marker to repeat a migration; the state has the image for a marker of 0.4.0
            deploys = () if self._deployed else self._journal.deploys
            then, deployed = self._journal.written_image, read_deployed_image(deploys[-1]) if deploys else None
        return deployed[0] if deployed and then == written else self._app.image

    def _build_configuration(self, written: Application) -> Configuration:
        workloads = [item for item in self._templates if item["kind"] in WORKLOADS]
        digests = self._digest_objects(self._templates)
        return Configuration(application=written, workloads=workloads, digests=digests, wait=self._wait)

    def _digest_objects(self, objects: Sequence[Object]) -> dict[str, str]:
        digests = {DIGEST: keyed_digest(self._key, objects)[:16]}
        for migration in (item for item in objects if item["kind"] == "Job"):
            secrets = [item for item in objects if item["kind"] == "Secret"]
            digests[MIGRATION] = keyed_digest(self._key, [migration, secrets])[:16]
        return digests

    def _pin_images(self, build: Build) -> list[Object]:
        return with_image_digest(pin_image_build(self._unpinned, self._image, build, self._wait), self._server_digest)

    def _render(self, build: Build) -> None:
        """Set the objects, the migration and the marker for this build of the image."""
        self._build = build
        objects = self._pin_images(build)
        # A deploy without the cluster's key has written derived digests, which mean the same.
        derived = self._configuration.derive_digests(self._image, build)
        data = self._digest_objects(objects) | {key: value for key, value in derived.items() if self._deployed.get(key) == value}
        data |= encode_build(self._image, build) if self._web else {}
        data |= {CONFIGURATION: self._configuration.encode()} if self._web else {}
        self._marker = render_marker(self._app, data)
        objects = with_service_wait(self._isolation.with_policies(objects), self._name, self._wait)
        objects = with_dns_targets(objects, self._dns_targets)
        self._migration = next((item for item in objects if item["kind"] == "Job"), None)
        self._objects = [*(item for item in objects if item is not self._migration), self._marker]

    def _select(self, kind: str) -> list[Object]:
        return [item for item in self._objects if item["kind"] == kind]

    def _is_new_version(self, proposal: Proposal) -> bool:
        """Return whether the proposed changes need a deploy in stages."""
        is_edited = without_configuration(self._marker["data"]) != without_configuration(self._deployed)
        is_edited = is_edited or bool(self._journal.unfinished) or any(map(replaces_pods, list_running_deployments(proposal)))
        if is_edited or self._list_pending_pulls():
            return True
        return self._creates_empty_storage(proposal) or self._needs_migration(proposal)

    def _list_pending_pulls(self) -> list[str]:
        """List the workloads whose image a node must pull before anything changes."""
        return [*([self._name] if self._must_pull else []), *([self._database] if self._server_digest is None else [])]

    def _pull(self, switch: Switch, say: Say) -> None:
        """Pull the new images, and render the objects with the builds that have arrived."""
        build = switch.pull(self._unpinned, again=self._spec.pulls_again, wait=self._wait) if self._must_pull else self._build
        if self._server and self._server_digest is None:
            self._server_digest = switch.pull_database(self._server)
        if self._must_pull:
            self._persist_image_volumes(build, lambda text: say(f"{self._name}: {text}"))
        self._must_pull = False
        self._render(build)

    def _creates_empty_storage(self, proposal: Proposal) -> bool:
        return any(change.entry.kind in (_CLAIM, "Cluster") and change.action == "create" for change in proposal.changes)

    def _needs_migration(self, proposal: Proposal) -> bool:
        """Return whether the migration must run: the Job or its data is new, or an interrupted deploy left a migration."""
        if not self._migration:
            return False
        marked = self._marker["data"]
        if self._must_pull or self._creates_empty_storage(proposal) or marked.get(MIGRATION) != self._deployed.get(MIGRATION):
            return True
        is_changing = self._journal.unfinished or any(change.action not in ("same", "keep") for change in proposal.changes)
        return bool(is_changing and find_migration(self._app, self._client))

    def _must_stop_pods(self, proposal: Proposal) -> bool:
        """Return whether all pods must stop before the new version starts.

        A change to only a worker needs no stop, because the worker runs the same image as the other pods.
        """
        running = list_running_deployments(proposal)
        is_replaced = any(replaces_pods(change) for change in running if change.entry.name == self._name)
        is_new_image = self._must_pull or self._marker["data"].get("imageID", "") != self._deployed.get("imageID", "")
        return has_recreate_strategy(self._objects) and (is_replaced or is_new_image or self._needs_migration(proposal))

    def _is_replicated(self) -> bool:
        return bool(self._server and is_replicated(self._server))

    def _lacks_password(self) -> bool:
        return bool(self._database) and lacks_password(self._database, self._namespace, self._client)

    def compare(self, say: Say) -> Comparison:
        """Compare the entry with the cluster. Raises KubernetesError, also if another application uses the entry's domain.

        Raises ApiError or ManyErrors.
        """
        if not self._earlier.changing:  # else an earlier entry may be about to give it up
            for ingress in self._select("Ingress"):
                refuse_taken_domains(ingress, self._client)
        comparison = super().compare(say)
        return replace(comparison, plan=replace(comparison.plan, image=self._app.image))

    @cache_reads()
    def _propose(self, say: Say, *, hooks_pending: bool = False) -> Proposal:
        prefetch_plan_objects(self._app, self._objects, self._client)
        return super()._propose(say, hooks_pending=hooks_pending)

    def _describe(self, proposal: Proposal) -> list[ObjectChange]:
        described = super()._describe(proposal)
        changes = [replace(change, fields=tuple(map(hide_configuration, change.fields))) for change in described]
        changes += self._level.describe()
        changes += self._bucket.describe() if self._bucket else []
        if self._journal.unfinished:
            name = get_journal_name(self._name)
            changes.append(ObjectChange(action="change", kind="ConfigMap", namespace=self._namespace, name=name))
        if self._lacks_password():
            changes.append(ObjectChange(action="create", kind="Secret", namespace=self._namespace, name=self._database))
        for name in map(get_pull_job_name, self._list_pending_pulls()):
            changes.append(ObjectChange(action="run", kind="Job", namespace=self._namespace, name=name, hook="pull"))
        if self._migration and self._needs_migration(proposal):
            name = name_of(self._migration)
            changes.append(ObjectChange(action="run", kind="Job", namespace=self._namespace, name=name, hook="migrate"))
        return changes

    def _list_losses(self, proposal: Proposal) -> tuple[AddonLoss, ...]:
        claims = [change for change in proposal.changes if change.entry.kind == _CLAIM]
        created = {change.entry.name for change in claims if change.action == "create"}
        losses = [*super()._list_losses(proposal), *list_unintended_changes(self._spec, proposal)]
        losses += self._isolation.list_losses()
        losses += list_bucket_notes(self._spec, self._live_web)
        for left in (change.entry for change in claims if change.action == "keep" and change.entry.name in created):
            text = f"{_CLAIM} {left.name} starts empty in {self._namespace}: its data stays in {left.namespace}"
            losses.append(AddonLoss(kind=_CLAIM, namespace=left.namespace, name=left.name, text=text, needs="lose-volumes"))
        stops, pulls, later = self._must_stop_pods(proposal), self._must_pull, not self._is_inspected
        losses += list_deploy_losses(self._app, proposal, self._client, stops=stops, is_new_build=pulls, inspects_later=later)
        return tuple(losses)

    def _list_object_losses(self, proposal: Proposal) -> list[AddonLoss]:
        return list_object_losses(self._app, proposal, self._client)

    def install(
        self, comparison: Comparison, seal: Seal | None, consent: Consent, say: Say, wait: Callable[[Sequence[Entry]], None]
    ) -> list[Entry]:
        """Apply the changes that `compare` found. A failure restores the last revision. Raises SlothError, ManyErrors."""
        consent.require(self._name, comparison.plan.losses)
        self._prepare_namespaces()
        self._level.apply(self._client)
        if self._bucket:
            self._bucket.provide(say)
        if self._lacks_password():
            role = REPLICATED_OWNER if self._is_replicated() else OWNER
            create_password(self._database, self._namespace, self._client, {PART_OF: self._name}, role)
        if not self._is_new_version(comparison.proposal):
            consent.announce(self._name, comparison.plan.losses, say)
            return self._apply(comparison.proposal, seal, consent, say)
        entries = self._switch(comparison, seal, consent, say)
        # The StatefulSet of a database with replicas serves no client, and its node may be down.
        wait([each for each in entries if not (each.kind == "StatefulSet" and self._is_replicated())])
        for ingress in self._select("Ingress"):
            say(Activity(f"{self._name}: waiting for its certificate"))
            address = f"https://{ingress['spec']['rules'][0]['host']}{get_path(self._spec.values).rstrip('/')}"
            say(f"{self._name}: {await_certificate(ingress, self._client) or address}")
        return entries

    def _switch(self, comparison: Comparison, seal: Seal | None, consent: Consent, say: Say) -> list[Entry]:
        client = self._client
        entries: list[Entry] = []
        switch = Switch(self._app, client, say, is_from_spec=not self._spec.is_deploy, key=self._key)
        stages = Stages(self._app, client, lambda: retry_until_admitted(lambda _: self._propose(lambda _: None)))

        def prepare() -> Version:
            compared, self._is_inspected = comparison, True
            if lacks_folders := bool(self._live_web and "volumes" not in self._deployed):
                inspect_running_image(self._name, self._namespace, client, self._wait)
            if self._list_pending_pulls():  # compare again afterwards, because the pulled build may be the one that runs
                is_new_image = self._must_pull
                self._pull(switch, say)
                compared = retry_until_admitted(lambda _: self.compare(lambda _: None))
                self.deployed_plan = compared.plan if is_new_image and self._deployed.get("image") == self._image else None
            elif lacks_folders:
                compared = retry_until_admitted(lambda _: self.compare(lambda _: None))
            consent.announce(self._name, compared.plan.losses, say)
            return Version(
                title=self._version,
                objects=self._objects,
                apply_some=stages.apply,
                apply_all=lambda: entries.extend(self._apply(None, seal, consent, say)),
                migration=self._migration if self._needs_migration(compared.proposal) else None,
                stops=self._must_stop_pods(compared.proposal),
            )

        def find_last_good() -> Version | None:
            return Revisions(self._app, client, seal).find_last_good(switch, consent, say) if seal else None

        try:
            switch.run(self._version, prepare, find_last_good)
        finally:
            self.failure, self.is_rolled_back = switch.failure, switch.is_rolled_back
        return entries
