"""Runs phases in order.

Each request (`PhaseRequest`) that a phase yields is executed with the adapters, and its result is sent back.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

from sloth import tracing
from sloth.contracts.deletion_safety_protocols import HasDisks, HasProtections, KnowsOriginals
from sloth.contracts.measure_disk_sizes_protocol import Measures
from sloth.contracts.provider import Balancer, ChecksSurvey, Exposes, Forwards, Prepares, Publishes
from sloth.engine.adapters import Adapters
from sloth.engine.fan_out import fan_out
from sloth.engine.run_kubernetes_api_requests import ApiRequests
from sloth.engine.script_runner import Sessions, run_script
from sloth.errors import CaughtUp, InternalError, ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.created_resources import CreatedResources
from sloth.model.phase_and_request_types import (
    Api,
    AtService,
    BalanceApi,
    BeginChange,
    ChoosePlacements,
    DeleteMachines,
    DestroyMachines,
    Each,
    FetchArtifacts,
    ListCreatedResources,
    MakeMachines,
    MeasureMachines,
    Phase,
    PhaseRequest,
    PhaseRun,
    Prefetch,
    PublishDns,
    Say,
    SurveyDisks,
    SurveyMachines,
    SurveyProtections,
    Together,
    UpdateRecord,
    UseLogins,
)
from sloth.model.progress_event_types import Event, Kind
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list

KILLED = "run/killed"  # the logged outcome of a run that ended with something other than a sloth error


def run_phases(phases: Sequence[Phase], cluster: Cluster, adapters: Adapters) -> Cluster:
    """Run all phases and return the resulting cluster.

    Raises a SlothError, or ManyErrors if several nodes fail. The first Ctrl-C raises Interrupted after the current steps finish.
    A second Ctrl-C raises KeyboardInterrupt immediately.
    """
    run = _Run(adapters, cluster.record)
    adapters.journal.begin(adapters.verb)
    adapters.emit(Event(kind="run-started", title=adapters.verb, total=len(phases)))
    outcome = KILLED
    try:
        with adapters.stop.handle_signals(run.announce_stop):
            for phase in phases:
                adapters.stop.check()
                cluster = run.phase(phase, cluster)
                if adapters.guard:
                    adapters.guard.check()
        outcome = "ok"
    except SlothError as error:
        outcome = error.code
        raise
    except ManyErrors as errors:
        outcome = _get_first_error_code(errors)
        raise
    finally:
        run.close()
        adapters.journal.finish(_get_completed_run_outcome(cluster) if outcome == "ok" else outcome)
        adapters.emit(Event(kind="run-finished", title=adapters.verb, ok=outcome == "ok", changed=run.changed))
    return cluster


def _get_completed_run_outcome(cluster: Cluster) -> str:
    """Return the outcome to log for a completed run, which is an error code if the run skipped unreachable nodes.

    Such a run must not count as a success in the metrics that are derived from the operation log.
    """
    errors = flat([cluster.silent[name] for name in cluster.silent_staying])
    return errors[0].code if errors else "ok"


def _is_change(order: PhaseRequest) -> bool:
    """Return whether a request changes the cluster, so that the `ChangeGuard` must take the cluster's lock first.

    Scripts are not covered here, because the guard wraps the transport and detects the steps that change a node.
    """
    if isinstance(order, (Api, AtService)):
        return order.changes
    return isinstance(order, DestroyMachines) or (isinstance(order, DeleteMachines) and bool(order.names))


def _get_first_error_code(errors: ExceptionGroup[SlothError]) -> str:
    first = errors.exceptions[0]
    return first.code if isinstance(first, SlothError) else _get_first_error_code(first)


class _Run:
    """Holds the connections and the state of a run, and has a handler method for each type of request."""

    def __init__(self, adapters: Adapters, record: Record) -> None:
        self.sessions = Sessions(adapters.transport)
        self.changed = False
        self._adapters = adapters
        self._record = record
        self._api_requests = ApiRequests(adapters, self.sessions)
        self._title = ""
        self._awaited: dict[str, Event] = {}  # for each node, the step with the longest wait in the current round trip
        self._busy = False  # whether the phase has requested any work
        self._phase_changed = False

    def close(self) -> None:
        self.sessions.close()
        self._api_requests.close()

    def announce_stop(self) -> None:
        """Tell the user, after the first Ctrl-C, which steps the run is waiting for and how to stop at once."""
        awaited = [f"{node}: {step.title}" for node, step in sorted(self._awaited.items())] or [self._title]
        self._emit(
            "warning", f"stopping after the current steps ({format_short_list(awaited)}); press Ctrl-C again to stop at once"
        )

    def phase(self, phase: Phase, cluster: Cluster) -> Cluster:
        """Run a phase to completion and return the updated cluster."""
        self._title, self._busy, self._phase_changed = phase.title, False, False
        self._awaited.clear()
        self._emit("phase-started")
        ok = False
        try:
            with tracing.span(phase.title, {"sloth.phase": phase.title}):
                cluster = self._process_requests(phase.run(cluster))
                tracing.annotate({"sloth.changed": self._phase_changed})
            ok = True
        except CaughtUp:  # not a failure, because the command restarts
            ok = self._busy = True
            raise
        finally:
            kind: Kind = "phase-finished" if self._busy or not ok else "phase-skipped"
            event = Event(kind=kind, phase=self._title, title=self._title, ok=ok, changed=self._phase_changed)
            self._adapters.emit(event)
        return replace(cluster, record=self._record)

    def _process_requests(self, orders: PhaseRun) -> Cluster:
        advance: Callable[[], PhaseRequest] = orders.__next__
        try:
            while True:
                order = advance()
                try:
                    answer = self._execute_request(order)
                except Exception as error:  # pass every exception to the phase, which may need to clean up
                    advance = partial(orders.throw, error)
                else:
                    advance = partial(orders.send, answer)
        except StopIteration as end:
            cluster: Cluster = end.value
            return cluster
        finally:
            orders.close()

    def _execute_request(self, order: PhaseRequest) -> Any:
        if isinstance(order, Each) and not order.scripts:
            return {}
        handler = _HANDLERS.get(type(order))
        if handler is None:
            raise InternalError(
                "engine/unknown-order",
                f"phase “{self._title}” yielded {type(order).__name__}, which is not an order",
                hint="sloth up --debug",
            )
        # After Ctrl-C, finished work is still saved, but no new work starts.
        if not isinstance(order, (UpdateRecord, Say)):
            self._adapters.stop.check()
        self._busy = self._busy or not isinstance(order, (Say, UseLogins, ChoosePlacements, ListCreatedResources, Prefetch))
        if _is_change(order):
            # A request to a managed service may turn out to change nothing, so the guard need not insist on the lock yet.
            self._begin_change(BeginChange(may_be_unchecked=isinstance(order, AtService)))
        return handler(self, order)

    def _begin_change(self, order: BeginChange) -> bool:
        guard = self._adapters.guard
        return guard is None or guard.before_change(may_be_unchecked=order.may_be_unchecked)

    def _run_scripts(self, order: Each) -> dict[str, Any]:
        emit = self._track_event_unless_failed if order.may_fail else self._track_event
        jobs = {node: partial(self._script, node, script, emit) for node, script in order.scripts.items()}
        # Predicted results involve no waiting for nodes, so more threads would only compete for the interpreter.
        width = 1 if all(map(self._is_predicted, jobs)) else order.width
        try:
            return fan_out(
                jobs, title=order.title, stop=self._adapters.stop, width=width, gather=order.gather, patience=order.patience
            )
        finally:
            for script in order.scripts.values():
                with suppress(ValueError):  # after a second Ctrl-C, the script may still be running
                    script.close()

    def _is_predicted(self, node: str) -> bool:
        return self._adapters.is_predicted is not None and self._adapters.is_predicted(node)

    def _script(self, node: str, script: Any, emit: Callable[[Event], None]) -> Any:
        with tracing.span(node, {"k8s.node.name": node}):
            return run_script(
                script,
                self.sessions.session(node),
                node=node,
                phase=self._title,
                emit=emit,
                journal=self._adapters.journal,
                stop=self._adapters.stop,
                predicted=self._is_predicted(node),
                dry_run=self._adapters.rehearsing,
            )

    def _call_api(self, order: Api) -> Any:
        try:
            return self._api_requests.carry_out(order, self._record, self._title, self._track_event)
        finally:
            if order.may_need_nodes and self._adapters.lender:
                self._record = self._adapters.lender.record

    def _prefetch(self, order: Prefetch) -> None:
        self._api_requests.prefetch(order.order, self._record)

    def _call_managed_service(self, order: AtService) -> Any:
        assert self._adapters.service  # noqa: S101  only the phases of managed clusters send this request
        service, journal = self._adapters.service(), self._adapters.journal
        if not order.changes:
            return order.work(service)
        journal.before(self._title, "", [self._title])
        ok, answer = False, None
        try:
            answer, ok = order.work(service), True
        finally:
            journal.after(self._title, "", [(self._title, ok, bool(answer))])
        if answer:
            self._note_change()
        return answer

    def _track_event(self, event: Event) -> None:
        if event.kind == "step-started" and event.total >= self._awaited.get(event.node, event).total:
            self._awaited[event.node] = event
        elif event.kind in ("step-finished", "script-finished"):
            self._awaited.pop(event.node, None)
        if event.changed:
            self._note_change()
        self._adapters.emit(event)

    def _track_event_unless_failed(self, event: Event) -> None:
        if event.ok or event.kind != "script-finished":
            self._track_event(event)

    def _note_change(self) -> None:
        self.changed = self._phase_changed = True
        self._api_requests.cancel_prefetch()

    def _update_record(self, order: UpdateRecord) -> Record:
        wanted = order.change(self._record)
        if wanted != self._record:
            self._record = self._adapters.state.save(wanted)
        return self._record

    def _connect(self, order: UseLogins) -> None:
        self.sessions.use(order.logins)

    def _choose_placements(self, order: ChoosePlacements) -> dict[str, Any]:
        asked, refused = self._get_machines_by_provider(list(order.names))
        jobs = {
            name: partial(machines.preflight, order.names[name], order.known.get(name, {}), order.inherited)
            for name, machines in asked.items()
            if isinstance(machines, Prepares) and not refused
        }
        answers = fan_out(jobs, title="preflight", stop=self._adapters.stop, gather=True)
        found = {name: answer for name, answer in answers.items() if answer}
        self._busy = self._busy or bool(found)
        return found or refused

    def _get_machines_by_provider(self, names: Sequence[str]) -> tuple[dict[str, Any], dict[str, Any]]:
        """Return the `Machines` of each provider, and the errors of the providers that failed, such as missing credentials."""
        machines: dict[str, Any] = {}
        refused: dict[str, Any] = {}
        for name in names:
            try:
                machines[name] = self._adapters.machines(name)
            except SlothError as error:
                refused[name] = error
        return machines, refused

    def _fetch_artifacts(self, order: FetchArtifacts) -> Any:
        assert self._adapters.supply  # noqa: S101  a run without this adapter never requests more artifacts
        return self._adapters.supply(order.architectures, order.etcd)

    def _create_machines(self, order: MakeMachines) -> tuple[Any, ...]:
        return tuple(self._adapters.machines(order.provider).apply(order.wanted))

    def _delete_machines(self, order: DeleteMachines) -> None:
        if order.names:
            self._adapters.machines(order.provider).delete(order.names)
            self._note_change()

    def _destroy_machines(self, order: DestroyMachines) -> tuple[str, ...]:
        machines = self._adapters.machines(order.provider)
        machines.destroy()
        self._note_change()
        return tuple(machines.leftovers())

    def _list_originals(self, order: ListCreatedResources) -> CreatedResources | None:
        machines = self._adapters.machines(order.provider)
        return machines.originals() if isinstance(machines, KnowsOriginals) else None

    def _measure_machines(self, order: MeasureMachines) -> Any:
        machines = self._adapters.machines(order.provider)
        return machines.measure(order.names) if isinstance(machines, Measures) else {}

    def _survey_disks(self, order: SurveyDisks) -> tuple[Any, ...]:
        machines = self._adapters.machines(order.provider)
        return tuple(machines.disks()) if isinstance(machines, HasDisks) else ()

    def _survey_protections(self, order: SurveyProtections) -> tuple[Any, ...]:
        machines = self._adapters.machines(order.provider)
        return tuple(machines.protected(order.names)) if isinstance(machines, HasProtections) else ()

    def _survey_machines(self, order: SurveyMachines) -> tuple[Any, ...]:
        machines = self._adapters.machines(order.provider)
        if order.complete and isinstance(machines, ChecksSurvey):
            machines.refuse_unlisted()
        return tuple(machines.survey())

    def _execute_in_parallel(self, order: Together) -> tuple[Any, ...]:
        for each in order.orders:
            self._adapters.machines(each.provider)  # create the adapter before the threads start, because that is not thread-safe
        jobs = {f"{number} {each.provider}": partial(self._execute_request, each) for number, each in enumerate(order.orders)}
        return tuple(fan_out(jobs, title=self._title, stop=self._adapters.stop).values())

    def _update_load_balancer(self, order: BalanceApi) -> str:
        machines = self._adapters.machines(order.provider)
        if order.ingress is not None and isinstance(machines, Exposes):
            machines.expose(order.ingress)
        if order.forward is not None and isinstance(machines, Forwards):
            machines.forward(order.forward)
        return machines.balance(order.targets) if isinstance(machines, Balancer) else ""

    def _publish_dns(self, order: PublishDns) -> bool:
        dns, options = self._adapters.dns, order.options
        service = dns(order.provider, options) if dns and options is not None else self._adapters.machines(order.provider)
        if not isinstance(service, Publishes):  # spec validation has already rejected this case
            return False
        changed = service.publish(order.wanted, order.before)
        if changed:
            self._note_change()
        return changed

    def _show_message(self, order: Say) -> None:
        self._emit("warning" if order.warning else "note", order.text)

    def _emit(self, kind: Kind, title: str = "") -> None:
        self._adapters.emit(Event(kind=kind, phase=self._title, title=title or self._title))


_HANDLERS: dict[type, Callable[[_Run, Any], Any]] = {
    Each: _Run._run_scripts,
    Api: _Run._call_api,
    Prefetch: _Run._prefetch,
    AtService: _Run._call_managed_service,
    UpdateRecord: _Run._update_record,
    UseLogins: _Run._connect,
    ChoosePlacements: _Run._choose_placements,
    FetchArtifacts: _Run._fetch_artifacts,
    BeginChange: _Run._begin_change,
    MakeMachines: _Run._create_machines,
    DeleteMachines: _Run._delete_machines,
    DestroyMachines: _Run._destroy_machines,
    ListCreatedResources: _Run._list_originals,
    MeasureMachines: _Run._measure_machines,
    SurveyDisks: _Run._survey_disks,
    SurveyMachines: _Run._survey_machines,
    SurveyProtections: _Run._survey_protections,
    Together: _Run._execute_in_parallel,
    BalanceApi: _Run._update_load_balancer,
    PublishDns: _Run._publish_dns,
    Say: _Run._show_message,
}
