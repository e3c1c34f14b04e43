"""Defines how phases access the Kubernetes API through control-plane nodes, as the cluster administrator."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Protocol

from sloth.model.node import Login
from sloth.model.secret import Secret

API_PORT = 6443
# Every API server certificate includes this name, regardless of the server's addresses (kubernetes.io, "PKI certificates and
# requirements").
SERVER_NAME = "kubernetes.default.svc"
_EXPIRY = "# The client certificate expires on "  # a kubeconfig's first line, which spares each command a slow import


def with_expiry(kubeconfig: Secret, end: datetime) -> Secret:
    """Return the kubeconfig with a comment that gives the expiry date of its certificate."""
    return Secret(f"{_EXPIRY}{end:%Y-%m-%d}\n{kubeconfig.reveal()}")


def read_expiry(kubeconfig: Secret) -> str:
    """Return the expiry date from the comment that `with_expiry` added, or "" if there is no such comment."""
    line = kubeconfig.reveal().partition("\n")[0]
    return line.removeprefix(_EXPIRY) if line.startswith(_EXPIRY) else ""


def expires_within(kubeconfig: Secret, days: int) -> bool:
    """Return whether the expiry date in the comment of `with_expiry` is at most `days` days away, or has passed."""
    return "" < read_expiry(kubeconfig) <= f"{datetime.now(UTC) + timedelta(days=days):%Y-%m-%d}"


@dataclass(frozen=True, kw_only=True)
class ApiEndpoint:
    """The login for a control-plane node, and the API server addresses that are reachable from that node, nearest first."""

    login: Login
    targets: tuple[tuple[str, int], ...]


def endpoints(nodes: Sequence[tuple[str, Login]]) -> list[ApiEndpoint]:
    """Build an endpoint for each control-plane node, given as a pair of mesh address and login.

    Each endpoint lists the node's own API server first, followed by the other API servers.
    """
    targets = [(address, API_PORT) for address, _ in nodes]
    return [ApiEndpoint(login=login, targets=(*targets[at:], *targets[:at])) for at, (_, login) in enumerate(nodes)]


class ApiSession(Protocol):
    """A connection to a cluster's Kubernetes API."""

    @property
    def client(self) -> Any:
        """Return a `sloth.kube.Client`, whose methods raise ConnectError if the API is unreachable through every node."""

    def close(self) -> None:
        """Close the connection. This is safe even if the connection was already lost."""


class ApiTransport(Protocol):
    """Opens connections to a cluster's Kubernetes API."""

    def open(
        self,
        kubeconfig: Secret,
        endpoints: Sequence[ApiEndpoint],
        *,
        dry_run: bool = False,
        check: Callable[[], None] = lambda: None,
    ) -> ApiSession:
        """Create a session that connects when the first request is sent.

        With `dry_run`, the API server validates changes without saving them. `check` is called before each request.
        """
