"""Streams into pods as methods of the client: exec, attach, copies, port-forward."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.errors import SlothError
from sloth.kube._async.core import AsyncCore
from sloth.kube.tasks import aside

if TYPE_CHECKING:
    from sloth.kube.streams.file_copy import Copied, Progress
    from sloth.kube.streams.listener import Listener
    from sloth.kube.streams.pod_port_connection import AsyncTunnel
    from sloth.kube.streams.pod_requests import ExecOptions
    from sloth.kube.streams.process import Done, Source
    from sloth.kube.streams.process_async import AsyncProcess


class AsyncStreams(AsyncCore):
    """The stream methods of `AsyncClient`. A pod is given by its name or by its owner: `deploy/web`, `svc/web`."""

    async def exec(
        self, pod: str, command: Sequence[str], namespace: str | None = None, *, container: str = "", stdin: Source | None = None
    ) -> Done:
        r"""Run a command in a container. Returns exit code and output. `stdin`: bytes, a file or an iterable of bytes.

        Raises ApiError, KubernetesError (it did not start), ConnectError (the connection was lost; the command may still run).

        >>> await client.exec("web-0", ["sh", "-c", "wc -c; exit 3"], stdin=b"hello")
        Done(code=3, stdout=b'5\n', stderr=b'')
        """
        async with await self.start(pod, command, namespace, container=container, stdin=stdin is not None) as process:
            return await process.done(process.__aiter__() if stdin is None else process.feed(stdin))

    async def start(
        self,
        pod: str,
        command: Sequence[str],
        namespace: str | None = None,
        *,
        container: str = "",
        stdin: bool = False,
        tty: bool = False,
    ) -> AsyncProcess:
        """Start a command and keep its input and output open. Close it, best with `async with`. Raises ApiError, KubernetesError.

        >>> async with await client.start("web-0", ["cat"], stdin=True) as process:
        ...     await process.write(b"hello")
        ...     (await process.take()).data
        ...     await process.close_stdin()
        ...     await process.wait()
        b'hello'
        0
        """
        from sloth.kube.streams.pod_requests import ExecOptions

        return await self._open_process(pod, namespace, ExecOptions(tuple(command), container, stdin, tty))

    async def attach(
        self, pod: str, namespace: str | None = None, *, container: str = "", stdin: bool = False, tty: bool = False
    ) -> AsyncProcess:
        """Attach to a container's main process and read its new output. `stdin` and `tty` must match the container's spec.

        >>> process = await client.attach("web-0")
        >>> await process.close()
        """
        from sloth.kube.streams.pod_requests import ExecOptions

        return await self._open_process(pod, namespace, ExecOptions((), container, stdin, tty))

    async def _open_process(self, pod: str, namespace: str | None, wanted: ExecOptions) -> AsyncProcess:
        from sloth.kube._async.pods import prepare_exec
        from sloth.kube.streams.exec_protocol import ExecProtocol
        from sloth.kube.streams.process_async import AsyncProcess
        from sloth.kube.streams.session_async import opened

        request = await prepare_exec(self, pod, namespace, wanted)
        session, remote = await opened(self.transport, request, lambda protocol: ExecProtocol(protocol, request.what))
        return AsyncProcess(session, remote)

    async def copy_from(
        self,
        pod: str,
        source: str,
        target: str | Path,
        namespace: str | None = None,
        *,
        container: str = "",
        follow: bool = False,
        progress: Progress | None = None,
    ) -> Copied:
        """Copy a file or directory from a container to this machine, like `Client.copy_from`.

        >>> (await client.copy_from("web-0", f"{folder}/page.html", "copy.html")).files
        1
        """
        from sloth.kube.streams.file_copy import Fetch, explain_copy_error

        fetch = await aside(Fetch, source, Path(target), follow=follow, progress=progress)
        try:
            async with await self.start(pod, fetch.command, namespace, container=container) as process:
                async for piece in process:
                    await aside(fetch.take, piece)
                return fetch.finish(await process.wait())
        except SlothError as error:
            raise explain_copy_error(error, pod) from error
        finally:
            fetch.extraction.close()

    async def copy_to(
        self,
        pod: str,
        source: str | Path,
        target: str,
        namespace: str | None = None,
        *,
        container: str = "",
        follow: bool = False,
        preserve: bool = True,
        progress: Progress | None = None,
    ) -> Copied:
        """Copy a file or folder of this machine to a container. Without `preserve`, the container's umask applies to the modes.

        >>> (await client.copy_to("web-0", "page.html", f"{folder}/copy.html")).files
        1
        """
        from sloth.kube.streams.file_copy import CopyToContainer, explain_copy_error

        send = None
        try:
            send = CopyToContainer(source, target, follow=follow, preserve=preserve)
            async with await self.start(pod, send.command, namespace, container=container, stdin=True) as process:
                folder = not send.ask or await self._is_folder(pod, send.ask, namespace, container)
                async for piece in process.feed(send.blocks(progress, folder=folder), send.idle):
                    send.take(piece)
                return send.finish(await process.wait())
        except SlothError as error:
            raise explain_copy_error(error, pod, send) from error

    async def _is_folder(self, pod: str, ask: Sequence[str], namespace: str | None, container: str) -> bool:
        try:
            return (await self.exec(pod, ask, namespace, container=container)).code == 0
        except SlothError as error:
            if error.code != "kube/no-program":
                raise
            return False

    async def dial(self, pod: str, number: int, namespace: str | None = None) -> AsyncTunnel:
        r"""Connect to a port of a pod without opening a local port. Close the connection, best with `async with`.

        Raises ApiError, KubernetesError, ConnectError.

        >>> async with await client.dial("web-0", port) as tunnel:
        ...     await tunnel.send(b"GET /readyz HTTP/1.0\r\n\r\n")
        ...     (await tunnel.receive())[:12]
        b'HTTP/1.1 401'
        """
        from sloth.kube._async.pods import find_pod, port_request
        from sloth.kube.streams.pod_port_connection import AsyncTunnel
        from sloth.kube.streams.port_forward_protocol import Port
        from sloth.kube.streams.session_async import opened

        found = await find_pod(self, pod, namespace)
        request = await port_request(self, found["metadata"]["name"], number, namespace)
        session, port = await opened(self.transport, request, lambda protocol: Port(request.what))
        return AsyncTunnel(session, port)

    async def forward(
        self,
        pod: str,
        *ports: str | int,
        namespace: str | None = None,
        address: str = "127.0.0.1",
        failed: Callable[[SlothError], None] | None = None,
    ) -> Listener:
        """Forward local ports to a pod until the result is closed: `8080`, `"8080:80"`, `"0:http"`.

        `failed` gets the errors of single connections. Raises ApiError, KubernetesError, UsageError.

        >>> async with await client.forward("web-0", f"0:{port}") as listener:
        ...     len(listener.ports)
        1
        """
        from sloth.kube.streams.listener import Listener

        return await Listener.begin(self, pod, ports, namespace=namespace, address=address, failed=failed)
