"""Compares addons with the objects in a cluster, and installs the addons.

Catalogue addons are installed in parallel. Other addons follow one by one in the order of the spec, so that each addon can depend
on the preceding addons.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.apply_set import plan_apply_set, read_set_members, refuse_foreign_installation, retry_until_admitted
from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.data_loss_guard import (
    describe_kept_objects,
    describe_regenerated_values,
    exclude_data_deletions,
    list_losses,
)
from sloth.addon_manager.describe_addon_changes import Comparison, describe_changes, keyed_digest
from sloth.addon_manager.desired_installation_types import ExternalInstallation, Installation, PrecedingAddons
from sloth.addon_manager.find_chart_generated_secrets import (
    find_generated_keys,
    find_regenerated_keys,
    find_volumes,
    read_live_secret_values,
)
from sloth.addon_manager.find_last_applied_rendering import find_last_applied
from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import fetch_live_objects
from sloth.addon_manager.preserve_ignored_fields import describe_unused_rules, list_ignored_keys, preserve_ignored_fields
from sloth.addon_manager.wait_until_ready import await_all_kinds, await_object, await_probe, describe_blocked_rollouts
from sloth.errors import KubernetesError, NotWorking, SlothError, raise_all
from sloth.kube.response_cache import cache_reads
from sloth.kube.retry import retry_through_outages
from sloth.kube.threads import outcomes
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT
from sloth.model.addon_plan import AddonLoss, AddonPlan, ObjectChange
from sloth.model.saved_cluster_state import FailedDeploy
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.addon_manager.install_external_addon import ExternalAddon
    from sloth.kube import Client
    from sloth.kube.applying.apply_set_members import Entry
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal

WARN_TIMEOUT, FAIL_TIMEOUT = 45.0, 300.0  # seconds to wait for addons, before a note and before a failure
_EVERY = 1.0  # seconds between two looks for a kind, or at an object
_SOON = 0.25  # seconds between two looks at an addon that was applied earlier, and is about to be ready
_NOT_READY_CODES = ("kube/not-healthy", "kube/not-so", "addons/not-ready")  # of `client.wait`, and of probes
Wanted = Sequence[Installation | ExternalInstallation]
_Wait = Callable[[Installation | ExternalInstallation, Sequence["Entry"]], None]


def compare_addons(wanted: Wanted, client: Client, say: Say) -> dict[str, Comparison]:
    """Return what installing the addons in this order would change. Report through `say` who changed fields that are reverted.

    Raises KubernetesError if someone else has installed an addon, ApiError, ManyErrors.
    """
    # First all side by side: in most runs nothing changes, so no addon depends on what another one does.
    results = outcomes([partial(_compare_addon, each, client, say, PrecedingAddons()) for each in wanted], Exception)
    found: dict[str, Comparison] = {}
    for each, result in zip(wanted, results, strict=True):
        changing = [other for other in found.values() if not other.settled]
        definitions = [item for other in changing for item in other.list_changed_crds()]
        if isinstance(each, ExternalInstallation) and (definitions or (changing and isinstance(result, Exception))):
            found[each.name] = _compare_addon(each, client, say, PrecedingAddons(changing=True, definitions=definitions))
        elif isinstance(result, Exception):
            raise result
        else:
            found[each.name] = result
    return _deduplicate_new_namespaces(found)


def _deduplicate_new_namespaces(found: Mapping[str, Comparison]) -> dict[str, Comparison]:
    """List the creation of a new namespace only in the plan of the first addon that uses the namespace."""
    created: set[ObjectChange] = set()
    result = {}
    for name, each in found.items():
        members = {(change.entry.kind, change.entry.name) for change in each.proposal.changes}
        objects = tuple(x for x in each.plan.objects if x not in created or (x.kind, x.name) in members)
        created |= {x for x in objects if (x.action, x.kind) == ("create", "Namespace")}
        result[name] = replace(each, plan=replace(each.plan, objects=objects))
    return result


def _compare_addon(wanted: Installation | ExternalInstallation, client: Client, say: Say, earlier: PrecedingAddons) -> Comparison:
    if isinstance(wanted, ExternalInstallation):
        return _compare_external(wanted, client, say, earlier)[1]
    objects, renewals = _choose_rendering(wanted, client)
    sent = preserve_ignored_fields(objects, wanted.spec.ignore, client)
    proposal = exclude_data_deletions(plan_apply_set(wanted.name, wanted.version, sent, client, say, seal=wanted.seal), client)
    refuse_foreign_installation(wanted.name, proposal, client)
    for text in wanted.warnings:
        say(f"{wanted.name}: {text}")
    changing = any(each.action not in ("same", "keep") for each in proposal.changes)
    for text in (
        (*wanted.notes, *describe_unused_rules(objects, wanted.spec.ignore), *describe_kept_objects(proposal)) if changing else ()
    ):
        say(f"{wanted.name}: {text}")
    digest = keyed_digest(wanted.key, objects) if changing and wanted.key else ""
    described = describe_changes(proposal.changes, confidential=wanted.confidential)
    # Its definitions change only with its version, which the user chooses.
    losses = (*renewals, *wanted.losses, *list_losses(proposal, client, narrowing=""))
    plan = AddonPlan(name=wanted.name, version=wanted.version, objects=tuple(described), digest=digest, losses=losses)
    return Comparison(proposal=proposal, plan=plan)


def _choose_rendering(wanted: Installation, client: Client) -> tuple[Sequence[Object], list[AddonLoss]]:
    """Return the addon's objects, and the losses of generated values that the objects replace.

    A chart with random output keeps the applied objects as long as they still match.
    """
    first = wanted.objects(client)
    second = wanted.again(client) if wanted.again else first
    if first == second:
        return first, []
    applied = find_last_applied(wanted.name, first, second, wanted.values, client, seal=wanted.seal, ignore=wanted.spec.ignore)
    if applied is not None:
        return [*(item for item in first if item["kind"] in KINDS_WITH_CONTENT), *applied], []
    from sloth.addon_manager.carry_generated_values import KeptValues  # slow to import, and few clusters have such a chart

    previous = [*read_set_members(wanted.name, client), *filter(None, fetch_live_objects(first, client))]
    kept = KeptValues(first, second, previous)
    renewed = (
        find_regenerated_keys(
            kept.objects, read_live_secret_values(first, client), find_generated_keys(first, second) - kept.intact
        )
        | kept.lost
    )
    renewed -= list_ignored_keys(first, wanted.spec.ignore)
    volumes = find_volumes(wanted.name, first, client)
    return kept.objects, describe_regenerated_values(kept.objects, renewed, volumes, promised=bool(kept.lost))


def _compare_external(
    wanted: ExternalInstallation, client: Client, say: Say, earlier: PrecedingAddons
) -> tuple[ExternalAddon, Comparison]:
    with _choose_retry_context(wanted, say), cache_reads() if wanted.spec.use else nullcontext():
        addon = _choose_class(wanted)(wanted, client, earlier)
        return addon, addon.compare(say)


def _choose_class(wanted: ExternalInstallation) -> type[ExternalAddon]:
    from sloth.addon_manager.install_external_addon import ExternalAddon  # most clusters have none, and every run compares

    return wanted.fetcher.load_template_class() if wanted.spec.use else ExternalAddon


def _choose_retry_context(wanted: Installation | ExternalInstallation, say: Say) -> AbstractContextManager[None]:
    """Return a context in which the requests around an application's or database's deploy are retried like the deploy's own."""
    return retry_through_outages(say, wanted.spec.namespace) if wanted.spec.use else nullcontext()


