"""Runs the autoscaler's server on each control-plane node. Only the server that cluster-autoscaler calls does any work."""

from __future__ import annotations

import json
import time
from contextlib import suppress
from pathlib import Path

from sloth.config.load import load_recorded_spec
from sloth.contracts.provider import Emit
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import SlothError
from sloth.model.common_command_options import Options
from sloth.model.maintenance_settings import AUTOSCALER_FOLDER, AUTOSCALER_REPORT
from sloth.model.progress_event_types import Event
from sloth.node_setup.maintenance.install_and_remove_steps import SECRETS
from sloth.node_setup.state_copy import FOLDER
from sloth.operations.autoscaler.background_scaling_loop import Worker
from sloth.operations.autoscaler.prepare_state_and_pulumi import ensure_pulumi_installed
from sloth.operations.autoscaler.read_cluster_state import NodeStore

STANDBY = 120.0  # seconds without a call; cluster-autoscaler calls every ten
_FAILURE_LIFETIME = 3600.0  # seconds of a failure; cluster-autoscaler tries a pool again after 30 minutes at most


def wait_for_store(options: Options, name: str, emit: Emit, stop: Stop) -> NodeStore:
    """Wait for the state of a finished `up`, and return the node's store. `up` starts this service before it finishes.

    Raises Interrupted.
    """
    store = NodeStore(options, name, copies=Path(FOLDER), secrets=Path(SECRETS), folder=Path(AUTOSCALER_FOLDER, "store"))
    said = ""
    while True:
        try:
            record = store.load()
            break
        except SlothError as error:
            if error.summary != said:
                said = error.summary
                emit(Event(kind="note", title=f"waiting: {said}"))
        stop.wait(5.0)
        stop.check()
    with suppress(SlothError):  # so that taking over needs no download; a run reports the failure
        ensure_pulumi_installed(load_recorded_spec(record.document))
    return store


class NodeService:
    """Runs the worker only while cluster-autoscaler calls this node, and writes the report for `sloth.health.autoscaling`."""

    def __init__(self, worker: Worker, report: Path = Path(AUTOSCALER_REPORT)) -> None:
        self._worker, self._report = worker, report
        self._called_at: float | None = None
        self._write_report()

    def refresh(self) -> None:
        """Handle `Refresh`, with which cluster-autoscaler begins each loop. Raises SlothError."""
        self._worker.refresh()
        self._called_at = time.monotonic()
        self._write_report()

    def step(self) -> None:
        if self._called_at is None:
            return
        if time.monotonic() - self._called_at < STANDBY:
            self._worker.step()
        else:
            self._called_at = None
            self._worker.stand_by()

    def _write_report(self) -> None:
        with self._worker.ledger.lock, suppress(OSError):  # `status` notices a report that is old
            failures = {
                pool: {"code": error.code, "summary": error.summary}
                for pool, (at, error) in self._worker.ledger.failures.items()
                if time.monotonic() - at < _FAILURE_LIFETIME
            }
            new = self._report.with_suffix(".new")
            new.write_text(json.dumps(failures) + "\n", encoding="utf-8")
            new.replace(self._report)
