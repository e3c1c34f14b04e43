"""How phases access the Kubernetes API: through control-plane nodes, as administrator."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from sloth.model.node import Login
from sloth.model.secret import Secret

API_PORT = 6443
# Every API server's certificate has it, whatever its addresses are (kubernetes.io, "PKI certificates and requirements").
SERVER_NAME = "kubernetes.default.svc"


@dataclass(frozen=True, kw_only=True)
class ApiEndpoint:
    """A control-plane node, and the addresses of API servers as reachable from it, nearest first."""

    login: Login
    targets: tuple[tuple[str, int], ...]


def endpoints(nodes: Sequence[tuple[str, Login]]) -> list[ApiEndpoint]:
    """Endpoints of these control-plane nodes (mesh address, login): the node's own API server first, then the others'."""
    targets = [(address, API_PORT) for address, _ in nodes]
    return [ApiEndpoint(login=login, targets=(*targets[at:], *targets[:at])) for at, (_, login) in enumerate(nodes)]


class ApiSession(Protocol):
    """A connection to one cluster's API."""

    @property
    def client(self) -> Any:
        """A `sloth.kube.Client`. Its methods raise ConnectError if no node leads to the API."""

    def close(self) -> None:
        """Close the connection; safe if it is lost."""


class ApiTransport(Protocol):
    """Creates API sessions."""

    def open(
        self,
        kubeconfig: Secret,
        endpoints: Sequence[ApiEndpoint],
        *,
        dry_run: bool = False,
        check: Callable[[], None] = lambda: None,
    ) -> ApiSession:
        """Connects with the first request. `dry_run`: the server only tries changes. `check` is called before each request."""
