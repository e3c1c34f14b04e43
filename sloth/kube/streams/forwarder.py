"""Forwards ports for the sync client. It runs the async forwarder in a thread, so that the program can do other work."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from types import TracebackType
from typing import TYPE_CHECKING, Any

from sloth.errors import SlothError

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core
    from sloth.kube.streams.listener import Listener


class Forwarder:
    """Forwards local ports until `close`. `ports` are the local ports in the requested order, `targets` the ports of `pod`.

    The forwarder has its own connections, but the client's observers see its requests. `failed` is called in the forwarder's
    thread with the errors of individual connections. The constructor raises ApiError, KubernetesError, UsageError.
    """

    def __init__(
        self,
        client: Core,
        what: str,
        ports: Sequence[str | int],
        *,
        namespace: str | None = None,
        address: str = "127.0.0.1",
        failed: Callable[[SlothError], None] | None = None,
    ) -> None:
        self._ready = threading.Event()
        self._error: BaseException | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._stop: asyncio.Event | None = None
        self.ports: list[int] = []
        self.targets: list[int] = []
        self.pod = ""
        work = self._serve(client, failed, lambda listener: listener.listen(what, ports, namespace, address))
        self._thread = threading.Thread(target=self._run, args=(work,), name="kube-forward", daemon=True)
        self._thread.start()
        self._ready.wait()
        if self._error is not None:
            self._thread.join()
            raise self._error

    @classmethod
    def begin(cls, client: Core, what: str, ports: Sequence[str | int], **settings: Any) -> Forwarder:
        """Create a forwarder that is already listening. Raises ApiError, KubernetesError, UsageError."""
        return cls(client, what, ports, **settings)

    def _run(self, work: Coroutine[None, None, None]) -> None:
        try:
            asyncio.run(work)
        except BaseException as error:
            self._error = error
        finally:
            self._ready.set()

    async def _serve(
        self, client: Core, failed: Callable[[SlothError], None] | None, listen: Callable[[Listener], Awaitable[None]]
    ) -> None:
        from sloth.kube._async.client import AsyncClient
        from sloth.kube.streams.listener import Listener

        self._loop, self._stop = asyncio.get_running_loop(), asyncio.Event()
        made = AsyncClient(client.connection, policy=client.transport.policy, observers=client.transport.observers)
        async with made as other, Listener(other, failed) as listener:
            await listen(listener)
            self.ports, self.targets, self.pod = listener.ports, listener.targets, listener.pod
            self._ready.set()
            await self._stop.wait()

    def __enter__(self) -> Forwarder:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self.close()

    def close(self) -> None:
        """Stop listening, and close every connection."""
        if self._loop and self._stop and self._thread.is_alive():
            self._loop.call_soon_threadsafe(self._stop.set)
        self._thread.join()
