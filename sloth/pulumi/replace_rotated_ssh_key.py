"""Replaces the cloud's copy of the cluster's SSH key after a rotation, before any machine is created with the key.

Pulumi must not replace the key itself. A key's name is unique, so Pulumi would first delete the old key, along with every server
that was created with that key (pulumi/pulumi, step_generator.go, calculateDependentReplacements). The old key is therefore
deleted in a separate stack, and the original stack recreates the key like any missing resource.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import partial

from sloth.errors import MachinesError
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.model.strip_ssh_key_comment import strip_key_comment
from sloth.model.text_formatting import format_short_list
from sloth.pulumi import success_marker
from sloth.pulumi.compare_stack_with_cloud import Comparison, compare_stack_with_cloud
from sloth.pulumi.delete_untracked_resources import import_and_destroy
from sloth.pulumi.find_resources_only_in_state import map_server_ids
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.stack_with_plan import Task
from sloth.pulumi.translate_progress_events import Change, Report


@dataclass(frozen=True)
class _RetiredKey:
    change: Change  # as a plan shows it
    id: str
    text: str  # "" if it is unknown


def list_retired_keys(record: Record | None, wanted: str) -> tuple[str, ...]:
    """List the SSH keys that `wanted` replaces. This includes the record's own key if a dry run has generated a new one."""
    keys = (*record.ssh_retired_public, record.ssh_public_key) if record else ()
    return tuple(key for key in keys if key not in ("", wanted))


def compare_for_plan(task: Task) -> Comparison:
    """Compare the stack with its cloud, showing the replacement of an old SSH key as one update that affects nothing else.

    Raises SlothError.
    """
    comparison = compare_stack_with_cloud(task)
    key = _find_retired_key(task, comparison.report)
    if key is None or not key.text:
        return comparison
    comparison = compare_stack_with_cloud(replace(task, plan=replace(task.plan, ssh_public_key=key.text)))
    comparison.report.changes[key.change.urn] = key.change
    return comparison


def delete_retired_key(task: Task, comparison: Comparison) -> Comparison:
    """Delete the replaced SSH key at the cloud, and compare the stack again if a key was deleted. Raises SlothError."""
    key = _find_retired_key(task, comparison.report)
    if key is None:
        return comparison
    cloud = task.cloud.name
    task.stack.engine.before_change()
    task.stack.engine.emit(Event(kind="note", title=f"{cloud}: replacing the SSH key for new machines"))
    success_marker.clear_success_marker(task.folder, task.stack.name)
    stack = PulumiStack(task.stack.engine, f"{cloud}-strays")
    ids = {(key.change.token, key.change.name): key.id}
    import_and_destroy(stack, [ids], partial(stack.take_over, task.cloud), stack.destroy)
    comparison = compare_stack_with_cloud(task)
    if _find_retired_key(task, comparison.report):
        raise MachinesError(
            "cloud/failed",
            f"{cloud}: the old SSH key is still there after its deletion",
            detail=f"its id is {key.id}; no machine was created with it",
            where=cloud,
            hint="wait a minute, then run the command again",
        )
    return comparison


def refuse_foreign_key(task: Task, report: Report) -> None:
    """Raise MachinesError if servers would be created while the cloud has a different key under the cluster key's name."""
    new = sorted(task.wanted.difference(map_server_ids(task.found)))
    if not new:
        return
    for reading in report.readings.values():
        field = (task.cloud.ssh_keys or {}).get(reading.token, "")
        text = str((reading.live or {}).get(field) or "")
        if text and strip_key_comment(text) != strip_key_comment(task.plan.ssh_public_key):
            raise MachinesError(
                "cloud/foreign-key",
                f"{task.cloud.name}: {task.plan.named(reading.name)} is not the SSH key of this state: no machine was created",
                detail=f"its id is {reading.id}; {format_short_list(new)} would get that key",
                where=task.cloud.name,
                hint="sloth explain cloud/foreign-key",
            )


def _find_retired_key(task: Task, report: Report) -> _RetiredKey | None:
    """Find a key that this record has replaced, or whose servers are lost.

    Any other key may belong to a newer record or to someone else.
    """
    retired = [strip_key_comment(line) for line in task.retired_ssh_keys]
    for urn, reading in report.readings.items():
        field = (task.cloud.ssh_keys or {}).get(reading.token)
        if not (retired and field and reading.live):
            continue
        text = str(reading.live.get(field) or reading.stored.get(field) or "")
        # An import cannot read the key at every cloud, and what is unknown may be the old one.
        if not text or strip_key_comment(text) in retired or _is_orphaned_key(task, reading.token, reading.id, text):
            change = Change(token=reading.token, name=reading.name, action="update", causes=(field,), urn=urn)
            return _RetiredKey(change, reading.id, text)
    return None


def _is_orphaned_key(task: Task, token: str, key_id: str, text: str) -> bool:
    """Return whether a different key of this cluster has outlived all servers, as after an earlier restore of the same export."""
    is_ours = any((item.token, item.id) == (token, key_id) for item in task.found)
    has_servers = any(item.kind == "server" for item in task.found)
    return is_ours and not has_servers and strip_key_comment(text) != strip_key_comment(task.plan.ssh_public_key)
