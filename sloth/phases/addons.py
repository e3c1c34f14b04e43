"""Installs the addons in the spec, and corrects objects that have drifted from them."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.applications.application import list_applications
from sloth.backup.claim_notes import list_loss_notes
from sloth.catalogue.choice import Chosen, chosen, waves
from sloth.catalogue.consent import Consent
from sloth.catalogue.folder import name_image_version
from sloth.catalogue.installation import Installation
from sloth.catalogue.source import Fetcher
from sloth.errors import ManyErrors, SlothError
from sloth.model.addon_plan import AddonPlan, describe_kept_rollback
from sloth.model.bundled import has_bundled_ingress
from sloth.model.cluster import Cluster
from sloth.model.missed import PERHAPS
from sloth.model.node import Node
from sloth.model.phase import Api, Order, Phase, PhaseRun, Prefetch, Say, UpdateRecord
from sloth.model.record import DeployedImage, Record
from sloth.phases.addon_packages import AddonPackages
from sloth.phases.keyless_addons import hold_back_keyless
from sloth.phases.server import api_order, working_server

if TYPE_CHECKING:
    from sloth.catalogue.comparison import Comparison
    from sloth.catalogue.live import Installer
    from sloth.kube import Client
    from sloth.kube.applying.redact_secrets import Seal


@dataclass(frozen=True)
class Addons:
    """A phase that compares all addons with the cluster in one pass, and then installs the addons that differ."""

    seal: Seal | None
    fetcher: Fetcher
    only: Collection[str] = ()  # the addons to install; empty means all
    insist: bool = False  # fail unless the addons become ready; otherwise a slow addon only causes a note
    title: str = "Addons"
    wait: bool = True  # if False, only create the addons' objects
    may_need_nodes: bool = True  # False if later phases still have to finish setting up the nodes

    def run(self, cluster: Cluster) -> PhaseRun:
        """Install or update the addons.

        Only `sloth addons remove` removes them. Raises KubernetesError if the API is unreachable.
        """
        wanted = [each for each in chosen(cluster.spec, cluster.version) if not self.only or each.name in self.only]
        server = working_server(cluster)
        if not self.only:
            yield from _name_leftovers(cluster, wanted)
        wanted = yield from hold_back_keyless(wanted, cluster, insist=self.insist)
        wanted = yield from _skip_applications(wanted, cluster)
        if not wanted:
            return cluster
        from sloth.catalogue.live import Installer  # imported late, so that commands that install nothing start faster

        for each in wanted:
            each.addon.refuse_leap(each.release, cluster.record.addons.get(each.name, ""))
        key = digest_key(cluster.record)
        made = {each.name: each.at(cluster).installation(cluster.delivery, key, self.fetcher) for each in wanted}
        installer, found = Installer(self.seal, self.insist, Consent.of(cluster), silent=cluster.silent_members), {}
        installer.said.update(cluster.compared.notes if cluster.compared else ())
        if had_api(server, cluster):
            work = partial(installer.compare, [made[each.name] for each in wanted if each.has_files(cluster.delivery)])
            found = yield from _compare(order_comparison(wanted, server, cluster, work), cluster)
        wanted = [_with_image(each, found[each.name].plan.image) if each.name in found else each for each in wanted]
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
        unready = _find_unready(wanted, found) if self.wait and cluster.confirm else []
        done = {name for name, comparison in found.items() if comparison.settled and not self.insist}.difference(unready)
        yield from _name_unready(cluster, unready)
        for group in waves(wanted):
            if changing := [each for each in group if each.name not in done]:
                # Save the versions first, so that the next run can complete an interrupted upgrade and a failed installation can
                # be removed. An application keeps its old version if its deploy fails.
                begun = [each for each in changing if not (each.spec.use and each.name in cluster.record.addons)]
                yield UpdateRecord(change=partial(_with_versions, begun))
                title = f"{'install' if self.wait else 'start'} {', '.join(each.title for each in changing)}"
                install = partial(installer.install if self.wait else installer.start, [made[each.name] for each in changing])
                order = api_order(title, server, cluster, install, awaits=True)
                yield from _install(replace(order, may_need_nodes=self.wait and self.may_need_nodes), installer, changing)
                changing = [each for each in changing if each.name not in unready]
                plans |= {each.name: found[each.name].plan if each.name in found else _not_compared(each) for each in changing}
        cluster = _with_plans(cluster, (plans | installer.applied).values())  # in a dry run, `applied` is empty
        return replace(cluster, record=(yield UpdateRecord(change=partial(_installed, wanted))))

    def _skip_rolled_back(
        self, wanted: list[Chosen], found: Mapping[str, Comparison], cluster: Cluster
    ) -> Generator[Order, Any, list[Chosen]]:
        """Return the addons to install, omitting those whose rollback this run must not undo. Warn about each omitted addon."""
        if cluster.confirm:
            return wanted
        names = _find_rolled_back(wanted, found, cluster)
        for name in names:
            yield Say(text=describe_kept_rollback(name), warning=True)
        return [addon for addon in wanted if addon.name not in names]


@dataclass(frozen=True)
class PrefetchAddons:
    """A phase that starts the addon comparison in the background, so that it runs while the nodes are inspected."""

    fetcher: Fetcher
    title: str = "Read addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Start the comparison, unless the run will change something or an addon needs a download, Helm or a secret."""
        is_complete = all(cluster.record.node(node.name).joined for node in cluster.nodes)
        if cluster.changed or not is_complete or not cluster.control_plane or not had_api(None, cluster):
            return cluster
        wanted = chosen(cluster.spec, cluster.version)
        if not wanted or any(each.spec.external or each.addon.files for each in wanted):
            return cluster
        key = digest_key(cluster.record)
        made = [each.at(cluster).installation(cluster.delivery, key, self.fetcher) for each in wanted]
        if any(isinstance(each, Installation) and each.confidential for each in made):
            return cluster

        def work(client: Client, say: Callable[[str], None]) -> dict[str, Comparison]:
            from sloth.catalogue.live import compare  # imported in the background because the import is slow

            return compare(made, client, say)

        yield Prefetch(order_comparison(wanted, None, cluster, work))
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
        may_route = cluster.record.addons or has_bundled_ingress(cluster.spec) or cluster.direct is not None
        if self.is_part_of_up and not (cluster.confirm and may_route):  # a repair or a change of nodes skips the applications
            return cluster
        from sloth.applications.owners import enforce_owners, list_outdated  # slow to import

        server = working_server(cluster)
        is_new = not had_api(server, cluster)
        order = partial(api_order, server=server, cluster=cluster)
        if is_new:
            is_needed = any(app.domains for app in list_applications(cluster.spec))
        else:  # check with a read-only request first, because a request that may write takes the cluster's lock
            is_needed = yield order("read the owners of domains", work=lambda api, _: bool(list_outdated(api)), changes=False)
        if is_needed:
            yield order("record the owner of each domain", work=lambda api, _: enforce_owners(api), awaits=is_new)
        return cluster


