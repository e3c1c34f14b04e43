"""The findings of a drill, as data, as text, and as a summary for the state."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from typing import Any, Literal

from sloth.backup.last_drill import DrillOutcome, LastDrill
from sloth.backup.manifest import Manifest
from sloth.errors import SlothError
from sloth.model.text_formatting import format_age, pluralize

State = Literal["passed", "not-drilled", "failed"]
_TITLES: dict[State, str] = {"passed": "came back", "not-drilled": "not drilled", "failed": "failed"}


@dataclass(frozen=True)
class Check:
    """The result of a drill's check of one object, such as `claim shop/orders`."""

    kind: str
    name: str
    state: State
    detail: str = ""

    def __str__(self) -> str:
        return ": ".join(filter(None, (f"{self.kind} {self.name}".strip(), self.detail)))


@dataclass
class DrillResult:
    """The results of a drill. They are filled in while the drill runs, so that a failure keeps the earlier findings."""

    manifest: Manifest
    replays_wal: bool = False
    volumes: list[Check] = field(default_factory=list)
    workloads: list[Check] = field(default_factory=list)
    others: list[Check] = field(default_factory=list)
    restore_seconds: float | None = None  # until objects and volumes were back
    node: str = ""  # the copy's
    architecture: str = ""  # of the copy
    cause: SlothError | None = None  # what ended the restore

    @property
    def checks(self) -> list[Check]:
        return [*self.others, *self.volumes, *self.workloads]

    @property
    def outcome(self) -> DrillOutcome:
        states = {check.state for check in self.checks}
        if "failed" in states or self.restore_seconds is None:
            return "failed"
        return "partial" if "not-drilled" in states else "passed"

    def to_keep(self, at: int, seconds: float) -> LastDrill:
        """Return the summary that the state keeps of a drill that ended at the time `at`."""
        failures = [str(check) for check in self.checks if check.state == "failed"]
        return LastDrill(
            name=self.manifest.name,
            taken=self.manifest.taken,
            at=at,
            seconds=seconds,
            outcome=self.outcome,
            volumes=len(self.volumes),
            volumes_restored=_count_in_state(self.volumes, "passed"),
            workloads=len(self.workloads),
            workloads_ready=_count_in_state(self.workloads, "passed"),
            not_drilled=_count_in_state(self.checks, "not-drilled"),
            problem=failures[0].splitlines()[0] if failures else "",
        )

    def as_dict(self, drill: LastDrill) -> dict[str, Any]:
        """Return the JSON form. Times are seconds."""
        return {
            "cluster": self.manifest.cluster,
            "name": drill.name,
            "outcome": drill.outcome,
            "taken": drill.taken,
            "age": max(0, drill.at - drill.taken),
            "seconds": drill.seconds,
            "restore_seconds": self.restore_seconds,
            "volumes": [asdict(check) for check in self.volumes],
            "workloads": [asdict(check) for check in self.workloads],
            "others": [asdict(check) for check in self.others],
        }

    def describe(self, drill: LastDrill) -> list[str]:
        """Return the report's lines: all checks grouped by state, with the worst state last, followed by a summary."""
        lines = []
        for state, title in _TITLES.items():
            listed = [f"  {check}" for check in self.checks if check.state == state]
            lines += [f"{title}:", *listed] if listed else []
        age = format_age(max(0, drill.at - drill.taken))
        lines.append(f"{self.manifest.cluster}: drill of {drill.name} ({age} old): {drill.outcome}")
        if self.restore_seconds is not None:
            volumes = f"{drill.volumes_restored} of {pluralize(drill.volumes, 'volume')} restored"
            workloads = f"{drill.workloads_ready} of {pluralize(drill.workloads, 'workload')} ready"
            lines.append(
                f"{volumes}, {workloads}; the restore took {self.restore_seconds:.0f} s, the drill {drill.seconds:.0f} s"
            )
        return lines


def _count_in_state(checks: Sequence[Check], state: State) -> int:
    return sum(check.state == state for check in checks)
