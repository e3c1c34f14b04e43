# Written by `make sync` from sloth/kube/_async/streams.py: change that file.
"""Streams into pods as methods of the client: exec, attach, copies, port-forward."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.errors import SlothError
from sloth.kube._sync.core import Core
from sloth.kube.threads import aside

if TYPE_CHECKING:
    from sloth.kube.streams.file_copy import Copied, Progress
    from sloth.kube.streams.forwarder import Forwarder
    from sloth.kube.streams.pod_port_connection import Tunnel
    from sloth.kube.streams.pod_requests import ExecOptions
    from sloth.kube.streams.process import Done, Process, Source


class Streams(Core):
    """The stream methods of `Client`. A pod is given by its name or by its owner: `deploy/web`, `svc/web`."""

    def exec(
        self, pod: str, command: Sequence[str], namespace: str | None = None, *, container: str = "", stdin: Source | None = None
    ) -> Done:
        r"""Run a command in a container. Returns exit code and output. `stdin`: bytes, a file or an iterable of bytes.

        Raises ApiError, KubernetesError (it did not start), ConnectError (the connection was lost; the command may still run).

        >>> client.exec("web-0", ["sh", "-c", "wc -c; exit 3"], stdin=b"hello")
        Done(code=3, stdout=b'5\n', stderr=b'')
        """
        with self.start(pod, command, namespace, container=container, stdin=stdin is not None) as process:
            return process.done(process.__iter__() if stdin is None else process.feed(stdin))

    def start(
        self,
        pod: str,
        command: Sequence[str],
        namespace: str | None = None,
        *,
        container: str = "",
        stdin: bool = False,
        tty: bool = False,
    ) -> Process:
        """Start a command and keep its input and output open. Close it, best with `with`. Raises ApiError, KubernetesError.

        >>> with client.start("web-0", ["cat"], stdin=True) as process:
        ...     process.write(b"hello")
        ...     process.take().data
        ...     process.close_stdin()
        ...     process.wait()
        b'hello'
        0
        """
        from sloth.kube.streams.pod_requests import ExecOptions

        return self._open_process(pod, namespace, ExecOptions(tuple(command), container, stdin, tty))

    def attach(
        self, pod: str, namespace: str | None = None, *, container: str = "", stdin: bool = False, tty: bool = False
    ) -> Process:
        """Attach to a container's main process and read its new output. `stdin` and `tty` must match the container's spec.

        >>> process = client.attach("web-0")
        >>> process.close()
        """
        from sloth.kube.streams.pod_requests import ExecOptions

        return self._open_process(pod, namespace, ExecOptions((), container, stdin, tty))

    def _open_process(self, pod: str, namespace: str | None, wanted: ExecOptions) -> Process:
        from sloth.kube._sync.pods import prepare_exec
        from sloth.kube.streams.exec_protocol import ExecProtocol
        from sloth.kube.streams.process import Process
        from sloth.kube.streams.session import opened

        request = prepare_exec(self, pod, namespace, wanted)
        session, remote = opened(self.transport, request, lambda protocol: ExecProtocol(protocol, request.what))
        return Process(session, remote)

    def copy_from(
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

        >>> client.copy_from("web-0", f"{folder}/page.html", "copy.html").files
        1
        """
        from sloth.kube.streams.file_copy import Fetch, explain_copy_error

        fetch = aside(Fetch, source, Path(target), follow=follow, progress=progress)
        try:
            with self.start(pod, fetch.command, namespace, container=container) as process:
                for piece in process:
                    aside(fetch.take, piece)
                return fetch.finish(process.wait())
        except SlothError as error:
            raise explain_copy_error(error, pod) from error
        finally:
            fetch.extraction.close()

    def copy_to(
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

        >>> client.copy_to("web-0", "page.html", f"{folder}/copy.html").files
        1
        """
        from sloth.kube.streams.file_copy import CopyToContainer, explain_copy_error

        send = None
        try:
            send = CopyToContainer(source, target, follow=follow, preserve=preserve)
            with self.start(pod, send.command, namespace, container=container, stdin=True) as process:
                folder = not send.ask or self._is_folder(pod, send.ask, namespace, container)
                for piece in process.feed(send.blocks(progress, folder=folder), send.idle):
                    send.take(piece)
                return send.finish(process.wait())
        except SlothError as error:
            raise explain_copy_error(error, pod, send) from error

    def _is_folder(self, pod: str, ask: Sequence[str], namespace: str | None, container: str) -> bool:
        try:
            return self.exec(pod, ask, namespace, container=container).code == 0
        except SlothError as error:
            if error.code != "kube/no-program":
                raise
            return False

    def dial(self, pod: str, number: int, namespace: str | None = None) -> Tunnel:
        r"""Connect to a port of a pod without opening a local port. Close the connection, best with `with`.

        Raises ApiError, KubernetesError, ConnectError.

        >>> with client.dial("web-0", port) as tunnel:
        ...     tunnel.send(b"GET /readyz HTTP/1.0\r\n\r\n")
        ...     tunnel.receive()[:12]
        b'HTTP/1.1 401'
        """
        from sloth.kube._sync.pods import find_pod, port_request
        from sloth.kube.streams.pod_port_connection import Tunnel
        from sloth.kube.streams.port_forward_protocol import Port
        from sloth.kube.streams.session import opened

        found = find_pod(self, pod, namespace)
        request = port_request(self, found["metadata"]["name"], number, namespace)
        session, port = opened(self.transport, request, lambda protocol: Port(request.what))
        return Tunnel(session, port)

    def forward(
        self,
        pod: str,
        *ports: str | int,
        namespace: str | None = None,
        address: str = "127.0.0.1",
        failed: Callable[[SlothError], None] | None = None,
    ) -> Forwarder:
        """Forward local ports to a pod until the result is closed: `8080`, `"8080:80"`, `"0:http"`.

        `failed` gets the errors of single connections. Raises ApiError, KubernetesError, UsageError.

        >>> with client.forward("web-0", f"0:{port}") as listener:
        ...     len(listener.ports)
        1
        """
        from sloth.kube.streams.forwarder import Forwarder

        return Forwarder.begin(self, pod, ports, namespace=namespace, address=address, failed=failed)
