"""Runs a framed script on a node over an SSH channel. Batches, uploads and downloads all use this module.

A script may be silent only within a limit, and a dead peer is noticed while it runs.
"""

from __future__ import annotations

import contextlib
import re
import threading
import time
from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.model.node import Login
from sloth.model.timeout_factor import stretched
from sloth.ssh.failures_to_errors import connection_lost_error, is_sudo_refusal, timeout_error, too_much_output_error
from sloth.ssh.script_framing import Frame, Outcome
from sloth.ssh.sudo import can_sudo_prompt, handle_sudo_refusal, start_as_root, with_accepted_user

if TYPE_CHECKING:
    from sloth.ssh.tuned_paramiko_transport import SshConnection

PLAIN_PATH = re.compile(r"/[A-Za-z0-9_./-]*")  # means the same to every login shell
_MAX_NOISE = 16 << 20  # bytes
_CHUNK = 32 * 1024  # bytes; paramiko's largest packet
_OUTPUT_BUFFER_BYTES = (
    256 * 1024
)  # bytes of output that may wait; well below the window of 2 MiB, so that the peer never has to stop
_PROBE_AFTER = 15.0  # seconds of silence before the peer is asked whether it lives
_PEER_DEAD_AFTER = 60.0  # seconds of silence, probes included, after which it is taken for dead
_WINDOW_POLL = 0.01  # seconds; only while data waits to be sent
_TICK = 5.0  # seconds between looks at the clock while nothing comes
_OPEN_TIMEOUT = 30.0  # seconds


class Lost(Exception):
    """The connection ended, or stopped responding, before the command finished."""


class Overdue(Exception):
    """The command timed out."""


class Flood(Exception):
    """The login shell printed more unrelated output than the limit allows."""


def run_script(
    wire: SshConnection,
    login: Login,
    frame: Frame,
    *,
    doing: str,
    timeout: float,
    data: Iterable[bytes] | None = None,
    path: str = "",
) -> Outcome:
    """Run the frame's script as root, with `data` as its input. Raises ConnectError or StepError unless it ran to its end.

    `timeout` is in seconds without a byte in either direction. `path`, a PLAIN_PATH, is the script's `$1`.
    """
    if path and not PLAIN_PATH.fullmatch(path):
        raise ValueError(f"a login shell may misread {path!r}")
    login = with_accepted_user(login, wire)
    try:
        status = _ChannelCommand(wire, frame, timeout).run(login, f"sh -s {path}" if path else "sh", data)
    except Lost as cause:
        raise connection_lost_error(login, doing, str(cause), frame.noise) from cause
    except Overdue as cause:
        raise timeout_error(login, doing, timeout, frame.noise) from cause
    except Flood as cause:
        raise too_much_output_error(login, f"the login of {login.user}", _MAX_NOISE) from cause
    if frame.outcome is not None:
        return frame.outcome
    if frame.begun:
        raise connection_lost_error(login, doing, f"the remote shell exited early, with status {status}", frame.noise)
    if login.sudo and is_sudo_refusal(frame.noise):
        raise handle_sudo_refusal(login, frame.noise)
    raise connection_lost_error(
        login, doing, f"the login of {login.user} ended with status {status} before `sh` ran the script", frame.noise
    )


class _DataReadyEvent(threading.Event):
    """Wakes the waiting thread only when enough data has arrived.

    Paramiko sets its event for each packet, and clears it when one stream is drained while the other may still wait. A batch
    sends a small packet for each step, and waking up costs more than the packet does, so packets are collected.
    """

    def __init__(self, channel: Any) -> None:
        super().__init__()
        self._channel = channel
        self._streams = (channel.in_buffer, channel.in_stderr_buffer)

    def set(self) -> None:
        if (
            self._channel.eof_received
            or self._channel.closed
            or sum(len(s._buffer) for s in self._streams) > _OUTPUT_BUFFER_BYTES
        ):
            super().set()

    def clear(self) -> None:
        """Do nothing. The event is cleared only after a wait, before all streams are drained."""

    def next(self, timeout: float) -> None:
        """Wait for data, at most for the given seconds."""
        self.wait(timeout)
        super().clear()


