"""Stores the result of the last `sloth backup drill` in the state."""

from __future__ import annotations

from dataclasses import asdict, dataclass, fields, replace
from typing import Literal

from sloth.model.saved_cluster_state import Record

# `partial`: nothing failed, but something could not be drilled on this machine
DrillOutcome = Literal["passed", "partial", "failed"]


@dataclass(frozen=True, kw_only=True)
class LastDrill:
    """The result of the last restore drill. Times are in Unix seconds."""

    name: str  # of the backup
    taken: int  # when the backup was made
    at: int  # when the drill ended
    seconds: float  # how long it took
    outcome: DrillOutcome
    volumes: int = 0
    volumes_restored: int = 0
    workloads: int = 0
    workloads_ready: int = 0
    not_drilled: int = 0  # volumes, workloads and other things that the drill names as left out
    problem: str = ""  # the first thing that failed, in one line


def get_last_drill(record: Record) -> LastDrill | None:
    """Return the last drill, if there was one. Fields of later releases are ignored."""
    stored = record.backup.get("drilled")
    if not stored:
        return None
    return LastDrill(**{field.name: stored[field.name] for field in fields(LastDrill) if field.name in stored})


def with_last_drill(record: Record, drill: LastDrill) -> Record:
    return replace(record, backup={**record.backup, "drilled": asdict(drill)})