def addon_phases(seal: Seal | None, fetcher: Fetcher) -> list[Phase]:
    """List the phases with which `up` applies all addons."""
    return [Addons(seal, fetcher), DomainOwners(is_part_of_up=True)]


def _with_image(addon: Chosen, image: str) -> Chosen:
    """Return the application addon with `image`, the image that stays deployed in the cluster.

    The state may have an older image, because a deploy from a computer that has only a kubeconfig does not update the state.
    """
    if image in ("", addon.spec.values.get("image")):
        return addon
    return replace(addon, spec=addon.spec.with_image(image), release=replace(addon.release, version=name_image_version(image)))


def _skip_applications(wanted: list[Chosen], cluster: Cluster) -> Generator[Order, Any, list[Chosen]]:
    """Skip the installed applications whose deploy would delay work on nodes, or would wait for data that is restored later."""
    claims = [*(note.claim for note in list_loss_notes(cluster.record)), *(volume.claim for volume in cluster.lost_volumes)]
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


def _compare(order: Api, cluster: Cluster) -> Generator[Order, Any, dict[str, Comparison]]:
    """Compare the addons, reusing the earlier comparison that listed the losses if the run has changed nothing since."""
    is_untouched = not (cluster.changed or cluster.fresh or cluster.addon_plans)
    if cluster.compared and is_untouched and cluster.compared.inputs == order.inputs:
        return dict(cluster.compared.found)
    found: dict[str, Comparison] = yield order
    return found