class _ChannelCommand:
    """Runs one command on an SSH channel. An instance can be used only once."""

    def __init__(self, wire: SshConnection, frame: Frame, timeout: float) -> None:
        self._wire = wire
        self._frame = frame
        self._timeout = timeout
        self._reset_deadline()
        self._probed = 0.0
        self._taken = 0.0  # when the sink last took output

    def run(self, login: Login, command: str, data: Iterable[bytes] | None) -> int:
        """Send the script and its data. Returns the login shell's exit code, or -1. Raises Lost, Overdue, Flood."""
        import paramiko

        try:
            channel = self._start(login, command)
        except (paramiko.SSHException, EOFError, OSError) as cause:
            raise Lost(f"cannot open a channel: {cause or type(cause).__name__}") from cause
        try:
            self._bell = _DataReadyEvent(channel)
            channel.in_buffer.set_event(self._bell)
            channel.in_stderr_buffer.set_event(self._bell)
            self._send_data(channel, [self._frame.program])
            if data is not None:
                self._wait_for_script_start(channel)
                self._send_data(channel, data)
            if not channel.closed:
                channel.shutdown_write()
            return self._wait_for_exit(channel)
        except (paramiko.SSHException, EOFError, OSError) as cause:
            raise Lost(str(cause) or type(cause).__name__) from cause
        finally:
            with contextlib.suppress(paramiko.SSHException, EOFError, OSError):
                channel.close()

    def _start(self, login: Login, command: str) -> Any:
        """Open a channel on which the command runs as root."""
        open_channel = partial(self._wire.open_session, timeout=stretched(_OPEN_TIMEOUT))
        if can_sudo_prompt(login):
            channel = start_as_root(self._wire, login, open_channel, f"exec {command}")
            self._reset_deadline()  # the user may have taken their time
            return channel
        channel = open_channel()
        self._wire.launch(channel, f"sudo -n {command}" if login.sudo else command)
        return channel

    def _wait_for_script_start(self, channel: Any) -> None:
        """Wait until `sh` has the whole script: it reads ahead, and would swallow data that came sooner."""
        while not (self._frame.begun or self._has_ended(channel)):
            self._bell.next(_WINDOW_POLL)
            self._poll_channel(channel)

    def _send_data(self, channel: Any, source: Iterable[bytes]) -> None:
        """Send without blocking, because a command that prints while it reads could deadlock both sides."""
        for chunk in source:
            view = memoryview(chunk)
            while view and not self._has_ended(channel):
                if channel.send_ready():
                    view = view[channel.send(view[:_CHUNK].tobytes()) :]
                    self._reset_deadline()
                else:
                    self._bell.next(_WINDOW_POLL)
                    self._poll_channel(channel)
            if self._has_ended(channel):
                return  # it ended without reading all: its exit and stderr say why

    def _wait_for_exit(self, channel: Any) -> int:
        # End of file closes both buffers; a closed channel also (or the loss of the connection) sets the status event.
        # Neither comes while a program that the login started in the background holds the channel, so the frame decides.
        while not self._has_ended(channel):
            self._bell.next(self._next_poll_timeout())
            self._poll_channel(channel)
        self._drain(channel)
        while not (self._frame.outcome or channel.status_event.wait(self._next_poll_timeout())):
            self._poll_channel(channel)
        if not self._frame.outcome and channel.exit_status == -1 and self._wire.has_ended():
            raise Lost("the connection ended")
        return int(channel.exit_status)

    def _has_ended(self, channel: Any) -> bool:
        return bool(self._frame.outcome or channel.eof_received or channel.closed)

    def _reset_deadline(self) -> None:
        self._until = time.monotonic() + self._timeout

    def _next_poll_timeout(self) -> float:
        return max(0.01, min(_TICK, self._until - time.monotonic()))

    def _poll_channel(self, channel: Any) -> None:
        self._drain(channel)
        if self._frame.outcome:
            return
        now = time.monotonic()
        if not self._wire.is_active():
            raise Lost("the connection ended")
        if now > self._until:
            raise Overdue
        # A peer cannot send while a slow sink keeps the window shut.
        if min(self._wire.silence, now - self._taken) > stretched(_PEER_DEAD_AFTER):
            raise Lost(f"no data for {self._wire.silence:.0f} s")
        if self._wire.silence > _PROBE_AFTER and now - self._probed > _PROBE_AFTER:
            self._probed = now
            self._wire.probe()

    def _drain(self, channel: Any) -> None:
        while channel.recv_ready() or channel.recv_stderr_ready():
            if channel.recv_ready():
                self._frame.feed(channel.recv(_OUTPUT_BUFFER_BYTES))
                self._taken = time.monotonic()
                self._reset_deadline()
            else:
                self._frame.add_noise(channel.recv_stderr(_OUTPUT_BUFFER_BYTES))
            if self._frame.noise_size > _MAX_NOISE:
                raise Flood
