"""Shows a run's live display: transient progress, below permanent notes and warnings."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from threading import Lock
from typing import TextIO, cast

from rich.console import Console, Group, RenderableType
from rich.padding import Padding
from rich.progress_bar import ProgressBar
from rich.spinner import Spinner
from rich.table import Table
from rich.text import Text

from sloth.model.progress_event_types import UPLOAD, Activity, Event
from sloth.terminal.plain_json_and_log_output import PlainView
from sloth.terminal.progress_model import Item, NodeProgress, Phase, Progress, format_duration
from sloth.terminal.shared_progress_writer import ACTIVITY, DISPLAY
from sloth.terminal.track_shown_messages import WARNING, OutputHistory, unify_warning
from sloth.terminal.word_wrap import print_sentences

_ROWS = 16  # nodes shown at once, less on a low terminal; the rest is counted
_LONGEST_DELAY = 600  # seconds for which a warning waits for the command's ending
_RECENT = 3  # machines and artifacts without a known end that are shown
# By the start of a step's title. A file that is installed comes from a mirror.
_SLOW_WORK = {"download ": "downloading", "install /": "downloading", "install ": "installing", "import ": "importing images"}


def can_redraw(console: Console) -> bool:
    """Return whether the terminal can show bars and move its cursor. Other terminals get plain lines, like a pipe."""
    return not console.is_dumb_terminal and console.encoding.lower().startswith("utf")


class RichView:
    """Shows events on a terminal.

    Without the output history `told`, which filters messages, the view is verbose: it names steps and prints each phase and note.
    """

    def __init__(self, console: Console, told: OutputHistory | None = None, *, clock: Callable[[], float] = time.time) -> None:
        self._console = console
        self._told = told
        self._clock = clock
        self._progress = Progress()
        self._lock = Lock()
        self._spinner = Spinner("dots", style="cyan")
        self._plain = None if can_redraw(console) else PlainView(cast(TextIO, console.file), told)

    def take(self, event: Event) -> None:
        """Process one event."""
        if self._plain:
            self._plain.take(event)
            return
        # Only between runs: a single long one still has its ending.
        if self._told and event.kind == "run-started":
            for overdue in self._told.release_overdue(event.at - _LONGEST_DELAY):
                self.take(replace(overdue, title=str(overdue.title)))
        event = unify_warning(event)
        with self._lock:
            phase = self._progress.fold(event)
            line = self._format_permanent_line(event, phase) if self._is_permanent(event, phase) else None
            running = bool(self._progress.list_shown())
        if line:
            DISPLAY.print(partial(print_sentences, self._console, line))
        if self._console.record:  # it would keep every picture
            return
        if running:
            DISPLAY.show(self, self._console, self._render)
        else:
            DISPLAY.hide(self)
        if self._told and not phase and event.kind == "note" and isinstance(event.title, Activity):
            spinner = Spinner("dots", Text(event.title), style="cyan")
            DISPLAY.show(ACTIVITY, self._console, lambda: spinner)

    def close(self) -> None:
        DISPLAY.hide(ACTIVITY)
        DISPLAY.hide(self)

    def _is_permanent(self, event: Event, phase: Phase | None) -> bool:
        told = self._told
        if told and told.postpone(event):
            return False
        if phase and phase.is_repetition(event):
            return False
        if not told:
            return True
        if event.kind == "warning":
            return told.is_new_warning(f"{event.node}{event.title}{event.detail}")
        return event.kind in ("note", "failure") and not isinstance(event.title, Activity)

    @property
    def _title_width(self) -> int:
        return max(12, min(36, self._console.width - 40))

    def _format_permanent_line(self, event: Event, phase: Phase | None) -> Text | None:
        """A permanent line above the display."""
        if event.kind == "phase-finished" and phase:
            unlisted = phase.describe_unlisted()
            above = Text.assemble(_status_symbol(False), (f"{unlisted}\n", "red")) if unlisted else Text()
            return Text.assemble(above, self._format_finished_phase(event, phase), no_wrap=True)
        where = f"{event.node}: " if event.node else ""
        if event.kind == "note":
            return Text.assemble(where + event.title, _indent_detail(event.detail))
        if event.kind == "warning":
            return Text.assemble((WARNING, "bold yellow"), where + event.title, _indent_detail(event.detail))
        if event.kind == "failure":
            return Text.assemble(_status_symbol(False), (where + event.title, "red"), _indent_detail(event.detail))
        if event.kind == "script-finished" and not event.ok and phase:
            at = phase.nodes[event.node].last
            return Text.assemble(_status_symbol(False), (event.node, "red"), (f"  failed at: {at}" if at else "  failed", "dim"))
        return None

    def _format_finished_phase(self, event: Event, phase: Phase) -> Text:
        width = self._title_width
        title = Text(phase.title, style="" if event.ok else "red")
        title.truncate(width, overflow="ellipsis", pad=True)
        words = phase.in_words(changed=event.changed)
        line = Text.assemble(
            _status_symbol(event.ok), title, (f"{format_duration(event.at - phase.began):>12}", "dim"), no_wrap=True
        )
        nodes, comma, changed = words.partition(", ") if phase.nodes or phase.items else ("", "", words)
        return line.append(f"  {nodes}{comma}", style="dim").append(changed, style="cyan")

    def _render(self) -> RenderableType:
        now = self._clock()
        with self._lock:
            phases = self._progress.list_shown()
            room = max(3, min(_ROWS, self._console.height - 4 - 3 * len(phases)))
            return Group(*(part for phase in phases for part in self._render_phase(phase, now, room // max(1, len(phases)))))

    def _render_phase(self, phase: Phase, now: float, room: int) -> Iterator[RenderableType]:
        over = sum(work.over for work in phase.nodes.values())
        facts = [f"{over}/{len(phase.nodes)} nodes"] if phase.nodes else []
        if phase.changed and not self._told:
            facts.append(f"{len(phase.changed)} {'would change' if phase.predicted else 'changed'}")
        title = Text(phase.title, style="bold")
        passed = ("" if self._told else f"  {format_duration(now - phase.began)}", "dim")
        head = Table.grid()
        head.add_column(width=2)
        head.add_column(no_wrap=True, overflow="ellipsis")
        head.add_row(self._spinner, Text.assemble(title, passed, (f"  {', '.join(facts)}", "dim")))
        yield head
        yield from self._render_rows(phase, now, room)
        if self._told and phase.activity:
            yield Padding(Text(phase.activity, style="dim"), (0, 0, 0, 2))

    def _render_rows(self, phase: Phase, now: float, room: int) -> Iterator[RenderableType]:
        works = list(phase.nodes.items())
        if len(works) > room:  # who is done makes room for who is not
            works = [(name, work) for name, work in works if not work.over or not work.ok][:room]
        items = _list_items(phase)[: max(1, room - len(works))]
        table = Table.grid(padding=(0, 1), expand=True)
        names = max((len(name) for name in [*(name for name, _ in works), *(item.name for item in items)]), default=0)
        narrow = self._console.width - names < 80
        # Names and the time left wrap: neither is cut.
        table.add_column(overflow="fold", width=min(names, self._console.width // 2))
        table.add_column(width=10 if narrow else 20)
        table.add_column(width=4, justify="right", style="dim", no_wrap=True)
        table.add_column(overflow="fold", ratio=1)
        for name, work in works:
            if name in phase.uploads.running:  # its steps all end together, so their count would stand still
                upload = phase.items[name, UPLOAD]
                table.add_row(name, *_render_item_progress(replace(upload, detail=f"↑ {upload.detail}"), now))
            else:
                words = _describe_state(work) if self._told else _describe_step(work)
                table.add_row(
                    Text(name),
                    _make_progress_bar(work.done, work.total, work.ok, over=work.over),
                    _format_percent_done(work),
                    words,
                )
        for item in items:
            table.add_row(Text(item.name), *_render_item_progress(item, now))
        if works or items:
            yield Padding(table, (0, 0, 0, 2))
        hidden = len(phase.nodes) - len(works)
        if hidden > 0:
            yield Text(f"  … and {hidden} more", style="dim")


def _list_items(phase: Phase) -> list[Item]:
    """Return the items that get a row below the nodes, starting with the total of the nodes' uploads."""
    uploads = phase.uploads
    items = []
    if uploads.running and len(uploads.nodes) > 1:
        detail = f"↑ {uploads.describe()}"
        items.append(Item(name="total", began=uploads.began, detail=detail, done=uploads.done, total=uploads.total))
    others = [item for (node, title), item in phase.items.items() if not (node and title == UPLOAD)]
    items += [item for item in others if item.total and not item.over]
    items += sorted((item for item in others if not item.total), key=lambda item: item.at)[-_RECENT:]
    return items