def order_comparison(wanted: Iterable[Chosen], server: Node | None, cluster: Cluster, work: Callable[..., object]) -> Api:
    """Build the request that compares these addons with the cluster. Requests with equal `inputs` have the same result."""
    order = api_order("compare addons with the cluster", server, cluster, work, changes=False)
    return replace(order, inputs=([each.at(cluster) for each in wanted], cluster.delivery, digest_key(cluster.record)))


def digest_key(record: Record) -> str:
    """Return the secret key for hashing values whose digests are visible to people without access to Secrets.

    The key comes from the state, so every computer calculates the same digests.
    """
    return record.mesh_seed.reveal() if record.mesh_seed else ""


def had_api(server: Node | None, cluster: Cluster) -> bool:
    """Return whether the API existed before this run, because a dry run can only query an API that already exists."""
    kubeconfig = cluster.direct or cluster.record.kubeconfig
    return not (server and server.name in cluster.fresh) and kubeconfig is not None and "clusters" in kubeconfig.reveal()


def _find_rolled_back(wanted: Iterable[Chosen], found: Mapping[str, Comparison], cluster: Cluster) -> list[str]:
    """List the rolled-back addons whose rollback would be undone by applying the spec."""
    if cluster.control_plane and all(node.name in cluster.fresh for node in cluster.control_plane):
        return []  # the control plane is new, so the rollbacks in the state belong to a cluster that no longer exists
    names = [addon.name for addon in wanted if addon.name in cluster.record.rolled_back_addons]
    return [name for name in names if name not in found or found[name].plan.changes]


def _find_unready(wanted: Iterable[Chosen], found: Mapping[str, Comparison]) -> list[str]:
    """List the unchanged addons that have `wait` set but are not ready.

    Without this check, the run after a failed run would succeed immediately.
    """
    required = {addon.name for addon in wanted if addon.spec.wait}
    return [name for name, comparison in found.items() if name in required and comparison.settled and not comparison.ready]


def _name_unready(cluster: Cluster, names: Iterable[str]) -> PhaseRun:
    for name in names:
        yield Say(text=f"{name} is unchanged, but not ready", warning=True)
    return cluster


def _not_compared(addon: Chosen) -> AddonPlan:
    return AddonPlan(name=addon.name, version=addon.release.version, predicted=True)


def _with_plans(cluster: Cluster, plans: Iterable[AddonPlan]) -> Cluster:
    """Add the addon plans to the cluster. A plan without changes does not replace the plan from an earlier phase."""
    new = {each.name: each for each in plans if each.changes or each.name not in cluster.addon_plans}
    for name in (name for name, plan in new.items() if plan.changes):
        cluster = cluster.with_waiting(f"its pods of {name}{PERHAPS}", cluster.silent_members)
    return replace(cluster, addon_plans={**cluster.addon_plans, **new})


def _name_leftovers(cluster: Cluster, wanted: Iterable[Chosen]) -> PhaseRun:
    """Warn about installed addons that are no longer in the spec."""
    for name in sorted(set(cluster.record.addons) - {each.name for each in wanted}):
        yield Say(text=f"{name} is installed, but no longer in the spec: sloth addons remove {name}", warning=True)
    return cluster


def _install(order: Api, installer: Installer, addons: Sequence[Chosen]) -> Generator[Order, Any, None]:
    """Run the installation request. If a deploy fails, save the failure and the earlier successful deploys in the state."""
    try:
        yield order
    except (SlothError, ManyErrors):
        if installer.failed:
            deployed = [each for each in addons if each.spec.use and each.name in installer.applied]

            def note(record: Record) -> Record:
                record = _installed(deployed, record)
                return replace(record, failed_deploys={**record.failed_deploys, **installer.failed})

            yield UpdateRecord(change=note)
        raise


def _installed(addons: Sequence[Chosen], record: Record) -> Record:
    for entry in (each.spec for each in addons if each.spec.use):
        image = DeployedImage(image=entry.values["image"], written=entry.written_image) if entry.written_image else None
        record = record.with_deploy(entry.name, image)
    return _with_versions(addons, record)


def _with_versions(addons: Iterable[Chosen], record: Record) -> Record:
    versions = {each.name: each.release.version for each in addons}
    return replace(record.without_rollbacks(versions), addons={**record.addons, **versions})
