"""Manages the connections through which a run reaches the state replicas on its control-plane nodes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from sloth.contracts.transport import Transport
from sloth.engine.fan_out import fan_out
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.engine.script_runner import Kept
from sloth.errors import SlothError, StateError
from sloth.model.node import Login
from sloth.model.node_step_types import Feed, Result
from sloth.model.withhold_program_output import quote_output
from sloth.node_setup.state_copy import TITLE, Report, parse_report, read_replica_file_step

_CONNECT_TIMEOUT = 15.0  # seconds
_RESPONSE_TIMEOUT = 30.0  # seconds; well below the lock's expiry, so that one hanging node does not cost the lock
_INTERRUPTED_TIMEOUT = 1.0  # seconds, after the second Ctrl-C
_MIN_BYTES_PER_SECOND = 32_000  # bytes per second


class Servers:
    """The sessions to the control-plane nodes. They are separate from the phases' sessions, which are busy in other threads.

    Only one `call` may run at a time.
    """

    def __init__(self, transport: Transport, stop: Stop) -> None:
        self._transport = transport
        self._stop = stop
        self._sessions: dict[str, Kept] = {}
        self._slow: set[str] = set()
        self.logins: dict[str, Login] = {}
        self.reports: dict[str, Report] = {}  # the last ones, of the nodes that answer
        self.failures: dict[str, SlothError | None] = {}  # None: the host answers, and is no node

    def use(self, login: Login) -> None:
        """Use `login` for the node's next connection, because keys and addresses change during a run."""
        self.logins[login.node] = replace(login, patience=_CONNECT_TIMEOUT, waits_once=True)
        if session := self._sessions.get(login.node):
            session.login = self.logins[login.node]

    def note_answer(self, node: str, result: Result) -> None:
        if report := parse_report(result):
            self.reports[node] = report
            self.failures.pop(node, None)
        elif result.ok and not result.out:
            self.drop(node)
        else:
            summary, hint = f"{node} cannot read its state replica", "sloth explain state/unchecked"
            self.drop(node, StateError("state/unchecked", summary, detail=quote_output(result.err), where=node, hint=hint))

    def drop(self, node: str, reason: SlothError | None = None) -> None:
        """Close the node's session and discard its report. The node is ignored until it responds to the run again."""
        self.reports.pop(node, None)
        self.failures[node] = reason
        if session := self._sessions.pop(node, None):
            session.is_retired = True
            session.close()

    def call(self, steps: Mapping[str, Feed], *, waits: bool = False) -> None:
        """Run `steps` on their nodes and update the reports. `waits` removes the timeout, as a login may ask for a password."""
        patience = None if waits else _RESPONSE_TIMEOUT + sum(len(step.data) for step in steps.values()) / _MIN_BYTES_PER_SECOND
        for node, result in self._run(steps, _INTERRUPTED_TIMEOUT if self._stop.insisted else patience).items():
            self.note_answer(node, result)

    def retry_unreachable(self, steps: Mapping[str, Feed]) -> None:
        """Call unreachable nodes again after access to them was opened, although the run has already waited for them."""
        for node in steps:
            self.logins[node] = replace(self.logins[node], waits_once=False)
        self.call(steps, waits=True)
        for node in steps:
            self.use(self.logins[node])

    def list_slow_nodes(self) -> list[str]:
        """List the nodes that were dropped only because a call did not wait for them."""
        return [node for node in self._slow if node not in self.reports]

    def read(self, node: str, name: str) -> str:
        """Return the packed content of one file of the node's state replica, or "" if the node does not send it."""
        result = self._run({node: read_replica_file_step(name)}, None).get(node)
        return result.out if result and result.ok else ""

    def close(self) -> None:
        for node in list(self._sessions):
            self.drop(node)

    def _run(self, steps: Mapping[str, Feed], patience: float | None) -> dict[str, Result]:
        sessions = {node: self._sessions.setdefault(node, Kept(self._transport, self.logins[node])) for node in steps}
        stop = Stop()  # the state is stored, and the lock freed, also after Ctrl-C
        jobs = {node: partial(sessions[node].run, [step]) for node, step in steps.items()}
        answers = fan_out(jobs, title=TITLE, stop=stop, gather=True, patience=patience)
        if stop.requested:
            self._stop.request()
        results = {}
        for node, answer in answers.items():
            if isinstance(answer, SlothError):
                self.drop(node, answer)
                if patience and answer.code == "step/overdue":
                    self._slow.add(node)
            elif isinstance(answer, Exception):
                raise answer
            else:
                results[node] = answer[0]
        return results
