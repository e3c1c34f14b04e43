"""Chooses the size, location and image of new nodes from a cloud's catalogue, and reads the sizes of existing nodes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from sloth.clouds.capacity_refusals import Choice, refused_choices
from sloth.clouds.choose_node_image import Images, describe_withdrawn
from sloth.clouds.choose_size_location_image import PlacementHistory, catalogue_request, choose_placements, pool_of
from sloth.clouds.match_pool_to_catalogue import Placement, PoolRequest
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import ConfigError, MachinesError
from sloth.model.cloud_plugin_types import EMPTY, Catalogue, Found
from sloth.model.disk_sizes import GROWING, SYSTEM_DISK, MeasuredSizes, list_disks, with_disk_size, with_pending_growth
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.pulumi import assign_servers_to_stacks
from sloth.pulumi.clean_up_after_no_capacity import select_placements_with_volumes
from sloth.pulumi.cloud_queries import query_cloud
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.read_sizes_and_prevent_shrinking import map_disks_to_resources, measure_node, read_servers_and_volumes
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.workspace import Engine


def place_nodes(
    new: Sequence[str],
    known: Mapping[str, Placement],
    inherited: Mapping[str, str],
    *,
    images: Images,
    catalogue: Catalogue,
    record: Record | None,
    engine: Engine,
    tied: Mapping[str, str] = EMPTY,
) -> dict[str, Placement]:
    """Choose the size, location, image and stack of the `new` nodes. `known` holds the nodes that stay. Raises ConfigError.

    `tied` maps nodes to the location of their kept address.
    """
    cloud = images.cloud
    catalogue = replace(catalogue, listed=engine.find_prices(catalogue_request(cloud, images.spec)))
    recorded = record.placements(cloud.name) if record else {}
    earlier = {name: recorded[name] for name in new if name in recorded}
    bound = select_placements_with_volumes(engine, earlier)
    attempts = PlacementHistory(
        refused=refused_choices(record, cloud.name),
        locations={**tied, **{name: placement["location"] for name, placement in bound.items()}},
        inherited=inherited,
    )
    chosen, problems = choose_placements(cloud, images.spec, catalogue, new, known, pinned=images.pinned, attempts=attempts)
    is_stuck = any(Choice(pool_of(name), each["size"], each["location"]) in attempts.refused for name, each in chosen.items())
    if is_stuck or any(problem.code in ("cloud/not-available", "cloud/unknown-size") for problem in problems):
        catalogue = _with_similar_sizes(catalogue, cloud, images.spec, engine)
        chosen, problems = choose_placements(cloud, images.spec, catalogue, new, known, pinned=images.pinned, attempts=attempts)
    if problems:
        raise _combine_problems(cloud.name, problems)
    chosen = {name: images.mark_withdrawn(placement) for name, placement in chosen.items()}
    for text in describe_withdrawn(chosen.values()):
        engine.emit(Event(kind="warning", title=f"{cloud.name}: {text}"))
    details = {name: assign_servers_to_stacks.build_placement_settings(images.spec, pool_of(name)) for name in chosen}
    roles = {name: str(details[name]["role"]) for name in chosen}
    # A node never changes its stack: the one that it left would delete its volumes.
    stacks = {name: placement.get("stack", 0) for name, placement in earlier.items()}
    stacks |= assign_servers_to_stacks.assign_stacks(
        [name for name in chosen if name not in earlier], roles, {**recorded, **known}
    )
    placements = {name: {**chosen[name], **details[name], "stack": stacks[name]} for name in chosen}
    return {name: _with_existing_volume_sizes(placement, bound.get(name, {})) for name, placement in placements.items()}


def _with_similar_sizes(catalogue: Catalogue, cloud: Cloud, spec: ClusterSpec, engine: Engine) -> Catalogue:
    """Add the similar sizes that an error can suggest. Each size costs a request, so a successful run does not load them."""
    similar = [size for pool in cloud.pools(spec) for size in PoolRequest.of(cloud, spec, pool).similar_sizes]
    if not similar:
        return catalogue
    request = catalogue_request(cloud, spec)
    request = replace(request, sizes=tuple(dict.fromkeys([*request.sizes, *similar])), images=())
    try:
        sizes = query_cloud(engine, lambda: cloud.catalogue(spec, request)).sizes
    except MachinesError:  # it must not hide the error that the advice is for
        return catalogue
    return replace(catalogue, sizes=sizes, listed=engine.find_prices(request))


def _with_existing_volume_sizes(placement: Placement, earlier: Placement) -> Placement:
    """Keep the sizes of the volumes that already exist, because the `Machines` phase decides whether a volume grows."""
    for disk, size in list_disks(earlier).items():
        if disk != SYSTEM_DISK and disk in list_disks(placement):
            placement = with_pending_growth(with_disk_size(placement, disk, size), disk, earlier.get(GROWING, {}).get(disk))
    return placement


def measure_nodes(
    cloud: Cloud, spec: ClusterSpec, placements: Mapping[str, Placement], found: Sequence[Found], engine: Engine
) -> dict[str, MeasuredSizes]:
    """Read the sizes of these nodes, and the prices of changed machine types that will be saved in the state.

    Raises MachinesError.
    """
    stacks = {
        assign_servers_to_stacks.stack_name(cloud.name, int(placement.get("stack", 0))) for placement in placements.values()
    }
    state = [resource for name in sorted(stacks) for resource in PulumiStack(engine, name).resources()]
    parts = [part for name, placement in placements.items() for part in map_disks_to_resources(name, placement).values()]
    live = read_servers_and_volumes(parts, state, found, spec.name, PulumiReader(cloud, engine))
    measured = {name: measure_node(cloud.sizing, name, placement, live) for name, placement in placements.items()}
    request = catalogue_request(cloud, spec)
    resized = [name for name, each in measured.items() if each.size != placements[name]["size"] and each.size in request.sizes]
    if resized:
        prices = (
            engine.find_prices(request)
            if cloud.has_prices
            else query_cloud(engine, lambda: cloud.catalogue(spec, request)).prices
        )
        for name in resized:
            price = prices.quote(measured[name].size, placements[name]["location"], spot=bool(placements[name].get("spot")))
            measured[name] = replace(measured[name], price=price)
    return measured


def _combine_problems(cloud: str, problems: Sequence[ConfigError]) -> ConfigError:
    if len(problems) == 1:
        return problems[0]
    return ConfigError(
        "cloud/preflight",
        f"{cloud}: {len(problems)} requested resources are not available",
        detail="\n".join(f"{problem.where}: {problem.summary}" for problem in problems),
        hint="correct them in the spec, then `sloth up`",
        problems=tuple(problems),
    )


def describe_placement(placement: Mapping[str, object]) -> str:
    """Describe a placement's size, location and image, for a plan."""
    if not placement:
        return ""
    return f"{placement['size']} in {placement['location']}, {placement.get('image_name', placement['image'])}"
