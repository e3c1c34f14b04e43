"""Installs the spec's addons, corrects drift in their objects, and uninstalls addons that were deleted from the spec."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.definition import CNI, STAGES, catalogue, parse_image_version
from sloth.addon_manager.desired_installation_types import Installation
from sloth.addon_manager.manifest_source_protocols import Fetcher
from sloth.addon_manager.select_and_order_addons import SelectedAddon, chosen, group_into_install_waves
from sloth.applications.application import list_applications
from sloth.backup.track_pending_volume_restores import list_lost_volumes
from sloth.errors import ManyErrors, NotWorking, SlothError
from sloth.model.addon_plan import AddonPlan, describe_skipped_after_rollback
from sloth.model.bundled_components import has_bundled_ingress
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.missed_changes import IF_ANY_SUFFIX
from sloth.model.node import Node
from sloth.model.phase_and_request_types import Api, Phase, PhaseRequest, PhaseRun, Prefetch, Say, UpdateRecord
from sloth.model.saved_cluster_state import DeployedImage, Record
from sloth.model.spec import AddonSpec
from sloth.phases.addons.keyless import skip_addons_lacking_identity
from sloth.phases.addons.packages import AddonPackages
from sloth.phases.find_control_plane_node import build_api_request, find_working_server

if TYPE_CHECKING:
    from sloth.addon_manager.describe_addon_changes import Comparison
    from sloth.addon_manager.installer import Installer
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal
    from sloth.phases.allow_calls_between_addons import PolicyEdit


@dataclass(frozen=True)
class Addons:
    """A phase that compares all addons with the cluster in one pass, and then installs the addons that differ."""

    seal: Seal | None
    fetcher: Fetcher
    only: Collection[str] = ()  # the addons to install; empty means all
    insist: bool = False  # stop unless the addons become ready; otherwise a slow addon only causes a note
    is_part_of_up: bool = False
    title: str = "Addons"
    wait: bool = True  # if False, only create the addons' objects
    may_need_nodes: bool = True  # False if later phases still have to finish setting up the nodes

    def run(self, cluster: Cluster) -> PhaseRun:
        """Install or update the addons. Raises KubernetesError if the API is unreachable.

        Deleted entries are uninstalled last, so that they keep serving if the deploy of a successor fails.
        """
        dropped = list_dropped_addons(cluster) if self._is_up_or_reconcile(cluster) else []
        if dropped:  # the applied spec may lose these entries before the removal has succeeded
            yield UpdateRecord(change=partial(_with_specified_addons, dropped[::-1], ()))
        cluster = yield from self._apply(cluster)
        if dropped and had_api_before_run(
            find_working_server(cluster), cluster
        ):  # otherwise no plan could list what the removal deletes
            from sloth.phases.addons.removal import remove_dropped_addons  # slow to import

            cluster = yield from remove_dropped_addons(dropped, get_digest_key(cluster.record), cluster)
        if not self.only:
            yield from _warn_about_leftover_addons(cluster)
        return cluster

    def _is_up_or_reconcile(self, cluster: Cluster) -> bool:
        """Return whether this is `up` or `reconcile`. Repairs and changes of nodes have the same phases, but no `confirm`."""
        return self.is_part_of_up and cluster.confirm is not None

    def _apply(self, cluster: Cluster) -> PhaseRun:
        wanted = [each for each in chosen(cluster.spec, cluster.version) if not self.only or each.name in self.only]
        server = find_working_server(cluster)
        wanted = yield from skip_addons_lacking_identity(wanted, cluster, insist=self.insist)
        wanted = yield from _skip_applications(wanted, cluster)
        if not wanted:
            return cluster
        from sloth.addon_manager.installer import Installer  # imported late, so that commands that install nothing start faster

        for each in wanted:
            each.addon.check_upgrade_path(each.release, cluster.record.addons.get(each.name, ""))
        key = get_digest_key(cluster.record)
        made = {each.name: each.at(cluster).build_installation(cluster.delivery, key, self.fetcher) for each in wanted}
        installer, found = Installer(self.seal, self.insist, Consent.of(cluster), silent=cluster.silent_members), {}
        installer.collects_failures = self._is_up_or_reconcile(cluster)
        installer.said.update(cluster.compared.notes if cluster.compared else ())
        if had_api_before_run(server, cluster):
            work = partial(installer.compare, [made[each.name] for each in wanted if each.has_files(cluster.delivery)])
            found = yield from _compare_addons(build_comparison_request(wanted, server, cluster, work), cluster)
        wanted = [_with_image(each, found[each.name].plan.image) if each.name in found else each for each in wanted]
        held = {name: _build_held_deploy_error(name, cluster.record) for name in list_held_deploys(wanted, found, cluster)}
        wanted = [each for each in wanted if each.name not in held]
        found = {name: comparison for name, comparison in found.items() if name not in held}
        if cluster.confirm:
            installer.consent.require_all({name: comparison.plan.losses for name, comparison in found.items()})
        wanted = yield from self._skip_rolled_back(wanted, found, cluster)
        for name, comparison in found.items():
            losses = [loss.text for loss in comparison.plan.losses if loss.needs]
            if losses and not cluster.confirm:  # a repair or a change of nodes must not stop halfway to ask for consent
                heading = f"{name} is left as it is, because its change needs consent: sloth addons plan {name}"
                yield Say(text="\n".join([heading, *losses]), warning=True)
                wanted = [addon for addon in wanted if addon.name != name]
        yield from AddonPackages().run(cluster)
        plans: dict[str, AddonPlan] = {}
        unready = _find_unready_addons(wanted, found, cluster.record) if self.wait and cluster.confirm else []
        done = {name for name, comparison in found.items() if comparison.settled and not self.insist}.difference(unready)
        yield from _warn_about_unready_addons(cluster, unready)
        edits = yield from self._allow_callers([each.spec for each in wanted if each.name not in done], cluster)
        for group in group_into_install_waves(wanted):
            if changing := [each for each in group if each.name not in done]:
                # Save the versions first, so that the next run can complete an interrupted upgrade and a failed installation can
                # be removed. An application keeps its old version if its deploy fails.
                begun = [each for each in changing if not (each.spec.use and each.name in cluster.record.addons)]
                unproven = [each.name for each in changing if not self.insist and each.spec.wait is not False]
                yield UpdateRecord(change=partial(_with_started_changes, begun, unproven))
                title = f"{'install' if self.wait else 'start'} {', '.join(each.title for each in changing)}"
                install = partial(installer.install if self.wait else installer.start, [made[each.name] for each in changing])
                order = build_api_request(title, server, cluster, install, awaits=True)
                order = replace(order, may_need_nodes=self.wait and self.may_need_nodes)
                yield from _run_installation(order, installer, changing, found if self.is_part_of_up else {})
                plans |= _collect_plans([each for each in changing if each.name not in unready], found)
        yield from self._block_callers(edits, cluster)
        cluster = _with_plans(cluster, (plans | installer.applied).values())  # in a dry run, `applied` is empty
        broken = held | installer.broken
        has_waited = self.insist or self._is_up_or_reconcile(cluster)
        # A site is proven only by a request, which `up` sends at its end.
        proven = [each.name for each in wanted if has_waited and each.name not in broken and not each.spec.has_domain]
        record = yield UpdateRecord(change=lambda old: _with_installed_addons(wanted, old).with_unproven(proven=proven))
        return replace(cluster, record=record, broken_addons=broken)

    def _allow_callers(self, changing: Sequence[AddonSpec], cluster: Cluster) -> Generator[PhaseRequest, Any, list[PolicyEdit]]:
        """Open the policies of the installed applications that these entries call, and return all edits of those policies."""
        has_policies = any(entry.is_isolated for entry in cluster.spec.addons) and had_api_before_run(
            find_working_server(cluster), cluster
        )
        if not (changing and has_policies and self.seal and cluster.confirm):
            return []
        from sloth.phases.allow_calls_between_addons import allow_callers, find_policy_edits  # slow to import

        edits = yield from find_policy_edits(changing, cluster, self.fetcher)
        yield from allow_callers(edits, cluster, self.seal)
        return edits

    def _block_callers(self, edits: Sequence[PolicyEdit], cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
        if edits and self.only and self.seal:  # otherwise the called entries have been applied too
            from sloth.phases.allow_calls_between_addons import block_callers

            yield from block_callers(edits, cluster, self.seal)

    def _skip_rolled_back(
        self, wanted: list[SelectedAddon], found: Mapping[str, Comparison], cluster: Cluster
    ) -> Generator[PhaseRequest, Any, list[SelectedAddon]]:
        """Return the addons to install, omitting those whose rollback this run must not undo. Warn about each omitted addon."""
        if cluster.confirm:
            return wanted
        names = _find_rolled_back_addons(wanted, found, cluster)
        for name in names:
            yield Say(text=describe_skipped_after_rollback(name), warning=True)
        return [addon for addon in wanted if addon.name not in names]


@dataclass(frozen=True)
class PrefetchAddons:
    """A phase that starts the addon comparison in the background, so that it runs while the nodes are inspected."""

    fetcher: Fetcher
    title: str = "Read addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Start the comparison, unless the run will change something or an addon needs a download, Helm or a secret."""
        is_complete = all(cluster.record.node(node.name).joined for node in cluster.nodes)
        if cluster.changed or not is_complete or not cluster.control_plane or not had_api_before_run(None, cluster):
            return cluster
        wanted = chosen(cluster.spec, cluster.version)
        if not wanted or any(each.spec.external or each.addon.files for each in wanted):
            return cluster
        key = get_digest_key(cluster.record)
        made = [each.at(cluster).build_installation(cluster.delivery, key, self.fetcher) for each in wanted]
        if any(isinstance(each, Installation) and each.confidential for each in made):
            return cluster

        def work(client: Client, say: Callable[[str], None]) -> dict[str, Comparison]:
            from sloth.addon_manager.installer import compare_addons  # imported in the background because the import is slow

            return compare_addons(made, client, say)

        yield Prefetch(build_comparison_request(wanted, None, cluster, work))
        return cluster


