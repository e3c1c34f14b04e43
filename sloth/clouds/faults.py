"""Errors about unavailable resources: unknown names, sizes not offered at a location, wrong hardware, quotas."""

from __future__ import annotations

import difflib
import re
from collections.abc import Collection, Mapping, Sequence

from sloth.clouds.places import PoolRequest, describe_shortfall, images_of, is_bootable, size_of
from sloth.clouds.prices import advise_size
from sloth.errors import ConfigError
from sloth.model.cloud import Catalogue, Quota
from sloth.model.spec import PoolSpec

_LISTED = 12  # known names that a message lists
# How clouds call what their quotas count.
_SERVERS = frozenset({"servers", "server", "instances", "machines", "virtual machines", "vms", "droplets", "linodes"})
_CPUS = frozenset({"vcpus", "vcpu", "cpus", "cores"})
_VOLUMES = frozenset({"volumes", "disks"})
_MEMORY = frozenset({"memory (mib)"})


def size_faults(request: PoolRequest, catalogue: Catalogue) -> list[ConfigError]:
    """Errors for unknown sizes of a pool, and for those that are too small or cannot boot its image."""
    unknown = [
        ConfigError(
            "cloud/unknown-size",
            f"{request.cloud} has no machine type `{size}`",
            where=request.paths["size"],
            detail=_known("machine types", catalogue.sizes or ()),
            hint=_advise_for_unknown(request, catalogue, size),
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
            f"machine type `{size}` of {request.cloud} is {size_of(catalogue, size).architecture}; "
            f"image `{request.images[0]}` is not",
            where=request.paths["size"],
            hint=f"set another size or image in pool {request.pool.name}",
        )
        for size in request.sizes
        if not is_bootable(catalogue, request.images, size)
    ]
    return [*unknown, *small, *unbootable]


def _advise_for_unknown(request: PoolRequest, catalogue: Catalogue, size: str) -> str:
    """Return the hint for an unknown size. The size is mistyped or retired, and only the price list may tell which."""
    other_size = advise_size(request, catalogue, request.locations)
    if other_size and size in catalogue.prices.sizes:
        return other_size
    meant = _advice(size, catalogue.sizes or (), "")
    return " For the cheapest that fits, ".join(filter(None, (meant, other_size))) or f"sloth providers show {request.cloud}"


def location_faults(request: PoolRequest, catalogue: Catalogue) -> list[ConfigError]:
    """Return an error for every unknown location of a pool, because the nodes should be spread over all its locations."""
    return [
        ConfigError(
            "cloud/unknown-location",
            f"{request.cloud} has no location `{location}`",
            where=request.paths["location"],
            detail=_known("locations", catalogue.locations),
            hint=_advice(location, catalogue.locations, f"sloth providers show {request.cloud}"),
        )
        for location in request.locations
        if catalogue.locations and location not in catalogue.locations
    ]


def nowhere_fault(request: PoolRequest, catalogue: Catalogue, sizes: Sequence[str], allowed: Sequence[str]) -> ConfigError:
    """Error if none of the pool's sizes is available in any of its locations."""
    has = {size: sorted(size_of(catalogue, size).locations & catalogue.locations) for size in sizes}
    elsewhere = sorted({location for found in has.values() for location in found} - set(allowed))
    other_size = advise_size(request, catalogue, allowed) or ("another size" if elsewhere else "write another size")
    there = f"add a location such as {elsewhere[0]} to pool {request.pool.name}, or " if elsewhere else ""
    return ConfigError(
        "cloud/not-available",
        f"{_list(sizes)} not available at {request.cloud} in {_list(allowed)}",
        where=request.paths["size"],
        detail="\n".join(f"{size} can be had in: {', '.join(found[:_LISTED]) or 'none'}" for size, found in has.items()),
        hint=f"{there}{other_size}",
    )


def image_fault(request: PoolRequest, catalogue: Catalogue, location: str, architecture: str) -> ConfigError:
    """Error for an unknown image at that location."""
    names = {key.partition("@")[0] for key in images_of(catalogue, architecture)}
    elsewhere = not names.isdisjoint(request.images)
    return ConfigError(
        "cloud/unknown-image",
        f"{request.cloud} has no image {_list([f'`{name}`' for name in request.images])}"
        + (f" in {location}" if elsewhere else ""),
        where=request.paths["image"],
        detail=_known("images", names),
        hint=f"remove {location} from the pool's locations, or use another image"
        if elsewhere
        else _advice(request.images[0], names, f"sloth providers show {request.cloud}"),
    )


def obstacle_fault(cloud: str, obstacle: str) -> ConfigError:
    """Build the error for a cloud at which no server can be created."""
    return ConfigError(
        "cloud/unusable",
        f"{cloud}: servers cannot be created; nothing was created",
        detail=obstacle,
        where=f"spec.providers.{cloud}",
        hint="sloth providers show ssh",
    )


def quota_faults(cloud: str, catalogue: Catalogue, sizes: Mapping[str, str], pools: Mapping[str, PoolSpec]) -> list[ConfigError]:
    """Errors for account limits that the new nodes (name -> size) would exceed. A negative limit means none."""
    faults = []
    for quota in catalogue.quotas:
        need = _need(quota, catalogue, sizes, pools)
        free = quota.limit - quota.used
        if quota.limit >= 0 and need > free:
            faults.append(
                ConfigError(
                    "cloud/quota",
                    (
                        f"{cloud}'s limit of {quota.what} is {_number(quota.limit)}{_whose(quota)}: {_number(quota.used)} "
                        f"in use, {_number(need)} more needed"
                    ),
                    where=f"spec.providers.{cloud}",
                    hint=f"request a higher limit of {quota.what} from {cloud}, or lower a pool's count",
                )
            )
    return faults


def _need(quota: Quota, catalogue: Catalogue, sizes: Mapping[str, str], pools: Mapping[str, PoolSpec]) -> float:
    """How much of the limit the new nodes need; 0 for unknown limits."""
    what = quota.what.lower()
    sizes = {name: size for name, size in sizes.items() if _counts(quota, size, pools[name.rpartition("-")[0]])}
    if what in _SERVERS:
        return len(sizes)
    if what in _CPUS:
        return sum(size_of(catalogue, size).cpus for size in sizes.values())
    if what in _MEMORY:
        return sum(size_of(catalogue, size).memory for size in sizes.values())
    if what in _VOLUMES:
        return sum(len(pools[name.rpartition("-")[0]].options.get("volumes") or ()) for name in sizes)
    return 0


def _counts(quota: Quota, size: str, pool: PoolSpec) -> bool:
    return quota.spot in (None, bool(pool.options.get("spot"))) and bool(re.match(quota.sizes, size))


def _whose(quota: Quota) -> str:
    return "" if quota.spot is None else " of spot machines" if quota.spot else " of machines that are not spot"


def _number(value: float) -> str:
    return f"{value:g}"


def _list(words: Sequence[str]) -> str:
    return words[0] if len(words) == 1 else f"{', '.join(words[:-1])} or {words[-1]}"


def _known(what: str, names: Collection[str]) -> str:
    shown = sorted(names)
    more = f" and {len(shown) - _LISTED} more" if len(shown) > _LISTED else ""
    return f"known {what}: {', '.join(shown[:_LISTED])}{more}" if shown else ""


def _advice(word: str, known: Collection[str], otherwise: str) -> str:
    near = difflib.get_close_matches(word.lower(), [name.lower() for name in known], n=1, cutoff=0.6)
    meant = next((name for name in known if near and name.lower() == near[0]), "")
    return f"did you mean `{meant}`?" if meant else otherwise
