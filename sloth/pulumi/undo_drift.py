"""Implements the steps before and after `pulumi up` that undo changes made directly at the cloud."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from sloth.errors import MachinesError
from sloth.model.cloud_drift import AddedRule
from sloth.model.lost_node_hints import REPLACING_DELETES
from sloth.model.progress_event_types import Event
from sloth.pulumi.compare_stack_with_cloud import Comparison
from sloth.pulumi.decide_which_drift_to_undo import StateUpdate, drifted_properties
from sloth.pulumi.delete_untracked_resources import import_and_destroy
from sloth.pulumi.preserve_external_values import KeptByName, is_only_imported, remove_kept_from_resource
from sloth.pulumi.property_ownership import DERIVED_TAGS
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.stack_with_plan import Task
from sloth.pulumi.translate_progress_events import get_logical_name

_EMPTY_VOLUMES_VARIABLE = (
    "SLOTH_EMPTY_VOLUMES"  # deleted volumes that may be recreated; the only control plane cannot be replaced
)
# A bridged plugin describes the shape of its outputs here. The description is optional, and wrong after an edit.
RAW_STATE_DELTA_KEY = "__pulumi_raw_state_delta"


def refuse_lost_volumes(task: Task, comparison: Comparison) -> None:
    """Refuse to give a running node an empty volume in place of a deleted one. Raises MachinesError."""
    accepted = os.environ.get(_EMPTY_VOLUMES_VARIABLE, "").split(",")
    names = sorted(volume.name for volume in comparison.lost_volumes if volume.name not in accepted)
    if not names:
        return
    nodes = sorted({task.find_owner_node(name) for name in names})
    raise MachinesError(
        "cloud/volume-deleted",
        f"{task.cloud.name}: {', '.join(names)}: the volume was deleted at the cloud",
        detail="a new one would be empty; to create it without replacing the node: "
        f"{_EMPTY_VOLUMES_VARIABLE}={','.join(names)} sloth up\n"
        f"{REPLACING_DELETES}",
        where=nodes[0],
        hint=f"sloth up {' '.join(f'--replace {node}' for node in nodes)}",
    )


def write_drift_to_state(task: Task, comparison: Comparison) -> None:
    """Write the drift that will be undone into Pulumi's state, so that Pulumi sees the drift. Raises SlothError."""
    _announce_restored_drift(task, comparison)
    write_state_update(task.stack, comparison.update, comparison.adjustments.kept)


def write_state_update(stack: PulumiStack, update: StateUpdate, kept: KeptByName) -> None:
    """Write the cloud's values in `update` to Pulumi's state, by refresh or by patch. Raises SlothError."""
    stack.refresh(update.refresh)
    if not update.patch:
        return
    with stack.editing() as resources:
        for resource in resources:
            if values := update.patch.get(resource["urn"]):
                _patch_resource(resource, values)
                remove_kept_from_resource(resource, kept.get(get_logical_name(resource["urn"]), ()))


def _patch_resource(resource: dict[str, Any], values: Mapping[str, Any]) -> None:
    inputs = resource.setdefault("inputs", {})
    inputs.update({key: _restrict_to_stored_keys(inputs[key], value) for key, value in values.items() if key in inputs})
    outputs = resource.setdefault("outputs", {})
    outputs.update(values)
    outputs.pop(RAW_STATE_DELTA_KEY, None)


def _restrict_to_stored_keys(stored: Any, live: Any) -> Any:
    """Reduce a block to the keys of its stored input, because values that the cloud computes are not valid inputs."""
    if not (isinstance(stored, Mapping) and isinstance(live, Mapping)):
        return live
    notes = {key: value for key, value in stored.items() if key.startswith("__")}
    return {key: _restrict_to_stored_keys(stored[key], value) for key, value in live.items() if key in stored} | notes


def _announce_restored_drift(task: Task, comparison: Comparison) -> None:
    names = []
    for urn, change in comparison.report.changes.items():
        if task.retired_ssh_keys and change.token in (task.cloud.ssh_keys or ()):
            continue  # sloth has deleted it itself
        reading = comparison.report.readings.get(urn)
        if reading and reading.stale and (reading.live is None or drifted_properties(change, reading) - DERIVED_TAGS):
            names.append(change.name)
    if names:
        _emit_note(task, f"restoring what was changed at the cloud: {', '.join(sorted(names))}")


def list_unfinished_imports(stack: PulumiStack) -> set[tuple[str, str]]:
    """Return the token and name of each resource that an interrupted run has imported. Raises SlothError."""
    imported = filter(is_only_imported, stack.resources())
    return {
        (resource["type"], get_logical_name(resource["urn"]))
        for resource in imported
        if not resource["type"].startswith("pulumi:")
    }


def store_pinned_inputs(task: Task) -> None:
    """Copy the ignored properties that an import omitted into the stored inputs, where Pulumi reads them. Raises SlothError."""
    pinned = task.cloud.drift_rules().pinned

    def lacks_input(resource: Mapping[str, Any]) -> bool:
        return resource["type"] in pinned and not resource.get("inputs", {}).get(pinned[resource["type"]])

    if not any(item.token in pinned for item in task.found) or not any(map(lacks_input, task.stack.resources())):
        return
    with task.stack.editing() as resources:
        for resource in filter(lacks_input, resources):
            key = pinned[resource["type"]]
            resource.setdefault("inputs", {})[key] = resource["outputs"].get(key)


def delete_added_rules(task: Task, rules: Sequence[AddedRule]) -> None:
    """Delete firewall rules that were added at the cloud, by importing them into a scratch stack. Raises SlothError."""
    if not rules:
        return
    _emit_note(task, f"deleting firewall rules that were added at the cloud: {', '.join(rule.name for rule in rules)}")
    stack = PulumiStack(task.stack.engine, f"{task.stack.name}-rules")
    ids = {(rule.token, f"added-{index}"): rule.id for index, rule in enumerate(rules)}
    import_and_destroy(stack, [ids], partial(stack.take_over, task.cloud), stack.destroy)


def _emit_note(task: Task, text: str) -> None:
    task.stack.engine.emit(Event(kind="note", title=f"{task.cloud.name}: {text}"))
