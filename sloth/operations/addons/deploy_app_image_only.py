"""The part of an administrator's `sloth app deploy` that changes only the image, and so needs no lock on the cluster."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.apply_set import ONLY_IMAGE, UNDONE_EDITS
from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.definition import parse_image_version
from sloth.addon_manager.installer import Wanted, compare_addons
from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import get_object_identity
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.applications.add_required_addons_and_images import with_required_addons
from sloth.applications.application import Application
from sloth.applications.deploy_lock_and_history_store import lock_application
from sloth.applications.deployed_revision_configmap import read_deployed_image
from sloth.applications.image_deploy import ImageChange, ImageChangeResult, MakeVersion
from sloth.applications.image_pull import Build
from sloth.applications.predict_downtime_and_data_loss import inspect_running_image
from sloth.applications.prefetch_kubernetes_objects import prefetch_deploy_objects
from sloth.applications.read_and_apply_revisions import Revisions
from sloth.applications.rollback import with_present_secrets
from sloth.applications.version_switch import Version, read_version_name
from sloth.cluster.data_loss_consent import confirm_data_loss
from sloth.cluster.predict_volume_loss import Loss
from sloth.config.load import Loaded
from sloth.errors import CaughtUp, Interrupted, ManyErrors, SlothError
from sloth.kube.response_cache import cache_reads
from sloth.model.addon_plan import AddonLoss, AddonPlan
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Options
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.saved_cluster_state import DeployedImage
from sloth.model.spec import AddonSpec
from sloth.operations.addons.actions import DEPLOY, are_addons_applied
from sloth.operations.addons.load_cluster_spec_and_state import with_consent, with_entry
from sloth.phases.addons.apply import get_digest_key
from sloth.phases.discovery import api_phases
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.unfinished_operations import refuse_if_blocked
from sloth.runtime.applied_spec import index_addons
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.refuse_wrong_spec import refuse_conflicting_spec
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.state_sync.refuse_outdated_spec import describe_edit, find_undone_edits, make_addon_scope

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass
class _ApiCallPhase:
    """A phase that runs one function with the Kubernetes API, and keeps its result."""

    title: str
    work: Callable[[Client, Say], Any]
    changes: bool = False
    result: Any = field(default=None, init=False)

    def run(self, cluster: Cluster) -> PhaseRun:
        order = build_api_request(self.title.lower(), None, cluster, self.work, changes=self.changes, awaits=self.changes)
        self.result = yield order
        return cluster


def deploy_only_image(
    options: Options, loaded: Loaded, entry: AddonSpec, image: str, *, yes: bool, lose_volumes: bool
) -> tuple[str, dict[str, Any] | None]:
    """Deploy only the image, unless the local spec has a newer edit of the application's entry.

    Returns the image, which defaults to the running image, and the command's result data. The data is None if nothing was
    deployed; the caller must then apply the whole entry. Raises SlothError, ManyErrors.
    """
    app, name = Application.from_entry(entry), entry.name
    with run_context(options, with_entry(loaded, entry), DEPLOY, lock=False) as context:
        if options.dry_run is None:
            refuse_conflicting_spec(options, loaded, context.record)
        context.guard.ask_cluster()
        undone = find_undone_edits(options, loaded, context.record, make_addon_scope([name]), reverts=True)
        if undone:
            warning = f"{ONLY_IMAGE}, because this spec lacks {'; '.join(map(describe_edit, undone))}"
            context.warn(warning)
            if options.dry_run is not None:
                options.dry_run.add(warning)
        deploy = _Deploy(context, app, image, yes=yes, lose_volumes=lose_volumes)
        if not undone:
            deploy.require_comparison(is_edited=_is_entry_edited(context, loaded, name))
        switched = deploy.run()
    if switched is None:
        return image or (deploy.plan.image if deploy.plan else app.image), None
    if switched.changed:
        _save_deployed_image(options, loaded, name, switched.image, switched.written_image)
    return switched.image, switched.describe(loaded.spec.name, name, context.elapsed)


class _Deploy:
    """A deploy that compares, lists the losses and switches the image.

    All steps hold the application's lock, so that another deploy never looks like an edit.
    """

    def __init__(self, context: RunContext, app: Application, image: str, *, yes: bool, lose_volumes: bool) -> None:
        self._context, self._app, self._image = context, app, image
        self._yes, self._lose_volumes = yes, lose_volumes
        self._dry_run = context.options.dry_run
        self._wanted: Wanted = ()
        self._is_edited = False
        self.plan: AddonPlan | None = None  # what the checkout changes besides the image, if that is known

    def require_comparison(self, *, is_edited: bool) -> None:
        """Make `run` deploy only if the checkout changes just the image. `is_edited`: the state already shows other changes."""
        cluster, fetcher = self._context.cluster(), self._context.fetcher
        entries = [each for each in chosen(cluster.spec, cluster.version) if each.name == self._app.name]
        self._wanted = [
            each.at(cluster).build_installation(cluster.delivery, get_digest_key(cluster.record), fetcher) for each in entries
        ]
        self._is_edited = is_edited

    def run(self) -> ImageChangeResult | None:
        """Switch the image, or return None if the whole entry must be applied, which also explains errors and opens firewalls."""
        context, app = self._context, self._app
        try:
            reach = context.attempt if self._wanted else context.run
            cluster = reach(api_phases(context.tools, checked=True), context.cluster())
        except (SlothError, ManyErrors) as error:
            if not self._wanted or isinstance(error, (Interrupted, CaughtUp)):
                raise
            return None
        request = _ApiCallPhase(f"Deploy {app.name}", self._switch_image, changes=self._dry_run is None)
        context.run([*api_phases(context.tools), request], cluster)
        if isinstance(request.result, Loss):  # a question must not hold the lock
            self._ask(request.result)
            end_dry_run(context.options, *_describe_deploy(app, app.image, self._image or app.image, ()))
            context.run([*api_phases(context.tools), request], cluster)
        switched: ImageChangeResult | None = request.result
        return switched

    def _ask(self, loss: Loss) -> None:
        confirm_data_loss(self._context, loss, yes=self._yes, allowed=self._lose_volumes)

    def _switch_image(self, client: Client, say: Say) -> ImageChangeResult | Loss | None:
        context, app, is_dry = self._context, self._app, self._dry_run is not None
        seal = context.tools.seal
        assert seal  # noqa: S101  every run has one
        with nullcontext() if is_dry else lock_application(app, client, say), cache_reads():
            prefetch_deploy_objects(app, client)
            if self._wanted and not self._is_image_only_change(client):
                return None
            refuse_if_blocked(context.loaded.spec, context.record, DEPLOY.gate)
            if not is_dry:
                inspect_running_image(app.name, app.namespace, client)
            change = ImageChange(app, client, say)
            revisions = Revisions(change.app, client, seal)
            loss = Loss(addons={app.name: _list_losses(change, revisions, self._image, client, is_dry)})
            if is_dry or (loss.addon_losses_needing_consent and not self._yes and context.options.shown_losses is None):
                return loss
            self._ask(loss)
            cluster = with_consent(context.cluster(), context.options, yes=self._yes, lose_volumes=self._lose_volumes)
            make_version = _prepare_versions(change, revisions, client, say, Consent.of(cluster))
            switched = change.deploy(self._image, make_version, can_apply=bool(self._wanted))
            return None if change.needs_entry else switched

    def _is_image_only_change(self, client: Client) -> bool:
        notes: list[str] = []
        try:
            plan = self.plan = compare_addons(self._wanted, client, notes.append)[self._app.name].plan
        except Interrupted:
            raise
        except (SlothError, ManyErrors):
            return False
        if self._dry_run is not None:
            self._dry_run.add("\n".join(_describe_deploy(self._app, plan.image, self._image or plan.image, notes)))
        if plan.changes or self._dry_run is not None or self._is_edited:
            return False
        for note in notes:
            self._context.warn(note)
        return True


def _describe_deploy(app: Application, running: str, image: str, notes: Sequence[str]) -> list[str]:
    """Return the lines of a dry run that the list of objects does not show: the versions, the migration and undone edits."""
    before, after = parse_image_version(running), parse_image_version(image)
    if running == image:
        lines = [f"{app.name}: version {after}, in its newest build"]
    else:
        lines = [f"{app.name}: version {before} → {after}" if before != after else f"{app.name}: version {running} → {image}"]
    if app.migrate:
        command = app.migrate if isinstance(app.migrate, str) else shlex.join(app.migrate)
        lines.append(f"{app.name}: the migration `{' '.join(command.split())}` runs first")
    for note in (note for note in notes if UNDONE_EDITS in note):
        # Each further line names an object, a field and the field's manager.
        details = [
            " ".join(line.split()).removeprefix(f"{app.name}: ").partition(": owned by")[0] for line in note.splitlines()[1:]
        ]
        lines.append(f"{app.name}: the deploy undoes the edits of {', '.join(details)}")
    return lines


def _is_entry_edited(context: RunContext, loaded: Loaded, name: str) -> bool:
    serving = set(with_required_addons([name], loaded.spec)) - {name}
    is_same = index_addons(context.record.document).get(name) == index_addons(loaded.raw).get(name)
    return not (is_same and are_addons_applied(context.options, loaded, serving))


def _list_losses(change: ImageChange, revisions: Revisions, image: str, client: Client, is_dry: bool) -> list[AddonLoss]:
    deployed = (image, Build()) if image else read_deployed_image(change.switch.deployed)
    objects = with_present_secrets(change.app, revisions.read(revisions.complete[0], deployed), client)
    return revisions.list_losses(objects, is_new_build=True, inspects_later=is_dry)


def _prepare_versions(change: ImageChange, revisions: Revisions, client: Client, say: Say, consent: Consent) -> MakeVersion:
    stored = with_present_secrets(change.app, revisions.read(revisions.complete[0]), client)

    def make_version(workloads: Sequence[Object], is_new: bool) -> Version:
        new = {get_object_identity(item): item for item in workloads}
        objects = [new.get(get_object_identity(item), item) for item in stored]
        return revisions.make_version(objects, read_version_name(change.app.name, objects), consent, say, stores=is_new)

    return make_version


def _save_deployed_image(options: Options, loaded: Loaded, name: str, image: str, written: str) -> None:
    """Save the deployed image in the state, for use if the cluster is rebuilt.

    If the cluster is locked, the next `sloth up` saves the image.
    """
    with suppress(SlothError), run_context(options, loaded, DEPLOY, quiet=True) as context:
        record = context.record.with_deploy(name, DeployedImage(image=image, written=written))
        context.save(replace(record, addons={**record.addons, name: parse_image_version(image)}))
