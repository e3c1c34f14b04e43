"""Decides when to scale. The worker holds the cluster's lock only during a run, and waits while someone else has the lock."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from sloth.config.load import load_recorded_spec
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.provider import Emit
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import ManyErrors, SlothError, StateError, flat
from sloth.model.autoscaler_server_placement import SERVE
from sloth.model.cloud_plugin_types import Catalogue
from sloth.model.progress_event_types import Event
from sloth.model.spec import ClusterSpec
from sloth.operations.autoscaler import flow
from sloth.operations.autoscaler.check_unfinished_operations import AUTOSCALE, require_no_unfinished_work
from sloth.operations.autoscaler.perform_scaling_run import Scaling
from sloth.operations.autoscaler.phase_inspect import FindAllMachines, list_vanished_nodes
from sloth.operations.autoscaler.prepare_state_and_pulumi import ensure_pulumi_installed, list_required_clouds
from sloth.operations.autoscaler.read_cluster_state import Store
from sloth.operations.autoscaler.track_nodes_and_requests import Ledger
from sloth.runtime.pulumi import query_catalogue
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.write_spec_from_state import write_recorded_spec
from sloth.state.lock_owner import WAIT_HINT

VERB = SERVE
SURVEY, RETRY = 300.0, 10.0  # seconds between looks at the clouds; until the first retry, doubled up to SURVEY
LOCK_GRACE_PERIOD = 300.0  # seconds
_TRANSIENT_CODES = ("state/locked", "state/caught-up")
_BUSY = (*_TRANSIENT_CODES, "autoscaler/waiting")


class Worker:
    """Carries out the ledger's requests. Call `refresh` from any thread, the rest from the main thread, which gets signals."""

    def __init__(self, store: Store, emit: Emit, stop: Stop) -> None:
        """Load the state, and build the ledger. Raises UsageError, StateError."""
        self._store, self._emit, self._reading = store, emit, threading.Lock()
        record = store.load()
        self.ledger = Ledger(load_recorded_spec(record.document).spec, record)
        self.catalogues: dict[str, Catalogue] = {}
        self.stop = stop
        self._unfinished = True  # the process before this one may have ended in the middle of a run
        self._missed = False  # a node did not answer
        self._survey_at = self._retry_at = self._failing_since = 0.0
        self._pause = RETRY
        self._tried: set[object] = set()
        self._said: list[str] = []

    def refresh(self) -> None:
        """Reload the state into the ledger. Raises SlothError."""
        with self._reading:  # an older record must not overtake a newer one
            record, spec = self._store.load(), self.ledger.spec
            if record.document != self.ledger.record.document:
                spec, self._survey_at = load_recorded_spec(record.document).spec, 0.0
            with self.ledger.lock:
                self.ledger.follow(spec, record)

    def step(self) -> None:
        """Survey the clouds or scale, if either is due. A new request does not wait for the retry of an old request."""
        with self.ledger.lock:
            work = {*self.ledger.wanted(), *self.ledger.going()}
        if time.monotonic() >= self._survey_at:
            self._survey_clouds()
            self._survey_at = time.monotonic() + SURVEY
        if work - self._tried or ((work or self._unfinished) and time.monotonic() >= self._retry_at):
            errors = self._scale()
            self._report(errors)
            self._record_pool_failure(errors)
            self._unfinished, self._tried = bool(errors), work if errors else set()
            self._retry_at = time.monotonic() + self._pause
            self._pause = min(2 * self._pause, SURVEY) if any(error.code not in _BUSY for error in errors) else RETRY

    def _record_pool_failure(self, errors: Sequence[SlothError]) -> None:
        """Record why requests are still open. Another user's lock counts as a failure only after a while."""
        now = time.monotonic()
        self._failing_since = (self._failing_since or now) if errors else 0.0
        lasting = [
            error for error in errors if error.code not in _TRANSIENT_CODES or now - self._failing_since >= LOCK_GRACE_PERIOD
        ]
        with self.ledger.lock:
            for error in lasting[:1]:
                self.ledger.note_failure([one.pool for one in self.ledger.wanted()], error)

    def stand_by(self) -> None:
        """Forget all scaling requests that are not in the state.

        cluster-autoscaler sends these requests again to the server that is now active.
        """
        with self.ledger.lock:
            self.ledger.instances = []
            self.ledger.follow(self.ledger.spec, self.ledger.record)
        self._unfinished, self._survey_at, self._retry_at = True, 0.0, 0.0

    def _scale(self) -> list[SlothError]:
        errors: list[SlothError] = []
        try:
            with self._open_run_context(lock=True) as context:
                require_no_unfinished_work(context.loaded.spec, context.record)
                self.refresh()
                with self.ledger.lock:
                    pools = list(dict.fromkeys(one.pool for one in self.ledger.wanted()))
                if pools:
                    context.require_artifacts()
                elif context.guard.is_borrowing:
                    raise StateError("state/locked", "another run has lent its lock only for new nodes", hint=WAIT_HINT)
                self._missed = not Scaling(context, self.ledger, self.refresh, errors).run(pools)
        except (SlothError, ManyErrors) as error:
            errors += flat([error])
        return errors

    def _survey_clouds(self) -> None:
        """Ask the clouds for their sizes and for lost machines, and annotate the nodes that must stay, without the lock."""
        try:
            with self._open_run_context(lock=False) as context:
                spec = context.loaded.spec
                for cloud in list_required_clouds(spec):
                    if any(pool.autoscale for pool in cloud.pools(spec)):
                        self._fetch_sizes(cloud, spec)
                lost = list_vanished_nodes(context.run([FindAllMachines()], context.cluster(as_recorded=True)))
                self._unfinished = self._unfinished or self._missed or bool(lost)
                context.run(flow.annotate_phases(context.tools), context.cluster(as_recorded=True))
        except (SlothError, ManyErrors) as error:
            self._report(flat([error]))
            self._record_unknown_sizes(flat([error])[0])

    def _fetch_sizes(self, cloud: Cloud, spec: ClusterSpec) -> None:
        try:
            self.catalogues[cloud.name] = query_catalogue(cloud, spec)
        except SlothError as error:
            self._report([error])
            self._record_unknown_sizes(error)

    def _record_unknown_sizes(self, error: SlothError) -> None:
        """Record a failure for each empty pool whose node size is unknown.

        cluster-autoscaler requests no node for such a pool, so no request would fail.
        """
        with self.ledger.lock:
            for pool in self.ledger.pools.values():
                if pool.provider not in self.catalogues and not self.ledger.of(pool.name) and error.code not in _BUSY:
                    self.ledger.note_failure([pool.name], error)

    @contextmanager
    def _open_run_context(self, *, lock: bool) -> Iterator[RunContext]:
        with self._store.open() as options, TemporaryDirectory(prefix="sloth-") as folder:
            self.refresh()
            record = self.ledger.record
            loaded = write_recorded_spec(record, Path(folder))
            ensure_pulumi_installed(loaded)
            with run_context(options, loaded, AUTOSCALE, lock=lock, quiet=not lock) as context:
                if (context.record.document, context.record.pins) != (record.document, record.pins):
                    raise StateError("autoscaler/waiting", f"the spec of {record.cluster} has just changed", hint="sloth status")
                context.adapters = replace(context.adapters, stop=self.stop)
                yield context

    def _report(self, errors: Sequence[SlothError]) -> None:
        """Emit each error as a warning. A reason for waiting is reported only once."""
        for error in () if self.stop.requested else errors:
            if error.code not in _BUSY:
                lines = (f"{error.code}: {error.summary}", error.detail, f"next: {error.hint}")
                self._emit(Event(kind="warning", title="\n".join(filter(None, lines))))
            elif error.code not in self._said:
                self._emit(Event(kind="note", title=f"waiting: {error.summary}"))
        self._said = [error.code for error in errors]
