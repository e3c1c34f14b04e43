"""Compares a run's state with the state replicas on the control-plane nodes, and keeps the replicas up to date."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace

from sloth.backup.state_entries import is_unchecked_import
from sloth.contracts.state_backend_protocols import State, hold_lock
from sloth.contracts.transport import Transport
from sloth.errors import CaughtUp, ManyErrors, SlothError, StateError, flat, is_silence
from sloth.model.autoscaler_server_placement import AUTOSCALER
from sloth.model.cli_command_catalogue import get_command_for_verb
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.state_copy import Caller, Report, format_spec_archive_name
from sloth.runtime.confirmation import confirm
from sloth.runtime.load_spec_and_state import data_root, state_address
from sloth.runtime.pulumi import read_pulumi_state
from sloth.runtime.state_sync import lock_between_computers
from sloth.runtime.state_sync.adopt_newer_replica import (
    adopt_replica,
    build_divergence_error,
    describe_divergence,
    fetch_replicas,
    is_descendant,
)
from sloth.runtime.state_sync.control_plane_finder import ControlPlaneFinder
from sloth.runtime.state_sync.guarded_transport import GuardedTransport
from sloth.runtime.state_sync.outdated_state_guard import StateGuard
from sloth.runtime.state_sync.replica_format import make_replica_header, pack_replica, unpack_replica
from sloth.runtime.state_sync.replica_sessions import Servers
from sloth.state.export_file import Export
from sloth.state.lock_owner import WAIT_HINT


@dataclass(frozen=True, kw_only=True)
class RunTraits:
    """The properties of a command that determine how the state guard treats its run."""

    verb: str
    changes: bool  # it holds the store's lock
    needs_newest: bool  # else a state that cannot catch up is only a warning
    restarts: bool  # else it ends with the old state, and the next command has the new one
    needs_no_server: bool  # it changes machines although no control-plane node answers
    restores: bool
    merges: bool  # it offers to give up a diverged state
    silent: frozenset[str] = frozenset()  # nodes for which its rehearsal has waited in vain


class NodeGuard(StateGuard):
    """The state guard that uses the replicas on the nodes.

    It takes the lock and writes the run's ID at the first change, so a run that changes nothing leaves no trace.
    """

    def __init__(
        self,
        options: Options,
        store: State,
        record: Record,
        *,
        traits: RunTraits,
        servers: Servers,
        caller: Caller,
        finder: ControlPlaneFinder,
        readmit: Callable[[], bool],
    ) -> None:
        super().__init__(store, record)
        self._options, self._traits, self._servers, self._finder = options, traits, servers, finder
        self._lock = lock_between_computers.NodeLock(servers, caller)
        self._readmit = readmit  # returns whether the nodes are worth another try
        self._has_asked = False
        self._is_settled = False  # a command that only reads has dealt with a newer copy
        self._offered: dict[str, int] = {}  # node -> revision
        self._closed = threading.Event()

    def watch(self, transport: Transport) -> Transport:
        return GuardedTransport(
            real=transport,
            servers=self._servers,
            question=self._lock.caller.look(),
            is_server=lambda node: node in _list_control_plane_nodes(self.state.record),
            before_change=self.before_change,
        )

    def ask_cluster(self) -> None:
        with self._latch_refusal():
            if not (self._has_asked or self._servers.logins):
                self._query_all_members()
            self._judge(asks=self._traits.merges)  # no phase is running

    def check(self) -> None:
        self.raise_refusal()
        if self._list_nodes_ahead() or self._lock_holder:
            with self._latch_refusal():
                self._judge()

    def before_change(self, *, may_be_unchecked: bool = False) -> bool:
        self.check()
        if not self._should_update_replicas or (self.state.has_run and self._is_published and not self._lock.is_overdue):
            return True
        with self._latch_refusal():
            if self.state.has_run:
                self._continue_run()
                return True
            is_required = not (may_be_unchecked or self._traits.needs_no_server)
            if self._begin_run(insists=is_required) or not self.state.record.history:
                return True
            if is_required:
                raise self._build_unreachable_error()
            return self._traits.needs_no_server

    def finish(self) -> None:
        self.check()
        record = self.state.record
        if not self._should_update_replicas or self.state.has_run or not (record.history or self.files):
            return
        head = make_replica_header(record)
        if any(each.head != head or (self.files and self.files.digest not in each.files) for each in self._reports.values()):
            self.before_change(may_be_unchecked=True)

    def close(self) -> None:
        self._closed.set()
        with self._mutex, ExitStack() as stack:
            stack.callback(self._servers.close)
            if self._lock.is_wanted:
                stack.callback(self._free_lock)
            if self._lock.is_lent:
                self._lock.end_loan(list(self._reports))
            elif self.state.has_run and not (self._refusal or self.state.is_deleted):
                self._servers.call(dict.fromkeys(self._servers.list_slow_nodes(), self._lock.caller.call("look")))
                head = make_replica_header(self.state.record)
                # The engine writes its state without a save of the record.
                if self.state.record.providers or any(report.head != head for report in self._reports.values()):
                    self._offered.clear()
                self._publish(self.state.record)
                if not self._reports:
                    self._options.user.warn("no control-plane node has the newest state yet: the next `sloth up` stores it")

    def lend(self) -> None:
        """Store the state on the nodes, and release both locks for the autoscaler. Save nothing until the locks are back."""
        with self._latch_refusal():
            self._offered.clear()  # the engine writes its state without a save of the record
            self._continue_run()
            self._lock.lend(list(self._reports))
            self.state.unlock()

    def take_back(self) -> str:
        """Take both locks again, and continue with the autoscaler's state. Return who holds a lock, or "" on success."""
        with self._latch_refusal():
            try:
                self.state.lock(self._traits.verb)
            except StateError as error:
                if error.code != "state/locked":
                    raise
                return error.summary
            self._servers.call(dict.fromkeys(self._list_nodes_to_call(), self._lock.caller.call("look")))
            if not self._reports:
                raise self._build_unreachable_error()
            if not self.is_locked_elsewhere:
                self._lock.take(list(self._reports))
            if holder := self._lock_holder:
                if self._lock.is_wanted:
                    self._free_lock()
                self.state.unlock()
                return f"{self.state.record.cluster} is locked by {holder}"
            self._lock.end_loan(list(self._reports))
            self._adopt_autoscaler_state()
            return ""

    def _adopt_autoscaler_state(self) -> None:
        own, store = self.state.record, self.state.store
        self.state.adopt(store.load() or own)  # the autoscaler may use this very store
        if ahead := self._list_nodes_ahead():
            copy = fetch_replicas(self._servers, ahead, own.cluster)[0]
            if not is_descendant(copy.record, self.state.record):
                raise build_divergence_error(self.state.record, copy.record)
            self.state.adopt(adopt_replica(self._options, store, copy))
        new = self.state.record
        if new.revision == own.revision:
            return
        # A reservation can expire, so the run that took the lock may not have been the autoscaler.
        if new.history.command != get_command_for_verb(AUTOSCALER) or new.nodes_document != own.nodes_document:
            summary = f"{new.history.describe()} has changed {own.cluster} meanwhile, so this run has stopped"
            raise StateError("state/lock-lost", summary, hint="sloth plan")
        self._offered.clear()
        self._write_run_id()

    @property
    def is_borrowing(self) -> bool:
        return any(report.is_reserved for report in self._reports.values())

    @property
    def has_seen_copy(self) -> bool:
        return any(report.head.run for report in self._reports.values())

    def fetch_files(self, digest: str) -> Export | None:
        for node, report in self._reports.items():
            if digest in report.files and (packed := self._servers.read(node, format_spec_archive_name(digest))):
                return unpack_replica(packed, node)
        return None

    def list_silent(self) -> list[str]:
        return sorted(self._servers.failures)

    def list_without_copy(self) -> list[str]:
        return sorted(node for node, report in self._reports.items() if not report.head.run)

    @property
    def is_locked_elsewhere(self) -> bool:
        return bool(self._lock_holder)

    @property
    def _lock_holder(self) -> str:
        return next((report.holder for report in self._reports.values() if report.holder), "")

    @property
    def _should_update_replicas(self) -> bool:
        record = self.state.record
        # An import that may be outdated must not become the cluster's truth.
        is_doubtful = is_unchecked_import(record) and not (record.history or self._traits.restores)
        return self._traits.changes and not (is_doubtful or self.state.is_deleted) and bool(_list_joined_members(record))

    @property
    def _reports(self) -> dict[str, Report]:
        members = _list_joined_members(self.state.record)
        return {node: report for node, report in list(self._servers.reports.items()) if node in members}

    @property
    def _is_published(self) -> bool:
        return all(self._offered.get(node) == self.state.record.revision for node in self._reports or ("",))

    def _list_nodes_ahead(self) -> list[str]:
        history = self.state.record.history
        return [node for node, report in self._reports.items() if not history.includes(report.head.run, report.head.saves)]

    def _query_all_members(self) -> None:
        """Ask the members that have not answered yet."""
        record, servers = self.state.record, self._servers
        members = _list_joined_members(record)
        if members - servers.logins.keys() and not self._has_asked:
            try:
                for login in self._finder.find_logins(record):
                    if login.node in members and login.node not in servers.logins:
                        servers.use(login)
            except (SlothError, ManyErrors) as failure:  # the command itself meets it again, if it matters
                servers.failures |= dict.fromkeys(members - servers.logins.keys(), flat([failure])[0])
        may_readmit = self._traits.changes and not (self._has_asked or self.state.has_run)
        self._has_asked = self._has_asked or bool(members)
        waiting = sorted(members & servers.logins.keys() - servers.reports.keys() - self._traits.silent)
        servers.call(dict.fromkeys(waiting, self._lock.caller.call("look")), waits=True)
        unreachable = [node for node in waiting if is_silence(servers.failures.get(node))]
        if may_readmit and unreachable and not self._reports and self._readmit():
            servers.retry_unreachable(dict.fromkeys(unreachable, self._lock.caller.call("look")))

    def _judge(self, *, asks: bool = False) -> None:
        """Raise StateError if the nodes report that another computer holds the lock, or that a newer state exists."""
        name, holder, ahead = self.state.record.cluster, self._lock_holder, self._list_nodes_ahead()
        if self.state.has_run and (holder or ahead):
            summary = f"{holder or 'another computer'} has changed {name} meanwhile, so this run has stopped"
            raise StateError("state/lock-lost", summary, hint="sloth plan")
        if holder and self._traits.changes:
            raise StateError("state/locked", f"{name} is locked by {holder}", hint=WAIT_HINT)
        if ahead and self._traits.changes:
            self._catch_up(asks=asks)
        elif ahead and not self._is_settled:
            self._is_settled = True
            # A run that is under way is ahead again at each look.
            if not (holder and all(self._reports[node].head.run == self.state.record.history.last for node in ahead)):
                self._catch_up_as_reader()

    def _catch_up_as_reader(self) -> None:
        store = self.state.store
        try:
            self.state.adopt(store.load() or self.state.record)  # the other run may use this very store
            if self._list_nodes_ahead():
                with hold_lock(store, "state-refresh"):
                    self.state.adopt(store.load() or self.state.record)
                    if self._list_nodes_ahead():
                        self._catch_up()
        except CaughtUp:
            if self._traits.restarts:
                raise
        except StateError as error:
            if self._traits.needs_newest and error.code != "state/locked":
                raise
            self._options.user.warn(f"{error.summary}, so this result may be outdated: {error.hint}")

    def _catch_up(self, *, asks: bool = False) -> None:
        """Adopt the newest state replica and raise CaughtUp. Raises another StateError if that is not possible."""
        own, ahead = self.state.record, self._list_nodes_ahead()
        copies = fetch_replicas(self._servers, ahead, own.cluster)
        newest = next((copy for copy in copies if is_descendant(copy.record, own)), None)
        if newest is None and not self._traits.merges:
            raise build_divergence_error(own, copies[0].record)
        if newest is None:
            self._merge()
            return
        adopt_replica(self._options, self.state.store, newest, asks=asks)
        summary = f"{own.cluster}: caught up with {newest.record.history.describe()}"
        self._options.user.notify(summary)
        raise CaughtUp("state/caught-up", summary, hint="run the same command again")

    def _merge(self) -> None:
        """Continue with the most recently changed state replica, and mark all other states as its ancestors."""
        own = self.state.record
        nodes = [node for node, report in self._reports.items() if report.head.run]
        copies = fetch_replicas(self._servers, nodes, own.cluster)
        chosen = copies[0].record
        if not self._options.takes_cluster_state:
            question = f"Take the cluster's state? That of this computer stays as revision {own.revision}."
            confirm(self._options.user, f"{describe_divergence(own, chosen)}\n{question}")
        history = chosen.history
        for record in (own, *(copy.record for copy in copies)):
            history = history.with_superseded_runs(record.history.ids)
        self.state.adopt(
            adopt_replica(self._options, self.state.store, replace(copies[0], record=replace(chosen, history=history)), asks=True)
        )
        self._begin_run(insists=False)
        summary = f"{own.cluster}: took the state after {chosen.history.describe()}"
        self._options.user.notify(summary)
        raise CaughtUp("state/caught-up", summary, hint="run the same command again")

    def _begin_run(self, *, insists: bool) -> bool:
        """Take the lock and write the run's ID. Return False if no control-plane node responds."""
        if not self._reports and (insists or not self._has_asked):
            self._query_all_members()
        self._judge()
        if self._reports:
            self._lock.take(list(self._reports))
            self._judge()
        if self._traits.restores:  # from now on, the Lease may be that of the backup
            self._lock.caller = replace(self._lock.caller, evicts=True)
        if not self._reports:
            return False
        self._write_run_id()
        threading.Thread(target=self._renew_lock_until_closed, name="cluster-lock", daemon=True).start()
        self._judge()
        return True

    def _write_run_id(self) -> None:
        # Nodes come first: a computer that is killed in between is then behind, and has not diverged.
        record = self.state.with_new_run(self._traits.verb)
        self._publish(record)
        self.state.save_run(record)
        self._offered = dict.fromkeys(self._offered, self.state.record.revision)

    def _continue_run(self) -> None:
        """Store the state on the nodes before the change that depends on it, so that another computer could finish the run."""
        if self._lock.is_overdue:
            self._renew_lock()
        if self._is_published:
            return
        if not self._reports:
            self._query_all_members()
            self._judge()
        self._publish(self.state.record)
        self._judge()
        if not self._reports:  # whoever goes on from the nodes' copy lacks what follows
            self.state.save_run(self.state.with_new_run(self._traits.verb))
            self._offered[""] = self.state.record.revision

    def _publish(self, record: Record) -> None:
        ahead = self._list_nodes_ahead()
        due = {node: each for node, each in self._reports.items() if self._offered.get(node) != record.revision}
        due = {node: each for node, each in due.items() if node not in ahead}
        self._publish_files(record.applied_files)
        if not due:
            return
        options = self._options
        stacks = (
            read_pulumi_state(record.cluster, data_root(options), state_address(options, record.cluster))
            if record.providers
            else {}
        )
        data = f"{make_replica_header(record)}\n".encode() + pack_replica(Export(record=record, stacks=stacks))
        known = {record.history.last, *(report.head.run for report in due.values())}
        step = self._lock.caller.call("lock", "store", data=data, known=known, name=record.applied_files)
        self._servers.call(dict.fromkeys(due.keys() & self._reports.keys(), step))
        for node, report in self._reports.items():
            if node in due:
                self._offered[node] = record.revision
            if report.write_error:  # a full disk must not block its own repair
                options.user.warn(f"{node} cannot store its state replica: {report.write_error}")

    def _publish_files(self, digest: str) -> None:
        reports = self._reports
        lacking = [node for node, report in reports.items() if digest not in report.files and not report.write_error]
        if not (digest and lacking):
            return
        if self.files and self.files.digest == digest:
            data = pack_replica(self.files.export)
        else:  # the files in the user's folder may have edits that nobody has applied
            found = (
                self._servers.read(node, format_spec_archive_name(digest))
                for node, report in reports.items()
                if digest in report.files
            )
            data = next((f"{packed}\n".encode() for packed in found if packed), b"")
        if data:
            self._servers.call(dict.fromkeys(lacking, self._lock.caller.call("lock", "store_files", data=data, name=digest)))

    def _renew_lock_until_closed(self) -> None:
        with suppress(SlothError):  # the run meets it at its next change
            while not self._closed.wait(lock_between_computers.RENEWAL):
                with self._latch_refusal():
                    if not self._closed.is_set():
                        self._renew_lock()

    def _renew_lock(self) -> None:
        if self._lock.is_lent:
            self._lock.reserve(self._list_nodes_to_call())
        else:
            self._lock.renew(self._list_nodes_to_call())
            self._judge()

    def _list_nodes_to_call(self) -> list[str]:
        return list(self._reports or _list_joined_members(self.state.record) & self._servers.logins.keys())

    def _free_lock(self) -> None:
        record = self.state.record
        self._lock.free([node for node in self._reports if record.node(node).host or not self.state.is_deleted])

    def _build_unreachable_error(self) -> SlothError:
        """Return why no control-plane node can confirm that the record is the newest."""
        members = sorted(_list_joined_members(self.state.record))
        return next(filter(None, map(self._servers.failures.get, members)), None) or self._finder.explain_absence(members)


def _list_control_plane_nodes(record: Record) -> set[str]:
    return {lease.name for lease in record.leases if lease.role == "control-plane"}


def _list_joined_members(record: Record) -> set[str]:
    return {name for name in _list_control_plane_nodes(record) if record.node(name).joined}
