"""Chooses the size, location and image of each new node before anything is created. The state keeps the choice.

A pool's sizes are tried in order, and new nodes are spread across the pool's locations. A node that succeeds another node first
tries all sizes in the predecessor's location. All problems are reported together.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from sloth.clouds.availability_errors import (
    location_errors,
    quota_errors,
    size_errors,
    size_unavailable_error,
    unknown_image_error,
)
from sloth.clouds.bill_items_and_substitute_size import suggest_substitute_size
from sloth.clouds.capacity_refusals import Choice
from sloth.clouds.choose_node_image import Images
from sloth.clouds.match_pool_to_catalogue import (
    ADVICE,
    FIRST_PRICE,
    INHERITED,
    LocationSpread,
    Placement,
    PoolRequest,
    describe_shortfall,
    is_bootable,
    is_offered,
    look_up_size,
)
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import ConfigError
from sloth.model.architecture import AMD64
from sloth.model.cloud_plugin_types import Catalogue, Wanted
from sloth.model.host_requirements import get_host_needs
from sloth.model.spec import ClusterSpec, PoolSpec

Chosen = tuple[dict[str, Placement], list[ConfigError]]


@dataclass(frozen=True, kw_only=True)
class PlacementHistory:
    """Constraints on placement that result from the nodes' predecessors and from earlier attempts to create the nodes."""

    refused: frozenset[Choice] = frozenset()  # chosen only if nothing else is left
    locations: Mapping[str, str] = field(default_factory=dict)  # node -> where its volumes or its kept address are
    inherited: Mapping[str, str] = field(default_factory=dict)  # node -> its predecessor's location


def catalogue_request(cloud: Cloud, spec: ClusterSpec, pinned: Mapping[str, str] | None = None) -> Wanted:
    """All sizes, locations and images in the spec for this cloud, to request from its catalogue."""
    requests = [PoolRequest.of(cloud, spec, pool) for pool in spec.pools if pool.provider == cloud.name]
    names = [name for request in requests for name in request.images]
    ids = Images(cloud, spec, pinned or {}).ids_to_check(names)
    return Wanted(
        sizes=tuple(dict.fromkeys(size for request in requests for size in request.sizes)),
        locations=tuple(dict.fromkeys(location for request in requests for location in request.locations)),
        images=tuple(dict.fromkeys([*names, *ids])),
    )


def choose_placements(
    cloud: Cloud,
    spec: ClusterSpec,
    catalogue: Catalogue,
    new: Sequence[str],
    known: Mapping[str, Placement],
    *,
    pinned: Mapping[str, str] | None = None,
    attempts: PlacementHistory | None = None,
) -> Chosen:
    """Return the placements of the nodes named in `new`, and all problems. `known` has the placements of the remaining nodes.

    A placement has `size`, `location`, `image` (an id), `image_name` (its key in sloth.lock); `price` per month and `currency`
    if known; `why` if the first choice was not available; `architecture` unless it is amd64. `pinned` = ids by image name, from
    sloth.lock. Pools without new nodes are skipped, because a discontinued size does not affect existing nodes.
    """
    pools = {pool.name: pool for pool in spec.pools if pool.provider == cloud.name}
    images = Images(cloud, spec, pinned or {})
    spread = LocationSpread()
    for name, placement in known.items():
        if (pool := pools.get(pool_of(name))) and name not in new:
            spread.add(pool, str(placement.get("location", "")))
    placements: dict[str, Placement] = {}
    problems: list[ConfigError] = []
    for pool in pools.values():
        mine = [name for name in new if pool_of(name) == pool.name]
        if mine:
            request = PoolRequest.of(cloud, spec, pool)
            # A size in a list is a fallback: one that the cloud has given up stops nothing while another can be had.
            problems += [] if _usable_sizes(request, catalogue) else size_errors(request, catalogue)
            problems += location_errors(request, catalogue)
            found, faults = _choose_pool_placements(
                request, catalogue, mine, spread, images=images, attempts=attempts or PlacementHistory()
            )
            placements |= found
            problems += faults
    problems += quota_errors(cloud.name, catalogue, _sizes_by_node(pools, new, placements, cloud, spec), pools)
    return placements, list({(each.code, each.where, each.summary): each for each in problems}.values())


def skipped_size_notes(cloud: Cloud, spec: ClusterSpec, catalogue: Catalogue, new: Sequence[str]) -> list[str]:
    """Notes about skipped sizes in the lists of pools with new nodes."""
    growing = {pool_of(name) for name in new}
    requests = [PoolRequest.of(cloud, spec, pool) for pool in spec.pools if pool.provider == cloud.name and pool.name in growing]
    faults = {request.pool.name: size_errors(request, catalogue) for request in requests if _usable_sizes(request, catalogue)}
    return [
        f"pool {pool}: {fault.summary}; using the other entries of the list" for pool, found in faults.items() for fault in found
    ]


