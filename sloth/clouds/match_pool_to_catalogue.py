"""Matches the sizes and locations of a pool with the cloud's offer."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.architecture import AMD64, ARM64
from sloth.model.cloud_plugin_types import Catalogue, Size, image_for
from sloth.model.host_requirements import get_host_needs
from sloth.model.spec import ClusterSpec, PoolSpec

Placement = Mapping[str, Any]
Placements = Mapping[str, Placement]  # by node
INHERITED = "inherited_location"  # in the placement of a successor that could not have it
FIRST_PRICE = "first_price"  # in the placement of a fallback: what the first choice costs
ADVICE = "advice"  # in a placement that the cloud has refused already: a size to use instead


@dataclass(frozen=True, kw_only=True)
class PoolRequest:
    """The values that a pool requests, and their paths in the spec."""

    pool: PoolSpec
    cloud: str
    sizes: tuple[str, ...]
    locations: tuple[str, ...]
    images: tuple[str, ...]
    paths: Mapping[str, str]  # `size`, `location`, `image` -> path
    distribution: str
    architecture: str = AMD64  # as far as the spec tells
    similar_sizes: tuple[str, ...] = ()  # to the first; they may not exist

    @property
    def is_spot(self) -> bool:
        return bool(self.pool.options.get("spot"))

    @classmethod
    def of(cls, cloud: Cloud, spec: ClusterSpec, pool: PoolSpec) -> PoolRequest:
        """Read a pool's settings; missing ones come from `spec.providers.NAME`."""
        paths = {
            name: f"spec.pools[{pool.name}].{name}" if pool.options.get(name) else f"spec.providers.{cloud.name}.{name}"
            for name in ("size", "location", "image")
        }
        return cls(
            pool=pool,
            cloud=cloud.name,
            sizes=cloud.choices(spec, pool, "size"),
            locations=cloud.choices(spec, pool, "location"),
            images=cloud.image_choices(spec, pool),
            paths=paths,
            distribution=spec.kubernetes.distribution,
            architecture=cloud.architecture(spec, pool),
            similar_sizes=_list_similar_sizes(cloud, next(iter(cloud.choices(spec, pool, "size")), "")),
        )


def _list_similar_sizes(cloud: Cloud, size: str) -> tuple[str, ...]:
    for group in cloud.similar_sizes:
        for template in group:
            start, end = map(re.escape, template.split("{}"))
            if match := re.fullmatch(rf"{start}(\d+){end}" if end else f"{start}(.+)", size):
                return tuple(other.format(match[1]) for other in group if other != template)
    return ()


@dataclass
class LocationSpread:
    """Counts nodes per location, to spread new nodes.

    A new node goes where its pool has the fewest nodes; ties are decided by the count for its role, then by the listed order.
    """

    _pool: Counter[tuple[str, str]] = field(default_factory=Counter)
    _role: Counter[tuple[str, str]] = field(default_factory=Counter)

    def add(self, pool: PoolSpec, location: str) -> None:
        """Count one more node of `pool` in `location`."""
        self._pool[pool.name, location] += 1
        self._role[pool.role, location] += 1

    def order(self, pool: PoolSpec, locations: Sequence[str]) -> list[str]:
        """Sort the locations so that the best location for a new node of `pool` comes first."""
        return sorted(locations, key=lambda place: (self._pool[pool.name, place], self._role[pool.role, place]))


def look_up_size(catalogue: Catalogue, name: str) -> Size:
    """Known properties of a size."""
    return (catalogue.sizes or {}).get(name) or Size(name=name)


def describe_shortfall(request: PoolRequest, catalogue: Catalogue, name: str) -> str:
    """Describe the CPUs or memory that a size lacks for the pool's nodes. Return "" if the cloud reports no shortfall."""
    size = look_up_size(catalogue, name)
    return get_host_needs(request.distribution).minimum(request.pool.role).describe_shortfall(size.cpus, size.memory)


def is_offered(catalogue: Catalogue, name: str, location: str) -> bool:
    """Return whether the size `name` is available in `location`, as far as the cloud reports it."""
    return look_up_size(catalogue, name).is_offered(location)


def images_for_architecture(catalogue: Catalogue, architecture: str) -> dict[str, str]:
    """The catalogue's images for that architecture, by `NAME` or `NAME@LOCATION`."""
    mark = image_for("", ARM64)
    return {key.replace(mark, ""): ident for key, ident in catalogue.images.items() if (mark in key) == (architecture == ARM64)}


def is_bootable(catalogue: Catalogue, images: Sequence[str], size: str) -> bool:
    """Return False if the cloud offers these images only for an architecture that differs from the size's architecture."""
    offers = {each: images_for_architecture(catalogue, each) for each in (AMD64, ARM64)}
    names = {kind: {*(key.partition("@")[0] for key in found), *found.values()} for kind, found in offers.items()}
    has = [kind for kind in names if names[kind].intersection(images)]
    return not has or look_up_size(catalogue, size).architecture in has


def image_key(catalogue: Catalogue, name: str, location: str, architecture: str = AMD64) -> str:
    """Return the catalogue's key for an image: `NAME@LOCATION` if the ids differ between locations, otherwise `NAME`."""
    name = image_for(name, architecture)
    here = f"{name}@{location}"
    return here if here in catalogue.images else name
