"""`status` and the nodes' metrics find a backup overdue at the same time, and systemd agrees on the runs."""

import os
import re
import subprocess
from calendar import timegm
from time import strptime

import pytest

from sloth.backup.overdue import GRACE_SECONDS, compute_overdue_cutoff
from sloth.backup.remove_systemd_timer import UNITS
from sloth.health.prometheus_gauges import DUE_PROBE
from sloth.model.cron_to_systemd_calendar import convert_cron_to_calendar

SCHEDULES = [
    "* * * * *",
    "0 */6 * * *",
    "@daily",
    "@weekly",
    "@monthly",
    "30 2 * * 1-5",
    "5,50 3 31 * *",
    "0 0 29 2 *",
    "0 1 * 6 7",
]
MOMENTS = [timegm(strptime(text, "%Y-%m-%d %H:%M")) for text in ("2028-03-01 00:04", "2029-01-01 00:05", "2031-10-26 02:40")]


@pytest.mark.parametrize("schedule", SCHEDULES)
def test_node_finds_the_same_time(schedule, tmp_path):
    (tmp_path / "sloth-backup.timer").write_text(f"[Timer]\nOnCalendar={convert_cron_to_calendar(schedule)}\nPersistent=true\n")
    for now in MOMENTS:
        probe = DUE_PROBE.replace(UNITS, str(tmp_path)).replace("$(date +%s)", str(now))
        done = subprocess.run(["sh", "-c", probe], capture_output=True, text=True, check=True)
        assert done.stdout == f"backup.due={compute_overdue_cutoff(schedule, now)}\n"


@pytest.mark.needs("systemd-analyze")
@pytest.mark.parametrize("schedule", SCHEDULES)
def test_exactly_two_runs_of_systemd_have_had_their_time(schedule):
    now = MOMENTS[1]
    due = compute_overdue_cutoff(schedule, now)
    words = ["systemd-analyze", "calendar", f"--base-time=@{due - 1}", "--iterations=3", convert_cron_to_calendar(schedule)]
    text = subprocess.run(words, capture_output=True, text=True, check=True, env={**os.environ, "TZ": "UTC"}).stdout
    runs = [timegm(strptime(found, "%Y-%m-%d %H:%M:%S")) for found in re.findall(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d", text)]
    assert due == runs[0] < runs[1] <= now - GRACE_SECONDS < runs[2]


def test_schedule_that_never_fires_is_like_none():
    assert compute_overdue_cutoff("0 0 30 2 *", MOMENTS[0]) == compute_overdue_cutoff("", MOMENTS[0]) == MOMENTS[0] - 7 * 86400
