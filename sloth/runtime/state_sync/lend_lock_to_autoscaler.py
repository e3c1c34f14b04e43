"""Lends a run's lock to the autoscaler while the run waits for pods that fit on no node (docs/decisions/0152-lent-lock.md)."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import copy_context
from typing import TYPE_CHECKING

from sloth.errors import ManyErrors, SlothError, StateError
from sloth.model.progress_event_types import Activity
from sloth.model.saved_cluster_state import Record
from sloth.model.timeout_factor import stretched
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.runtime.run_context_protocol import OpenRun
from sloth.runtime.state_sync.compare_and_update_replicas import NodeGuard

if TYPE_CHECKING:
    from sloth.kube import Client

INTERVAL = 3.0  # seconds between looks at the pods, and between attempts to take the lock back
_LONGEST_SCALING = 1800.0  # seconds


class Lender:
    """Implements `LockLender` for a run that holds the lock of a cluster with an autoscaled pool."""

    def __init__(self, run: OpenRun, guard: NodeGuard) -> None:
        self.prepare: Callable[[], None] = lambda: None
        self._run, self._guard = run, guard
        self._is_lent = False

    @property
    def record(self) -> Record:
        return self._guard.state.record

    @contextmanager
    def lend_while_waiting(self, client: Client, say: Callable[[str], None]) -> Iterator[None]:
        if self._has_node_work() or not self._guard.state.has_run:
            yield
            return
        done = threading.Event()
        watcher = threading.Thread(
            target=copy_context().run, args=(self._watch_pending_pods, client, say, done), name="lender", daemon=True
        )
        watcher.start()
        try:
            yield
        finally:
            done.set()
            if not self._run.adapters.stop.insisted:
                watcher.join()
                self._reclaim_lock(say)

    def _has_node_work(self) -> bool:
        """Return whether later phases add or remove nodes. Their plan would lack the autoscaler's nodes."""
        record = self.record
        is_replacing = record.goal and (record.goal.replace or record.goal.spares)
        return bool(is_replacing or plan_node_changes(self._run.loaded.spec, record).changes)

    def _watch_pending_pods(self, client: Client, say: Callable[[str], None], done: threading.Event) -> None:
        seen: set[str] = set()
        while not (self._is_lent or done.wait(INTERVAL)):
            # The guard keeps its own refusals for the run. After any other error, the next look tries again.
            with suppress(SlothError, ManyErrors):
                before, seen = seen, _list_unschedulable(client)
                if waiting := sorted(before & seen):  # a new pod is unschedulable for a moment, until its PVC is bound
                    self._lend_lock()
                    say(f"no node has room for the pod {waiting[0]}, so the autoscaler may add nodes meanwhile")

    def _lend_lock(self) -> None:
        self._run.record = self.record
        self.prepare()
        self._is_lent = True
        self._guard.lend()

    def _reclaim_lock(self, say: Callable[[str], None]) -> None:
        if not self._is_lent:
            return
        guard, stop = self._guard, self._run.adapters.stop
        end, has_said = time.monotonic() + stretched(_LONGEST_SCALING), False
        while holder := guard.take_back():
            if stop.requested:
                guard.refuse(stop.error())
            if time.monotonic() > end:
                guard.refuse(StateError("state/lock-lost", f"this run has stopped, because {holder}", hint="sloth status"))
            if not has_said:
                has_said = True
                say(Activity("waiting for the autoscaler to finish"))
            stop.wait(INTERVAL)
        self._is_lent = False
        self._run.forget_machines()


def _list_unschedulable(client: Client) -> set[str]:
    pods = client.list("pods", "*", fields="spec.nodeName=,status.phase=Pending")
    return {
        f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"
        for pod in pods
        if any(each.get("reason") == "Unschedulable" for each in pod["status"].get("conditions", ()))
    }
