"""Records the IDs of the runs that have changed a cluster.

Like Git commits, the IDs show which of two copies of the state is newer.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace

from sloth.model.text_formatting import format_timestamp, make_printable

MAX_RUNS = 2000


@dataclass(frozen=True, kw_only=True)
class RunHistory:
    """The ids of all changing runs, and a description of the last one."""

    ids: tuple[str, ...] = ()  # oldest first
    saves: int = 0  # of the record, since the last run began
    by: str = ""  # the author
    command: str = ""
    at: int = 0  # Unix seconds

    def __bool__(self) -> bool:
        return bool(self.ids)

    @property
    def last(self) -> str:
        return self.ids[-1] if self.ids else ""

    def includes(self, run: str, saves: int = 0) -> bool:
        """Return whether this history has reached at least `saves` saves of the run with the id `run`."""
        return saves <= self.saves if run == self.last else not run or run in self.ids

    def follows(self, older: RunHistory) -> bool:
        """Return whether this history continues `older`. If all ids of `older` have been dropped, the times decide."""
        is_forgotten = len(self.ids) >= MAX_RUNS and set(self.ids).isdisjoint(older.ids) and 0 < older.at < self.at
        return is_forgotten or self.includes(older.last, older.saves)

    def with_run(self, run: str, *, by: str, command: str, at: int) -> RunHistory:
        return RunHistory(ids=(*self.ids, run)[-MAX_RUNS:], by=by, command=command, at=at)

    def with_superseded_runs(self, runs: Iterable[str]) -> RunHistory:
        """Add the runs of an abandoned copy of the state, so that whoever has that copy counts as outdated."""
        known = set(self.ids)
        return replace(self, ids=(*self.ids[:-1], *(run for run in runs if run not in known), *self.ids[-1:]))

    def describe(self) -> str:
        """Describe the last run."""
        return (
            make_printable(f"`{self.command}` by {self.by}, {format_timestamp(self.at)}")
            if self
            else "a run of an earlier release"
        )
