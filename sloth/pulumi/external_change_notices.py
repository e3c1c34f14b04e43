"""Reports the values that were set outside sloth on a stack's resources.

Each value is reported only once, because this machine remembers the reported values.
"""

from __future__ import annotations

import hashlib
import json
from pathlib import Path

from sloth.files.atomic_write import replace_file
from sloth.files.directory_helpers import private
from sloth.model.progress_event_types import Event
from sloth.model.text_formatting import format_short_list
from sloth.pulumi.find_externally_added_resources import ExternalAdditions
from sloth.pulumi.preserve_external_values import KeptByName
from sloth.pulumi.property_ownership import Kept
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.stack_with_plan import Task
from sloth.pulumi.translate_progress_events import Report


def report_newly_kept(stack: PulumiStack, cloud: str, kept: KeptByName, added: ExternalAdditions, *, remember: bool) -> None:
    """Report the external settings that are kept for the first time, without their values.

    With `remember`, a setting is not reported again as long as it exists.
    """
    path = stack.engine.work / f"{stack.name}.kept"
    told = _read_reported(path)
    properties = {_compute_notice_key(name, item): (name, item) for name, items in kept.items() for item in items if item.is_news}
    additions = [f"{item.kind} {item.name}" for item in added.kept if not item.is_drift]
    resources: dict[str, list[str]] = {}
    for key, (name, item) in properties.items():
        if key not in told:
            resources.setdefault(".".join(item.path), []).append(name)
    news = [f"{words} of {format_short_list(sorted(names))}" for words, names in sorted(resources.items())]
    for text in (*news, *(text for text in additions if text not in told)):
        stack.engine.emit(Event(kind="note", title=f"{cloud}: keeping what was set at the cloud: {text}"))
    present = {*properties, *additions}
    if remember and present != told:
        _write_reported(path, present)


def warn_about_lost_settings(task: Task, report: Report, kept: KeptByName, *, remember: bool) -> None:
    """Warn that a new server lacks the external settings that were kept on the earlier server of its name.

    With `remember`, save the settings that are kept now.
    """
    path = task.stack.engine.work / f"{task.stack.name}.kept-on-servers"
    noted = _read_reported(path)  # each is `NODE PATH`
    servers = {server.name for server in task.plan.servers} - task.leaving - task.gone
    created = servers & {change.name for change in report.changes.values() if change.action == "create"}
    existing = servers & {reading.name for reading in report.readings.values() if reading.live}
    for name in sorted(created):
        if lost := sorted(line.partition(" ")[2] for line in noted if line.startswith(f"{name} ")):
            text = f"the new server of {name} does not get what was set at the cloud on the earlier one: {', '.join(lost)}"
            task.stack.engine.emit(Event(kind="warning", title=f"{task.cloud.name}: {text}"))
    present = {line for line in noted if line.partition(" ")[0] not in existing}
    for name in existing:
        lines = {f"{name} {'.'.join(item.path)}": item for item in kept.get(name, ())}
        present |= {line for line, item in lines.items() if item.is_news or line in noted}
    if remember and present != noted:
        _write_reported(path, present)


def _compute_notice_key(name: str, item: Kept) -> str:
    """Return a key for a kept value. The key covers the list entries, so that a further entry is reported too."""
    entries = sorted(json.dumps(entry, sort_keys=True) for _, entry in item.entries)
    return hashlib.sha256(json.dumps([name, item.path, entries]).encode()).hexdigest()[:16]


def _write_reported(path: Path, lines: set[str]) -> None:
    private(path.parent)
    replace_file(path, json.dumps(sorted(lines)).encode())


def _read_reported(path: Path) -> set[str]:
    try:
        return set(json.loads(path.read_text(encoding="utf-8")))
    except (OSError, ValueError, TypeError):
        return set()
