"""Allows a new address in a stack's firewalls and allow-lists, and changes nothing else in the stack."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from sloth.pulumi import success_marker, undo_drift
from sloth.pulumi.build_stack_program import Adjustments, Answers
from sloth.pulumi.compare_stack_with_cloud import Comparison, compare_stack_with_cloud
from sloth.pulumi.decide_which_drift_to_undo import StateUpdate
from sloth.pulumi.preserve_external_values import preserve_kept_values
from sloth.pulumi.property_ownership import merge_entries
from sloth.pulumi.stack import Program, PulumiStack
from sloth.pulumi.stack_with_plan import Task
from sloth.pulumi.translate_progress_events import Change, Report


def allow_address_in_stack(task: Task, cidr: str) -> bool:
    """Allow `cidr` in the firewalls of a machine stack. Return whether the stack allows it afterwards. Raises SlothError."""
    comparison = compare_stack_with_cloud(task)
    address = cidr.partition("/")[0]
    others = _sync_firewall_state(task, comparison, address)
    _delete_duplicate_rules(task, comparison, address)
    return apply_allow_changes(task.stack, comparison.report, others, partial(task.program, Answers()), cidr)


def _sync_firewall_state(task: Task, comparison: Comparison, address: str) -> Adjustments:
    """Copy firewall changes made elsewhere into Pulumi's state, and return the adjustments that preserve the changes.

    Another computer may have made the changes from a newer spec.
    """
    report, kept = comparison.report, dict(comparison.adjustments.kept)
    created = [change.urn for change in _find_per_source_rules(report, address) if change.action == "create"]
    update = StateUpdate(refresh=[urn for urn in created if urn in report.readings])
    for change in report.changes.values():
        if not _is_adding_address(change, report, address):
            continue
        reading = report.readings[change.urn]
        live = reading.live or {}
        for key, declared in reading.declared.items():
            if not _contains_address(declared, address):
                continue
            if live.get(key) != reading.known.get(key):
                update.patch.setdefault(change.urn, {})[key] = live.get(key)
            if merged := merge_entries(reading, key, partial(_contains_address, address=address)):
                kept[change.name] = [*(item for item in kept.get(change.name, ()) if item.path[0] != key), *merged]
    if update.refresh or update.patch:
        success_marker.clear_success_marker(task.folder, task.stack.name)  # the state may have missed more
        undo_drift.write_state_update(task.stack, update, kept)
    return replace(comparison.adjustments, kept=kept)


def _delete_duplicate_rules(task: Task, comparison: Comparison, address: str) -> None:
    """Delete the address's rules that this computer created before it took over another computer's state.

    Clouds refuse duplicate rules.
    """
    new = [change.inputs for change in _find_per_source_rules(comparison.report, address)]
    ports = [port for port in (22, 6443) if any(value in (port, str(port)) for inputs in new for value in inputs.values())]
    names = tuple(f"tcp {port} from {address}/" for port in ports)
    undo_drift.delete_added_rules(task, [rule for rule in comparison.added.rules if rule.name.startswith(names)])


def apply_allow_changes(
    stack: PulumiStack, report: Report, others: Adjustments, declare: Callable[[Adjustments], Program], cidr: str
) -> bool:
    """Apply only the previewed changes that allow `cidr`, and return whether the stack then allows `cidr`.

    `others` holds the adjustments with which the preview preserves other people's additions. Raises SlothError.
    """
    address = cidr.partition("/")[0]
    updates = [change for change in report.changes.values() if _is_adding_address(change, report, address)]
    rules = _find_per_source_rules(report, address)
    if not updates and not rules:
        return any(_contains_address(reading.stored, address) for reading in report.readings.values() if reading.live is not None)
    ignored = dict(others.ignored)
    for change in updates:
        reading = report.readings[change.urn]
        kept = {item.path[0] for item in others.kept.get(change.name, ()) if not item.is_ignored}
        paths = [path for path in _list_other_paths(reading.declared, reading.stored, address) if path not in kept]
        ignored[change.name] = [*ignored.get(change.name, ()), *paths]
    folder = stack.engine.work
    note = success_marker.read_success_marker(folder, stack.name)
    success_marker.clear_success_marker(folder, stack.name)  # so that `up` looks for what a killed engine has created
    with preserve_kept_values(stack, others.kept):
        stack.up(declare(replace(others, ignored=ignored)), targets=[change.urn for change in (*updates, *rules)])
    if note:
        success_marker.write_success_marker(folder, stack.name, note)
    return True


def _is_adding_address(change: Change, report: Report, address: str) -> bool:
    """Return whether the change adds the address to a list of an existing resource."""
    reading = report.readings.get(change.urn)
    if change.action != "update" or reading is None:
        return False
    # A run with another state may have taken it out at the cloud.
    declared, stored, live = (
        _count_address_occurrences(value, address) for value in (reading.declared, reading.stored, reading.live)
    )
    return declared > min(stored, live)


def _find_per_source_rules(report: Report, address: str) -> list[Change]:
    """Return the new rules for the address and the rules that they replace, where each source is a separate resource.

    Such a resource is named after its source address.
    """
    kinds = {reading.token for reading in report.readings.values() if reading.live is not None}
    word = address.replace(":", "-")
    created = [change for change in report.changes.values() if change.action == "create" and change.token in kinds]
    new = [change for change in created if _contains_address(change.inputs, address) and word in change.name]
    prefixes = tuple(change.name.partition(word)[0] for change in new)
    old = [change for change in report.changes.values() if change.action == "delete" and change.name.startswith(prefixes)]
    return [*new, *old]


def _list_other_paths(declared: Mapping[str, Any], stored: Mapping[str, Any], address: str) -> Iterator[str]:
    """Yield the paths of all properties except the lists that contain the address."""
    for key in sorted({*declared, *stored}):
        new, old = declared.get(key), stored.get(key)
        if key.startswith("__"):  # the plugin's own notes
            continue
        if not _contains_address(new, address):
            yield key
        elif isinstance(new, Mapping) and isinstance(old, Mapping):
            yield from (f"{key}.{path}" for path in _list_other_paths(new, old, address))


def _contains_address(value: object, address: str) -> bool:
    return _count_address_occurrences(value, address) > 0


def _count_address_occurrences(value: object, address: str) -> int:
    return len(re.findall(rf'["\s:]{re.escape(address)}["/]', json.dumps(value, default=str)))
