"""Forwards local ports to a pod in one event loop: one listening socket per port, and one WebSocket per connection."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING

from sloth.errors import SlothError, UsageError
from sloth.kube._async.pods import port_request, targets
from sloth.kube.faults import ApiError
from sloth.kube.streams.port_forward_protocol import Port
from sloth.kube.streams.session_async import AsyncSession, opened

if TYPE_CHECKING:
    from sloth.kube._async.core import AsyncCore

BLOCK = 64 * 1024
LINGER = 5.0  # seconds of silence after which a connection ends whose local side has nothing more to say
_PAIR = re.compile(r"(?:(?P<here>\d{0,5}):)?(?P<there>\d{1,5}|[a-z0-9]([-a-z0-9]*[a-z0-9])?)")


@dataclass(frozen=True, slots=True)
class Mapping:
    """One forwarded port. `local` 0 asks for a free one."""

    local: int
    remote: str


def mapping(text: str | int) -> Mapping:
    """Parse a port mapping: `8080`, `8080:80`, `8080:http`, or `:80` and `0:80` for any free port. Raises UsageError."""
    found = _PAIR.fullmatch(str(text))
    local = found["here"] if found else None
    if not found or int(local or 0) > 65535 or (found["there"].isdigit() and not 0 < int(found["there"]) < 65536):
        raise UsageError("kube/bad-port", f"{text!r} is not a port", hint="8080, 8080:80, :80 or 8080:NAME")
    if local is None:
        return Mapping(int(found["there"]) if found["there"].isdigit() else 0, found["there"])
    return Mapping(int(local or 0), found["there"])


class Listener:
    """The listening sockets of a port forward.

    `ports` are the local ports in the requested order, and `targets` are the pod's ports. `failed` receives the errors of
    individual connections.

    If the pod of a workload or service is gone, the next connection looks for a replacement pod.
    """

    def __init__(self, client: AsyncCore, failed: Callable[[SlothError], None] | None = None) -> None:
        self._client, self._failed = client, failed or (lambda error: None)
        self._servers: list[asyncio.Server] = []
        self._open: set[asyncio.Task[None]] = set()
        self._find: Callable[[], Awaitable[tuple[str, list[int]]]] | None = None
        self.ports: list[int] = []
        self.targets: list[int] = []
        self.pod = ""

    @classmethod
    async def begin(
        cls,
        client: AsyncCore,
        what: str,
        ports: Sequence[str | int],
        *,
        namespace: str | None,
        address: str,
        failed: Callable[[SlothError], None] | None,
    ) -> Listener:
        """Create a listener that is already listening. Raises ApiError, KubernetesError, UsageError."""
        made = cls(client, failed)
        await made.listen(what, ports, namespace, address)
        return made

    async def __aenter__(self) -> Listener:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        await self.close()

    async def listen(self, what: str, ports: Sequence[str | int], namespace: str | None, address: str) -> None:
        """Find the pod and listen. Raises ApiError, KubernetesError, UsageError."""
        wanted = [mapping(port) for port in ports]
        if not wanted:
            raise UsageError("kube/bad-port", "which port?", hint="8080, 8080:80, :80 or 8080:NAME")
        self._find = partial(targets, self._client, what, namespace, [each.remote for each in wanted])
        self.pod, self.targets = await self._find()
        try:
            for at, each in enumerate(wanted):
                accept = partial(self._accept, at, namespace)
                self._servers.append(await asyncio.start_server(accept, address, each.local, limit=BLOCK))
                self.ports.append(self._servers[-1].sockets[0].getsockname()[1])
        except OSError as error:
            await self.close()
            raise UsageError(
                "kube/port-taken",
                f"cannot listen on {address}:{each.local}",
                detail=str(error.strerror or error),
                hint=f":{each.remote} uses any free port",
            ) from error

    async def _dial(self, at: int, namespace: str | None) -> tuple[AsyncSession, Port]:
        """Connect to the pod's port, or to the port of the pod's replacement if the pod is gone. Raises SlothError."""
        try:
            return await self._open_port_session(at, namespace)
        except ApiError as error:
            if error.code != "kube/not-found" or self._find is None:
                raise
        self.pod, self.targets = await self._find()
        return await self._open_port_session(at, namespace)

    async def _open_port_session(self, at: int, namespace: str | None) -> tuple[AsyncSession, Port]:
        request = await port_request(self._client, self.pod, self.targets[at], namespace)
        return await opened(self._client.transport, request, lambda protocol: Port(request.what))

    async def _accept(self, at: int, namespace: str | None, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        if task is None:
            return
        self._open.add(task)
        try:
            session, port = await self._dial(at, namespace)
            try:
                await carry(session, port, reader, writer)
            finally:
                await session.close()
            port.check()
        except SlothError as error:
            self._failed(error)
        except asyncio.CancelledError:
            pass  # the listener is being closed
        finally:
            self._open.discard(task)
            writer.close()
            with contextlib.suppress(OSError):
                await writer.wait_closed()

    async def close(self) -> None:
        """Stop listening, and close every connection."""
        for server in self._servers:
            server.close()
        for task in tuple(self._open):
            task.cancel()
        await asyncio.gather(*self._open, return_exceptions=True)
        for server in self._servers:
            await server.wait_closed()


async def carry(session: AsyncSession, port: Port, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Relay data in both directions, until the pod's side ends, or the local side has ended and the pod's side is idle."""
    out = asyncio.ensure_future(_forward_local_input(session, port, reader))
    back = asyncio.ensure_future(session.take())
    try:
        while True:
            # There is no half close: while the local side has ended and the pod may still answer, silence decides.
            done, _ = await asyncio.wait(
                {back} if out.done() else {back, out}, timeout=LINGER if out.done() else None, return_when=asyncio.FIRST_COMPLETED
            )
            if back in done:
                piece = back.result()
                if piece is None:
                    return
                writer.write(piece.data)
                await writer.drain()
                back = asyncio.ensure_future(session.take())
            elif not done:
                return
    except ConnectionError:
        return  # the local side went
    finally:
        out.cancel()
        back.cancel()
        await asyncio.gather(out, back, return_exceptions=True)


async def _forward_local_input(session: AsyncSession, port: Port, reader: asyncio.StreamReader) -> None:
    with contextlib.suppress(ConnectionError):
        while data := await reader.read(BLOCK):
            await session.order(partial(port.send, data), len(data))