def _await_addon_object(
    addon: Installation | ExternalInstallation, say: Say, entry: Entry, seconds: float, client: Client, **settings: Any
) -> None:
    with _choose_retry_context(addon, say):
        await_object(entry, seconds, client, **settings)


def _list_probes(addon: Installation | ExternalInstallation) -> Sequence[Mapping[str, Any]]:
    return addon.probes if isinstance(addon, Installation) else ()


def _await_if_wait_is_set(
    client: Client, silent: Sequence[str], addon: Installation | ExternalInstallation, entries: Sequence[Entry]
) -> None:
    if not addon.spec.wait:
        return
    seconds = stretched(addon.spec.timeout or FAIL_TIMEOUT)
    await_all_kinds(addon.name, entries, seconds, client, silent=silent)
    for probe in _list_probes(addon):
        await_probe(addon.name, probe, seconds, client)


@dataclass
class Installer:
    """Installs addons. `applied` holds the changes that were made to each addon."""

    seal: Seal | None  # for Secrets in histories; None = no histories
    insist: bool = False  # fail if they do not become ready; else a slow one is a note
    consent: Consent = field(default_factory=Consent)
    failed: dict[str, FailedDeploy] = field(default_factory=dict, init=False)  # applications
    applied: dict[str, AddonPlan] = field(default_factory=dict)
    collects_failures: bool = False  # an addon that does not become ready goes into `broken`
    broken: dict[str, NotWorking] = field(default_factory=dict, init=False)
    rolled_back: set[str] = field(default_factory=set, init=False)  # those of `failed` whose earlier version runs again
    silent: Sequence[str] = ()  # nodes whose pods are not waited for
    said: set[str] = field(default_factory=set)  # notes that are not repeated

    @property
    def _readiness_timeout(self) -> float:
        return stretched(FAIL_TIMEOUT if self.insist else WARN_TIMEOUT)

    def compare(self, wanted: Wanted, client: Client, say: Say) -> dict[str, Comparison]:
        """Compare the addons with the cluster.

        Each addon is compared again just before it is applied, without repeating its notes.
        """
        return compare_addons(wanted, client, partial(self._report_once, say))

    def _report_once(self, say: Say, text: str) -> None:
        if text not in self.said:
            self.said.add(text)
            say(text)

    def start(self, wanted: Wanted, client: Client, say: Say) -> bool:
        """Apply the addons without waiting for them. Raises the same errors as `compare`."""
        return any(self._apply_all(wanted, client, say, lambda *_: None).values())

    def install(self, wanted: Wanted, client: Client, say: Say) -> bool:
        """Apply the addons and wait until they are ready. Raises the errors of `compare`, and KubernetesError."""
        entries = self._apply_all(wanted, client, say, partial(_await_if_wait_is_set, client, self.silent))
        waits = []
        limit = stretched(FAIL_TIMEOUT) if self.collects_failures else self._readiness_timeout
        for addon in wanted:
            if addon.spec.wait is None:
                seconds = stretched(addon.spec.timeout) or limit
                every = _EVERY if self.applied[addon.name].changes else _SOON
                wait = partial(_await_addon_object, addon, say, every=every, silent=self.silent)
                waits += [(addon.name, partial(wait, entry, seconds, client)) for entry in entries[addon.name]]
                waits += [(addon.name, partial(await_probe, addon.name, each, seconds, client)) for each in _list_probes(addon)]
        for (name, _), error in zip(waits, outcomes([call for _, call in waits], KubernetesError), strict=True):
            if isinstance(error, KubernetesError):
                self._report_unready(name, error, say)
        for addon in wanted:
            for text in describe_blocked_rollouts(entries[addon.name], self.silent, client):
                self._report_once(say, f"{addon.name}: {text}")
        return True

    def _report_unready(self, name: str, error: KubernetesError, say: Say) -> None:
        """Handle an error from waiting for an addon: raise the error, save it for the end of the run, or only show it."""
        if self.insist or error.code not in _NOT_READY_CODES:
            raise error
        if not self.collects_failures:
            say(f"{error.summary}\n{error.detail}\nthey go on: sloth health")
            return
        earlier = self.broken[name].detail if name in self.broken else ""
        detail = "\n".join(filter(None, [earlier, error.summary, error.detail]))
        self.broken[name] = NotWorking("addons/not-ready", f"{name} has not become ready", detail=detail, hint="sloth health")

    def _apply_all(self, wanted: Wanted, client: Client, say: Say, wait: _Wait) -> dict[str, list[Entry]]:
        own = [each for each in wanted if isinstance(each, Installation)]
        found = self.compare(own, client, say)
        done = outcomes([partial(self._apply, each, found[each.name], client, say) for each in own], Exception)
        raise_all("not every addon could be installed", [each for each in done if isinstance(each, Exception)])
        entries = {addon.name: result for addon, result in zip(own, done, strict=True) if not isinstance(result, Exception)}
        for addon in own:
            wait(addon, entries[addon.name])
        for each in wanted:
            if isinstance(each, ExternalInstallation):
                entries[each.name] = self._apply_external(each, client, say, wait)
        return entries

    def _apply(self, wanted: Installation, comparison: Comparison, client: Client, say: Say) -> list[Entry]:
        def attempt(first: bool) -> list[Entry]:
            now = comparison if first else self.compare([wanted], client, say)[wanted.name]  # parts may exist by now
            self.consent.announce(wanted.name, now.plan.losses, say)
            return client.manifests.apply(now.proposal, seal=self.seal)

        entries = retry_until_admitted(attempt)
        self.applied[wanted.name] = comparison.plan
        return entries

    def _apply_external(self, wanted: ExternalInstallation, client: Client, say: Say, wait: _Wait) -> list[Entry]:
        with _choose_class(wanted).lock_entry(wanted.spec, client, say):
            addon, comparison = retry_until_admitted(lambda _: self._compare_once_kinds_exist(wanted, client, say))
            try:
                entries = addon.install(comparison, self.seal, self.consent, say, partial(wait, wanted))
            finally:
                self.failed |= {wanted.name: addon.failure} if addon.failure else {}
                self.rolled_back |= {wanted.name} if addon.is_rolled_back else set()
        self.applied[wanted.name] = addon.deployed_plan or comparison.plan
        return entries

    def _compare_once_kinds_exist(
        self, wanted: ExternalInstallation, client: Client, say: Say
    ) -> tuple[ExternalAddon, Comparison]:
        """Compare an external addon, and retry while a kind is unknown.

        An operator that was just installed may define its kinds only once it runs.
        """
        end = time.monotonic() + (self._readiness_timeout if self.applied else 0)
        while True:
            try:
                return _compare_external(wanted, client, partial(self._report_once, say), PrecedingAddons())
            except SlothError as error:
                if error.code != "kube/unknown-kind" or time.monotonic() >= end:
                    raise
            time.sleep(_EVERY)
