"""Reads the sizes of servers and disks at a cloud, and keeps Pulumi from reducing them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from sloth.clouds.match_pool_to_catalogue import Placement
from sloth.errors import MachinesError
from sloth.model.cloud_drift import CloudReader, LiveResource
from sloth.model.cloud_plugin_types import Found
from sloth.model.disk_sizes import SYSTEM_DISK, MeasuredSizes, Sizing
from sloth.model.progress_event_types import Event
from sloth.pulumi.error_translation import translate_failure
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.stack_with_plan import Task
from sloth.pulumi.translate_progress_events import Report, ResourceReading, get_logical_name

Live = Mapping[str, Mapping[str, Any]]  # logical name -> properties at the cloud


def map_disks_to_resources(node: str, placement: Placement) -> dict[str, str]:
    """Map each of a node's disks to the logical name of the resource that holds the disk."""
    return {SYSTEM_DISK: node, **{volume["name"]: f"{node}-{volume['name']}" for volume in placement.get("volumes", ())}}


def read_servers_and_volumes(
    parts: Iterable[str], state: Sequence[Mapping[str, Any]], found: Sequence[Found], cluster: str, reader: CloudReader
) -> Live:
    """Read the properties of the given servers and volumes, omitting those that do not exist. Raises MachinesError."""
    keys = {get_logical_name(resource["urn"]): (resource["type"], resource["id"]) for resource in state if resource.get("id")}
    # The state lacks what an interrupted run has created.
    keys |= {item.node: (item.token, item.id) for item in found if item.kind == "server" and item.token and item.node not in keys}
    listed = {item.name.removeprefix(f"{cluster}-"): item for item in found if item.kind == "volume" and item.token}
    keys |= {part: (item.token, item.id) for part, item in listed.items() if part not in keys}
    by_token: dict[str, dict[str, str]] = {}
    for part in filter(keys.__contains__, parts):
        token, ident = keys[part]
        by_token.setdefault(token, {})[ident] = part
    try:
        return {names[ident]: live for token, names in by_token.items() for ident, live in reader.read(token, [*names]).items()}
    except LookupError as error:
        summary = "cannot read the sizes of servers and disks; nothing was changed"
        raise MachinesError("cloud/failed", summary, detail=str(error), hint="sloth plan") from None


def measure_node(sizing: Sizing, node: str, placement: Placement, live: Live) -> MeasuredSizes:
    """Extract a node's machine type and disk sizes from the `live` properties of its server and volumes."""
    disk_path = sizing.system_disk.path if sizing.system_disk else ""
    disks = {
        disk: int(_value_at(live[part], disk_path if disk == SYSTEM_DISK else sizing.volume) or 0)
        for disk, part in map_disks_to_resources(node, placement).items()
        if part in live
    }
    size = (_value_at(live[node], sizing.server) or placement["size"]) if node in live else ""
    return MeasuredSizes(size=str(size), disks=disks)


def treat_resizes_as_drift(task: Task, report: Report) -> None:
    """Treat a larger disk or a different machine type as drift that is not undone, regardless of Pulumi's state.

    After an import, Pulumi's state has the cloud's size. If the spec increased the size by less than the cloud did, the state has
    an earlier size. In both cases, Pulumi would otherwise replace the volume or switch the server off.
    """
    for urn, reading, path in _list_size_properties(task, report):
        live, declared = _value_at(reading.live, path), _value_at(reading.declared, path)
        if urn not in report.changes or live is None or declared is None:
            continue
        is_other_type = isinstance(live, str) and live != declared and report.changes[urn].action == "update"
        if is_other_type or (not isinstance(live, str) and live > declared):
            reading.stored = _with_value(reading.stored, path, declared)


def find_small_disks(task: Task, resources: Mapping[str, LiveResource]) -> dict[str, LiveResource]:
    """Return the servers whose system disks `grow_system_disks` has yet to enlarge, by node."""
    disk = task.cloud.sizing.system_disk
    if disk is None or task.cloud.drift_rules().grow_system_disk is None:
        return {}
    staying = resources.keys() - task.leaving
    wanted = {server.name: server.disk for server in task.plan.servers if server.is_disk_growing and server.name in staying}
    present = {name: _value_at(resources[name].properties, disk.path) or 0 for name in wanted}
    return {name: resources[name] for name in wanted if present[name] < wanted[name]}


def grow_system_disks(task: Task, small: Mapping[str, LiveResource]) -> None:
    """Enlarge the system disks that the Pulumi plugin cannot enlarge. Raises SlothError."""
    grow = task.cloud.drift_rules().grow_system_disk
    engine = task.stack.engine
    for server in task.plan.servers:
        if grow is None or server.name not in small:
            continue
        engine.emit(Event(kind="note", title=f"{server.name}: enlarging the system disk to {server.disk} GiB"))
        try:
            grow(small[server.name], server.disk, PulumiReader(task.cloud, engine))
        except LookupError as error:
            raise translate_failure(
                engine.cloud, f"enlarging the system disk of {server.name}", [str(error)], "", engine.faults
            ) from None


def _list_size_properties(task: Task, report: Report) -> list[tuple[str, ResourceReading, str]]:
    """Return URN, reading and path of each size in a stack."""
    sizing = task.cloud.sizing
    of_server = (sizing.server, sizing.system_disk.path if sizing.system_disk else "")
    paths: dict[str, Sequence[str]] = {server.name: of_server for server in task.plan.servers}
    paths |= {f"{server.name}-{volume.name}": [sizing.volume] for server in task.plan.servers for volume in server.volumes}
    return [(urn, reading, path) for urn, reading in report.readings.items() for path in paths.get(reading.name, ()) if path]


def _value_at(properties: Any, path: str) -> Any:
    for key in path.split("."):
        properties = properties.get(key) if isinstance(properties, Mapping) else None
    return properties


def _with_value(properties: Mapping[str, Any], path: str, value: Any) -> dict[str, Any]:
    key, _, rest = path.partition(".")
    return {**properties, key: _with_value(properties.get(key) or {}, rest, value) if rest else value}