@dataclass(frozen=True)
class DomainOwners:
    """A phase that updates the admission policy that keeps a namespace from routing another namespace's domains.

    The phase runs after the addons have changed. It also protects the tenants that an earlier release of sloth created.
    """

    is_part_of_up: bool = False
    title: str = "Domain owners"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Write the policy if the policy is missing or outdated."""
        may_route = cluster.record.addons or cluster.addon_plans or has_bundled_ingress(cluster.spec) or cluster.direct
        if self.is_part_of_up and not (cluster.confirm and may_route):  # a repair or a change of nodes skips the applications
            return cluster
        from sloth.applications.enforce_domain_ownership import apply_ownership_policy, list_policy_changes  # slow to import

        server = find_working_server(cluster)
        is_new = not had_api_before_run(server, cluster)
        order = partial(build_api_request, server=server, cluster=cluster)
        if is_new:
            is_needed = any(app.domains for app in list_applications(cluster.spec))
        else:  # check with a read-only request first, because a request that may write takes the cluster's lock
            is_needed = yield order(
                "read the owners of domains", work=lambda api, _: bool(list_policy_changes(api)), changes=False
            )
        if is_needed:
            yield order("record the owner of each domain", work=lambda api, _: apply_ownership_policy(api), awaits=is_new)
        return cluster


@dataclass(frozen=True)
class SealRevisions:
    """A phase that encrypts the revisions of addons that an earlier release has stored."""

    seal: Seal | None
    title: str = "Addon histories"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Encrypt the revisions, if there are any."""
        server, seal = find_working_server(cluster), self.seal
        if seal and cluster.confirm and cluster.record.addons and had_api_before_run(server, cluster):
            from sloth.addon_manager.apply_set import encrypt_stored_revisions, list_unencrypted_sets  # slow to import

            order = partial(build_api_request, server=server, cluster=cluster)
            if (yield order("read the addons' histories", work=lambda api, _: list_unencrypted_sets(api), changes=False)):
                yield order("encrypt the addons' histories", work=lambda api, _: encrypt_stored_revisions(api, seal))
        return cluster


