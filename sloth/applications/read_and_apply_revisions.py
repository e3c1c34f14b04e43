"""Reads and applies the revisions that sloth stores in kube-system, where only administrators can change them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name, plan_apply_set, retry_until_admitted
from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.data_loss_guard import describe_kept_objects, exclude_data_deletions, keep_claim_sizes
from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import get_object_identity
from sloth.addon_manager.omit_controller_filled_fields import without_filled_keys
from sloth.addon_manager.preserve_ignored_fields import preserve_ignored_fields, without_ignored
from sloth.addon_manager.rollback_target import Target, build_no_revision_error
from sloth.applications.application import Application
from sloth.applications.apply_deploy_stage import Stages
from sloth.applications.deploy_lock_and_history_store import lock_application, read_journal
from sloth.applications.deployed_revision_configmap import (
    CONFIGURATION,
    WORKLOADS,
    find_marker_data,
    get_marker_name,
    is_marker,
    read_configuration,
    read_deployed_image,
    read_marker,
    render_marker,
    with_deployed_build,
    without_configuration,
)
from sloth.applications.fill_secrets_from_cluster import digest_replaced_secrets
from sloth.applications.find_workloads_and_pods import (
    find_web_deployment,
    get_container,
    has_recreate_strategy,
    list_running_deployments,
    replaces_pods,
)
from sloth.applications.image_pull import Build
from sloth.applications.predict_downtime_and_data_loss import inspect_running_image, list_deploy_losses, list_object_losses
from sloth.applications.prefetch_kubernetes_objects import prefetch_deploy_objects, prefetch_plan_objects
from sloth.applications.rollback import (
    list_database_switch_losses,
    with_present_callers,
    with_present_database,
    with_present_policies,
    with_present_secrets,
)
from sloth.applications.version_switch import Switch, Version, read_version_name, runs_other_version
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_types import ApplySet
from sloth.kube.applying.rollback_history import Kept, select_stored_apply
from sloth.kube.applying.rollback_history import objects as read_revision
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.kube.response_cache import cache_reads
from sloth.model.addon_plan import AddonLoss
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal


class Revisions:
    """The stored revisions of one application or database. All methods raise SlothError and ManyErrors."""

    def __init__(self, app: Application, client: Client, seal: Seal) -> None:
        self._app, self._client, self._seal = app, client, seal
        self._set = ApplySet(get_apply_set_name(app.name), SET_NAMESPACE)
        self.complete = [
            each for each in client.manifests.history(self._set.name, SET_NAMESPACE) if each.note.done
        ]  # newest first

    def read(self, revision: Kept, deployed: tuple[str, Build] | None = None) -> list[Object]:
        """Return the objects of a revision, with the build `deployed` in place of its own."""
        objects = [manifest.object for manifest in read_revision(revision, self._set, self._seal)]
        objects = with_present_callers(objects, self._client)
        return keep_claim_sizes(with_deployed_build(self._app.name, objects, deployed), self._client)

    @cache_reads()
    def propose(self, objects: Sequence[Object]) -> Proposal:
        """Return the changes that applying these objects would make."""
        client = self._client
        prefetch_plan_objects(self._app, objects, client)
        sent = preserve_ignored_fields(without_filled_keys(objects, client), self._app.ignore, client)
        proposal = retry_until_admitted(
            lambda _: plan_apply_set(self._app.name, "", sent, client, lambda _: None, seal=self._seal)
        )
        return exclude_data_deletions(proposal, client)

    def list_losses(
        self, objects: Sequence[Object], *, is_new_build: bool = False, inspects_later: bool = False
    ) -> list[AddonLoss]:
        """List the losses that a switch to these objects would cause."""
        app, client, proposal = self._app, self._client, self.propose(objects)
        stops = has_recreate_strategy(objects) and (
            is_new_build or runs_other_version(app, objects, client) or self._replaces_web_pods(proposal)
        )
        losses = list_deploy_losses(app, proposal, client, stops=stops, is_new_build=is_new_build, inspects_later=inspects_later)
        return [*list_database_switch_losses(objects, client), *losses, *list_object_losses(app, proposal, client)]

    def describe_non_image_changes(self, target: Target, objects: Sequence[Object]) -> str:
        """Name the objects that a rollback changes for another reason than the image, or return ""."""
        if not target.image:
            return ""
        is_finished = not read_journal(self._app, self._client).unfinished
        keeps_image = is_finished and read_deployed_image(target.build) == read_deployed_image(
            read_marker(self._app, self._client)
        )
        changes = (each for each in self.propose(objects).changes if each.action not in ("same", "keep"))
        edits = [each.entry for each in changes if keeps_image or each.entry.kind not in WORKLOADS]
        names = ", ".join(f"{each.kind} {each.name}" for each in edits if each.name != get_marker_name(self._app.name))
        if keeps_image:
            return f"the image stays {target.image}" + (f"; the rollback changes {names}" if names else "")
        return f"besides the image, the rollback changes {names}" if names else ""

    def _replaces_web_pods(self, proposal: Proposal) -> bool:
        return any(replaces_pods(change) for change in list_running_deployments(proposal) if change.entry.name == self._app.name)

    def make_version(self, objects: Sequence[Object], title: str, consent: Consent, say: Say, *, stores: bool = True) -> Version:
        """Return the Version that applies these objects. With `stores`, the objects also become the newest revision."""
        name, client = self._app.name, self._client

        @cache_reads()
        def apply_all() -> None:
            prefetch_plan_objects(self._app, objects, client, partial(client.manifests.history, self._set.name, SET_NAMESPACE))
            proposal = self.propose(objects)
            consent.announce(name, list_object_losses(self._app, proposal, client), say)
            for text in describe_kept_objects(proposal) if stores else ():
                say(f"{name}: {text}")
            client.manifests.apply(replace(proposal, why=title), seal=self._seal if stores else None)

        return Version(
            title=title,
            objects=objects,
            apply_some=Stages(self._app, client, partial(self.propose, objects)).apply,
            apply_all=apply_all,
        )

    def find_last_good(self, switch: Switch, consent: Consent, say: Say) -> Version | None:
        """Return the newest complete revision with the build that ran before the switch, which a pipeline may have deployed."""
        if not self.complete:
            return None
        objects = self.read(self.complete[0], read_deployed_image(switch.deployed))
        title = read_version_name(self._app.name, objects, self.complete[0].note.why)
        return self.make_version(objects, title, consent, say, stores=False)

    def choose_rollback_target(self, number: int) -> Target:
        """Return the revision with this number.

        For 0, return the last successful deploy that differs from the running version.
        """
        if number:
            for revision in self.complete:
                if revision.number == number:
                    return self._build_target(revision, None)
            raise build_no_revision_error(self._app.name, f"has no complete revision {number}")
        if target := self._choose_previous():
            return target
        raise build_no_revision_error(self._app.name, "has no earlier state")

    def _choose_previous(self) -> Target | None:
        if not self.complete:
            return None
        app, client, newest = self._app, self._client, self.complete[0]
        journal, data = read_journal(app, client), read_marker(app, client)
        if journal.unfinished or runs_other_version(app, self.read(newest, read_deployed_image(data)), client):
            return self._build_target(newest, read_deployed_image(data))
        # Deploys with a namespace's credential store no revision, so only the journal knows their builds.
        is_known = len(journal.deploys) > 1 and without_configuration(journal.deploys[-1]) == without_configuration(data)
        previous = read_deployed_image(journal.deploys[-2]) if is_known else None
        objects = self.read(newest)
        if previous and without_configuration(find_marker_data(app.name, objects)) != without_configuration(data):
            return self._build_target(newest, previous)
        present = self._list_comparable_objects(objects)
        differing = (each for each in self.complete[1:] if self._list_comparable_objects(self.read(each)) != present)
        return next((self._build_target(each, previous) for each in differing), None)

    def _list_comparable_objects(self, objects: Sequence[Object]) -> list[Object]:
        """Return the objects by which two revisions are compared. A revision that only repaired drift counts as equal."""
        items = [fold_string_data(item) for item in objects if not is_marker(self._app.name, item)]
        items = [item for item in items if item["kind"] != "NetworkPolicy"]  # a rollback keeps the present policies
        return sorted(without_ignored(items, self._app.ignore), key=get_object_identity)

    def _build_target(self, revision: Kept, deployed: tuple[str, Build] | None) -> Target:
        name, objects = self._app.name, self.read(revision, deployed)
        data, web = without_configuration(find_marker_data(name, objects)), find_web_deployment(name, objects)
        return Target(
            number=revision.number,
            version=read_version_name(name, objects, revision.note.why),
            when=revision.note.when,
            image=data.get("image") or (get_container(web)["image"] if web else ""),
            build=data,
        )

    def read_target(self, entry: AddonSpec, target: Target, *, restores_secrets: bool) -> list[Object]:
        """Return the objects that a rollback applies."""
        app = self._app
        objects = self.read(select_stored_apply(self.complete, self._set, target.number), read_deployed_image(target.build))
        present = self.read(self.complete[0])
        objects = with_present_policies(with_present_database(objects, present), present)
        data = find_marker_data(app.name, objects)
        # `sloth up` keeps a deployed image while the spec names this one.
        if entry.written_image and (configuration := read_configuration(data)):
            kept = replace(configuration, application=replace(configuration.application, image=entry.written_image))
            marker = render_marker(app, data | {CONFIGURATION: kept.encode()})
            objects = [marker if is_marker(app.name, item) else item for item in objects]
        return objects if restores_secrets else with_present_secrets(app, objects, self._client)

    def roll_back(self, objects: Sequence[Object], title: str, consent: Consent, say: Say, *, key: str) -> None:
        """Switch to the objects of an earlier revision."""
        app, client = self._app, self._client
        switch = Switch(app, client, say, key=key)

        def prepare() -> Version:
            inspect_running_image(app.name, app.namespace, client)
            consent.announce(app.name, self.list_losses(objects, is_new_build=bool(needs_restart)), say)
            proposal = self.propose(objects)
            if any(map(replaces_pods, list_running_deployments(proposal))):
                switch.pull(objects)  # the node may have deleted the earlier image
            return replace(self.make_version(objects, title, consent, say), stops=self._replaces_web_pods(proposal))

        # After a rollback that kept the present secrets, the pods already have the digest of the earlier values.
        needs_restart = (
            app.image and key and digest_replaced_secrets(objects, client, key) and not runs_other_version(app, objects, client)
        )
        switch.run(title, prepare, lambda: self.find_last_good(switch, consent, say))
        if needs_restart:
            switch.restart()


@cache_reads()
def find_rollback_target(
    entry: AddonSpec, number: int, client: Client, *, seal: Seal, restores_secrets: bool
) -> tuple[Target, list[AddonLoss]]:
    """Return the revision that a rollback leads to, and what the rollback would destroy. Raises SlothError, ManyErrors."""
    app = Application.from_entry(entry)
    prefetch_deploy_objects(app, client)
    revisions = Revisions(app, client, seal)
    target = revisions.choose_rollback_target(number)
    objects = revisions.read_target(entry, target, restores_secrets=restores_secrets)
    losses = revisions.list_losses(objects, is_new_build=restores_secrets, inspects_later=True)
    return replace(target, note=revisions.describe_non_image_changes(target, objects)), losses


def roll_back(
    entry: AddonSpec, target: Target, client: Client, say: Say, *, seal: Seal, key: str, consent: Consent, restores_secrets: bool
) -> bool:
    """Roll the application back to the revision `target`. Raises SlothError, ManyErrors."""
    app = Application.from_entry(entry)
    with lock_application(app, client, say), cache_reads():
        prefetch_deploy_objects(app, client)
        revisions = Revisions(app, client, seal)
        objects = revisions.read_target(entry, target, restores_secrets=restores_secrets)
        # Without the key, the values that this rollback removes are not noted as replaced, so a deploy can apply them again.
        revisions.roll_back(objects, target.version, consent, say, key=key if restores_secrets else "")
    return True
