"""Views that write lines: plain text for pipes and CI, JSON lines, and the full log file."""

from __future__ import annotations

import json
import logging
import math
import os
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import asdict
from functools import lru_cache, partial
from pathlib import Path
from threading import Lock
from typing import NamedTuple, TextIO

from sloth.files.directory_helpers import private
from sloth.model.mask_guessable_secrets import has_guessable_secret, work_for_owner
from sloth.model.progress_event_types import BatchListener, Event
from sloth.model.text_formatting import format_short_list, make_printable, pluralize, sort_node_names
from sloth.terminal.merge_similar_node_lines import group_similar_items, strip_names_and_numbers
from sloth.terminal.progress_model import NodeProgress, Phase, Progress, format_duration
from sloth.terminal.shared_progress_writer import DISPLAY
from sloth.terminal.track_shown_messages import WARNING, OutputHistory, unify_warning
from sloth.terminal.upload_progress import Uploads, is_upload

_PROGRESS_INTERVAL = 10  # seconds between two lines about one long thing, at first
_INTERVAL_AGE_FRACTION = 0.2  # of its age: the longer it takes, the rarer they become
_HEARTBEAT_INTERVAL = 30  # seconds after which a long phase shows that it goes on: CI systems end silent jobs
_UPLOAD_DELAY = 8  # seconds from an upload's first event to its first line
_UPLOAD_EVERY = 30  # seconds between two lines about uploads
_SLOW_NODE_SECONDS = 1.0  # seconds after which a node that was only looked at gets a line all the same


class _NodeLine(NamedTuple):
    mark: str
    node: str
    text: str
    seconds: float = 0.0
    changes: int = 0

    @property
    def grouping_key(self) -> tuple[str, int]:
        return strip_names_and_numbers(self.text, [self.node]), self.changes


