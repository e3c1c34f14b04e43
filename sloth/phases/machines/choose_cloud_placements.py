"""Checks availability at the clouds and chooses the placement of each new node, before anything is created.

The placements are saved in the state first, so that a run after an interruption creates the same machines.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from sloth.clouds.bill_items_and_substitute_size import make_bill_item
from sloth.clouds.inherit_predecessor_location import inherit_locations, predict_locations
from sloth.clouds.match_pool_to_catalogue import FIRST_PRICE, INHERITED, Placements
from sloth.errors import ConfigError, ManyErrors, SlothError, flat, raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import ChoosePlacements as Choose
from sloth.model.phase_and_request_types import PhaseRequest, PhaseRun, SurveyMachines, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.machines.announce_costs import Fallback, announce_fallbacks, announce_purchase
from sloth.phases.machines.fetch_artifacts_for_cpu_arch import ensure_artifacts
from sloth.phases.machines.outdated_machines import list_differing_pool_fields

_IMAGE = ("image", "image_name", "withdrawn_image")
_CHOSEN = ("size", "location", *_IMAGE, "architecture", "price", "currency", "why", "disk", FIRST_PRICE, INHERITED)


@dataclass(frozen=True)
class Preflight:
    """A phase that places the new nodes. Existing machines keep their placement, and the local and ssh providers are skipped."""

    title: str = "Preflight"
    # Choose a current image for nodes whose servers have vanished, in workflows that recreate those servers.
    renews_images: bool = False

    def run(self, cluster: Cluster) -> PhaseRun:
        """Save the placements of new nodes. The problems of all providers are raised together."""
        if self.renews_images:
            cluster = yield from _renew_images(cluster)
        new = yield from _find_unplaced_nodes(cluster)
        if not new:
            return cluster
        chosen = yield from choose_placements(cluster, new)
        for provider, placements in chosen.items():
            yield from _announce_placements(cluster, provider, placements)
        if chosen:
            cluster = replace(cluster, record=(yield UpdateRecord(change=lambda record: with_placements(record, chosen))))
        return (yield from ensure_artifacts(cluster, [name for placements in chosen.values() for name in placements]))


@dataclass
class LocateSuccessors:
    """A phase that asks the clouds where these nodes can get new machines. It fills `locations` and saves nothing."""

    names: Collection[str]
    locations: dict[str, str] = field(default_factory=dict)
    title: str = "Check the new machines"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Find the locations, and raise the problems of all providers. Quotas are ignored, as the old machines still count."""
        self.locations = predict_locations(cluster.spec, cluster.record, cluster.plan, self.names)
        leases = [lease for lease in cluster.plan.leases if lease.name in self.names]
        leases = [lease for lease in leases if lease.name in self.locations or cluster.record.is_at_cloud(lease.name)]
        if not leases:
            return cluster
        # Probe with names that no node has, so that the old machine's volumes do not tie the choice to their location.
        probes = {lease.name: f"{lease.pool}-0{lease.ordinal}" for lease in leases}
        providers = dict.fromkeys(lease.provider for lease in leases)
        inherited = inherit_locations(cluster.spec, cluster.record, cluster.plan, self.names)
        order = Choose(
            names={each: tuple(probes[lease.name] for lease in leases if lease.provider == each) for each in providers},
            known={each: _get_remaining_placements(cluster, each, self.names) for each in providers},
            inherited={probes[name]: location for name, location in inherited.items()},
        )
        chosen = yield from _request_placements(order, counts=lambda code: code != "cloud/quota")
        for lease in leases:
            if placement := chosen.get(lease.provider, {}).get(probes[lease.name]):
                self.locations[lease.name] = placement["location"]
        return cluster


def _renew_images(cluster: Cluster) -> PhaseRun:
    """Give nodes whose servers have vanished the size and image of a new node, because the old ones may have been retired."""
    known = [
        lease
        for lease in cluster.plan.leases
        if cluster.record.node(lease.name).host_keys and cluster.record.is_at_cloud(lease.name)
    ]
    for provider in dict.fromkeys(lease.provider for lease in known):
        existing = {machine.name for machine in (yield SurveyMachines(provider=provider, complete=True))}
        names = tuple(lease.name for lease in known if lease.provider == provider and lease.name not in existing)
        if not names:
            continue
        chosen = yield from choose_placements(cluster, {provider: names}, counts=lambda code: code == "cloud/unknown-image")
        old = cluster.record.placements(provider)
        successors = {name: _renew_placement(cluster, name, old[name], new) for name, new in chosen.get(provider, {}).items()}
        renewed = {name: placement for name, placement in successors.items() if placement != old[name]}
        unmoved = [name for name, new in successors.items() if all(new[key] == old[name][key] for key in ("size", "location"))]
        yield from _announce_placements(cluster, provider, successors, agreed=unmoved)
        if renewed:
            record = yield UpdateRecord(change=partial(with_placements, chosen={provider: renewed}))
            cluster = replace(cluster, record=record)
    return cluster


