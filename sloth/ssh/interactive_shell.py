"""A user's own shell or command on a node: `sloth ssh NODE [-- COMMAND]`."""

from __future__ import annotations

import contextlib
import os
import shlex
import threading
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, BinaryIO, NamedTuple, TextIO

from sloth.model.node import Login
from sloth.model.timeout_factor import stretched
from sloth.ssh.failures_to_errors import connection_lost_error
from sloth.ssh.sudo import can_sudo_prompt, start_as_root, with_accepted_user

if TYPE_CHECKING:
    from sloth.ssh.tuned_paramiko_transport import SshConnection

_CHUNK = 32 * 1024  # bytes
_RESIZE_POLL_INTERVAL = 0.1  # seconds between two looks at the size of the window


class Streams(NamedTuple):
    """The local ends of a remote program's standard streams."""

    stdin: TextIO
    stdout: TextIO
    stderr: TextIO


def attach_streams(wire: SshConnection, login: Login, command: str, streams: Streams) -> int:
    """Connect the streams to a login shell or to `command`; returns the exit code.

    With a terminal on both ends, a PTY is used and window sizes are forwarded; otherwise the streams stay separate and binary.
    """
    import paramiko

    login = with_accepted_user(login, wire)
    size = os.get_terminal_size(streams.stdin.fileno()) if streams.stdin.isatty() and streams.stdout.isatty() else None
    try:
        channel = _open_shell_channel(wire, login, command, size)
        with _raw_terminal(channel, streams.stdin, size) if size else contextlib.nullcontext(_ignore_resize) as forward_resize:
            return _forward_streams(wire, channel, streams, forward_resize)
    except (paramiko.SSHException, EOFError, OSError) as cause:
        raise connection_lost_error(
            login, _build_remote_command(login, command) or "a shell", str(cause) or type(cause).__name__
        ) from cause


def _open_shell_channel(wire: SshConnection, login: Login, command: str, size: os.terminal_size | None) -> Any:
    """Open a channel on which the command or a shell runs as root; with a size, in a PTY."""

    def open_channel() -> Any:
        channel = wire.open_session(timeout=stretched(30))
        if size:
            channel.get_pty(os.environ.get("TERM", "xterm"), *size)
        return channel

    if can_sudo_prompt(login) and command:
        return start_as_root(wire, login, open_channel, 'exec sh -c "$1"', command)
    if can_sudo_prompt(login):
        return start_as_root(wire, login, open_channel, 'cd; exec "${SHELL:-sh}" -l')
    channel = open_channel()
    if text := _build_remote_command(login, command):
        channel.exec_command(text)
    else:
        channel.invoke_shell()
    return channel


def _build_remote_command(login: Login, command: str) -> str:
    if not login.sudo:
        return command
    return f"sudo -n sh -c {shlex.quote(command)}" if command else "sudo -n -i"


def _ignore_resize() -> None:
    """Do nothing without a terminal."""


@contextlib.contextmanager
def _raw_terminal(channel: Any, stdin: TextIO, sent_size: os.terminal_size) -> Iterator[Callable[[], None]]:
    """Set the terminal to raw mode, so that Ctrl-C goes to the remote side. Yields a function that forwards window sizes.

    The size is polled: a SIGWINCH handler could send in the middle of other data, and a signal just before a wait would be
    delayed until data arrives.
    """
    import termios
    import tty

    before = termios.tcgetattr(stdin)

    def forward_resize() -> None:
        nonlocal sent_size
        now = os.get_terminal_size(stdin.fileno())
        if now != sent_size:
            sent_size = now
            channel.resize_pty(*now)

    tty.setraw(stdin)
    try:
        yield forward_resize
    finally:
        termios.tcsetattr(stdin, termios.TCSADRAIN, before)


def _forward_streams(wire: SshConnection, channel: Any, streams: Streams, forward_resize: Callable[[], None]) -> int:
    import paramiko

    # The reader of stdin may wait for a key for ever: a daemon thread, so that the far end's exit ends the program.
    threading.Thread(target=_send_all, args=(channel, streams.stdin.fileno()), daemon=True).start()
    broken: list[OSError] = []  # a standard stream of ours that nobody reads any more
    receivers = [
        threading.Thread(target=_receive_all, args=(channel.recv, streams.stdout.buffer, broken), daemon=True),
        threading.Thread(target=_receive_all, args=(channel.recv_stderr, streams.stderr.buffer, broken), daemon=True),
    ]
    for receiver in receivers:
        receiver.start()
    while any(receiver.is_alive() for receiver in receivers) and not broken:
        receivers[0].join(_RESIZE_POLL_INTERVAL)
        receivers[1].join(0 if receivers[0].is_alive() else _RESIZE_POLL_INTERVAL)
        with contextlib.suppress(OSError, EOFError, paramiko.SSHException):  # the far end may have ended meanwhile
            forward_resize()
    if broken:
        raise broken[0]
    code = channel.recv_exit_status()
    if code == -1 and wire.has_ended():
        raise EOFError("the connection ended")
    return int(code) if code >= 0 else 255  # as ssh(1) does for a command killed by a signal


def _send_all(channel: Any, source: int) -> None:
    with contextlib.suppress(OSError, EOFError):
        while data := os.read(source, _CHUNK):
            channel.sendall(data)
        channel.shutdown_write()


def _receive_all(receive: Any, sink: BinaryIO, broken: list[OSError]) -> None:
    try:
        while data := receive(_CHUNK):
            sink.write(data)
            sink.flush()
    except OSError as error:
        broken.append(error)
