"""Rolls an addon back to an earlier revision."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.addon_manager import installer
from sloth.addon_manager.apply_set import HELM, SET_NAMESPACE, get_apply_set_name, plan_apply_set
from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.data_loss_guard import (
    describe_kept_objects,
    describe_regenerated_values,
    exclude_data_deletions,
    list_losses,
)
from sloth.addon_manager.definition import is_catalogue_chart
from sloth.addon_manager.find_chart_generated_secrets import find_regenerated_keys, find_volumes, list_secret_values
from sloth.addon_manager.find_objects_added_by_helm import find_helm_additions
from sloth.addon_manager.helm_revision_store import Release, Releases
from sloth.addon_manager.manifest_source_protocols import Say
from sloth.addon_manager.namespaces import find_shared_namespaces
from sloth.addon_manager.object_lookup import CRD_KIND, fetch_live_objects
from sloth.addon_manager.omit_controller_filled_fields import without_filled_keys, without_placeholders
from sloth.addon_manager.preserve_ignored_fields import list_ignored_keys, preserve_ignored_fields
from sloth.addon_manager.rollback_target import Target, choose_release, read_releases
from sloth.addon_manager.run_helm_hooks import assess_hook_replacements, run_hooks, select_hooks
from sloth.addon_manager.wait_until_ready import await_all_kinds, await_objects_ready, describe_blocked_rollouts
from sloth.errors import ManyErrors, SlothError
from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_types import ApplySet
from sloth.kube.applying.rollback_history import objects, select_stored_apply
from sloth.kube.losses.removed_keys_and_fields import is_foreign_value
from sloth.kube.resource import format_object_title
from sloth.model.addon_plan import AddonLoss
from sloth.model.spec import AddonSpec
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal


class _Rollback:
    """A rollback to one revision. CRDs are not rolled back, because their objects need them."""

    def __init__(self, spec: AddonSpec, target: Target, client: Client, seal: Seal, key: str) -> None:
        name = spec.name
        self._name, self._client, self._ignore, self._seal = name, client, spec.ignore, seal
        chosen = ApplySet(get_apply_set_name(name), SET_NAMESPACE)
        history = client.manifests.history(chosen.name, SET_NAMESPACE)
        self.stored = read_releases(name, key, client)
        self._generated = {secret_key for release in self.stored for secret_key in release.generated}
        self.release: Release | None = None  # a chart's new revision, which repeats the one of that time
        if target.is_release:
            then = choose_release(name, target.number, self.stored)
            assert then.state  # noqa: S101  only sloth's own can be chosen
            self.release = replace(
                then,
                revision=self.stored[-1].revision + 1,
                state=replace(then.state, first_apply=history[0].number + 1 if history else 1, adopted=False),
                origin=replace(then.origin, generated=sorted(self._generated), version=target.version),
            )
            shared = [namespace.wanted for namespace in find_shared_namespaces(name, then.objects, client)]
            items = [item for item in then.objects if item not in shared]
        else:
            items = [manifest.object for manifest in objects(select_stored_apply(history, chosen, target.number), chosen, seal)]
        self._objects = [item for item in items if item["kind"] != CRD_KIND]

    def propose(self) -> Proposal:
        client, stored = self._client, self.stored
        items = (without_placeholders if self.release else without_filled_keys)(self._objects, client)
        sent = preserve_ignored_fields(items, self._ignore, client)
        plan = plan_apply_set(self._name, "", sent, client, lambda _: None, seal=self._seal, take_over=HELM if stored else ())
        return exclude_data_deletions(
            plan, client, generated=self._generated if stored else None, strays=find_helm_additions(stored, client)
        )

    def _find_regenerated_values(self) -> list[AddonLoss]:
        client, items = self._client, self._objects
        secrets = list(filter(None, fetch_live_objects(list(filter(is_secret, items)), client)))
        volumes = find_volumes(self._name, items, client) if secrets else []
        generated = self._generated
        if volumes and is_catalogue_chart(self._name):  # no release says which values it generated, so all of its own count
            generated = {
                (format_object_title(secret), key)
                for secret in secrets
                for key in secret.get("data") or ()
                if not is_foreign_value(secret, key, (client.manager,))
            }
        return describe_regenerated_values(
            items,
            find_regenerated_keys(items, list_secret_values(secrets), generated) - list_ignored_keys(items, self._ignore),
            volumes,
        )

    def find_losses(self) -> list[AddonLoss]:
        client = self._client
        losses = self._find_regenerated_values()
        hooks = self.release.hooks if self.release else ()
        before = select_hooks("pre-rollback", hooks)
        if self.release:
            losses += assess_hook_replacements(
                self.release.identity, [*before, *select_hooks("post-rollback", hooks)], client
            ).losses
        try:
            return losses + list_losses(self.propose(), client)
        except (SlothError, ManyErrors):
            if not before:
                raise
            return losses  # a hook may make way first; the objects are judged after it


def find_rollback_losses(spec: AddonSpec, target: Target, client: Client, _say: Say, *, seal: Seal, key: str) -> list[AddonLoss]:
    """Return what `roll_back_addon` would destroy. Raises KubernetesError, ApiError."""
    return _Rollback(spec, target, client, seal, key).find_losses()


def roll_back_addon(
    spec: AddonSpec,
    target: Target,
    client: Client,
    say: Say,
    *,
    seal: Seal,
    key: str,
    consent: Consent,
    silent: Sequence[str] = (),
) -> bool:
    """Apply the revision `target` again, with a chart's rollback hooks, and wait until the addon is ready.

    Raises KubernetesError, ApiError.
    """
    name = spec.name
    seconds = stretched(spec.timeout or installer.FAIL_TIMEOUT)
    rollback = _Rollback(spec, target, client, seal, key)
    consent.announce(name, rollback.find_losses(), say)

    def apply() -> list[Entry]:
        plan = rollback.propose()
        consent.announce(name, list_losses(plan, client), say)
        for text in describe_kept_objects(plan):
            say(f"{name}: {text}")
        applied = client.manifests.apply(replace(plan, why=target.version), seal=seal)
        if spec.wait:
            await_all_kinds(name, applied, seconds, client, silent=silent)
        return applied

    release, releases = rollback.release, Releases(name, key, client)
    if release is None:
        entries = apply()
    else:
        run = release.make_hook_run(spec.timeout)
        with releases.track_deployment(release, "rollback"):
            run_hooks(run, "pre-rollback", release.hooks, client, say, consent=consent)
            entries = apply()
            run_hooks(run, "post-rollback", release.hooks, client, say, consent=consent)
        releases.complete(release, rollback.stored)
    if spec.wait is None:
        await_objects_ready(entries, seconds, client, silent=silent)
    for text in describe_blocked_rollouts(entries, silent, client):
        say(f"{name}: {text}")
    return True
