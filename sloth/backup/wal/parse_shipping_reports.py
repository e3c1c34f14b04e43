"""Parses the report of ship_log.sh about each database, and compares the report with the WAL archive."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass

from sloth.backup.scripts import RUN

READ_REPORTS = f"cat {RUN}/wal/reports/* 2>/dev/null | tr '|\\n' ' |'"
_REPORT = re.compile(r"(\S+) (\d+) (\S+) (\S+) (\S+) (\d+) (\S+) ?(.*)")


@dataclass(frozen=True)
class Report:
    """The result of the last run of ship_log.sh for one database."""

    node: str = ""
    time: int = 0
    state: str = "none"  # the database has no archive; or `shipped`, `failed`, `stopped`
    need: str = "-"  # why a base backup is due, as in serve_log.sh
    archive: str = "-"  # the last archive to which a batch was added
    safe: int = 0  # Unix seconds up to which that archive has every commit
    segment: str = "-"  # the last segment that was stored there
    problem: str = ""

    def is_ahead_of(self, archive: str, last: str) -> bool:
        """Return whether the node uploaded more of `archive` than the backup location has. Read the report before the archive."""
        return self.archive == archive and self.segment > last


def parse_reports(responses: Iterable[tuple[str, str]]) -> dict[str, Report]:
    """Map PVCs to their newest report, from each node's output of READ_REPORTS. A former etcd leader keeps its last reports."""
    reports: dict[str, Report] = {}
    for node, text in responses:
        for found in filter(None, map(_REPORT.fullmatch, text.split("|"))):
            claim, time, state, need, archive, safe, segment, problem = found.groups()
            if int(time) > reports.get(claim, Report()).time:
                reports[claim] = Report(node, int(time), state, need, archive, int(safe), segment, problem)
    return reports
