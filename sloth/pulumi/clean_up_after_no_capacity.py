"""Deletes the resources left over when a cloud has no capacity for a server, so that the node can be placed elsewhere."""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Mapping, Sequence

from sloth.clouds.capacity_refusals import NoCapacity
from sloth.clouds.match_pool_to_catalogue import Placement
from sloth.errors import MachinesError
from sloth.model.cloud_plugin_types import Found
from sloth.model.progress_event_types import Event
from sloth.pulumi import assign_servers_to_stacks
from sloth.pulumi.error_translation import classify_error_text
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.stack_with_plan import Task
from sloth.pulumi.translate_progress_events import Report, get_logical_name
from sloth.pulumi.workspace import Engine

_SURVEY = threading.Lock()  # stacks fail in parallel, and their surveys share one scratch stack


def clean_up_refused_servers(
    task: Task, report: Report, error: MachinesError, survey: Callable[[], Sequence[Found]]
) -> MachinesError:
    """Delete the leftover resources of refused servers and return NoCapacity. Return `error` if no new server was refused.

    `report` describes the failed operation. Only the resources that this operation created are deleted, so no data can be lost.
    """
    created = {change.name: change for change in report.changes.values() if change.action == "create"}
    existing = {found.node for found in task.found if found.kind == "server"}
    new = [server for server in task.plan.servers if server.name not in existing]
    refused = [server.name for server in new if server.name in created and lacks_capacity(task.stack.engine, report, server.name)]
    if not refused:
        return error
    with _SURVEY:
        servers = {found.node: found for found in survey() if found.kind == "server"}
    in_state = _list_resource_names(task.stack)
    # A cloud may keep a server that it could not place, in a failed state. It holds the node's name.
    failed = {(servers[name].token, name): servers[name].id for name in refused if name in servers and name not in in_state}
    if failed:
        task.stack.take_over(task.cloud, failed)
    # After a failure the engine begins nothing more. A server that it did begin may exist, whatever its answer was.
    begun = {*created, *in_state, *servers}
    waiting = [server for server in new if server.name in refused or server.name not in begun]
    volumes = [f"{server.name}-{volume.name}" for server in waiting for volume in server.volumes]
    delete_created_resources(task.stack, {created[name].urn for name in (*refused, *volumes) if name in created})
    return NoCapacity(error, provider=task.cloud.name, refused=refused, waiting=[server.name for server in waiting])


def select_placements_with_volumes(engine: Engine, placements: Mapping[str, Placement]) -> dict[str, Placement]:
    """Select the placements of nodes that already have a volume at the cloud."""
    candidates = {name: placement for name, placement in placements.items() if placement.get("volumes")}
    in_state: set[str] = set()
    for number in {int(placement.get("stack", 0)) for placement in candidates.values()}:
        in_state |= _list_resource_names(PulumiStack(engine, assign_servers_to_stacks.stack_name(engine.cloud, number)))
    return {
        name: placement
        for name, placement in candidates.items()
        if any(f"{name}-{volume['name']}" in in_state for volume in placement["volumes"])
    }


def lacks_capacity(engine: Engine, report: Report, name: str) -> bool:
    """Return whether the cloud refused the resource `name` for lack of capacity."""
    fault = classify_error_text(report.failed.get(name, ""), engine.faults)
    return fault is not None and fault.kind == "capacity"


def _list_resource_names(stack: PulumiStack) -> set[str]:
    return {get_logical_name(resource["urn"]) for resource in stack.state().get("resources") or ()}


def delete_created_resources(stack: PulumiStack, urns: Collection[str]) -> None:
    """Delete the given resources if they exist. Raises MachinesError if another resource depends on them."""
    resources = stack.state().get("resources") or ()
    going = {resource["urn"] for resource in resources if resource["urn"] in urns}
    if not going:
        return
    names = ", ".join(sorted(map(get_logical_name, going)))
    for resource in resources:
        if resource["urn"] not in going and going.intersection(resource.get("dependencies") or ()):
            raise MachinesError(
                "cloud/capacity",
                f"{stack.engine.cloud}: no capacity available",
                detail=f"no other size was tried, because {get_logical_name(resource['urn'])} depends on {names}",
                where=stack.engine.cloud,
                hint="sloth plan",
            )
    stack.engine.emit(Event(kind="note", title=f"{stack.engine.cloud}: deleting what was just created in vain: {names}"))
    stack.destroy(sorted(going))
