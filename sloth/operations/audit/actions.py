"""Implements `sloth audit`."""

from __future__ import annotations

from itertools import islice
from pathlib import Path
from typing import Any

from sloth.errors import StateError
from sloth.files.data_and_cache_directories import data_dir
from sloth.kube.audit.reading import name_action, read_newest, verify
from sloth.kube.plain_table import align_columns
from sloth.model.common_command_options import Options, Outcome
from sloth.operations.audit.filters import AuditFilter


def get_audit_dir(options: Options) -> Path:
    """The log's folder in sloth's data directory."""
    return data_dir(options.state_dir) / "audit"


def show_entries(options: Options, wanted: AuditFilter) -> Outcome:
    """List the newest entries that pass the filters, and read no further than that. Raises SlothError."""
    folder = get_audit_dir(options)
    passing = filter(wanted.takes, (call.entry for call in read_newest(folder)))
    found = list(islice(passing, wanted.last or None))[::-1]
    rows = [["TIME", "BY", "WHO", "CLUSTER", "VERB", "OBJECT", "RESULT", "MS", "PLAN"], *map(_format_entry_row, found)]
    text = (
        align_columns(rows) if found else "no entry passes the filters" if any(read_newest(folder)) else "the audit log is empty"
    )
    if not found and verify(folder).finding:
        text += ", but it was tampered with\nnext: sloth audit verify"
    return Outcome("Audit", data={"calls": found}, text=text)


def verify_log(options: Options, anchor: str) -> Outcome:
    """Check the log's chain of hashes. Raises SlothError, such as StateError (`kube/audit-broken`)."""
    folder = get_audit_dir(options)
    verdict = verify(folder, anchor)
    if verdict.finding:
        found = verdict.finding
        raise StateError(
            "kube/audit-broken",
            f"the audit log was tampered with: {found.file}, line {found.line}",
            detail=f"{found.why}\nall lines up to number {verdict.last.seq} are intact",
            where=f"{folder / found.file}:{found.line}",
            hint=f"sed -n {found.line}p {folder / found.file}" if (folder / found.file).is_file() else f"ls -l {folder}",
        )
    data = {"lines": verdict.lines, "last": verdict.last.seq, "hash": verdict.last.hash}
    text = f"{verdict.lines} lines, all intact\nlast line {verdict.last.seq}: {verdict.last.hash}"
    return Outcome("AuditVerified", data=data, text=text if verdict.lines else "the audit log is empty")


def _format_entry_row(entry: dict[str, Any]) -> list[str]:
    result, acting = entry.get("result"), entry.get("as") or {}
    object_name = "/".join(str(entry[part]) for part in ("namespace", "name") if entry.get(part))
    subresource = f" ({entry['subresource']})" if entry.get("subresource") else ""
    thing = f"{entry.get('kind') or entry.get('path')} {object_name}{subresource}".strip()
    if entry.get("kind") == "commands.sloth.dev":
        thing = f"sloth {object_name}"
    cells = [
        str(entry.get("at", ""))[:19].replace("T", " "),
        str(entry.get("by", "")),
        f"{entry.get('who', '')}{' as ' + str(acting['user']) if acting else ''}",
        str(entry.get("cluster") or entry.get("server") or ""),
        f"{name_action(entry)}{' (dry run)' if entry.get('dry_run') else ''}",
        thing,
        str(result["word"]) if result else "not known",
        f"{entry['ms']:.0f}" if isinstance(entry.get("ms"), (int, float)) else "-",
        f"{str(entry.get('plan') or '')[:12]} {entry.get('title') or ''}".strip() or "-",
    ]
    return ["".join(each if each.isprintable() else "?" for each in cell) for cell in cells]  # no escapes of the terminal