def addon_phases(seal: Seal | None, fetcher: Fetcher) -> list[Phase]:
    """List the phases with which `up` applies all addons."""
    return [Addons(seal, fetcher, is_part_of_up=True), DomainOwners(is_part_of_up=True), SealRevisions(seal)]


def _with_image(addon: SelectedAddon, image: str) -> SelectedAddon:
    """Return the application addon with `image`, the image that stays deployed in the cluster.

    The state may have an older image, because a deploy from a computer that has only a kubeconfig does not update the state.
    """
    if image in ("", addon.spec.values.get("image")):
        return addon
    return replace(addon, spec=addon.spec.with_image(image), release=replace(addon.release, version=parse_image_version(image)))


def _skip_applications(wanted: list[SelectedAddon], cluster: Cluster) -> Generator[PhaseRequest, Any, list[SelectedAddon]]:
    """Skip the installed applications whose deploy would delay work on nodes, or would wait for data that is restored later."""
    claims = [*(note.claim for note in list_lost_volumes(cluster.record)), *(volume.claim for volume in cluster.lost_volumes)]
    without_data = {claim.partition("/")[0] for claim in claims}
    kept = []
    for addon in wanted:
        if not addon.spec.use or addon.name not in cluster.record.addons:
            kept.append(addon)
        elif cluster.confirm and addon.spec.namespace in without_data:
            yield Say(text=f"{addon.name} is left as it is while it lacks a volume; afterwards: sloth up", warning=True)
        elif cluster.confirm:
            kept.append(addon)
    return kept