class PlainView:
    """Prints a line when a phase starts and ends, and a line for each node that changed, failed or took long.

    A node may run several scripts in a phase, so the node's line is printed when the phase ends. Failures and warnings are
    printed at once. The output has no carriage returns and no colours. Phases without work print nothing.

    If the output history `told` is given, a repeated phase prints nothing until it has something new to report, and a failed node
    is reported only by the error.
    """

    def __init__(self, stream: TextIO, told: OutputHistory | None = None, *, debug: bool = False) -> None:
        self._told = told
        self._stream = stream
        self._debug = debug
        self._progress = Progress()
        self._announced: set[str] = set()
        self._reported: dict[str, tuple[float, float]] = {}  # first and last line about a long thing
        self._heartbeat = -math.inf
        self._upload_line_at = -math.inf
        utf = (getattr(stream, "encoding", None) or "utf-8").lower().startswith("utf")
        self._good, self._bad, self._arrow = ("✓", "✗", "→") if utf else ("ok", "FAILED", "->")

    def take(self, event: Event) -> None:
        """Print the relevant events."""
        event = unify_warning(event)
        phase = self._progress.fold(event)
        if self._told and self._is_withheld(event, phase, self._told):
            return
        if phase and not phase.is_repeated and not event.kind.startswith("phase-"):
            self._announce(phase)
        if phase and phase.is_repetition(event) and not self._debug:
            self._show_heartbeat(event, phase)
        elif event.kind == "phase-finished" and phase:
            self._list_nodes(phase)
            self._finished(event, phase)
        elif event.kind == "phase-skipped" and phase:
            self._list_nodes(phase)
            self._announced.discard(phase.title)
        elif event.kind in ("note", "warning", "failure"):
            self._say(event)
        elif event.kind in ("machine", "progress"):
            self._show_progress(event, phase)
        elif event.kind == "script-finished" and phase:
            self._show_finished_script(event, phase)
        elif event.kind == "step-finished" and self._debug:
            how = "changed" if event.changed else ""
            self._line(f"    {self._mark(event.ok)} {event.node}: {event.title}{_in_brackets(how, event.predicted)}")

    def _is_withheld(self, event: Event, phase: Phase | None, told: OutputHistory) -> bool:
        for overdue in told.release_overdue(event.at - _HEARTBEAT_INTERVAL):
            self._say(overdue)
        if told.postpone(event):
            return True
        if not phase:
            return False
        if event.kind == "phase-started":
            phase.is_repeated = phase.title in told.phases
        if event.kind == "phase-finished":
            told.phases.add(phase.title)
        has_failed = event.kind == "phase-finished" and not event.ok
        if event.changed or has_failed or event.kind in ("machine", "progress") or event.at - phase.began >= _HEARTBEAT_INTERVAL:
            phase.is_repeated = False
        return phase.is_repeated and event.kind not in ("note", "warning", "failure")

    def _announce(self, phase: Phase) -> None:
        if phase.title not in self._announced:
            self._announced.add(phase.title)
            self._line(f"{self._arrow} {phase.title}")

    def _finished(self, event: Event, phase: Phase) -> None:
        words = phase.in_words(changed=event.changed)
        took = format_duration(event.at - phase.began)
        self._line(f"{self._mark(event.ok)} {phase.title}: {took}{', ' if words else ''}{words}")
        self._announced.discard(phase.title)

    def _show_finished_script(self, event: Event, phase: Phase) -> None:
        if event.ok or self._told:
            self._show_heartbeat(event, phase)
        else:
            self._line(f"  {self._bad} {event.node}: {_describe_node_result(phase.nodes[event.node])}")

    def _show_heartbeat(self, event: Event, phase: Phase) -> None:
        if event.at - max(phase.began, self._heartbeat) >= _HEARTBEAT_INTERVAL:
            self._heartbeat = event.at
            self._line(f"  after {format_duration(event.at - phase.began)}: {phase.in_words(changed=False)}")

    def _show_progress(self, event: Event, phase: Phase | None) -> None:
        if phase and event.kind == "machine" and event.node and event.ok:
            self._show_heartbeat(event, phase)
        elif phase and is_upload(event):
            self._show_uploads(phase.uploads, event.at)
        else:
            self._item(event)

    def _show_uploads(self, uploads: Uploads, now: float) -> None:
        """Print the total upload progress of all nodes at intervals. Print the end only if progress was printed before."""
        if uploads.running:
            is_due = now >= max(uploads.began + _UPLOAD_DELAY, self._upload_line_at + _UPLOAD_EVERY)
        else:
            is_due = uploads.ok and self._upload_line_at >= uploads.began
        if is_due:
            self._upload_line_at = self._heartbeat = now
            target = pluralize(len(uploads.nodes), "node") if len(uploads.nodes) > 1 else next(iter(uploads.nodes))
            self._line(f"  upload to {target} {100 * uploads.done // uploads.total:.0f}% {uploads.describe()}")

    def _list_nodes(self, phase: Phase) -> None:
        """Print one line for each node, or one combined line for many similar nodes."""
        lines = list(self._describe_nodes(phase))
        for group in group_similar_items(lines, lambda line: line.node if self._debug else line.grouping_key):
            slowest = max(group, key=lambda line: line.seconds)
            names = format_short_list(sort_node_names([line.node for line in group]), "nodes")
            example = f", such as {slowest.node}" if len(group) > 1 else ""
            self._line(f"  {slowest.mark}{names}{example}: {slowest.text}")
        unlisted = phase.describe_unlisted()
        if unlisted and not self._debug and not self._told:
            self._line(f"  {self._bad} {unlisted}")

    def _describe_nodes(self, phase: Phase) -> Iterator[_NodeLine]:
        """Say what the scripts of each node did, and what happened to its machine."""
        for node in dict.fromkeys([*phase.nodes, *phase.machines]):
            facts = phase.machines.get(node, [])
            work = phase.nodes.get(node)
            if work and work.over and work.ok:
                changed = node in phase.changed and not work.predicted  # what would change is in the plan itself
                seconds = work.at - work.began
                if facts or changed or seconds >= _SLOW_NODE_SECONDS:
                    yield _NodeLine(
                        f"{self._good} ", node, ", ".join([_describe_node_result(work), *facts]), seconds, work.changes
                    )
            elif facts:
                yield _NodeLine("", node, ", ".join(facts))

    def _say(self, event: Event) -> None:
        mark = {"warning": WARNING, "failure": f"{self._bad} ", "note": "  "}[event.kind]
        where = f"{event.node}: " if event.node else ""
        self._line("\n    ".join([f"{mark}{where}{event.title}", *event.detail.strip().splitlines()]))

    def _item(self, event: Event) -> None:
        """Print a line when an item starts or completes, and occasionally in between.

        Without a count, each new message of a machine is printed.
        """
        name = ": ".join(part for part in (event.node, event.title) if part)
        complete = event.total > 0 and event.done >= event.total
        first, last = self._reported.get(name, (event.at, -math.inf))
        new = event.kind == "machine" and not event.total
        if new or complete or event.at - last >= max(_PROGRESS_INTERVAL, _INTERVAL_AGE_FRACTION * (event.at - first)):
            self._reported[name] = first, event.at
            share = f" {100 * event.done / event.total:.0f}%" if event.total and event.ok else ""
            self._line(f"  {name}{share}{' ' + event.detail if event.detail else ''}")
        if complete:
            del self._reported[name]  # it may restart

    def _mark(self, ok: bool) -> str:
        return self._good if ok else self._bad

    def _line(self, text: str) -> None:
        DISPLAY.print(partial(print, make_printable(text, lines=True) + "\n", end="", file=self._stream, flush=True))

    def close(self) -> None:
        """Print the nodes of phases that an interruption left open."""
        for phase in self._progress.running.values():
            self._list_nodes(phase)
        self._progress.running.clear()


