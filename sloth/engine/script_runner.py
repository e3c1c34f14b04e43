"""Runs a script on a node. Each step or list of steps that the script yields takes one round trip.

The results are sent back into the script. The connection stays open for the whole run, and is reopened once if it is lost.
"""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import TypeVar

from sloth.add_options_to_hints import wrap_in_ssh
from sloth.contracts.artifact_install_steps import delivery_error
from sloth.contracts.transport import Session, Transport
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.engine.operation_log import Recorder
from sloth.engine.report_slow_steps import report_long_steps
from sloth.engine.shell import get_step_timeout, has_failed
from sloth.engine.step_tracing_spans import add_step_spans
from sloth.engine.upload_progress import report_uploads
from sloth.errors import ConnectError, InternalError, ManyErrors, SlothError, StepError, TooSlow
from sloth.model.node import Login
from sloth.model.node_step_types import Ask, Do, Put, Result, Script, Step, Upload, Wait
from sloth.model.progress_event_types import Activity, Event
from sloth.model.redaction import redact
from sloth.model.secret import learn
from sloth.model.timeout_factor import with_larger_factor
from sloth.model.withhold_program_output import quote_output

T = TypeVar("T")
_MAX_OUTPUT_LINES = 20  # how many lines of a failed step's output are included in the error
_MAX_COMMAND_CHARS = 600  # how many characters of the failed command are included


def run_script(
    script: Script[T],
    session: Session,
    *,
    node: str,
    phase: str,
    emit: Callable[[Event], None],
    journal: Recorder,
    stop: Stop | None = None,
    predicted: bool = False,
    dry_run: bool = False,
) -> T:
    """Run a script, which is a generator of steps, on a node and return the script's result.

    Failed steps (StepError), lost connections (ConnectError) and interruptions (Interrupted) are raised inside the script at the
    `yield`, so the script can clean up with `try/finally`. Steps that are yielded during the cleanup still run. `predicted` means
    that a dry run only predicts this node's results, so the steps are neither logged nor reported as started.
    """
    trip = _StepSender(session, node, phase, emit, journal, stop or Stop(), predicted)
    advance: Callable[[], Step | list[Step]] = script.__next__
    begun = False
    ok = False
    try:
        while True:
            wanted = advance()
            steps = wanted if isinstance(wanted, list) else [wanted]
            if not begun:
                begun = True
                emit(Event(kind="script-started", phase=phase, node=node, total=len(steps)))
            try:
                if not dry_run:
                    _refuse_placeholders(steps, node)
                results = trip.run(steps)
            except (SlothError, ManyErrors) as error:
                advance = _resume_with_error(script, error)
            else:
                advance = _resume_with_result(script, results if isinstance(wanted, list) else results[0])
    except StopIteration as end:
        ok = True
        value: T = end.value
        return value
    finally:
        script.close()
        if begun:
            emit(Event(kind="script-finished", phase=phase, node=node, changed=trip.changed, ok=ok))


def _refuse_placeholders(steps: Sequence[Step], node: str) -> None:
    """Raise StepError if a step would install an artifact that was not fetched."""
    if titles := [step.title for step in steps if isinstance(step, (Do, Upload)) and step.is_placeholder]:
        summary = f"{node} needs files that this command has not fetched"
        raise StepError("artifacts/not-fetched", summary, detail="\n".join(titles), where=node, hint="sloth mirror create")


def _resume_with_result(script: Script[T], answer: Result | list[Result]) -> Callable[[], Step | list[Step]]:
    return lambda: script.send(answer)


def _resume_with_error(script: Script[T], error: Exception) -> Callable[[], Step | list[Step]]:
    return lambda: script.throw(error)


