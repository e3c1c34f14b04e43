"""Runs a script that answers requests until its input ends: on a node, or on this machine.

The end of the input also tells the script that sloth has died, so it can always clean up after itself.
"""

from __future__ import annotations

import os
import secrets
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Protocol

from sloth.model.node import Login
from sloth.model.timeout_factor import stretched
from sloth.ssh.connect import Connector, ConnectTimeouts
from sloth.ssh.script_framing import Frame
from sloth.ssh.sudo import can_sudo_prompt, start_as_root, with_accepted_user

_RESPONSE_TIMEOUT = 900.0  # seconds in which an answer must begin
_OPEN_TIMEOUT = 30.0  # seconds
_CLOSE_TIMEOUT = 30.0  # seconds for the script to clean up
_BLOCK = 256 * 1024  # bytes


class Ended(Exception):
    """The script, or the connection to the script, ended before it responded."""


class Stream(Protocol):
    """The methods that a socket and an SSH channel have in common."""

    def sendall(self, data: bytes, /) -> None: ...
    def recv(self, size: int, /) -> bytes: ...
    def settimeout(self, seconds: float, /) -> None: ...
    def shutdown(self, how: int, /) -> None: ...


class InteractiveScript:
    """A running script. It reads a request from each line, and ends each answer with the line `$mark EXIT-CODE`."""

    def __init__(self, stream: Stream, script: str) -> None:
        """Send the script over `stream`, and wait until the script has started. Raises Ended."""
        mark = secrets.token_hex(16)
        self._stream = stream
        self._output = bytearray()
        self._ending = f"\n{mark} ".encode()
        self._frame = Frame(f"mark={mark}\n{script}".encode(), self._output.extend)
        stream.settimeout(stretched(_RESPONSE_TIMEOUT))
        self._send(self._frame.program)
        while not self._frame.begun:
            self._receive()

    def ask(self, request: str, data: bytes = b"") -> tuple[int, bytes]:
        """Send a request line, followed by `data`. Return the exit code and the output. Raises Ended."""
        self._send(f"{request}\n".encode() + data)
        while not (self._output.endswith(b"\n") and self._ending in self._output[-64:]):
            self._receive()
        output, _, code = bytes(self._output).rpartition(self._ending)
        self._output.clear()
        return int(code), output

    def close(self) -> None:
        """End the input, and wait for the script's end."""
        with suppress(Ended, OSError, EOFError):
            self._stream.settimeout(stretched(_CLOSE_TIMEOUT))
            self._stream.shutdown(socket.SHUT_WR)
            while self._frame.outcome is None:
                self._receive()

    def _send(self, data: bytes) -> None:
        try:
            for start in range(0, len(data), _BLOCK):  # paramiko copies the rest after each packet
                self._stream.sendall(data[start : start + _BLOCK])
        except (OSError, EOFError) as cause:
            raise Ended(str(cause) or type(cause).__name__) from cause

    def _receive(self) -> None:
        if outcome := self._frame.outcome:
            raise Ended(outcome.err.decode(errors="replace").strip() or f"the script ended with {outcome.exit}")
        try:
            data = self._stream.recv(_BLOCK)
        except (OSError, EOFError) as cause:
            raise Ended(str(cause) or type(cause).__name__) from cause
        if not data:
            raise Ended("the connection ended")
        self._frame.feed(data)


@contextmanager
def start_script_on_node(login: Login, script: str) -> Iterator[InteractiveScript]:
    """Run the script as root on a node. Raises ConnectError, StepError, Ended."""
    import paramiko

    connector = Connector(ConnectTimeouts())
    wire = connector.connect(login)
    try:
        user = with_accepted_user(login, wire)
        open_channel = partial(wire.open_session, timeout=stretched(_OPEN_TIMEOUT))
        if can_sudo_prompt(user):
            channel = start_as_root(wire, user, open_channel, "exec sh")
        else:
            channel = open_channel()
            wire.launch(channel, "sudo -n sh" if user.sudo else "sh")
        dialogue = InteractiveScript(channel, script)
        try:
            yield dialogue
        finally:
            dialogue.close()
    except paramiko.SSHException as cause:
        raise Ended(str(cause)) from cause
    finally:
        wire.end()
        connector.release(login)


@contextmanager
def start_here(script: str) -> Iterator[InteractiveScript]:
    """Run the script on this machine in its own session, so that signals for sloth do not interrupt its cleanup. Raises Ended."""
    near, far = socket.socketpair()
    environment = {"PATH": os.environ.get("PATH", os.defpath)}
    with far:
        end = far.fileno()
        process = subprocess.Popen(["/bin/sh"], stdin=end, stdout=end, stderr=end, env=environment, start_new_session=True)
    with process, near:
        dialogue = InteractiveScript(near, script)
        try:
            yield dialogue
        finally:
            dialogue.close()