def _describe_node_result(work: NodeProgress) -> str:
    words = [format_duration(work.at - work.began)]
    if not work.ok:
        words.append(f"failed at: {work.last}" if work.last else "failed")
    if work.changes:
        words.append(pluralize(work.changes, "change"))
    return ", ".join(words)


def _in_brackets(*words: str | bool) -> str:
    said = ["predicted" if word is True else word for word in words if word]
    return f" ({', '.join(said)})" if said else ""


class JsonLines:
    """`--log-format json`: one object per event, with the fields of `sloth.model.progress_event_types.Event`."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream

    def take(self, event: Event) -> None:
        fields = asdict(event)
        if has_guessable_secret():
            fields["detail"] = ""  # it may be a program's output; the log file has it
        DISPLAY.print(partial(print, json.dumps(fields) + "\n", end="", file=self._stream, flush=True))

    def close(self) -> None:
        """Do nothing, because this view has nothing to close."""


class LogFile(BatchListener):
    """The full log of a run in a private file, including Python's log records.

    Events are masked already (`sloth.engine.event_bus`); log records are masked here. Each line is written at once, so that a
    killed run leaves its log. If the file is not writable, the run continues without it, and `trouble` says why.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.trouble = ""
        self._stream = self._open(path)
        self._lock = Lock()
        self._handler = _LogFileHandler(self._write)
        self._logger = logging.getLogger("sloth")
        self._level = self._logger.level
        self._logger.setLevel(logging.DEBUG)  # other libraries keep the root logger's level: warnings
        logging.getLogger().addHandler(self._handler)

    def take_all(self, events: Sequence[Event]) -> None:
        self._write("".join([_format_line(event.at, _format_event(event)) for event in events]))

    def _open(self, path: Path) -> TextIO:
        try:
            private(path.parent)
            handle = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        except OSError as error:
            self.trouble = f"cannot write a log to {path.parent}: {error.strerror}"
            handle = os.open(os.devnull, os.O_WRONLY)
        return os.fdopen(handle, "a", encoding="utf-8", errors="backslashreplace", buffering=1)

    def _write(self, lines: str) -> None:
        with self._lock:
            if self._stream.closed:
                return
            try:
                self._stream.write(lines)
            except OSError as error:
                self.trouble = self.trouble or f"the log {self.path} is incomplete: {error.strerror}"

    def close(self) -> None:
        """Close the file. Safe to call twice."""
        logging.getLogger().removeHandler(self._handler)
        self._logger.setLevel(self._level)
        with self._lock, suppress(OSError):  # what a full disk did not take is tried once more here
            self._stream.close()


def _format_event(event: Event) -> str:
    where = f"{event.phase} {event.node}" if event.phase and event.node else event.phase or event.node
    text = f"{event.kind} [{where}]"
    if event.title:
        text += f" {event.title}"
    if event.total:
        text += f" {event.done:g}/{event.total:g}"
    if event.changed:
        text += " changed"
    if event.predicted:
        text += " predicted"
    if not event.ok:
        text += " FAILED"
    return "\n    ".join([text, *event.detail.splitlines()]) if event.detail else text


def _format_line(at: float, text: str) -> str:
    return f"{_format_time(int(at * 1000))} {make_printable(text, lines=True)}\n"


@lru_cache(maxsize=16)
def _format_time(milliseconds: int) -> str:
    seconds, rest = divmod(milliseconds, 1000)
    return f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(seconds))}.{rest:03d}Z"


class _LogFileHandler(logging.Handler):
    def __init__(self, write: Callable[[str], None]) -> None:
        super().__init__()
        self._to = write

    def emit(self, record: logging.LogRecord) -> None:
        from sloth.model.redaction import redact  # its patterns would slow every start

        try:
            text = self.format(record)
        except Exception:  # a log call with wrong arguments must not end a run
            text = f"{record.msg} {record.args}"
        with work_for_owner():
            self._to(_format_line(record.created, redact(f"{record.levelname.lower()} {record.name}: {text}")))
