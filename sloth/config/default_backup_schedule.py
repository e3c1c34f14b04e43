"""Chooses the backup schedule of a spec.

The default schedule depends on other fields, so the schema cannot define the default.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth import registry
from sloth.contracts.distribution_backup_protocol import Saves
from sloth.model.backup_settings import CONTROL_PLANE_SCHEDULE, DEFAULT_SCHEDULE, NEVER


def choose_schedule(spec: Mapping[str, Any]) -> str:
    """Return the cron expression of the scheduled backups, or "" if no backups are scheduled.

    `spec` is the `spec` section of a document whose defaults have been filled in.
    """
    backup = spec["backup"]
    if "schedule" in backup:
        return "" if backup["schedule"] == NEVER else str(backup["schedule"])
    if not _supports_backups(spec["kubernetes"]["distribution"]):
        return ""
    if "to" not in backup and all(_is_local(pool["provider"]) for pool in spec["pools"]):
        return ""
    return DEFAULT_SCHEDULE if "to" in backup else CONTROL_PLANE_SCHEDULE


def _is_local(provider: str) -> bool:
    return provider in registry.names("providers") and registry.provider(provider).runs_here


def _supports_backups(distribution: str) -> bool:
    return distribution in registry.names("distributions") and isinstance(registry.distribution(distribution), Saves)
