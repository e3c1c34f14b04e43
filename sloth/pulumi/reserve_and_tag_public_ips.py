"""Creates and tags the public IP addresses that nodes keep, and removes the addresses from the cluster's stacks."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import MachinesError
from sloth.model.cloud_plugin_types import Found, PublicAddress
from sloth.model.cloud_resource_ownership import get_resource_key
from sloth.pulumi.build_stack_program import build_program_from_function
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.supervise_parallel_stacks import run_supervised
from sloth.pulumi.undo_drift import RAW_STATE_DELTA_KEY
from sloth.pulumi.workspace import Engine


@dataclass(frozen=True, kw_only=True)
class AddressWrite:
    """The wanted name and tags of a node's kept address."""

    node: str
    name: str
    location: str  # of the node
    address: PublicAddress | None  # None if the address does not exist yet
    tags: Mapping[str, str]


def write_addresses(cloud: Cloud, engine: Engine, stop: Stop, writes: Sequence[AddressWrite]) -> None:
    """Create or tag the addresses. Raises SlothError. After an interruption, the next survey shows which were written."""
    save = cloud.address_rules().save
    if save is None:
        jobs = {"addresses": partial(_write_with_pulumi, cloud, engine, writes)}
        run_supervised(jobs, engine.command, stop, title=f"addresses at {cloud.name}", pulse=engine.pulse)
        return
    for write in writes:
        try:
            if write.address:
                save(PulumiReader(cloud, engine), write.address, write.name, write.tags)
        except LookupError as error:
            summary = f"{cloud.name}: could not keep the address of {write.node}"
            raise MachinesError("cloud/failed", summary, detail=str(error), where=write.node, hint="sloth up") from None


def _write_with_pulumi(cloud: Cloud, engine: Engine, writes: Sequence[AddressWrite]) -> None:
    """Create or tag the addresses through a temporary Pulumi stack, which is always removed but never destroyed."""
    declare = cloud.address_rules().declare

    def declare_all() -> None:
        import pulumi

        for write in writes:
            options = pulumi.ResourceOptions(protect=True)  # a replacement fails instead of releasing the address
            if declare:
                declare(write.node, write.address.id if write.address else "", write.tags, options)

    stack = PulumiStack(engine, f"{cloud.name}-addresses")
    stack.remove(force=True)
    stack.take_over(cloud, {(write.address.token, write.node): write.address.id for write in writes if write.address})
    stack.up(build_program_from_function(declare_all))
    stack.remove(force=True)


def remove_from_stacks(cloud: Cloud, stacks: Iterable[PulumiStack], kept: Sequence[Found]) -> bool:
    """Remove these addresses from the Pulumi state of the stacks. Return whether a stack changed. Raises SlothError."""
    changed = False
    for stack in stacks:
        if _remove_address_references(cloud, stack.resources(), kept):
            with stack.editing() as resources:
                changed = _remove_address_references(cloud, resources, kept)
    return changed


def _remove_address_references(cloud: Cloud, resources: list[dict[str, Any]], kept: Sequence[Found]) -> bool:
    keys = set(map(get_resource_key, kept))
    urns = {each["urn"] for each in resources if (each["type"], each.get("id", "").lower()) in keys}
    resources[:] = [each for each in resources if each["urn"] not in urns]
    ips = [item.address.ip for item in kept if item.address]
    changed = bool(urns)
    for resource in resources:
        for needed in (resource.get("dependencies"), *(resource.get("propertyDependencies") or {}).values()):
            if needed:
                needed[:] = [urn for urn in needed if urn not in urns]
        # A program without the property that named the address would make the plugin give the server another address.
        inputs, outputs = resource.get("inputs") or {}, resource.get("outputs") or {}
        key = cloud.write_only.get(resource["type"], "")
        if key in inputs and any(value in ips for value in outputs.values()):
            del inputs[key]
            outputs.pop(key, None)
            outputs.pop(RAW_STATE_DELTA_KEY, None)
            changed = True
    return changed
