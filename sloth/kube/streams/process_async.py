"""A command that runs in a container, for the async client."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from functools import partial
from types import TracebackType

from sloth.kube.streams import process
from sloth.kube.streams.exec_protocol import STDERR, STDOUT, ExecProtocol
from sloth.kube.streams.process import Done, Source, chunks
from sloth.kube.streams.session_async import AsyncSession
from sloth.kube.streams.websocket_channels import Piece


class AsyncProcess:
    """A running command. Iterating yields pieces of its output (channel 1 is stdout, 2 is stderr) until the command ends.

    One task may iterate while other tasks write. Closing the connection early does not end the command, because containers
    receive no hang-up signal.
    """

    def __init__(self, session: AsyncSession, remote: ExecProtocol) -> None:
        self._session, self._remote = session, remote

    async def __aenter__(self) -> AsyncProcess:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        await self.close()

    def __aiter__(self) -> AsyncIterator[Piece]:
        return self._session.__aiter__()

    async def take(self) -> Piece | None:
        """The next piece of output; None when there is no more."""
        return await self._session.take()

    async def write(self, data: bytes) -> None:
        """Send input to the command. Waits while more than 1 MiB of input is unsent."""
        await self._session.order(partial(self._remote.stdin, data), len(data))

    async def close_stdin(self) -> None:
        """Signal the end of the command's input. Raises KubernetesError with servers before 1.30."""
        self._remote.check_can_close_stdin()
        await self._session.order(self._remote.close_stdin)

    async def resize(self, columns: int, rows: int) -> None:
        """Set the size of the command's terminal."""
        await self._session.order(partial(self._remote.resize, columns, rows))

    async def feed(self, source: Source, idle: Callable[[], None] | None = None) -> AsyncIterator[Piece]:
        """Send `source` as input, then end the input, and yield the output. See `Process.feed`. Raises KubernetesError."""
        self._remote.check_can_close_stdin()
        failed: list[BaseException] = []
        feeder = asyncio.ensure_future(self._write_input(chunks(source), failed))
        try:
            while (piece := await self._take_or_report_idle(idle)) is not None:
                yield piece
            if failed:
                raise failed[0]
        finally:
            feeder.cancel()
            await asyncio.gather(feeder, return_exceptions=True)

    async def _take_or_report_idle(self, idle: Callable[[], None] | None) -> Piece | None:
        """Return the next piece of output. Call `idle` whenever no data has moved in either direction for a while."""
        if not idle:
            return await self.take()
        coming = asyncio.ensure_future(self.take())
        try:
            while True:
                waiting = self._session.waiting
                if (await asyncio.wait({coming}, timeout=process.IDLE))[0]:
                    return coming.result()
                if waiting == self._session.waiting:
                    idle()
        finally:
            coming.cancel()

    async def _write_input(self, blocks: Iterator[bytes], failed: list[BaseException]) -> None:
        try:
            while not self._session.over and (block := await asyncio.to_thread(next, blocks, b"")):  # a file may be slow
                await self.write(block)
            await self.close_stdin()
        except Exception as error:
            failed.append(error)
            await self.close()  # else it would wait for the rest for ever

    async def wait(self) -> int:
        """Wait for the command to end and return its exit code. Drops unread output. Raises KubernetesError, ConnectError."""
        async for _ in self:
            pass
        return self._remote.code()

    async def done(self, pieces: AsyncIterator[Piece]) -> Done:
        """Collect the output in `pieces`, and return it with the exit code. Raises KubernetesError, ConnectError."""
        kept = {STDOUT: bytearray(), STDERR: bytearray()}
        async for piece in pieces:
            kept[piece.channel] += piece.data
        return Done(await self.wait(), bytes(kept[STDOUT]), bytes(kept[STDERR]))

    async def close(self) -> None:
        """Close the connection."""
        await self._session.close()
