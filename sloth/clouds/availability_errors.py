"""Errors about unavailable resources: unknown names, sizes not offered at a location, wrong hardware, quotas."""

from __future__ import annotations

import difflib
import re
from collections.abc import Collection, Mapping, Sequence

from sloth.clouds.bill_items_and_substitute_size import suggest_substitute_size
from sloth.clouds.match_pool_to_catalogue import (
    PoolRequest,
    describe_shortfall,
    images_for_architecture,
    is_bootable,
    look_up_size,
)
from sloth.errors import ConfigError
from sloth.model.cloud_plugin_types import Catalogue, Quota
from sloth.model.spec import PoolSpec

_MAX_LISTED_NAMES = 12  # known names that a message lists
# How clouds call what their quotas count.
_SERVERS = frozenset({"servers", "server", "instances", "machines", "virtual machines", "vms", "droplets", "linodes"})
_CPUS = frozenset({"vcpus", "vcpu", "cpus", "cores"})
_VOLUMES = frozenset({"volumes", "disks"})
_MEMORY = frozenset({"memory (mib)"})


def size_errors(request: PoolRequest, catalogue: Catalogue) -> list[ConfigError]:
    """Return errors for a pool's machine sizes that are unknown, are too small, or cannot boot the pool's image."""
    unknown = [
        ConfigError(
            "cloud/unknown-size",
            f"{request.cloud} has no machine type `{size}`",
            where=request.paths["size"],
            detail=_format_known_names("machine types", catalogue.sizes or ()),
            hint=_unknown_size_hint(request, catalogue, size),
        )
        for size in request.sizes
        if catalogue.sizes is not None and size not in catalogue.sizes
    ]
    small = [
        ConfigError(
            "cloud/too-small",
            f"machine type `{size}` of {request.cloud} has {shortfall} "
            f"that a {request.pool.role} node of {request.distribution} needs",
            where=request.paths["size"],
            hint=f"set a larger size in pool {request.pool.name}",
        )
        for size in request.sizes
        if (shortfall := describe_shortfall(request, catalogue, size))
    ]
    unbootable = [
        ConfigError(
            "cloud/architecture",
            f"machine type `{size}` of {request.cloud} is {look_up_size(catalogue, size).architecture}; "
            f"image `{request.images[0]}` is not",
            where=request.paths["size"],
            hint=f"set another size or image in pool {request.pool.name}",
        )
        for size in request.sizes
        if not is_bootable(catalogue, request.images, size)
    ]
    return [*unknown, *small, *unbootable]


def _unknown_size_hint(request: PoolRequest, catalogue: Catalogue, size: str) -> str:
    """Return the hint for an unknown size. The size is mistyped or retired, and only the price list may tell which."""
    other_size = suggest_substitute_size(request, catalogue, request.locations)
    if other_size and size in catalogue.prices.sizes:
        return other_size
    meant = _suggest_close_match(size, catalogue.sizes or (), "")
    return " For the cheapest that fits, ".join(filter(None, (meant, other_size))) or f"sloth providers show {request.cloud}"


def location_errors(request: PoolRequest, catalogue: Catalogue) -> list[ConfigError]:
    """Return an error for every unknown location of a pool, because the nodes should be spread over all its locations."""
    return [
        ConfigError(
            "cloud/unknown-location",
            f"{request.cloud} has no location `{location}`",
            where=request.paths["location"],
            detail=_format_known_names("locations", catalogue.locations),
            hint=_suggest_close_match(location, catalogue.locations, f"sloth providers show {request.cloud}"),
        )
        for location in request.locations
        if catalogue.locations and location not in catalogue.locations
    ]


def size_unavailable_error(
    request: PoolRequest, catalogue: Catalogue, sizes: Sequence[str], allowed: Sequence[str]
) -> ConfigError:
    """Error if none of the pool's sizes is available in any of its locations."""
    has = {size: sorted(look_up_size(catalogue, size).locations & catalogue.locations) for size in sizes}
    elsewhere = sorted({location for found in has.values() for location in found} - set(allowed))
    other_size = suggest_substitute_size(request, catalogue, allowed) or ("another size" if elsewhere else "write another size")
    there = f"add a location such as {elsewhere[0]} to pool {request.pool.name}, or " if elsewhere else ""
    return ConfigError(
        "cloud/not-available",
        f"{_join_with_or(sizes)} not available at {request.cloud} in {_join_with_or(allowed)}",
        where=request.paths["size"],
        detail="\n".join(
            f"{size} can be had in: {', '.join(found[:_MAX_LISTED_NAMES]) or 'none'}" for size, found in has.items()
        ),
        hint=f"{there}{other_size}",
    )


