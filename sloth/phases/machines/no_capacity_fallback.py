"""Lets the `Machines` phase fall back to a pool's next size or location when a cloud has no capacity."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from functools import partial

from sloth.clouds.capacity_refusals import Choice, NoCapacity, refused_choices, with_refused_choices
from sloth.clouds.match_pool_to_catalogue import ADVICE, FIRST_PRICE, INHERITED, Placement
from sloth.errors import ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord
from sloth.phases.machines.announce_costs import Fallback, announce_fallbacks
from sloth.phases.machines.choose_cloud_placements import choose_placements, with_placements
from sloth.phases.machines.fetch_artifacts_for_cpu_arch import ensure_artifacts


def fall_back_to_next_choice(cluster: Cluster, failure: SlothError | ManyErrors) -> PhaseRun:
    """Save new placements for the nodes that the cloud refused. Raises `failure` unless a retry is possible and allowed."""
    errors = flat([failure])
    refusals = [error for error in errors if isinstance(error, NoCapacity)]
    for refusal in refusals:
        cluster = yield from _choose_next_placements(cluster, refusal, failure)
    if cluster.as_planned or len(refusals) < len(errors):
        raise failure
    return cluster


def forget_refusals(cluster: Cluster, providers: Iterable[str]) -> PhaseRun:
    """Clear the saved sizes and locations for which these clouds had no capacity.

    Capacity comes back, so later nodes try their first choice again.
    """
    for provider in providers:
        if refused_choices(cluster.record, provider):
            cluster = yield from save_refused_choices(cluster, provider, ())
    return cluster


def _choose_next_placements(cluster: Cluster, refusal: NoCapacity, failure: Exception) -> PhaseRun:
    provider = refusal.provider
    before = cluster.record.placements(provider)
    refused = refused_choices(cluster.record, provider) | {Choice.of(before[name]) for name in refusal.refused}
    cluster = yield from save_refused_choices(cluster, provider, refused)
    names = tuple(name for name in refusal.waiting if Choice.of(before[name]) in refused)
    chosen = yield from choose_placements(cluster, {provider: names})
    after = chosen[provider]
    stuck = [name for name in names if Choice.of(after[name]) in refused]
    if stuck:
        yield from report_exhausted_choices(cluster, refusal, stuck)
        if advice := after[stuck[0]].get(ADVICE):
            refusal.hint = f"{advice}, or try again later: sloth up"
        if any(before[name].get("volumes") for name in stuck):
            refusal.detail += "\na node whose volumes are from an earlier run stays in their location"
        raise failure
    if cluster.as_planned:
        advise_new_plan(refusal)
        return cluster
    yield from announce_fallbacks([_describe_fallback(name, before[name], after[name]) for name in names])
    record = yield UpdateRecord(change=partial(with_placements, chosen=chosen))
    return (yield from ensure_artifacts(replace(cluster, record=record), names))


def report_exhausted_choices(cluster: Cluster, refusal: NoCapacity, stuck: Iterable[str]) -> PhaseRun:
    """Add all sizes and locations that the cloud refused to the error.

    The saved refusals are then cleared, so that the next run starts with the first choice.
    """
    refused = sorted(refused_choices(cluster.record, refusal.provider))
    tried = ", ".join(dict.fromkeys(f"{choice.size} in {choice.location}" for choice in refused))
    refusal.detail += f"\nrefused: {tried}\nnothing is left to try for {', '.join(stuck)}"
    return (yield from forget_refusals(cluster, [refusal.provider]))


def advise_new_plan(refusal: NoCapacity) -> None:
    """Explain in the error that a saved plan does not allow falling back to the next choice."""
    refusal.detail += "\na saved plan allows no other machines; a new plan has the next size or location"
    refusal.hint = "sloth plan"


def save_refused_choices(cluster: Cluster, provider: str, choices: Collection[Choice]) -> PhaseRun:
    """Save the choices that the provider has refused."""
    record = yield UpdateRecord(change=partial(with_refused_choices, provider=provider, choices=choices))
    return replace(cluster, record=record)


def _describe_fallback(name: str, old: Placement, new: Placement) -> Fallback:
    text = f"no capacity for {old['size']} in {old['location']}; trying {new['size']} in {new['location']}"
    if INHERITED in new:
        text += f" (which cannot attach disks in {new[INHERITED]})"
    return Fallback(name=name, reason=text, placement=new, wanted_price=old.get("price", new.get(FIRST_PRICE)))
