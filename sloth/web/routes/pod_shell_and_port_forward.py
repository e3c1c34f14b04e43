"""Routes that open a shell in a pod, attach to a pod, and forward ports to a pod."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import TYPE_CHECKING, Annotated

from fastapi import APIRouter, FastAPI, Query, Request, WebSocket, WebSocketDisconnect
from pydantic import BaseModel, Field

from sloth.errors import KubernetesError, SlothError
from sloth.kube.workloads.object_relations import default_container
from sloth.web.failures import serialize_error
from sloth.web.route_dependencies import CallerDep, ClientDep, ClusterDep, Page, PagingDep, ServerDep
from sloth.web.streams.container_terminal_websocket import SHELL, Terminal
from sloth.web.streams.port_forwards import Forward, Forwards, Name, Target, build_no_listener_error
from sloth.web.streams.run_until_first_done import run_until_first_done

if TYPE_CHECKING:
    from sloth.kube.streams.process_async import AsyncProcess

_FAILED = 1011  # RFC 6455, section 7.4.1


@asynccontextmanager
async def _provide_port_forwards(app: FastAPI) -> AsyncIterator[dict[str, Forwards]]:
    forwards = Forwards()
    yield {"forwards": forwards}
    await forwards.close_all()


router = APIRouter(prefix="/clusters/{cluster}", tags=["streams"], lifespan=_provide_port_forwards)


class _Attach(BaseModel):
    namespace: Name | None = None
    container: str = ""
    window: int = Field(default=0, ge=0)


class _Exec(_Attach):
    command: list[str] = Field(default_factory=list)
    tty: bool = True


@router.websocket("/pods/{name}/exec")
async def exec_in_pod(
    socket: WebSocket, *, server: ServerDep, caller: CallerDep, cluster: ClusterDep, name: Name, wanted: Annotated[_Exec, Query()]
) -> None:
    """Run `command` in a container. The default is bash or sh.

    Binary messages carry the input and output, and text messages are JSON. With `window`, the output pauses after that many bytes
    until you acknowledge the bytes with `drawn`. The route `attach` uses the same protocol.

        ← {"open": {"stdin": true, "tty": true}}
        → {"resize": [80, 24]}    → {"eof": true}    → {"drawn": BYTES}
        ← {"end": null or an error, "exit": 0}
    """
    modes = {"stdin": True, "tty": wanted.tty}
    async with _accept_and_report_errors(socket), server.clusters.open(cluster.name, caller.actor) as client:
        try:
            process = await client.start(name, wanted.command or SHELL, wanted.namespace, container=wanted.container, **modes)
            await _run_terminal(socket, process, modes, wanted.window)
        except KubernetesError as error:
            if error.code != "kube/no-program" or wanted.command:
                raise
            pod_arguments = f"-n {wanted.namespace or client.namespace} {name}"
            hint = f"kubectl debug -it {pod_arguments} --image=busybox" + (
                f" --target={wanted.container}" if wanted.container else ""
            )
            raise KubernetesError("web/no-shell", "this container's image has no shell", detail=error.detail, hint=hint) from None


@router.websocket("/pods/{name}/attach")
async def attach_to_pod(
    socket: WebSocket,
    *,
    server: ServerDep,
    caller: CallerDep,
    cluster: ClusterDep,
    name: Name,
    wanted: Annotated[_Attach, Query()],
) -> None:
    """Attach to a container's main process. The container's spec determines whether stdin and a terminal are available."""
    async with _accept_and_report_errors(socket), server.clusters.open(cluster.name, caller.actor) as client:
        pod = await client.get("pods", name, wanted.namespace)
        container = wanted.container or default_container(pod)
        specs = [each for key in ("containers", "initContainers", "ephemeralContainers") for each in pod["spec"].get(key) or ()]
        modes = {key: any(each["name"] == container and each.get(key) for each in specs) for key in ("stdin", "tty")}
        process = await client.attach(name, wanted.namespace, container=container, **modes)
        await _run_terminal(socket, process, modes, wanted.window)


async def _run_terminal(socket: WebSocket, process: AsyncProcess, modes: dict[str, bool], window: int) -> None:
    async with process:
        await socket.send_json({"open": modes})
        await socket.send_json({"end": None, "exit": await Terminal(socket, process, window).run()})


@asynccontextmanager
async def _accept_and_report_errors(socket: WebSocket) -> AsyncIterator[None]:
    """Accept the WebSocket first and send errors as messages, because a browser does not tell a page why a handshake failed."""
    await socket.accept()
    with suppress(WebSocketDisconnect, RuntimeError):  # the tab is gone
        try:
            yield
        except SlothError as error:
            await socket.send_json({"end": serialize_error(error)})
        await socket.close()


@router.websocket("/pods/{name}/forward")
async def forward_to_pod(
    socket: WebSocket, client: ClientDep, name: Name, port: Annotated[int, Query(ge=1, le=65535)], namespace: Name | None = None
) -> None:
    """Open one TCP connection to a port of the pod. Binary messages carry the data."""

    async def send() -> None:
        while (message := await socket.receive())["type"] == "websocket.receive":
            await tunnel.send(message.get("bytes") or (message.get("text") or "").encode())

    async def receive() -> None:
        try:
            async for data in tunnel:
                await socket.send_bytes(data)
        except SlothError as error:
            await socket.close(_FAILED, error.code)
        else:
            await socket.close()

    async with await client.dial(name, port, namespace) as tunnel:
        await socket.accept()
        with suppress(WebSocketDisconnect, RuntimeError):
            await run_until_first_done(send(), receive())


@router.get("/forwards")
async def list_forwards(request: Request, caller: CallerDep, cluster: ClusterDep, paging: PagingDep) -> Page[Forward]:
    """List the ports that the server forwards to this cluster. In team mode, the list is empty."""
    return paging.cut(request.state.forwards.list(cluster.name) if caller.actor.is_owner else [])


@router.post("/forwards", status_code=201)
async def open_forward(request: Request, server: ServerDep, caller: CallerDep, cluster: ClusterDep, target: Target) -> Forward:
    """Forward a free loopback port of the server, until you close the port or the server stops. Unavailable in team mode."""
    if not caller.actor.is_owner:
        raise build_no_listener_error("in team mode its machine is not yours", target)
    forwards: Forwards = request.state.forwards
    return await forwards.open(cluster.name, server.clusters.open(cluster.name, caller.actor), target, request.url.hostname or "")


@router.delete("/forwards/{forward}", status_code=204)
async def close_forward(request: Request, caller: CallerDep, cluster: ClusterDep, forward: str) -> None:
    """Close a forwarded port, and its connections."""
    await request.state.forwards.close(cluster.name, forward if caller.actor.is_owner else "")