@dataclass
class _StepSender:
    """Sends a script's steps to its node, retries failed steps, and tracks changes and interruptions across round trips."""

    session: Session
    node: str
    phase: str
    emit: Callable[[Event], None]
    journal: Recorder
    stop: Stop
    predicted: bool
    changed: bool = False
    interrupted: bool = False

    def run(self, steps: Sequence[Step]) -> list[Result]:
        """Run steps and return their results. Raises StepError after the last failed attempt."""
        results: list[Result] = []
        attempt = 1
        while len(results) < len(steps):
            self._check_stop()
            todo = steps[len(results) :]
            came = self._send(todo)
            last = todo[len(came) - 1]
            if not has_failed(last, came[-1]):
                results += came
                attempt = 1
                continue
            if len(came) > 1:
                attempt = 1
            results += came[:-1]
            if attempt >= last.retry.attempts:
                raise _build_step_error(last, came[-1], self.node)
            attempt += 1
            self._note_retry(last, attempt)
            self.stop.wait(last.retry.delay)
        return results

    def _check_stop(self) -> None:
        """Raise Interrupted only once per script, so that the script's cleanup steps can still run."""
        if self.stop.requested and not self.interrupted:
            self.interrupted = True
            self.stop.check()

    def _send(self, steps: Sequence[Step]) -> Sequence[Result]:
        if not self.predicted:
            self._report_started_steps(steps)
        sent = time.time()
        with (
            report_uploads(self.emit, phase=self.phase, node=self.node),
            report_long_steps(self.emit, phase=self.phase, node=self.node),
        ):
            came = self.session.run(steps)
        if not came or (len(came) < len(steps) and not has_failed(steps[len(came) - 1], came[-1])):
            raise InternalError(
                "engine/results-missing",
                f"{self.node}: sent {len(steps)} steps, received {len(came)} results",
                hint="sloth up --debug",
            )
        pairs = list(zip(steps, came, strict=False))
        self._register_secret_outputs(pairs)
        add_step_spans(pairs, sent)
        if not self.predicted:
            changes = [
                (step.title, not has_failed(step, result), result.changed) for step, result in pairs if not _is_read_only(step)
            ]
            self.journal.after(self.phase, self.node, changes)
        for step, result in pairs:
            self._report(step, result)
        return came

    def _report_started_steps(self, steps: Sequence[Step]) -> None:
        changing = [step.title for step in steps if isinstance(step, (Do, Put, Upload))]
        self.journal.before(self.phase, self.node, changing)
        for step in steps:
            limit = get_step_timeout(step) if isinstance(step, Wait) else 0
            self.emit(Event(kind="step-started", phase=self.phase, node=self.node, title=step.title, total=limit))

    def _register_secret_outputs(self, pairs: Sequence[tuple[Step, Result]]) -> None:
        for step, result in pairs:
            if isinstance(step, (Ask, Do)) and step.secret and result.out != step.expected:
                learn(result.out)

    def _report(self, step: Step, result: Result) -> None:
        self.changed = self.changed or result.changed
        ok = not has_failed(step, result)
        self.emit(
            Event(
                kind="step-finished",
                phase=self.phase,
                node=self.node,
                title=step.title,
                detail="" if ok else _format_failure_detail(step, result),
                changed=result.changed,
                predicted=result.predicted,
                ok=ok,
            )
        )

    def _note_retry(self, step: Step, attempt: int) -> None:
        reason = f" ({step.retry.reason})" if step.retry.reason else ""
        title = Activity(f"{step.title}: attempt {attempt} of {step.retry.attempts}{reason}")
        self.emit(Event(kind="note", phase=self.phase, node=self.node, title=title))


_NO_SPACE = "no space left on device"  # Go's wording of ENOSPC; the C library capitalizes it under LC_ALL=C
_TIMED_OUT = re.compile(r"^timed out after \S+ s\Z", re.MULTILINE)  # printed by batch.sh with the actual time limit
_LOOPING = re.compile(r"^(\S+) keeps restarting\Z", re.MULTILINE)  # printed by batch.sh after the unit's log
_INNER_LIMIT = re.compile(r"deadline exceeded|timed out|i/o timeout|handshake timeout|Timeout exceeded|\(Timeout\)")  # Go, curl


def _is_read_only(step: Step) -> bool:
    return isinstance(step, (Ask, Wait))


