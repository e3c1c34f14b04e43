"""Holds workloads still during a manual backup, with the program that scheduled backups use on a control-plane node."""

from __future__ import annotations

import json
import secrets
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import asdict, dataclass
from threading import Event, Thread

from sloth.backup.node_files import HOLD, hold_steps
from sloth.backup.scripts import RUN
from sloth.errors import ConnectError, SlothError, StepError
from sloth.model.cluster import Cluster
from sloth.model.node import Login
from sloth.model.phase import Each, PhaseRun
from sloth.model.program_output import quote_output
from sloth.model.spec import BackupHook
from sloth.model.step import Do, Put, Step, once
from sloth.phases.looks import find_server_phases
from sloth.phases.server import kubectl_of, server_of
from sloth.runtime.context import RunContext

_RENEW_SECONDS = 20.0  # the node releases a hold 90 s after its last renewal
_HOOK = f"{RUN}/hook.json"


@dataclass
class Hold:
    """`method` is that of the manifest. `failure`: the hold did not last, or its end failed."""

    method: str = "live"
    failure: SlothError | None = None


@contextmanager
def hold_workloads(
    context: RunContext, hook: BackupHook, claims: Sequence[str], silent: Mapping[str, Exception]
) -> Iterator[Hold]:
    """Apply the hook to claims of one namespace until the block ends, in whatever way. Raises SlothError."""
    install = _InstallHold(kubectl_of(context.tools.distribution))
    cluster = context.run([*find_server_phases(context.tools), install], context.cluster(as_recorded=True).with_silent(silent))
    program = _Program(context, context.login(server_of(cluster), cluster), ", ".join(claims), secrets.token_hex(8))
    request = Put(path=_HOOK, content=json.dumps({**asdict(hook), "claims": list(claims)}), mode=0o600)
    hold, ended = Hold(), Event()
    Thread(target=program.renew_until, args=(ended,), daemon=True).start()
    try:
        hold.method = program.call("begin", hook.max_hold + hook.timeout, request)
        yield hold
    finally:
        try:
            program.call("end", hook.max_hold + hook.timeout)
        except (StepError, ConnectError) as error:
            hold.failure = error
        finally:
            ended.set()


@dataclass(frozen=True)
class _InstallHold:
    """On all control-plane nodes that answer, so that another one starts the workloads if the first is lost."""

    kubectl: str
    title: str = "Prepare to hold workloads"

    def run(self, cluster: Cluster) -> PhaseRun:
        nodes = [node for node in cluster.control_plane if cluster.fact(node.name).get("kube.state") == "joined"]
        scripts = {node.name: once(hold_steps(node, self.kubectl)) for node in nodes}
        answers = yield Each(title=self.title, scripts=scripts, gather=True)
        answer = answers[server_of(cluster).name]
        if isinstance(answer, Exception):
            raise answer
        return cluster


@dataclass(frozen=True)
class _Program:
    """Calls `hold.sh` outside the runner, which starts no step after Ctrl-C."""

    context: RunContext
    login: Login
    claims: str
    token: str

    def call(self, verb: str, seconds: float, request: Put | None = None) -> str:
        """Returns its output. Raises StepError, ConnectError."""
        command = f"sh {HOLD} {verb} {self.token}" + (f" <{request.path}" if request else "")
        steps: list[Step] = [request] if request else []
        steps.append(Do(title=f"{verb} the hold of {self.claims}", run=command, timeout=seconds))
        with closing(self.context.adapters.transport.open(self.login)) as session:
            result = session.run(steps)[-1]
        if not result.ok:
            raise StepError(
                "backup/hook-failed",
                f"the hook of {self.claims} failed",
                detail=quote_output(result.err.strip()),
                where=self.login.node,
                hint="sloth backup show",
            )
        return result.out.strip()

    def renew_until(self, ended: Event) -> None:
        while not ended.wait(_RENEW_SECONDS):
            with suppress(SlothError):  # `end` tells whether the hold lasted
                self.call("renew", 60.0)
