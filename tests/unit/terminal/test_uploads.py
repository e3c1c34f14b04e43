"""Uploads from a session's byte counts to the screen, on a simulated clock."""

import io
from contextlib import suppress
from dataclasses import replace
from itertools import pairwise

import pytest

from sloth.contracts.transport import upload_observer
from sloth.engine.upload_progress import report_uploads
from sloth.model.progress_event_types import Event
from sloth.runtime.transfer_progress import show_transfer
from sloth.terminal.plain_json_and_log_output import PlainView
from sloth.terminal.upload_progress import OnlyUploads
from tests.unit.terminal.test_views import feed, picture, rich

COVERS = ("sloth/engine/upload_progress.py", "sloth/runtime/transfer_progress.py")

MIB = 1 << 20
STARTED = Event(kind="phase-started", phase="Prepare", title="Prepare", at=0)


def upload(node, seconds, *, start=0, lost_after=None):
    """Return the events of a node that receives 1 MiB a second."""
    events, now = [], start

    def emit(event):
        events.append(replace(event, at=now))

    with suppress(ConnectionError), report_uploads(emit, phase="Prepare", node=node, clock=lambda: now):
        for quarter in range(round(4 * seconds) + 1):
            now = start + quarter / 4
            upload_observer.get()(quarter * MIB // 4, round(seconds * MIB))
            if quarter / 4 == lost_after:
                raise ConnectionError
    return events


def in_order(*uploads):
    return sorted((event for events in uploads for event in events), key=lambda event: event.at)


def plain_lines(events):
    """Return each line about uploads with its time."""
    stream, lines = io.StringIO(), []
    view = feed(PlainView(stream), STARTED)
    for event in events:
        start = stream.tell()
        view.take(event)
        lines += [(event.at, line.strip()) for line in stream.getvalue()[start:].splitlines() if "upload" in line]
    return lines


def test_an_event_has_the_bytes_and_the_time_left():
    first, *_, last = upload("work-1", 600)
    assert (first.node, first.done, first.total) == ("work-1", MIB, 600 * MIB)
    assert first.detail == "1.0 MiB of 600.0 MiB, about 10 minutes left"
    assert (last.done, last.total, last.ok) == (600 * MIB, 600 * MIB, True)


def test_short_uploads_print_nothing():
    assert upload("work-1", 0.75) == []
    assert plain_lines(in_order(upload("work-1", 7), upload("work-2", 7))) == []


@pytest.mark.parametrize("count", [2, 50])
def test_lines_are_calm_and_summed_however_many_nodes_there_are(count):
    lines = plain_lines(in_order(*(upload(f"work-{number}", 100) for number in range(count))))
    times = [at for at, _ in lines]
    assert len(times) == 4
    assert times[0] <= 10
    assert all(30 <= later - earlier <= 35 for earlier, later in pairwise(times[:-1]))
    assert all(line.startswith(f"upload to {count} nodes ") for _, line in lines)
    assert " 100% " in lines[-1][1]


def test_a_node_that_has_finished_stays_in_the_sum():
    lines = plain_lines(in_order(upload("work-1", 4), upload("work-2", 20)))
    assert [line for _, line in lines] == [
        "upload to 2 nodes 54% 13.0 MiB of 24.0 MiB, about 8 s left",
        "upload to 2 nodes 100% 24.0 MiB",
    ]


def test_nodes_that_take_turns_are_not_summed():
    lines = plain_lines([*upload("work-1", 20), *upload("work-2", 20, start=100)])
    assert [line for _, line in lines if "100%" in line] == ["upload to work-1 100% 20.0 MiB", "upload to work-2 100% 20.0 MiB"]


def test_a_failed_upload_ends_without_claiming_success():
    events = upload("work-1", 100, lost_after=20)
    assert not events[-1].ok
    assert [line for _, line in plain_lines(events)] == ["upload to work-1 9% 9.0 MiB of 100.0 MiB, about 2 minutes left"]
    assert "MiB" not in picture(feed(rich(), STARTED, *events))


def test_the_live_view_has_one_row_for_each_node_and_the_total():
    scripts = [Event(kind="script-started", phase="Prepare", node=node, total=9) for node in ("work-1", "work-2")]
    events = [event for event in in_order(upload("work-1", 40), upload("work-2", 60)) if event.at <= 10]
    rows = picture(feed(rich(), STARTED, *scripts, *events)).splitlines()[1:]
    assert [(row.split()[0], row.partition("↑ ")[2].strip()) for row in rows] == [
        ("work-1", "10.0 MiB of 40.0 MiB, about 30 s left"),
        ("work-2", "10.0 MiB of 60.0 MiB, about 50 s left"),
        ("total", "20.0 MiB of 100.0 MiB, about 40 s left"),
    ]


def test_a_quiet_run_shows_only_the_phase_that_uploads():
    stream = io.StringIO()
    view = OnlyUploads(lambda: [PlainView(stream)])
    for title, events in (("Connect", []), ("Prepare", upload("work-1", 20)), ("Check", [])):
        started = replace(STARTED, phase=title, title=title)
        feed(view, started, *events, replace(started, kind="phase-finished", at=20))
    view.close()
    lines = stream.getvalue().splitlines()
    assert (lines[0], lines[-1]) == ("→ Prepare", "✓ Prepare: 20.0 s, 1 node")
    assert "  upload to work-1 100% 20.0 MiB" in lines


def transfer(total, *, fails=False):
    """Return the events of a transfer that goes from 50 to 60 MiB in ten seconds."""
    events, now = [], 1000
    with suppress(ConnectionError), show_transfer(events.append, "fetch db", clock=lambda: now) as report:
        for done in range(50, 61):
            now += 1
            report(done * MIB, total * MIB)
        if fails:
            raise ConnectionError
    return events


@pytest.mark.parametrize("before", [[], [STARTED]])
def test_a_transfer_is_on_the_screen_while_it_runs(before):
    assert "51.0 MiB of 60.0 MiB, about 9 s left" in picture(feed(rich(), *before, transfer(60)[0]))
    for events in (transfer(60), transfer(0), transfer(90, fails=True)):
        assert "Transfer" not in picture(feed(rich(), *before, *events))


@pytest.mark.parametrize(
    ("total", "fails", "lines"),
    [
        (60, False, ["85% 51.0 MiB of 60.0 MiB, about 9 s left", "100% 60.0 MiB"]),
        (0, False, ["51.0 MiB", "100% 60.0 MiB"]),
        (0, True, ["51.0 MiB", "stopped"]),
    ],
)
def test_a_quiet_run_prints_a_transfer_and_nothing_else(total, fails, lines):
    stream = io.StringIO()
    feed(OnlyUploads(lambda: [PlainView(stream)]), STARTED, *transfer(total, fails=fails), Event(kind="note", title="x"))
    assert stream.getvalue().splitlines() == [f"  fetch db {line}" for line in lines]