def _build_step_error(step: Step, result: Result, node: str) -> StepError:
    hint = wrap_in_ssh(step.hint, node) if isinstance(step, (Do, Wait)) and step.hint else "sloth up"
    if failure := delivery_error(result.err, node):
        failure.detail = quote_output(failure.detail)
        return failure
    if _NO_SPACE in result.err.lower():
        return StepError(
            "node/disk-full",
            f"{node}: the disk is full: “{step.title}” failed",
            detail=_format_failure_detail(step, result),
            where=node,
            hint=f"sloth ssh {node} -- df -h",
        )
    if looping := _LOOPING.search(result.err):
        summary = f"{node}: {looping[0]}, so “{step.title}” was stopped"
        hint = f"sloth ssh {node} -- journalctl -u {looping[1]} -n 50"
        return StepError("node/kubelet-restarts", summary, detail=_format_failure_detail(step, result), where=node, hint=hint)
    slow = _is_overload_timeout(step, result)
    subject = f"{node}: {'the machine is too slow: ' if slow else ''}“{step.title}”"
    detail = _format_failure_detail(step, result)
    if result.exit == 124:
        reported = _TIMED_OUT.search(result.err)
        what = reported[0] if reported else f"timed out after {get_step_timeout(step):g} s"
        error = StepError("step/timed-out", f"{subject} {what}", detail=detail, where=node, hint=hint)
    else:
        error = StepError("step/failed", f"{subject} failed with status {result.exit}", detail=detail, where=node, hint=hint)
    if not slow:
        return error
    detail += f"\n{node} is starved: {result.starved}"
    return TooSlow(error.code, error.summary, detail=detail, where=node, hint=with_larger_factor("sloth up"))


def _is_overload_timeout(step: Step, result: Result) -> bool:
    """Return whether the step timed out on an overloaded machine, so that a larger timeout factor could help."""
    if not result.starved or (isinstance(step, Do) and step.exact):
        return False
    return result.exit == 124 or bool(_INNER_LIMIT.search(result.err))


def _format_failure_detail(step: Step, result: Result) -> str:
    """Format a failed step's command and the last lines of its output for an error message."""
    command = {Ask: "run", Do: "run", Wait: "until", Put: "then"}.get(type(step))
    text = redact(str(getattr(step, command))) if command else ""
    shown = [f"$ {text[:_MAX_COMMAND_CHARS]}{'…' if len(text) > _MAX_COMMAND_CHARS else ''}"] if text else []
    hidden = isinstance(step, (Ask, Do)) and step.secret
    said = redact(result.err or ("" if hidden else result.out))
    return quote_output("\n".join([*shown, *said.splitlines()[-_MAX_OUTPUT_LINES:]]))


class Sessions:
    """Manages one `Session` per node. Thread-safe if each node is used by one thread at a time."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._lock = threading.Lock()
        self._kept: dict[str, Kept] = {}

    def use(self, logins: Iterable[Login]) -> None:
        """Register the SSH logins for later connections to their nodes, and close any older connections to the same nodes."""
        for login in logins:
            with self._lock:
                old = self._kept.get(login.node)
                self._kept[login.node] = Kept(self._transport, login)
            if old is not None:
                old.close()

    def session(self, node: str) -> Session:
        """Return a node's session, which connects on first use. Raises InternalError if the node has no login."""
        kept = self._kept.get(node)
        if kept is None:
            raise InternalError("engine/no-login", f"{node}: a script needs it before any `UseLogins`", hint="sloth up --debug")
        return kept

    def login(self, node: str) -> Login:
        """Return a node's login. Raises InternalError if the node has no login."""
        self.session(node)
        return self._kept[node].login

    def close(self) -> None:
        for kept in self._kept.values():
            kept.is_retired = True
            kept.close()


class Kept:
    """A session that connects on first use and reconnects once if the connection is lost."""

    def __init__(self, transport: Transport, login: Login) -> None:
        self._transport = transport
        self.login = login
        self.is_retired = False  # set when the run ends, so that an abandoned script does not keep a connection open
        self._session: Session | None = None

    def run(self, steps: Sequence[Step]) -> Sequence[Result]:
        """Run the steps, and repeat the batch once if the connection is lost.

        Repeating is safe because every step checks the node before making a change.
        """
        session = self._connected()
        try:
            return session.run(steps)
        except ConnectError:
            if self.is_retired:
                raise
            self.close()
            return self._connected().run(steps)
        finally:
            if self.is_retired:
                self.close()

    def _connected(self) -> Session:
        if self._session is None:
            self._session = self._transport.open(self.login)
        return self._session

    def close(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            session.close()
