"""Defines the user on whose behalf a Kubernetes client acts."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.kube.connection import Connection, Impersonation
from sloth.model.secret import Secret


@dataclass(frozen=True)
class Actor:
    """A user, as Kubernetes and the audit log see the user. Only equal actors share clients and caches.

    With a `token`, the cluster sees only the token. With `acting_as`, the cluster's own credentials impersonate another user.
    With neither, the actor has the permissions of the cluster's credentials. An empty `name` means the user of this machine.

    `clusters` lists the only clusters that the actor may use, so that a token is never sent to another cluster.
    """

    name: str = ""
    token: Secret | None = None
    acting_as: Impersonation | None = None
    clusters: frozenset[str] | None = None

    def may_use(self, cluster: str) -> bool:
        return self.clusters is None or cluster in self.clusters

    @property
    def is_owner(self) -> bool:
        """Whether the actor uses this machine's own credentials, without a token or impersonation."""
        return self.token is None and self.acting_as is None

    def adapt(self, connection: Connection) -> Connection:
        """Return a copy of `connection` that authenticates as this user."""
        if self.token is None:
            return replace(connection, acting_as=self.acting_as or connection.acting_as, author=self.name)
        # Only what says where the cluster is: a client certificate would win over the token.
        server_fields = ("server", "ca", "insecure", "tls_server_name", "proxy", "namespace", "name", "route", "patience")
        return Connection(**{name: getattr(connection, name) for name in server_fields}, token=self.token, author=self.name)


OWNER = Actor()
