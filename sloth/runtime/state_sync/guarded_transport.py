"""A transport that notifies the state guard before each changing batch, and also queries control-plane nodes' state replicas."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from sloth.contracts.transport import Session, Transport
from sloth.errors import ConnectError
from sloth.model.node import Login
from sloth.model.node_step_types import Ask, Feed, Result, Step, Wait
from sloth.runtime.state_sync.replica_sessions import Servers


@dataclass(frozen=True, kw_only=True)
class GuardedTransport:
    """Wraps a transport for the state guard. The replica query joins a batch of the phases, so it costs no extra round trip."""

    real: Transport
    servers: Servers
    question: Ask
    is_server: Callable[[str], bool]
    before_change: Callable[[], object]

    def open(self, login: Login) -> Session:
        return _GuardedSession(self, login, self.real.open(login))


@dataclass(frozen=True)
class _GuardedSession:
    transport: GuardedTransport
    login: Login
    real: Session

    def run(self, steps: Sequence[Step]) -> Sequence[Result]:
        node, servers = self.login.node, self.transport.servers
        is_server = self.transport.is_server(node)
        if is_server:
            servers.use(self.login)
        if not all(isinstance(step, (Ask, Wait)) for step in steps):
            self.transport.before_change()
        try:
            if not is_server or node in servers.reports or any(isinstance(step, Feed) for step in steps):
                return self.real.run(steps)
            answer, *results = self.real.run([self.transport.question, *steps])
        except ConnectError as error:
            if is_server:
                servers.drop(node, error)
            raise
        if not results:  # the batch did not start, and this says why
            return [answer]
        if node not in servers.reports:  # else that report is newer
            servers.note_answer(node, answer)
        return results

    def close(self) -> None:
        self.real.close()
