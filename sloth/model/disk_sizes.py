"""How large servers and their disks are: in the spec, in a placement, and at the cloud. Disks are in GiB."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

SYSTEM_DISK = "/"  # its name among a node's disks; no volume can have it
DISK = "disk"  # in a pool and in a placement: the size of the system disk
GROWING = "growing"  # in a placement: disk whose file system has yet to grow -> its size at the cloud when that was noted


@dataclass(frozen=True, kw_only=True)
class SystemDisk:
    """A system disk whose size can be chosen."""

    option: str  # the field of `spec.providers.NAME` for pools without `disk`
    default: int  # 0 = the disk of the machine type
    minimum: int
    maximum: int
    path: str = ""  # of its size among the server's properties; "" if the engine cannot read it
    obstacle: str = ""  # why the engine cannot enlarge it while the server runs, and what the user can do


@dataclass(frozen=True, kw_only=True)
class Sizing:
    """The Pulumi property names under which a cloud's plugin holds sizes. A size that a cloud does not name never grows."""

    server: str = ""  # the machine type
    volume: str = ""
    system_disk: SystemDisk | None = None
    # (machine type, present size, new size) -> like `SystemDisk.obstacle`, for a volume
    volume_obstacle: Callable[[str, int, int], str] | None = None


@dataclass(frozen=True, kw_only=True)
class MeasuredSizes:
    """The machine type and disk sizes that a cloud reports for one node."""

    size: str = ""  # the machine type; "" without a server
    disks: Mapping[str, int] = field(default_factory=dict)  # those that exist; 0 = the cloud does not report the size
    price: Mapping[str, Any] = field(default_factory=dict)  # as in a placement, if the type is not the recorded one


def parse_gib(size: object) -> int:
    """Parse a size such as `100Gi` or `100` into GiB."""
    return int(str(size).removesuffix("Gi"))


def list_disks(fields: Mapping[str, Any]) -> dict[str, int]:
    """Return the disks of a placement, or those that a pool names, with their sizes."""
    volumes = {volume["name"]: parse_gib(volume["size"]) for volume in fields.get("volumes") or ()}
    return {**volumes, SYSTEM_DISK: int(fields[DISK])} if DISK in fields else volumes


def list_wanted_disks(sizing: Sizing, provider: Mapping[str, Any], pool: Mapping[str, Any]) -> dict[str, int]:
    """Return the disks and disk sizes that the provider's and the pool's options request."""
    if sizing.system_disk is None:
        return list_disks(pool)
    default = parse_gib(provider.get(sizing.system_disk.option) or sizing.system_disk.default)
    return {SYSTEM_DISK: default, **list_disks(pool)}


def with_disk_size(placement: Mapping[str, Any], disk: str, size: int) -> dict[str, Any]:
    """Return the placement with another size of one disk."""
    if disk == SYSTEM_DISK:
        return {**placement, DISK: size}
    volumes = [{**volume, "size": f"{size}Gi"} if volume["name"] == disk else volume for volume in placement["volumes"]]
    return {**placement, "volumes": volumes}


def with_pending_growth(placement: Mapping[str, Any], disk: str, size_at_cloud: int | None) -> dict[str, Any]:
    """Return the placement with a note that a disk's file system still has to grow. A size of None removes the note."""
    growing = {name: size for name, size in placement.get(GROWING, {}).items() if name != disk}
    if size_at_cloud is not None:
        growing[disk] = size_at_cloud
    rest = {key: value for key, value in placement.items() if key != GROWING}
    return {**rest, GROWING: growing} if growing else rest


def is_disk_growth_requested(placement: Mapping[str, Any], disk: str) -> bool:
    """Return whether sloth itself has requested a larger size for that disk at the cloud."""
    size = list_disks(placement).get(disk, 0)
    return bool(placement.get(GROWING, {}).get(disk, size) < size)


def describe_disk(disk: str) -> str:
    """Return `system disk` or `volume NAME`."""
    return "system disk" if disk == SYSTEM_DISK else f"volume {disk}"