def unknown_image_error(request: PoolRequest, catalogue: Catalogue, location: str, architecture: str) -> ConfigError:
    """Error for an unknown image at that location."""
    names = {key.partition("@")[0] for key in images_for_architecture(catalogue, architecture)}
    elsewhere = not names.isdisjoint(request.images)
    return ConfigError(
        "cloud/unknown-image",
        f"{request.cloud} has no image {_join_with_or([f'`{name}`' for name in request.images])}"
        + (f" in {location}" if elsewhere else ""),
        where=request.paths["image"],
        detail=_format_known_names("images", names),
        hint=f"remove {location} from the pool's locations, or use another image"
        if elsewhere
        else _suggest_close_match(request.images[0], names, f"sloth providers show {request.cloud}"),
    )


def unusable_cloud_error(cloud: str, obstacle: str) -> ConfigError:
    """Build the error for a cloud at which no server can be created."""
    return ConfigError(
        "cloud/unusable",
        f"{cloud}: servers cannot be created; nothing was created",
        detail=obstacle,
        where=f"spec.providers.{cloud}",
        hint="sloth providers show ssh",
    )


def quota_errors(cloud: str, catalogue: Catalogue, sizes: Mapping[str, str], pools: Mapping[str, PoolSpec]) -> list[ConfigError]:
    """Errors for account limits that the new nodes (name -> size) would exceed. A negative limit means none."""
    faults = []
    for quota in catalogue.quotas:
        need = _quota_needed(quota, catalogue, sizes, pools)
        free = quota.limit - quota.used
        if quota.limit >= 0 and need > free:
            faults.append(
                ConfigError(
                    "cloud/quota",
                    (
                        f"{cloud}'s limit of {quota.what} is {_format_number(quota.limit)}{_describe_quota_scope(quota)}: "
                        f"{_format_number(quota.used)} in use, {_format_number(need)} more needed"
                    ),
                    where=f"spec.providers.{cloud}",
                    hint=f"request a higher limit of {quota.what} from {cloud}, or lower a pool's count",
                )
            )
    return faults


def _quota_needed(quota: Quota, catalogue: Catalogue, sizes: Mapping[str, str], pools: Mapping[str, PoolSpec]) -> float:
    """How much of the limit the new nodes need; 0 for unknown limits."""
    what = quota.what.lower()
    sizes = {name: size for name, size in sizes.items() if _is_counted_by_quota(quota, size, pools[name.rpartition("-")[0]])}
    if what in _SERVERS:
        return len(sizes)
    if what in _CPUS:
        return sum(look_up_size(catalogue, size).cpus for size in sizes.values())
    if what in _MEMORY:
        return sum(look_up_size(catalogue, size).memory for size in sizes.values())
    if what in _VOLUMES:
        return sum(len(pools[name.rpartition("-")[0]].options.get("volumes") or ()) for name in sizes)
    return 0


def _is_counted_by_quota(quota: Quota, size: str, pool: PoolSpec) -> bool:
    return quota.spot in (None, bool(pool.options.get("spot"))) and bool(re.match(quota.sizes, size))


def _describe_quota_scope(quota: Quota) -> str:
    return "" if quota.spot is None else " of spot machines" if quota.spot else " of machines that are not spot"


def _format_number(value: float) -> str:
    return f"{value:g}"


def _join_with_or(words: Sequence[str]) -> str:
    return words[0] if len(words) == 1 else f"{', '.join(words[:-1])} or {words[-1]}"


def _format_known_names(what: str, names: Collection[str]) -> str:
    shown = sorted(names)
    more = f" and {len(shown) - _MAX_LISTED_NAMES} more" if len(shown) > _MAX_LISTED_NAMES else ""
    return f"known {what}: {', '.join(shown[:_MAX_LISTED_NAMES])}{more}" if shown else ""


def _suggest_close_match(word: str, known: Collection[str], otherwise: str) -> str:
    near = difflib.get_close_matches(word.lower(), [name.lower() for name in known], n=1, cutoff=0.6)
    meant = next((name for name in known if near and name.lower() == near[0]), "")
    return f"did you mean `{meant}`?" if meant else otherwise