def undersized_node_notes(spec: ClusterSpec, catalogue: Catalogue, placements: Mapping[str, Placement]) -> list[str]:
    """Return notes on chosen sizes that are smaller than advised, and on control-plane sizes that the cloud does not describe."""
    distribution = spec.kubernetes.distribution
    notes = []
    for name, placement in placements.items():
        pool = spec.pool(pool_of(name))
        size = look_up_size(catalogue, placement["size"])
        if (
            shortfall := get_host_needs(distribution)
            .get_recommended_capacity(pool.role)
            .describe_shortfall(size.cpus, size.memory)
        ):
            notes.append(f"pool {pool.name}: `{size.name}` has {shortfall} that a node of {distribution} should have")
        elif pool.role == "control-plane" and not size.memory:
            notes.append(f"pool {pool.name}: whether `{size.name}` is large enough can be checked only once its machines run")
    return list(dict.fromkeys(notes))


def pool_of(node: str) -> str:
    """Pool of a node `POOL-ORDINAL`."""
    return node.rpartition("-")[0]


def _choose_pool_placements(
    request: PoolRequest,
    catalogue: Catalogue,
    names: Sequence[str],
    spread: LocationSpread,
    *,
    images: Images,
    attempts: PlacementHistory,
) -> Chosen:
    """Placements and problems of one pool's new nodes."""
    sizes = _usable_sizes(request, catalogue)
    places = [location for location in request.locations if not catalogue.locations or location in catalogue.locations]
    placements: dict[str, Placement] = {}
    faults: list[ConfigError] = []
    successors_first = sorted(names, key=lambda name: name not in attempts.inherited)  # the others fill the gaps
    for name in successors_first if sizes and places else ():  # otherwise the caller has said why
        allowed = [attempts.locations[name]] if name in attempts.locations else places
        ranked = spread.order(request.pool, allowed)
        offered = [
            Choice(request.pool.name, size, location)
            for size in sizes
            for location in ranked
            if is_offered(catalogue, size, location)
        ]
        if not offered:
            return {}, [size_unavailable_error(request, catalogue, sizes, allowed)]
        inherited = attempts.inherited.get(name, "")
        offered = [choice for choice in offered if choice.location == inherited] + offered
        _, size, location = next((choice for choice in offered if choice not in attempts.refused), offered[0])
        architecture = look_up_size(catalogue, size).architecture
        image = images.find(catalogue, request.images, location, architecture)
        spread.add(request.pool, location)
        if image is None:
            faults.append(unknown_image_error(request, catalogue, location, architecture))
            continue
        placement: dict[str, object] = {
            "size": size,
            "location": location,
            "image": image.id,
            "image_name": image.key,
            **({} if architecture == AMD64 else {"architecture": architecture}),
            **catalogue.prices.quote(size, location, spot=request.is_spot),
            **_explain_fallback(replace(request, locations=tuple(allowed)), size, location, ranked[0], inherited),
        }
        first_price = catalogue.prices.find(request.sizes[0], inherited if inherited in allowed else ranked[0])
        if "why" in placement and "price" in placement and first_price:
            placement[FIRST_PRICE] = first_price
        if attempts.refused.issuperset(offered) and (advice := suggest_substitute_size(request, catalogue, allowed)):
            placement[ADVICE] = advice
        placements[name] = placement
    return placements, faults


def _usable_sizes(request: PoolRequest, catalogue: Catalogue) -> list[str]:
    """Return the pool's sizes that exist, are large enough and can boot the pool's image."""
    known = [size for size in request.sizes if catalogue.sizes is None or size in catalogue.sizes]
    large_enough = [size for size in known if not describe_shortfall(request, catalogue, size)]
    return [size for size in large_enough if is_bootable(catalogue, request.images, size)]


def _explain_fallback(request: PoolRequest, size: str, location: str, first_location: str, inherited: str) -> dict[str, str]:
    """Return the placement fields that explain why the size or location is a fallback. Return {} for the first choice."""
    if location == inherited:
        return {} if size == request.sizes[0] else {"why": f"{request.sizes[0]} is not available in {location}"}
    if inherited in request.locations:
        return {"why": f"no size is available in {inherited}, where the disks of its predecessor stay", INHERITED: inherited}
    if size != request.sizes[0]:
        return {"why": f"{request.sizes[0]} is not available in {', '.join(request.locations)}"}
    return {"why": f"{size} is not available in {first_location}"} if location != first_location else {}


def _sizes_by_node(
    pools: Mapping[str, PoolSpec], new: Sequence[str], placements: Mapping[str, Placement], cloud: Cloud, spec: ClusterSpec
) -> dict[str, str]:
    """Map each new node to its chosen size, or else to the first requested size, so that quotas are always checked."""
    sizes = {}
    for name in new:
        if pool := pools.get(pool_of(name)):
            first = (*cloud.choices(spec, pool, "size"), "")[0]
            sizes[name] = str(placements[name]["size"]) if name in placements else first
    return sizes