def _renew_placement(cluster: Cluster, name: str, old: Mapping[str, Any], new: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the placement for recreating a server that no longer exists at the cloud.

    The server moves to another location only if the spec no longer lists the server's size, and never if the server has volumes.
    """
    from sloth.clouds.choose_size_location_image import pool_of

    pool = cluster.spec.pool(pool_of(name))
    options = {**cluster.spec.providers.get(pool.provider, {}), **pool.options}
    if new["location"] == old["location"] or "size" in list_differing_pool_fields(old, options):
        kept = {key: value for key, value in old.items() if key not in _CHOSEN}
        return {**kept, **{key: value for key, value in new.items() if key in _CHOSEN}}
    return {**old, **{key: new[key] for key in _IMAGE if key in new}} if _is_image_compatible(new, old) else old


def _is_image_compatible(new: Mapping[str, Any], old: Mapping[str, Any]) -> bool:
    is_elsewhere = new["location"] != old["location"] and new["location"] in new["image_name"].split("@")
    return not is_elsewhere and new.get("architecture") == old.get("architecture")


def choose_placements(
    cluster: Cluster, new: Mapping[str, tuple[str, ...]], *, counts: Callable[[str], bool] = lambda code: True
) -> Generator[PhaseRequest, Any, dict[str, Placements]]:
    """Ask the providers to place these nodes, and raise their problems together.

    A problem with the spec is raised only if `counts` returns True for its error code.
    """
    known = {provider: _get_remaining_placements(cluster, provider, names) for provider, names in new.items()}
    inherited = inherit_locations(cluster.spec, cluster.record, cluster.plan, {name for names in new.values() for name in names})
    return (yield from _request_placements(Choose(names=new, known=known, inherited=inherited), counts))


def _request_placements(order: Choose, counts: Callable[[str], bool]) -> Generator[PhaseRequest, Any, dict[str, Placements]]:
    answers: dict[str, Placements | Exception] = yield order
    _raise_provider_problems([answer for answer in answers.values() if isinstance(answer, Exception)], counts)
    return {provider: answer for provider, answer in answers.items() if not isinstance(answer, Exception)}


def _find_unplaced_nodes(cluster: Cluster) -> Generator[PhaseRequest, Any, dict[str, tuple[str, ...]]]:
    """Return, by provider, the nodes that have no placement or whose machine was never created.

    Nodes without a machine are placed again, so that changing the size in the spec takes effect after a failed creation.
    """
    found: dict[str, tuple[str, ...]] = {}
    for provider in dict.fromkeys(lease.provider for lease in cluster.plan.leases):
        names = [lease.name for lease in cluster.plan.leases if lease.provider == provider]
        placed = cluster.record.placements(provider)
        doubtful = [name for name in names if name in placed and not cluster.record.node(name).host_keys]
        there = {machine.name for machine in (yield SurveyMachines(provider=provider))} if doubtful else set()
        new = tuple(name for name in names if name not in placed or (name in doubtful and name not in there))
        if new:
            found[provider] = new
    return found


def _get_remaining_placements(cluster: Cluster, provider: str, new: Collection[str]) -> Placements:
    others = {*new, *cluster.plan.leaving.get(provider, ())}
    return {name: placement for name, placement in cluster.record.placements(provider).items() if name not in others}


def with_placements(record: Record, chosen: Mapping[str, Placements]) -> Record:
    """Return the state with these placements, and without the architectures of the nodes' previous machines."""
    for provider, placements in chosen.items():
        record = record.with_placements(provider, placements)
        record = record.with_architectures({name: "" for name in placements if record.node(name).architecture})
    return record


def _raise_provider_problems(errors: Sequence[Exception], counts: Callable[[str], bool]) -> None:
    """Raise the problems of all providers together. Problems with the spec are merged into one error, as in spec validation."""
    if not all(isinstance(error, (SlothError, ManyErrors)) for error in errors):
        raise_all("preflight", errors)
    problems = [problem for error in flat(errors) for problem in _split_problems(error)]
    problems = [problem for problem in problems if not isinstance(problem, ConfigError) or counts(problem.code)]
    of_spec = tuple(problem for problem in problems if isinstance(problem, ConfigError))
    if len(problems) > 1 and len(of_spec) == len(problems):
        raise ConfigError(
            "cloud/preflight",
            f"{len(problems)} requested resources are not available; nothing was created",
            detail="\n".join(f"{problem.where}: {problem.summary} ({problem.hint})" for problem in problems),
            hint="correct them in the spec, then run `sloth up`",
            problems=of_spec,
        )
    raise_all("preflight", problems)


def _split_problems(error: SlothError) -> Sequence[SlothError]:
    return error.problems if isinstance(error, ConfigError) and error.problems else (error,)


def _announce_placements(
    cluster: Cluster, provider: str, placements: Placements, agreed: Collection[str] = ()
) -> Generator[PhaseRequest, Any, None]:
    """Report the price of the new machines, and the fallbacks of all nodes that are not in `agreed`."""
    fallbacks = [
        Fallback(
            name=name,
            reason=f"{placement['size']} in {placement['location']}, because {placement['why']}",
            placement=placement,
            wanted_price=placement.get(FIRST_PRICE),
        )
        for name, placement in placements.items()
        if placement.get("why") and name not in agreed
    ]
    yield from announce_fallbacks(fallbacks)
    yield from announce_purchase(
        cluster, [make_bill_item(cluster.spec, provider, name, each) for name, each in placements.items()]
    )
