"""Plans the restore of an application's volume and database, which `sloth volumes restore` carries out."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from sloth.applications.application import get_database_name, has_own_database, is_application, list_used_databases
from sloth.applications.volume_layout import DISCARD
from sloth.errors import UsageError
from sloth.fleet.plans.allowed_operations import Request
from sloth.fleet.plans.planned_change import Command, Part, refuse_change
from sloth.model.spec import AddonSpec, ClusterSpec

_AGE = re.compile(r"\d+ \w+ (old, |(?=newer than))")  # ages grow between the plan and its approval


def check_restore(spec: ClusterSpec, entry: AddonSpec, request: Request) -> list[str]:
    """Refuse PVCs that the spec does not assign to this application, and return the risks of the restore. Raises UsageError."""
    values, database = request.values, get_database_name(entry)
    if bool(values.backup) == bool(values.at):  # the newest backup could be another one by the time of the run
        raise refuse_change("a restore needs either a backup or a time")
    may_have_volume = is_application(entry) and entry.values.get("volume") != DISCARD  # its image may declare one
    names = [*([f"{entry.name}-data"] if may_have_volume else []), *([database] if database else [])]
    own = [f"{entry.namespace}/{name}" for name in names]
    if foreign := [claim for claim in values.claims if claim not in own]:
        raise refuse_change(f"{foreign[0]} holds no data of {entry.name}", f"its PVCs: {', '.join(own) or 'none'}")
    risks = [f"{entry.name} no longer has the data that was written later, and may be down during the restore"]
    users = [each.name for each in spec.addons if is_application(each) and database in list_used_databases(each)]
    if f"{entry.namespace}/{database}" in values.claims and (len(users) > 1 or not has_own_database(entry)):
        risks.append(f"{database} is a shared database: the restore affects all of its users, including {', '.join(users)}")
    return risks


def describe_restore(request: Request, dry_run: Mapping[str, Any], command: Command, risks: list[str]) -> Part:
    """Convert the result of the command's dry run to a part of the plan. Raises UsageError if the restore needs another flag."""
    if refusal := dry_run["refusal"]:
        hint = request.command_line.replace("--yes", "--dry-run", 1)
        raise UsageError(refusal["code"], refusal["summary"], detail=refusal["detail"], hint=hint)
    lines = [_AGE.sub("", line.strip()) for line in dry_run["lines"] if line.strip()]
    return Part(lines=lines, risks=risks, marks=lines, command=command, typed_name=request.values.name)
