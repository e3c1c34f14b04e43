"""Serves the streams of the fake API server. Exec and attach run local programs, and port-forward connects to loopback.

Only a server created with `execute=True` serves streams. The responses match those of the API server and kubelet 1.36 with
containerd, as tests/e2e/test_kube_streams.py verifies.
"""

from __future__ import annotations

import fcntl
import json
import os
import socket
import struct
import subprocess
import termios
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from sloth.kube.streams.exec_protocol import CLOSE, RESIZE, STATUS, STDERR, STDIN, STDOUT, V5
from sloth.kube.streams.websocket_channels import Channels, Piece
from sloth.kube.streams.websocket_handshake import compute_accept_key

_BLOCK = 64 * 1024


class ServerWebSocket:
    """The server side of one WebSocket. `cut` is the number of bytes to send before the connection breaks, or -1 for no limit."""

    def __init__(self, sock: socket.socket, cut: int = -1) -> None:
        self._sock, self._left = sock, cut
        self._lock = threading.Lock()
        self.channels = Channels(server=True)

    def send(self, channel: int, data: bytes) -> None:
        """Send one message on a channel. Raises OSError."""
        with self._lock:
            self.channels.send(channel, data)
            self._flush()

    def close(self) -> None:
        """Close the WebSocket gracefully."""
        with self._lock, suppress(OSError):
            self.channels.close()
            self._flush()

    def _flush(self) -> None:
        data = bytes(self.channels.outgoing)
        self.channels.outgoing.clear()
        if self._left >= 0:
            data, self._left = data[: self._left], max(0, self._left - len(data))
            self._sock.sendall(data)
            if self._left == 0:
                self._sock.shutdown(socket.SHUT_RDWR)
            return
        self._sock.sendall(data)

    def receive(self) -> list[Piece]:
        """Return the data that has arrived. At the end of the stream, return nothing and mark the stream as finished."""
        try:
            data = self._sock.recv(_BLOCK)
        except OSError:
            data = b""
        with self._lock:
            pieces = self.channels.feed(data)
            with suppress(OSError):
                self._flush()
        return pieces

    @property
    def over(self) -> bool:
        """Whether the stream has ended."""
        return self.channels.over


def is_upgrade(headers: Mapping[str, str]) -> bool:
    """Whether a request wants a WebSocket. Names of headers are in lower case."""
    return headers.get("upgrade", "").lower() == "websocket"


def choose_protocol(headers: Mapping[str, str], spoken: tuple[str, ...]) -> str:
    """Return the first protocol offered by the client that the server supports, or "" if there is none."""
    offered = [each.strip() for each in headers.get("sec-websocket-protocol", "").split(",")]
    return next((each for each in offered if each in spoken), "")


def check_container(pod: Any, target: str) -> bytes:
    """Return an error Status if the requested container is not in the pod, or empty bytes if the stream is allowed."""
    wanted = dict(parse_qsl(urlsplit(target).query)).get("container")
    if wanted in (None, *(each["name"] for each in json.loads(pod)["spec"]["containers"])):
        return b""
    return json.dumps({"kind": "Status", "reason": "BadRequest", "message": f"container {wanted} is not valid for pod"}).encode()


def build_upgrade_response(headers: Mapping[str, str], protocol: str) -> bytes:
    """Build the `101 Switching Protocols` response."""
    lines = [
        "HTTP/1.1 101 Switching Protocols", "Upgrade: websocket", "Connection: Upgrade",
        f"Sec-WebSocket-Accept: {compute_accept_key(headers.get('sec-websocket-key', ''))}",
        f"Sec-WebSocket-Protocol: {protocol}",
    ]  # fmt: skip
    return ("\r\n".join(lines) + "\r\n\r\n").encode()


def serve_stream(sock: socket.socket, target: str, protocol: str, cut: int = -1) -> None:
    """Serve one exec, attach or port-forward stream, from the upgrade until the stream ends."""
    parts = urlsplit(target)
    query = parse_qsl(parts.query, keep_blank_values=True)
    with open_websocket(sock, cut) as wire:
        if parts.path.endswith("/portforward"):
            _forward_port(wire, int(dict(query)["ports"]))
        else:
            words = [value for key, value in query if key == "command"]
            _run_process(wire, words or ["cat"], dict(query), half_close=protocol == V5)


@contextmanager
def open_websocket(sock: socket.socket, cut: int = -1) -> Iterator[ServerWebSocket]:
    """Yield the server side of a WebSocket, and close it gracefully at the end. A client that has left is not an error."""
    wire = ServerWebSocket(sock, cut)
    with suppress(OSError):
        yield wire
    wire.close()
    with suppress(OSError):
        sock.shutdown(socket.SHUT_WR)
        while sock.recv(_BLOCK):
            pass


