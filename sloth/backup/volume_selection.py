"""The patterns that select the volumes of a backup. `select_volumes.jq` applies them on a node."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Sequence
from dataclasses import asdict

from sloth.backup.scripts import render_template
from sloth.model.spec import BackupHook, BackupSpec, BackupVolumesSpec

HELD_REPLICAS = "sloth.dev/backup-replicas"  # the label of hold.sh
ABSENT = "it was not found, or cannot be copied"
LABEL = "sloth.dev/backup"  # marks the PVCs of sloth's templates: `files`, or `postgres`
DATABASE_LABEL = (LABEL, "postgres")


def get_scheduled_selection(backup: BackupSpec) -> BackupVolumesSpec | None:
    """Return the selection of scheduled backups, or None if there is no schedule or the spec leaves out all volumes."""
    return backup.volumes if backup.schedule and backup.volumes.scheduled else None


def matches_any_pattern(volume_id: str, patterns: Iterable[str]) -> bool:
    """Return whether `volume_id` matches any of `patterns`, in which `*` stands for any text."""
    return any(re.match(pattern_to_regex(pattern), volume_id) for pattern in patterns)


def is_selected(volume_id: str, wanted: BackupVolumesSpec) -> bool:
    return matches_any_pattern(volume_id, wanted.include) and not matches_any_pattern(volume_id, wanted.exclude)


def list_required_claims(wanted: BackupVolumesSpec) -> list[str]:
    """List the PVCs that are named without `*`. A backup that lacks such a PVC is partial, so that a typo is noticed."""
    return [name for name in dict.fromkeys(wanted.include) if "*" not in name and is_selected(name, wanted)]


def describe_unmatched_hooks(claims: Sequence[str], wanted: BackupVolumesSpec) -> list[str]:
    """Return a warning for each hook pattern that matches no PVC. A PVC that the selection excludes still counts as a match."""
    patterns = dict.fromkeys(pattern for hook in wanted.hooks for pattern in hook.claims)
    idle = [pattern for pattern in patterns if not any(matches_any_pattern(claim, [pattern]) for claim in claims)]
    return [f"no backup hook runs for `{pattern}`, which fits no PVC that can be copied" for pattern in idle]


def render_selection_json(wanted: BackupVolumesSpec) -> str:
    """Write the selection as JSON for `select_volumes.jq`."""
    settings = {
        "include": [pattern_to_regex(pattern) for pattern in wanted.include],
        "exclude": [pattern_to_regex(pattern) for pattern in wanted.exclude],
        "mounted": wanted.mounted,
        "postgres_hook": asdict(_build_postgres_hook()),
        "required": list_required_claims(wanted),
        "hooks": [{**asdict(hook), "claims": [pattern_to_regex(pattern) for pattern in hook.claims]} for hook in wanted.hooks],
    }
    return json.dumps(settings, indent=2) + "\n"


def _build_postgres_hook() -> BackupHook:
    """Return the hook of databases. `copy_volumes.sh` adds the hold's token to its commands."""
    # No word comes from the cluster: whoever may label a claim must not get to choose a command.
    program = ("sh", "-c", render_template("copy_postgres.sh"), "sh")
    before, after = (*program, "create"), (*program, "delete")
    return BackupHook(claims=(), before=before, after=after, container="postgres", timeout=4 * 3600, max_hold=24 * 3600)


def pattern_to_regex(pattern: str) -> str:
    """Translate a `*` pattern to a regular expression, for programs that run in the cluster."""
    return "^" + ".*".join(re.escape(part) for part in pattern.split("*")) + "$"
