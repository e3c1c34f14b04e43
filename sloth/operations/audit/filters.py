"""The filters of `sloth audit show`."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

from sloth.errors import UsageError
from sloth.model.durations import parse_duration


@dataclass(frozen=True)
class AuditFilter:
    """Filters for entries."""

    last: int = 50
    cluster: str = ""
    kind: str = ""
    name: str = ""
    plan: str = ""
    failed: bool = False
    wet: bool = False
    user: str = ""
    namespace: str = ""
    since: datetime | None = None
    until: datetime | None = None

    def takes(self, entry: dict[str, Any]) -> bool:
        """Return whether an entry of sloth's own log passes the filters. Nodes filter the API servers' logs themselves."""
        return (
            self.cluster in ("", entry.get("cluster"), entry.get("server"))
            and self.kind in ("", entry.get("kind"), str(entry.get("kind")).partition(".")[0])
            and self.name in ("", entry.get("name"), f"{entry.get('namespace')}/{entry.get('name')}")
            and self.namespace in ("", entry.get("namespace"))
            and self.user in ("", *_list_users(entry))
            and self._is_in_time_range(str(entry.get("at", "")))
            and str(entry.get("plan") or "").startswith(self.plan)
            and not (self.failed and (entry.get("result") or {}).get("ok"))
            and not (self.wet and entry.get("dry_run"))
        )

    def list_doubts(self) -> list[str]:
        """Return warnings about filters that hardly anything passes, so that an empty result is not read as "nobody did that"."""
        resource, doubts = self.kind.partition(".")[0], []
        if resource and not (resource.islower() and resource.endswith("s")):
            doubts.append("--kind takes the plural in lower case, as RBAC rules do: secrets, deployments.apps")
        if self.since and self.until and self.since >= self.until:
            doubts.append("--since is not before --until, so nothing passes")
        return doubts

    def _is_in_time_range(self, text: str) -> bool:
        with suppress(ValueError):
            at = datetime.fromisoformat(text).astimezone(UTC)
            return not (self.since and at < self.since) and not (self.until and at >= self.until)
        return True  # hiding a damaged entry would help whoever damaged it


def _list_users(entry: dict[str, Any]) -> list[Any]:
    """Return an entry's users: who ran the command, whom the cluster saw, who was impersonated, and whom a login is for."""
    by, who = str(entry.get("by", "")), str(entry.get("who", ""))
    login = entry.get("name") if "login" in entry else None
    return [
        by,
        by.rpartition("@")[0],
        by.partition(" via ")[0],
        who.partition(":")[2],
        (entry.get("as") or {}).get("user"),
        login,
    ]


def parse_time(option: str, text: str) -> datetime | None:
    """Parse a duration before now, such as `1d`, or an ISO 8601 date or time, by default in UTC. Raises UsageError."""
    if not text:
        return None
    try:
        if not re.match(r"\d{4}-", text):
            return datetime.now(UTC) - timedelta(seconds=parse_duration(text))
        time = datetime.fromisoformat(text)
        return (time if time.tzinfo else time.replace(tzinfo=UTC)).astimezone(UTC)
    except (ValueError, OverflowError):
        summary = f"{option} needs a duration or a time, not {text[:80]!r}"
        raise UsageError("audit/time", summary, hint=f"use {option} 1d, or {option} 2026-03-01T09:30") from None
