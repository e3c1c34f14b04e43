"""Executes the phases' Kubernetes API (`Api`) requests.

A run opens an API session on the first request, and then reuses the session.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext
from functools import partial
from typing import Any

from sloth.add_options_to_hints import suggest_cert_renewal
from sloth.contracts.kubernetes_api_protocol import ApiSession, endpoints
from sloth.engine.adapters import Adapters
from sloth.engine.prefetch_kubernetes_reads import Connect, Prefetcher
from sloth.engine.script_runner import Sessions
from sloth.errors import InternalError, SlothError, UsageError
from sloth.model.phase_and_request_types import Api
from sloth.model.progress_event_types import Activity, Event, PodNote
from sloth.model.saved_cluster_state import Record
from sloth.model.withhold_program_output import quote_output


class ApiRequests:
    """Executes the Kubernetes API requests of a single run."""

    def __init__(self, adapters: Adapters, sessions: Sessions) -> None:
        self._adapters, self._sessions = adapters, sessions
        self._session: ApiSession | None = None
        self._servers: tuple[str, ...] = ()
        self._warned: set[str] = set()
        self._prefetcher: Prefetcher | None = None

    def prefetch(self, order: Api, record: Record) -> None:
        self.cancel_prefetch()
        self._prefetcher = Prefetcher(order, self._prepare_session(order, record), self._adapters.stop.check)

    def cancel_prefetch(self) -> None:
        prefetcher, self._prefetcher = self._prefetcher, None
        if prefetcher:
            prefetcher.cancel()

    def _take_prefetched(self, order: Api) -> Any:
        if self._prefetcher is None or order.inputs is None:
            return None
        answer = self._prefetcher.take(order)
        self._prefetcher = None
        return answer

    def carry_out(self, order: Api, record: Record, phase: str, emit: Callable[[Event], None]) -> Any:
        """Execute a phase's Kubernetes API request by calling its `work` function, and return the result.

        The request is displayed and logged as a step of `order.node`. Raises the errors of `work`, UsageError, or Interrupted
        between two API calls if a stop was requested. In a dry run, a request that waits for a condition returns True, as if the
        condition had been met.
        """
        if self._adapters.rehearsing and order.awaits:
            emit(Event(kind="step-finished", phase=phase, node=order.node, title=order.title, changed=True, predicted=True))
            return True
        from sloth.kube.retry import retry_reads_briefly

        session = self._get_or_open_session(order, record)

        def say(text: str) -> None:
            held = text.held if isinstance(text, PodNote) else None
            title = Activity(text) if held else text
            emit(Event(kind="note", phase=phase, node=order.node, title=title, held=held))

        client = session.client.with_warnings(partial(self._warn, order, phase, emit))
        if order.changes:
            self._adapters.journal.before(phase, order.node, [order.title])
        if order.node:
            emit(Event(kind="script-started", phase=phase, node=order.node, total=1))
        emit(Event(kind="step-started", phase=phase, node=order.node, title=order.title))
        ok, changed = False, False
        try:
            answer = self._take_prefetched(order)
            if answer is None:
                lender = self._adapters.lender if order.may_need_nodes else None
                with lender.lend_while_waiting(client, say) if lender else nullcontext(), retry_reads_briefly():
                    answer = order.work(client, say)
            ok, changed = True, order.changes and answer is True
            return answer
        except SlothError as error:
            if error.code == "kube/unauthorized" and order.servers:  # the API server rejected the certificate in the state
                error.hint = suggest_cert_renewal(is_rotating_authorities=bool(record.authorities))
            raise
        finally:
            if order.changes:
                self._adapters.journal.after(phase, order.node, [(order.title, ok, changed)])
            emit(Event(kind="step-finished", phase=phase, node=order.node, title=order.title, changed=changed, ok=ok))
            if order.node:
                emit(Event(kind="script-finished", phase=phase, node=order.node, changed=changed, ok=ok))

    def _warn(self, order: Api, phase: str, emit: Callable[[Event], None], text: str) -> None:
        """Show each API server warning only once, because an object's dry run and its real write return the same warning."""
        if text not in self._warned:
            self._warned.add(text)
            emit(Event(kind="warning", phase=phase, title=f"the API server warns ({order.title}): {quote_output(text)}"))

    def _get_or_open_session(self, order: Api, record: Record) -> ApiSession:
        names = tuple(server.name for server in order.servers)
        if self._session is not None and names == self._servers:
            return self._session
        self._close_session()
        connect = self._prepare_session(order, record)
        self._session, self._servers = connect(self._adapters.stop.check), names
        return self._session

    def _prepare_session(self, order: Api, record: Record) -> Connect:
        api = self._adapters.api
        if api is None:
            raise InternalError("engine/no-api", f"“{order.title}”: this run has no access to the API", hint="report it")
        kubeconfig = order.kubeconfig or record.kubeconfig
        if kubeconfig is None:
            raise UsageError("kubeconfig/none", f"{record.cluster} has no kubeconfig yet", hint="sloth up")
        ways = [(server.mesh_address, self._sessions.login(server.name)) for server in order.servers]
        return lambda check: api.open(kubeconfig, endpoints(ways), dry_run=self._adapters.rehearsing, check=check)

    def close(self) -> None:
        self.cancel_prefetch()
        self._close_session()

    def _close_session(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            session.close()