def _run_process(wire: ServerWebSocket, words: list[str], query: Mapping[str, str], *, half_close: bool) -> None:
    """Run a process with its pipes or terminal connected to the channels, and send the status when the process exits."""
    tty = query.get("tty") == "true"
    ours, theirs = os.openpty() if tty else (-1, -1)
    pipe: Any = theirs if tty else subprocess.PIPE
    try:
        process = subprocess.Popen(words, stdin=pipe, stdout=pipe, stderr=pipe, start_new_session=True)
    except OSError:
        wire.send(STATUS, _build_not_found_status(words[0]))
        return
    finally:
        if tty:
            os.close(theirs)
    if tty:
        into, out = ours, [(ours, STDOUT)]
    else:
        into, *both = (stream.fileno() for stream in (process.stdin, process.stdout, process.stderr) if stream)
        out = [*zip(both, (STDOUT, STDERR), strict=True)]
    if query.get("stdin") != "true" and process.stdin:
        process.stdin.close()
    readers = [threading.Thread(target=_forward_output, args=(handle, channel, wire), daemon=True) for handle, channel in out]
    listener = threading.Thread(target=_forward_input, args=(wire, process, into), kwargs={"half_close": half_close}, daemon=True)
    for thread in (*readers, listener):
        thread.start()
    try:
        for thread in readers:
            thread.join()
        wire.send(STATUS, build_exit_status(process.wait()))
    finally:
        wire.close()
        listener.join(2)
        for stream in (process.stdin, process.stdout, process.stderr):
            if stream:
                with suppress(OSError):
                    stream.close()
        if tty:
            os.close(ours)


def _forward_output(handle: int, channel: int, wire: ServerWebSocket) -> None:
    with suppress(OSError):
        while data := os.read(handle, _BLOCK):
            wire.send(channel, data)


def _forward_input(wire: ServerWebSocket, process: subprocess.Popen[bytes], into: int, *, half_close: bool) -> None:
    """Pass the client's input to the process. When the client leaves, end the process, so that no test leaves one running."""
    while not wire.over:
        for channel, data in wire.receive():
            with suppress(OSError, ValueError):
                if channel == STDIN:
                    _write_all(into, data)
                elif channel == RESIZE:
                    size = json.loads(data)
                    fcntl.ioctl(into, termios.TIOCSWINSZ, struct.pack("HHHH", size["Height"], size["Width"], 0, 0))
                elif channel == CLOSE and half_close and process.stdin and data == bytes((STDIN,)):
                    process.stdin.close()
    if process.poll() is None and not wire.channels.closed:
        process.kill()
    elif process.poll() is None:
        process.terminate()


def _write_all(handle: int, data: bytes) -> None:
    while data:
        data = data[os.write(handle, data) :]


def _encode_status(**more: Any) -> bytes:
    return json.dumps({"metadata": {}, **more}).encode()


def build_exit_status(code: int) -> bytes:
    """Build the Status that reports the exit code of a process."""
    if code == 0:
        return _encode_status(status="Success")
    code = code if code > 0 else 128 - code
    cause = {"causes": [{"reason": "ExitCode", "message": str(code)}]}
    message = f"command terminated with non-zero exit code: command terminated with exit code {code}"
    return _encode_status(status="Failure", reason="NonZeroExitCode", message=message, details=cause)


def _build_not_found_status(name: str) -> bytes:
    why = f'exec: "{name}": executable file not found in $PATH'
    message = f"Internal error occurred: error executing command in container: failed to exec in container: {why}"
    return _encode_status(status="Failure", reason="InternalError", message=message, code=500)


def _forward_port(wire: ServerWebSocket, number: int) -> None:
    """Connect the stream to a port on the loopback interface."""
    for channel in (0, 1):
        wire.send(channel, struct.pack("<H", number))
    try:
        there = socket.create_connection(("127.0.0.1", number), 10)
    except OSError as error:
        wire.send(1, f"error forwarding port {number} to pod: failed to connect to localhost:{number}: {error}".encode())
        return
    there.settimeout(None)
    sender = threading.Thread(target=_relay_client_data, args=(wire, there), daemon=True)
    sender.start()
    with suppress(OSError):
        while data := there.recv(_BLOCK):
            wire.send(0, data)
    wire.close()
    with suppress(OSError):
        there.shutdown(socket.SHUT_RDWR)
    sender.join(2)
    there.close()


def _relay_client_data(wire: ServerWebSocket, there: socket.socket) -> None:
    """Relay the client's data to the forwarded port. When the client's stream ends, shut down both directions."""
    with suppress(OSError):
        while not wire.over:
            for channel, data in wire.receive():
                if channel == 0:
                    there.sendall(data)
    with suppress(OSError):
        there.shutdown(socket.SHUT_RDWR)
