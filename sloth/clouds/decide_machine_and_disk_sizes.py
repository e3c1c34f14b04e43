"""Decides the machine and disk sizes in a node's placement from the spec and the actual sizes. All functions are pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from sloth.clouds.match_pool_to_catalogue import FIRST_PRICE, Placement
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.disk_sizes import (
    DISK,
    SYSTEM_DISK,
    MeasuredSizes,
    Sizing,
    describe_disk,
    list_disks,
    list_wanted_disks,
    with_disk_size,
    with_pending_growth,
)
from sloth.model.spec import ClusterSpec, PoolSpec

_NOT_OFFERED = "its provider cannot enlarge it"


@dataclass(frozen=True, kw_only=True)
class PoolSizes:
    """The sizes that a pool asks for."""

    sizing: Sizing
    machine_types: tuple[str, ...]
    disks: Mapping[str, int]
    applied_disks: Mapping[str, int]  # in the spec of the last complete `up`; empty without one

    @classmethod
    def of(cls, cloud: Cloud, spec: ClusterSpec, pool: PoolSpec, document: Mapping[str, Any]) -> PoolSizes:
        """Read a pool's sizes from the spec, and its last applied disk sizes from the record's `document`."""
        disks = list_wanted_disks(cloud.sizing, cloud.options(spec), pool.options)
        applied = document.get("spec") or {}
        provider = (applied.get("providers") or {}).get(cloud.name) or {}
        old_pool = next((each for each in applied.get("pools") or () if each.get("name") == pool.name), None)
        applied_disks = list_wanted_disks(cloud.sizing, provider, old_pool) if old_pool else {}
        types = cloud.choices(spec, pool, "size")
        return cls(sizing=cloud.sizing, machine_types=types, disks=disks, applied_disks=applied_disks)

    def complete(self, placement: Placement) -> Placement:
        """Add the size of the system disk, which earlier releases did not record."""
        if SYSTEM_DISK in self.disks and DISK not in placement:
            return {**placement, DISK: (self.applied_disks or self.disks)[SYSTEM_DISK]}
        return placement

    def list_differing_disks(self, placement: Placement) -> list[str]:
        """List the disks whose size differs from the pool's. With size 0, the machine type determines the system disk."""
        return [disk for disk, size in list_disks(placement).items() if self.disks.get(disk) not in (None, 0, size)]

    def needs_measuring(self, placement: Placement) -> bool:
        """Return whether the actual sizes at the cloud could change the placement."""
        is_first_choice = placement["size"] in self.machine_types[:1]
        return bool(self.list_differing_disks(placement) or (self.sizing.server and not is_first_choice))


@dataclass
class Resized:
    """A node's next placement, and why it differs from the spec."""

    placement: Placement
    shrinking: list[str] = field(default_factory=list)  # what the spec would make smaller
    staying: list[str] = field(default_factory=list)  # what keeps another size than the spec's


def resize_placement(placement: Placement, wanted: PoolSizes, measured: MeasuredSizes) -> Resized:
    """Update a placement to the spec's sizes where the cloud already has them or can resize in place. Disks never shrink."""
    result = Resized(placement)
    if measured.size != placement["size"] and measured.size in wanted.machine_types:
        rest = {key: value for key, value in placement.items() if key not in ("price", "currency", "why", FIRST_PRICE)}
        result.placement = {**rest, "size": measured.size, **measured.price}
    for disk in wanted.list_differing_disks(placement):
        _resize_disk(result, disk, wanted, measured)
    return result


def _resize_disk(result: Resized, disk: str, wanted: PoolSizes, measured: MeasuredSizes) -> None:
    recorded, target = list_disks(result.placement)[disk], wanted.disks[disk]
    if disk not in measured.disks:  # it has yet to be created
        result.placement = with_pending_growth(with_disk_size(result.placement, disk, target), disk, None)
        return
    present = measured.disks[disk] or recorded
    # The record is ahead of the cloud after a failed or interrupted run.
    size = min(present, max(recorded, target))
    if present > target and wanted.applied_disks.get(disk, recorded) > target:
        result.shrinking.append(f"{describe_disk(disk)} has {present} GiB, and the spec says {target}")
    elif present > target:
        result.staying.append(f"{describe_disk(disk)} keeps its {present} GiB, because no disk can shrink")
    elif present < target and (obstacle := _find_growth_obstacle(wanted.sizing, disk, measured.size, present, target)):
        result.staying.append(f"{describe_disk(disk)} does not grow to {target} GiB: {obstacle}")
    else:
        size = target
    result.placement = with_disk_size(result.placement, disk, size)
    if size > min(recorded, present):
        result.placement = with_pending_growth(result.placement, disk, present)


def _find_growth_obstacle(sizing: Sizing, disk: str, machine_type: str, present: int, target: int) -> str:
    if disk == SYSTEM_DISK:
        return sizing.system_disk.obstacle if sizing.system_disk else _NOT_OFFERED
    if not sizing.volume:
        return _NOT_OFFERED
    # Without a server, nothing can be disturbed.
    return sizing.volume_obstacle(machine_type, present, target) if sizing.volume_obstacle and machine_type else ""
