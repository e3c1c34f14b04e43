"""Implements SSH sessions on nodes. A batch of steps runs as one shell program, in one round trip."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace

from sloth.contracts.transport import step_observer
from sloth.engine import shell
from sloth.errors import SlothError
from sloth.model.node import Login
from sloth.model.node_step_types import Ask, Feed, Result, Step, Upload, Wait
from sloth.model.timeout_factor import stretched
from sloth.ssh.connect import Connector, ConnectTimeouts
from sloth.ssh.failures_to_errors import connection_lost_error, too_much_output_error
from sloth.ssh.interactive_shell import Streams, attach_streams
from sloth.ssh.run_script_over_channel import run_script
from sloth.ssh.script_framing import Frame, Outcome
from sloth.ssh.share_connections import SharedLogins, get_shared_logins
from sloth.ssh.unreachable import UnreachableNodes
from sloth.ssh.upload import UploadMeter, is_upload_needed, render_receive_script, to_batch_step

_GRACE = 90.0  # seconds of silence beyond the steps' own times: the node ends overdue steps, this ends a hung node


class SshSession:
    """A persistent connection to one node with a verified host key. Not thread-safe."""

    def __init__(
        self, login: Login, connector: Connector, silent: UnreachableNodes | None = None, shared: SharedLogins | None = None
    ) -> None:
        """Connect. Raises ConnectError."""
        self._login = login
        self._connector = connector
        self.round_trips = 0  # commands sent to the node
        self._silent = silent or UnreachableNodes()
        self._shared = shared or SharedLogins()
        with self._silent.attempt(login):
            self._link = self._shared.connect(login, connector)
        self._open = True
        self._is_busy = self._has_failed = False

    def run(self, steps: Sequence[Step]) -> Sequence[Result]:
        """Run the steps in order, and stop after the first failure.

        The steps take one round trip, plus one or two for each uploaded file. Before the first of several files, one more round
        trip determines how many bytes must be sent. Raises ConnectError, or StepError if the time or output limit is exceeded.
        """
        if len(steps) == 1 and isinstance(steps[0], Feed):
            return [self._run_feed_step(steps[0])]
        done: list[Result] = []
        meter = UploadMeter(steps, self._run_batch)
        while len(done) < len(steps):
            done += self._run_batch([to_batch_step(step) for step in steps[len(done) :]])
            upload = steps[len(done) - 1]
            if not isinstance(upload, Upload) or not is_upload_needed(done[-1]):
                break
            done[-1] = self._upload_file(upload, meter.read_pieces(len(done) - 1))
            if not done[-1].ok:
                break
        if done and not shell.has_failed(steps[len(done) - 1], done[-1]):
            meter.finish()
        relay = self._link.wire.relay
        return [replace(result, through=relay) for result in done] if relay else done

    def close(self) -> None:
        """Close the connection; safe if it is lost."""
        if self._open:
            self._open = False
            if self._is_busy:  # another thread gives up on a hanging command
                self._link.wire.end()
            self._shared.release(self._link, has_failed=self._has_failed)

    @contextmanager
    def _reserve_connection(self) -> Iterator[None]:
        """Reserve the connection for one command, or log in again if another session's command is running."""
        if not self._link.command.acquire(blocking=False):
            busy, self._link = self._link, self._shared.connect(self._login, self._connector, is_private=True)
            self._shared.release(busy if self._open else self._link)
            self._link.command.acquire()
        self._is_busy = True
        try:
            yield
        except SlothError:
            self._has_failed = True
            raise
        finally:
            self._is_busy = False
            self._link.command.release()

    def _run_batch(self, steps: Sequence[Step]) -> list[Result]:
        # Two batches that change things never work on a node at once, even if the first one's connection was lost.
        changes = any(not isinstance(step, (Ask, Wait)) for step in steps)
        if changes:
            self._shared.withdraw_all()
        program = shell.render_batch(steps, lock=self._login.node if changes else "")
        doing = ", ".join(step.title for step in steps[:3]) + (" …" if len(steps) > 3 else "")
        limit = (2 * len(steps) + 1) * shell.MAX_OUTPUT_BYTES
        seconds = shell.compute_hang_timeout(steps, locked=changes)
        observe = step_observer.get()

        def follow(piece: bytes) -> None:
            if step := shell.find_running_step(steps, piece):
                observe(step)

        outcome, out = self._run_and_collect(program, None, seconds, limit, doing, follow=follow)
        try:
            return shell.parse_batch_output(steps, out)
        except shell.TruncatedOutput as cause:
            raise connection_lost_error(
                self._login,
                steps[max(cause.begun, 1) - 1].title,
                f"the remote shell exited early, with status {outcome.exit}",
                outcome.err,
            ) from cause

    def _run_feed_step(self, step: Feed) -> Result:
        data = [step.data] if step.data else None
        outcome, out = self._run_and_collect(
            os.fsencode(step.run), data, shell.get_step_timeout(step), shell.MAX_OUTPUT_BYTES, step.title
        )
        said, err = (text.decode(errors="replace").rstrip("\n") for text in (out, outcome.err))
        return Result(exit=outcome.exit, out=said, err=err)

    def _upload_file(self, step: Upload, pieces: Iterable[bytes]) -> Result:
        """Send the file. It appears under its name only if its digest is correct."""
        if not os.access(step.source, os.R_OK):
            return Result(exit=66, err=f"cannot read the local file {step.source}")
        script = os.fsencode(render_receive_script(step))
        start = time.monotonic()
        outcome, _ = self._run_and_collect(script, pieces, shell.get_step_timeout(step), shell.MAX_OUTPUT_BYTES, step.title)
        err = outcome.err.decode(errors="replace").rstrip("\n")
        return Result(exit=outcome.exit, err=err, changed=True, seconds=time.monotonic() - start)

    def _run_and_collect(
        self,
        script: bytes,
        data: Iterable[bytes] | None,
        seconds: float,
        limit: int,
        doing: str,
        *,
        follow: Callable[[bytes], None] = lambda piece: None,
    ) -> tuple[Outcome, bytes]:
        out = bytearray()

        def collect(piece: bytes) -> None:
            out.extend(piece)
            follow(piece)
            if len(out) > limit:
                raise too_much_output_error(self._login, doing, limit)

        self.round_trips += 1
        timeout = seconds + stretched(_GRACE)
        with self._silent.attempt(self._login), self._reserve_connection():
            outcome = run_script(self._link.wire, self._login, Frame(script, collect), doing=doing, timeout=timeout, data=data)
        self._silent.note_answer(self._login)
        return outcome, bytes(out)


class SshTransport:
    """Creates SSH sessions. One instance is shared by all threads of a run."""

    def __init__(self, patience: ConnectTimeouts | None = None) -> None:
        self._connector = Connector(patience or ConnectTimeouts())
        self._silent = UnreachableNodes()
        self._shared = get_shared_logins()

    def open(self, login: Login) -> SshSession:
        """Connect and verify the host key; waits for booting machines. Raises ConnectError."""
        return SshSession(login, self._connector, self._silent, self._shared)


def interactive(login: Login, command: str, streams: Streams, patience: ConnectTimeouts | None = None) -> int:
    """Run a login shell or a command (shell text) on these streams; returns its exit code. Raises ConnectError."""
    connector = Connector(patience or ConnectTimeouts())
    wire = connector.connect(login)
    try:
        return attach_streams(wire, login, command, streams)
    finally:
        wire.end()
        connector.release(login)
