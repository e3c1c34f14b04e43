"""Forwards ports of this machine to pods, for as long as the server runs."""

from __future__ import annotations

import secrets
import socket
from contextlib import AbstractAsyncContextManager, AsyncExitStack
from typing import Annotated

from pydantic import BaseModel, Field

from sloth.errors import SlothError
from sloth.kube import AsyncClient
from sloth.web.failures import Problem, Refusal, serialize_error

MAX_FORWARDS = 32
# Cookies know no ports: on the UI's address a pod would get the session cookie, if need be by a redirect. So it listens at
# an address that the UI's host names do not resolve to. macOS has no 127.0.0.2; there `localhost` may mean ::1, too.
_ADDRESS, _FALLBACK = "127.0.0.2", "::1"
Name = Annotated[str, Field(pattern=r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$", max_length=253)]


class Target(BaseModel):
    """A port of a pod, Service or workload. For a Service or workload, the forward moves to a new pod when necessary."""

    kind: Name = "pods"
    name: Name
    namespace: Name
    port: int = Field(ge=1, le=65535)


class Forward(Target):
    """A forwarded port. `error` is the error of the last failed connection."""

    id: str
    address: str
    error: Problem | None = None


class Forwards:
    """All open ports, by cluster."""

    def __init__(self) -> None:
        self._open: dict[tuple[str, str], tuple[Forward, AsyncExitStack]] = {}

    def list(self, cluster: str) -> list[Forward]:
        return [forward for (name, _), (forward, _) in self._open.items() if name == cluster]

    async def open(self, cluster: str, lent: AbstractAsyncContextManager[AsyncClient], target: Target, host: str) -> Forward:
        """Forward a free local port to the target. `host` is the UI's host name in the browser. Raises SlothError."""
        if len(self._open) >= MAX_FORWARDS:
            raise Refusal(429, "web/rate-limit", f"{MAX_FORWARDS} ports are forwarded already", hint="close one of them")
        address = _choose_loopback_address(host, target)
        forward = Forward(**target.model_dump(), id=secrets.token_hex(6), address="")

        def note(error: SlothError) -> None:
            forward.error = Problem.model_validate(serialize_error(error))

        async with AsyncExitStack() as stack:
            client = await stack.enter_async_context(lent)
            what, port = f"{target.kind}/{target.name}", f"0:{target.port}"
            listener = await client.forward(what, port, namespace=target.namespace, address=address, failed=note)
            await stack.enter_async_context(listener)
            # One connection now: the API server judges the right at once, and the audit log has the beginning.
            await (await client.dial(listener.pod, listener.targets[0], target.namespace)).close()
            forward.address = f"{f'[{address}]' if ':' in address else address}:{listener.ports[0]}"
            self._open[cluster, forward.id] = forward, stack.pop_all()
        return forward

    async def close(self, cluster: str, forward: str) -> None:
        """Close a forwarded port and its connections. Raises Refusal (404) if the forward is not open."""
        if (cluster, forward) not in self._open:
            raise Refusal(404, "web/no-forward", "this forwarded port is not open", hint="list the forwarded ports again")
        await self._open.pop((cluster, forward))[1].aclose()

    async def close_all(self) -> None:
        for key in tuple(self._open):
            await self.close(*key)


def _choose_loopback_address(host: str, target: Target) -> str:
    for address, names in ((_ADDRESS, (_ADDRESS,)), (_FALLBACK, (_FALLBACK, "localhost"))):
        if host not in names and _can_listen(address):
            return address
    raise build_no_listener_error("this machine has no loopback address apart from the UI's", target)


def _can_listen(address: str) -> bool:
    try:
        socket.create_server((address, 0), family=socket.AF_INET6 if ":" in address else socket.AF_INET).close()
    except OSError:
        return False
    return True


def build_no_listener_error(why: str, target: Target) -> Refusal:
    hint = f"sloth kube port-forward -n {target.namespace} {target.kind}/{target.name} :{target.port}"
    return Refusal(403, "web/no-listener", "the server opens no port for you", detail=why, hint=hint)
