"""Moves the Pulumi SDK's program and event servers from loopback ports to Unix sockets that only this user can open.

Any caller of the program's server receives all resources of the program, including their secrets. The SDK has no setting for the
address, but Pulumi passes both addresses to gRPC unchanged (pulumi/pulumi, pkg/engine/plugin_host.go and
pkg/backend/display/display.go).
"""

from __future__ import annotations

import os
import re
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from typing import Any

from sloth.errors import MachinesError
from sloth.files.atomic_write import explain_write_errors

_ADDRESS = re.compile(r"(--client=|(?:--event-log=)?tcp://)(.*)")
_USABLE_FOLDER = re.compile(r"[\w/.-]{1,70}", re.ASCII)  # a socket's path has at most 103 bytes, and is part of a URL


@dataclass
class _Sockets:
    folder: str
    addresses: dict[str, str] = field(default_factory=dict)  # what the SDK tells the engine -> the real address


_sockets: ContextVar[_Sockets | None] = ContextVar("sockets", default=None)


@contextmanager
def use_private_unix_sockets() -> Iterator[None]:
    """Make the gRPC servers that the SDK starts in this thread listen on Unix sockets. Raises StateError."""
    sdk: Any = import_module("pulumi.automation._stack")
    sdk.grpc = _Grpc()
    parent = tempfile.gettempdir() if _USABLE_FOLDER.fullmatch(tempfile.gettempdir()) else "/tmp"  # noqa: S108
    with explain_write_errors(Path(parent)):
        temporary = tempfile.TemporaryDirectory(prefix="sloth-", dir=parent, ignore_cleanup_errors=True)
    with temporary as folder:
        token = _sockets.set(_Sockets(folder))
        try:
            yield
        finally:
            _sockets.reset(token)


def substitute_socket_addresses(arguments: Sequence[str]) -> list[str]:
    """Return Pulumi's arguments with the servers' socket addresses. Raises MachinesError if a server listens on a port."""
    sockets = _sockets.get()
    return [_substitute_socket_address(word, sockets) if sockets else word for word in arguments]


def _substitute_socket_address(word: str, sockets: _Sockets) -> str:
    match = _ADDRESS.fullmatch(word)
    if not match:
        return word
    if match[2] not in sockets.addresses:
        summary = "this version of Pulumi's SDK has opened a port that other users can call"
        raise MachinesError("engine/open-port", summary, detail=word, hint="sloth explain engine/open-port")
    return match[1] + sockets.addresses[match[2]]


class _Grpc:
    """Replaces the `grpc` module inside the SDK. Other users of the SDK in this process get ordinary servers."""

    def __getattr__(self, name: str) -> Any:
        return getattr(import_module("grpc"), name)

    def server(self, *args: Any, **options: Any) -> Any:
        server = import_module("grpc").server(*args, **options)
        sockets = _sockets.get()
        return _Server(server, sockets) if sockets else server


@dataclass
class _Server:
    real: Any
    sockets: _Sockets

    def __getattr__(self, name: str) -> Any:
        return getattr(self.real, name)

    def add_insecure_port(self, address: str) -> int:
        """Listen on a socket, and return its number in place of a port."""
        number = len(self.sockets.addresses) + 1
        private = f"unix://{os.path.join(self.sockets.folder, str(number))}"
        self.real.add_insecure_port(private)
        self.sockets.addresses[f"{address.rpartition(':')[0]}:{number}"] = private
        return number
