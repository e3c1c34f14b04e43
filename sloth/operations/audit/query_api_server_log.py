"""Queries the API server's audit log on a node, and parses the output into events (kubernetes.io, "Auditing")."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from importlib.resources import files
from shlex import quote
from typing import Any

from sloth.model.identify_change_author import parse_user_agent
from sloth.model.node_step_types import Ask
from sloth.operations.audit.filters import AuditFilter

MAX_EVENTS = 1000  # events at once
Event = dict[str, Any]
_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z")
_ESCAPED_BY_GO = re.compile("[<>&\u2028\u2029]")


@dataclass
class NodeLog:
    """The audit events of one node. `more`: older events also pass the filters. `problem`: why events may be missing."""

    name: str
    events: list[Event] = field(default_factory=list)
    oldest: str = ""
    more: bool = False
    damaged: bool = False
    problem: str = ""


def build_log_query(path: str, wanted: AuditFilter) -> Ask:
    """Return the step that filters the audit log and its rotated files on a node."""
    resource, _, group = wanted.kind.partition(".")
    of_object = {"resource": resource, "apiGroup": group, "namespace": wanted.namespace, "name": wanted.name}
    variables = {
        "LOG": path,
        "WANTED": str(wanted.last or MAX_EVENTS),
        "BYTES": str((1 << 20) - 8192),  # a page from one node
        "SINCE": _format_time(wanted.since),
        "SINCE_SECONDS": str(int(wanted.since.timestamp()) if wanted.since else 0),
        "UNTIL": _format_time(wanted.until),
        "USER_TEXT": _encode_like_go_json(wanted.user) if wanted.user else "",
        "OBJECT_TEXTS": "\n".join(f'"{key}":{_encode_like_go_json(value)}' for key, value in of_object.items() if value),
        "FAILED": "yes" if wanted.failed else "",
    }
    exports = "".join(f"export {name}={quote(value)}\n" for name, value in variables.items())
    script = files(__package__).joinpath("read_api_log.sh").read_text(encoding="utf-8")
    return Ask(title="read the API server's audit log", run=exports + script, timeout=180.0)


def _encode_like_go_json(text: str) -> str:
    """Encode a string as Go's encoding/json does."""
    return _ESCAPED_BY_GO.sub(lambda found: f"\\u{ord(found[0]):04x}", json.dumps(text, ensure_ascii=False))


def _format_time(time: datetime | None) -> str:
    """Format a time as the audit log does, so that times can be compared as strings."""
    return time.astimezone(UTC).isoformat(timespec="microseconds").replace("+00:00", "Z") if time else ""


def parse_log(node: str, answer: str) -> NodeLog:
    """Parse the output of a node's log query, which has events and notes that begin with `#`."""
    log = NodeLog(node)
    for line in dict.fromkeys(answer.split("\n")):  # a rotation can repeat lines
        word, _, rest = line.partition(" ")
        if word == "#missing":
            log.problem = "its API server has written no audit log"
        elif word == "#unreadable":
            log.problem = f"cannot read {rest}"
        elif word == "#oldest":
            log.oldest = rest
        elif word == "#more":
            log.more = True
        elif line:
            try:
                log.events.append(_parse_event(node, json.loads(line)))
            except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
                log.damaged = True
    return log


def _parse_event(node: str, event: dict[str, Any]) -> Event:
    """Convert a raw audit event to sloth's fields. Raises KeyError, ValueError or similar if the line is not an event."""
    user, acting, target = event["user"], event.get("impersonatedUser"), event.get("objectRef") or {}
    if not _TIME.fullmatch(event["stageTimestamp"]):
        raise ValueError("no time")
    return {
        "at": event["stageTimestamp"],
        "node": node,
        "id": event.get("auditID", ""),
        "stage": event.get("stage", ""),
        "user": user.get("username", ""),
        "groups": user.get("groups") or [],
        "credential": next(iter((user.get("extra") or {}).get("authentication.kubernetes.io/credential-id") or ()), ""),
        "as": {"user": acting.get("username", ""), "groups": acting.get("groups") or []} if acting else None,
        "verb": event.get("verb", ""),
        "kind": ".".join(filter(None, (target.get("resource"), target.get("apiGroup")))),
        **{key: target.get(key, "") for key in ("namespace", "name", "subresource")},
        "uri": event.get("requestURI", ""),
        "code": (event.get("responseStatus") or {}).get("code"),
        "sources": event.get("sourceIPs") or [],
        "agent": event.get("userAgent", ""),
        "author": parse_user_agent(str(event.get("userAgent", ""))),
        "annotations": event.get("annotations") or {},
    }


def merge_logs(logs: Sequence[NodeLog], last: int) -> tuple[list[Event], bool]:
    """Return the newest events, oldest first, and whether older events exist.

    No event is older than the point at which a node's output was cut off.
    """
    stops = [min(event["at"] for event in log.events) for log in logs if log.more and log.events]
    events = sorted((event for log in logs for event in log.events), key=lambda event: (event["at"], event["node"]))
    stop = max(stops, default="")
    shown = [event for event in events if event["at"] >= stop][-(last or MAX_EVENTS) :]
    return shown, len(shown) < len(events) or any(log.more for log in logs)
