"""Reads logs by time and pattern."""

from __future__ import annotations

from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime

from sloth.assistant.answer_type import Answer
from sloth.errors import UsageError
from sloth.fleet.request_scope import Scope
from sloth.health.logs.error_lines import is_error
from sloth.kube.selectors_patches_and_pages import format_label_selector
from sloth.kube.workloads.log_lines import LogLine, LogOptions
from sloth.kube.workloads.times import when
from sloth.model.durations import parse_duration
from sloth.model.text_formatting import make_printable, pluralize

Hide = Callable[[str, str], Awaitable[str]]  # of a text and its namespace
MOST_LINES, MOST_LOGS, MOST_SEARCHED = 500, 5, 5000
_MOST_CHARACTERS = 1 << 20  # of one log
_LOOKBACK_LINES = 100  # lines: a private key is recognized by its first one


@dataclass(frozen=True, kw_only=True)
class LogSearch:
    """The options of a log search. `since` and `until` are seconds before now.

    `pattern` has plain texts separated by `|`, and a line must contain one of them.
    """

    container: str = ""
    previous: bool = False
    since: float | None = None
    until: float | None = None
    pattern: str = ""
    errors: bool = False
    tail: int = 50

    @property
    def filters(self) -> bool:
        return bool(self.pattern) or self.errors

    def matches(self, line: str) -> bool:
        # No regular expression: one from a model could keep the server busy for hours.
        texts = [text for text in self.pattern.lower().split("|") if text] or [""]
        return any(text in line.lower() for text in texts) and (not self.errors or is_error(line))


def parse_seconds_ago(text: str) -> float | None:
    """Parse a duration such as `10m`, or a timestamp, as seconds before now. Return None for empty text. Raises UsageError."""
    if not text:
        return None
    if text[-1].isalpha():  # a bare number could also be a date
        with suppress(ValueError):
            return max(1, parse_duration(text.replace(" ", "")))
    if moment := when(text):
        return max(1, (datetime.now(UTC) - moment).total_seconds())
    raise UsageError("assistant/bad-call", "a time cannot be read", hint="write it as 90s, 10m, 2h, 1d or 2026-01-02T15:04:05Z")


async def search_logs(scope: Scope, what: str, namespace: str, search: LogSearch, hide: Hide | None = None) -> Answer:
    """Return the last matching log lines of `KIND/NAME`: a pod, or the first pods of a workload or Service.

    `hide` masks a log before the search. Otherwise, matches would reveal a masked secret letter by letter. Raises SlothError.
    """
    log_namespace, tail = namespace or scope.namespace or None, min(search.tail, MOST_LINES)
    labels = ""
    if what.startswith("cronjob"):  # it has no selector, but the pods of its runs have the labels of its template
        job = (await scope.client.get("cronjobs", what.partition("/")[2], log_namespace))["spec"]["jobTemplate"]
        labels = format_label_selector({"matchLabels": job["spec"]["template"].get("metadata", {}).get("labels", {})})
    options = LogOptions(search.container, previous=search.previous)
    sources = await scope.client.log_sources("" if labels else what, options, log_namespace, labels=labels)
    wanted = MOST_SEARCHED if search.filters else tail
    found, parts = [], []
    for source in sources[:MOST_LOGS]:
        stream = scope.client.logs(
            source.pod,
            log_namespace,
            container=source.container,
            previous=search.previous,
            since=search.since,
            timestamps=search.until is not None,
            tail=wanted + _LOOKBACK_LINES if search.until is None else None,
        )
        text = await _read_last_lines(stream, wanted + _LOOKBACK_LINES, search.until)
        searched = _take_last_lines((await hide(text, log_namespace or "") if hide else text).splitlines(), wanted)
        matching = list(filter(search.matches, searched))
        lines = _take_last_lines(matching, tail)
        found.append({"pod": source.pod, "container": source.container, "lines": lines})
        head = f"{source.pod}/{source.container}:"
        if search.filters:
            head += f" {len(matching)} of the last {pluralize(len(searched), 'line')} match"
            head += f"; the last {tail} follow" if len(matching) > tail else ""
        parts.append("\n".join([head, *(lines or ["(no lines)"])]))
    more = [f"… and {len(sources) - MOST_LOGS} more logs: name a pod"] if len(sources) > MOST_LOGS else []
    return Answer(kind="logs", text="\n\n".join([*parts, *more]), data=found)


async def _read_last_lines(stream: AsyncIterator[LogLine], count: int, until: float | None) -> str:
    """Return the last `count` lines. With `until`, the lines must begin with timestamps, as the API has no such option."""
    now, size = datetime.now(UTC), 0
    kept: deque[str] = deque()
    async for line in stream:
        text = line.text
        if until is not None:
            stamp, _, text = text.partition(" ")
            if (now - (when(stamp) or now)).total_seconds() < until:
                continue
        kept.append(text)
        size += len(text)
        while len(kept) > count or (size > _MOST_CHARACTERS and len(kept) > 1):
            size -= len(kept.popleft())
    return make_printable("\n".join(kept), lines=True)


def _take_last_lines(lines: list[str], count: int) -> list[str]:
    return lines[max(0, len(lines) - count) :]