def _compare_addons(order: Api, cluster: Cluster) -> Generator[PhaseRequest, Any, dict[str, Comparison]]:
    """Compare the addons, reusing the earlier comparison that listed the losses if the run has changed nothing since."""
    is_untouched = not (cluster.changed or cluster.fresh or cluster.addon_plans)
    if cluster.compared and is_untouched and cluster.compared.inputs == order.inputs:
        return dict(cluster.compared.found)
    found: dict[str, Comparison] = yield order
    return found


def build_comparison_request(
    wanted: Iterable[SelectedAddon], server: Node | None, cluster: Cluster, work: Callable[..., object]
) -> Api:
    """Build the request that compares these addons with the cluster. Requests with equal `inputs` have the same result."""
    order = build_api_request("compare addons with the cluster", server, cluster, work, changes=False)
    return replace(order, inputs=([each.at(cluster) for each in wanted], cluster.delivery, get_digest_key(cluster.record)))


def get_digest_key(record: Record) -> str:
    """Return the secret key for hashing values whose digests are visible to people without access to Secrets.

    The key comes from the state, so every computer calculates the same digests.
    """
    return record.mesh_seed.reveal() if record.mesh_seed else ""


def had_api_before_run(server: Node | None, cluster: Cluster) -> bool:
    """Return whether the API existed before this run, because a dry run can only query an API that already exists."""
    kubeconfig = cluster.direct or cluster.record.kubeconfig
    return not (server and server.name in cluster.fresh) and kubeconfig is not None and "clusters" in kubeconfig.reveal()


def _find_rolled_back_addons(wanted: Iterable[SelectedAddon], found: Mapping[str, Comparison], cluster: Cluster) -> list[str]:
    """List the rolled-back addons whose rollback would be undone by applying the spec."""
    if cluster.control_plane and all(node.name in cluster.fresh for node in cluster.control_plane):
        return []  # the control plane is new, so the rollbacks in the state belong to a cluster that no longer exists
    names = [addon.name for addon in wanted if addon.name in cluster.record.rolled_back_addons]
    return [name for name in names if name not in found or found[name].plan.changes]


def _find_unready_addons(wanted: Iterable[SelectedAddon], found: Mapping[str, Comparison], record: Record) -> list[str]:
    """List the unchanged addons that are not ready, and either have `wait` set or have not worked since their last change.

    Without this check, the run after a failed run would succeed immediately.
    """
    unready = []
    for each in (each for each in wanted if each.name in found and found[each.name].settled):
        is_unproven = each.spec.wait is not False and each.name in record.unproven_addons
        is_unknown = is_unproven and bool(each.addon.ready)  # a comparison sends none of the addon's test requests
        if is_unknown or ((is_unproven or each.spec.wait) and not found[each.name].ready):
            unready.append(each.name)
    return unready


def list_held_deploys(wanted: Iterable[SelectedAddon], found: Mapping[str, Comparison], cluster: Cluster) -> list[str]:
    """List the applications that `reconcile` skips, because a deploy of the same entry was rolled back."""
    failed = {} if cluster.repeats_deploys else cluster.record.rolled_back_deploys
    changing = [each for each in wanted if each.name in failed and each.name in found and not found[each.name].settled]
    return [each.name for each in changing if failed[each.name] == _digest_entry(each, found[each.name])]


def _digest_entry(entry: SelectedAddon, comparison: Comparison) -> str:
    """Return a digest of everything that a deploy applies, including files and secrets.

    The digest includes `timeout`, because a longer timeout can also fix a failed deploy.
    """
    return f"{comparison.plan.digest}/{entry.spec.timeout:g}"


def _build_held_deploy_error(name: str, record: Record) -> NotWorking:
    return NotWorking(
        "addons/not-ready",
        f"{name}: its deploy was rolled back, and is not repeated until its entry changes",
        detail=f"{record.failed_deploys[name].summary}\nTo repeat the same deploy, run `sloth up`.",
        hint=f"sloth app logs {name} --failed",
    )


