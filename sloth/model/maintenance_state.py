"""The state that `sloth maintain` keeps between runs. It is outside the record, so that an idle run changes nothing there."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import asdict, dataclass, field

from sloth.model.maintenance_settings import MAINTENANCE_VERB
from sloth.model.saved_cluster_state import Record


@dataclass(kw_only=True)
class MaintenanceState:
    """The state of maintenance runs, as stored in round.json. Times are Unix seconds."""

    serial: int = 0  # rises only where most of the control plane answers, so that a cut-off node's copy loses
    at: int = 0
    by: str = ""  # a node, or user@host
    seen: dict[str, int] = field(default_factory=dict)  # key of a problem -> since when
    told: dict[str, str] = field(default_factory=dict)  # key of a problem -> its sentence
    told_critical: list[str] = field(default_factory=list)
    outbox: list[str] = field(default_factory=list)  # lines that the webhook has not accepted yet
    tried: dict[str, int] = field(default_factory=dict)  # repair -> its last attempt, until a round no longer needs it
    short_pool: str = ""  # whose lost worker is being recreated
    window: int = 0  # start of the last one that was begun
    jobs: list[str] = field(default_factory=list)  # that are left of it
    results: list[str] = field(default_factory=list)  # for the message at its end
    updated: list[str] = field(default_factory=list)  # nodes that have had their turn in it
    rebooted: dict[str, int] = field(default_factory=dict)  # node -> when its reboot was ordered in it
    halt: str = ""  # the message about a check that has failed, until it passes
    halted_node: str = ""  # whose turn has failed last in this window
    halt_told: int = 0
    tallies: dict[str, object] = field(default_factory=dict)  # application -> its requests, for the next run to compare

    def as_json(self) -> bytes:
        """Serialize the state as one line of JSON."""
        return json.dumps(asdict(self)).encode() + b"\n"


def find_unfinished_job(record: Record) -> str:
    """Return the job that a maintenance run has begun and not finished, or "" if there is none or a person started it."""
    if record.upgrade:
        return "patches" if record.upgrade.get("by") == MAINTENANCE_VERB else ""
    return "os" if record.update and record.update.note.startswith(MAINTENANCE_VERB) else ""


def parse_newest_state(texts: Iterable[str]) -> MaintenanceState:
    """Parse the copies of the maintenance state, and return the newest. Damaged copies and unknown fields are skipped."""
    kinds = {name: type(value) for name, value in vars(MaintenanceState()).items()}
    states = [MaintenanceState()]
    for text in texts:
        try:
            states.append(
                MaintenanceState(**{key: value for key, value in json.loads(text).items() if type(value) is kinds.get(key)})
            )
        except (ValueError, AttributeError):
            continue
    return max(states, key=lambda state: (state.serial, state.at))