def _status_symbol(ok: bool) -> tuple[str, str]:
    return ("✓ ", "green") if ok else ("✗ ", "bold red")


def _indent_detail(detail: str) -> tuple[str, str]:
    return ("".join(f"\n    {line}" for line in detail.strip().splitlines()), "dim")


def _make_progress_bar(done: float, total: float, ok: bool, *, over: bool) -> ProgressBar:
    colour = "red" if not ok else "green" if over else "cyan"
    return ProgressBar(
        total=total or (1 if over else 100),
        completed=done if total else float(over),
        style="grey30",
        complete_style=colour,
        finished_style=colour,
    )


def _format_percent_done(work: NodeProgress) -> Text:
    return Text(f"{100 * work.done / work.total:.0f}%" if work.total else "")


def _describe_state(work: NodeProgress) -> Text:
    if work.over:
        return Text("done", style="dim") if work.ok else Text("failed", style="red")
    # Slow work and waits explain a bar that stands still: a batch reports only at its end. Other steps are internals.
    if slow := dict.fromkeys(
        words for start, words in _SLOW_WORK.items() if any(each.startswith(start) for each in work.pending)
    ):
        return Text(", ".join(slow), style="dim")
    awaited = [title.removeprefix("wait ") for title in work.pending if title.startswith("wait ")]
    return Text(f"waiting {awaited[0]}" if len(awaited) == len(work.pending) > 0 else "", style="dim")


def _describe_step(work: NodeProgress) -> Text:
    if work.over:
        return Text("done" if work.ok else f"failed at: {work.last}", style="dim" if work.ok else "red")
    return Text(work.title, style="" if work.ok else "yellow", no_wrap=True, overflow="ellipsis")


def _render_item_progress(item: Item, now: float) -> tuple[RenderableType, RenderableType, RenderableType]:
    if not item.total:
        return Text(""), Text(""), Text(item.detail, style="dim")
    left = item.left(now)
    has_estimate = "left" in item.detail  # it has a better estimate of its own
    words = Text.assemble(
        (item.detail, ""), (f"  about {format_duration(left)} left" if left and not has_estimate else "", "dim")
    )
    return _make_progress_bar(item.done, item.total, True, over=item.over), Text(f"{100 * item.done / item.total:.0f}%"), words