def list_dropped_addons(cluster: Cluster) -> list[str]:
    """List the installed addons whose entry was deleted or disabled since it was applied, in the order of their removal.

    The pod network and addons that never had an entry stay, because workloads outside the spec may depend on them.
    """
    record, entries = cluster.record, cluster.spec.addons
    written = [{"name": each} if isinstance(each, str) else each for each in record.document.get("spec", {}).get("addons", ())]
    was_enabled = {entry["name"]: entry.get("enabled", True) for entry in written}
    names = [name for name, is_enabled in was_enabled.items() if is_enabled]
    names += [*record.specified_addons, *(entry.name for entry in entries if not entry.enabled and entry.name not in was_enabled)]
    staying = {CNI, cluster.spec.network.cni, *(entry.name for entry in entries if entry.enabled)}
    dropped = [name for name in dict.fromkeys(names) if name in record.addons and name not in staying]
    stages = {each.name: STAGES.index(each.stage) for each in catalogue()} if dropped else {}
    return sorted(dropped, key=lambda name: stages.get(name, len(STAGES)))[::-1]


def _warn_about_unready_addons(cluster: Cluster, names: Iterable[str]) -> PhaseRun:
    for name in names:
        yield Say(text=f"{name} is unchanged, but has not become ready", warning=True)
    return cluster


def _collect_plans(addons: Sequence[SelectedAddon], found: Mapping[str, Comparison]) -> dict[str, AddonPlan]:
    """Return each addon's plan by name: the plan from its comparison, or else a predicted one."""
    return {each.name: found[each.name].plan if each.name in found else _build_predicted_plan(each) for each in addons}


def _build_predicted_plan(addon: SelectedAddon) -> AddonPlan:
    return AddonPlan(name=addon.name, version=addon.release.version, predicted=True)


def _with_plans(cluster: Cluster, plans: Iterable[AddonPlan]) -> Cluster:
    """Add the addon plans to the cluster. A plan without changes does not replace the plan from an earlier phase."""
    new = {each.name: each for each in plans if each.changes or each.name not in cluster.addon_plans}
    for name in (name for name, plan in new.items() if plan.changes):
        cluster = cluster.with_waiting(f"its pods of {name}{IF_ANY_SUFFIX}", cluster.silent_members)
    return replace(cluster, addon_plans={**cluster.addon_plans, **new})


def _warn_about_leftover_addons(cluster: Cluster) -> PhaseRun:
    """Warn about the addons that stay installed although the spec does not ask for them."""
    for name in sorted(set(cluster.record.addons) - {each.name for each in chosen(cluster.spec, cluster.version)}):
        yield Say(text=f"{name} is installed, but no longer in the spec: sloth addons remove {name}", warning=True)
    return cluster


def _run_installation(
    order: Api, installer: Installer, addons: Sequence[SelectedAddon], found: Mapping[str, Comparison]
) -> Generator[PhaseRequest, Any, None]:
    """Run the installation request. If a deploy fails, save the failure and the earlier successful deploys in the state."""
    try:
        yield order
    except (SlothError, ManyErrors):
        if installer.failed:
            deployed = [each for each in addons if each.spec.use and each.name in installer.applied]
            rolled_back = [each for each in addons if each.name in installer.rolled_back and each.name in found]
            digests = {each.name: _digest_entry(each, found[each.name]) for each in rolled_back}

            def note(record: Record) -> Record:
                record = _with_installed_addons(deployed, record)
                record = record.with_entry_notes(rolled_back_deploys={**record.rolled_back_deploys, **digests})
                return replace(record, failed_deploys={**record.failed_deploys, **installer.failed})

            yield UpdateRecord(change=note)
        raise


def _with_installed_addons(addons: Sequence[SelectedAddon], record: Record) -> Record:
    for entry in (each.spec for each in addons if each.spec.use):
        image = DeployedImage(image=entry.values["image"], written=entry.written_image) if entry.written_image else None
        record = record.with_deploy(entry.name, image)
    return _with_addon_versions(addons, record)


def _with_started_changes(addons: Sequence[SelectedAddon], unproven: Collection[str], record: Record) -> Record:
    return _with_addon_versions(addons, record).with_unproven(unproven)


def _with_specified_addons(names: Iterable[str], implied: Collection[str], record: Record) -> Record:
    """Note which addons have an entry, because the applied spec does not list the entries of a run that has failed."""
    specified = dict.fromkeys([*record.specified_addons, *names])
    return record.with_entry_notes(specified_addons=tuple(name for name in specified if name not in implied))


def _with_addon_versions(addons: Sequence[SelectedAddon], record: Record) -> Record:
    versions = {each.name: each.release.version for each in addons}
    record = _with_specified_addons(versions, [each.name for each in addons if each.spec.is_implied], record)
    return replace(record.without_rollbacks(versions), addons={**record.addons, **versions})
