"""Lists the user's clusters and opens an audited API client for each, for the command line and for servers.

    fleet = Fleet(Options())
    for name in fleet.list_names():
        with fleet.open_client(fleet.select(name)) as client: …

Records, the vault and the client are imported on first use: `sloth kube` with a kubeconfig needs only the last.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

import msgspec

from sloth import tracing
from sloth.errors import UsageError
from sloth.files.data_and_cache_directories import cache_dir, data_dir
from sloth.kube.audit.log import AuditLog
from sloth.kube.connection import Connection, Impersonation
from sloth.kube.kubeconfig import NO_OVERRIDES, Overrides, load
from sloth.kube.retry import Policy
from sloth.model.common_command_options import Options
from sloth.runtime.write_audit_log import set_audited_cluster

if TYPE_CHECKING:
    from contextlib import AbstractContextManager

    from sloth.kube import Client
    from sloth.kube.telemetry.observer import Observer
    from sloth.state.vault import Vault

Report = Callable[[str], None]


class Selection(msgspec.Struct, frozen=True, kw_only=True):
    """Selects a cluster, and the identity with which to access the cluster.

    The order of precedence is: `context` or `kubeconfig`; `cluster`, a name that sloth knows; `from_spec`, the cluster of the
    spec file; the kubeconfig's current context. `timeout` is the seconds after which a request fails without a retry. `overrides`
    change the context. The kubeconfig is used if the overrides name a server, or if both `cluster` and a context are given.
    """

    cluster: str = ""
    context: str = ""
    kubeconfig: Path | None = None
    from_spec: bool = False
    namespace: str = ""
    via_ssh: bool = False
    acting_as: Impersonation | None = None
    timeout: float = 0
    overrides: Overrides = NO_OVERRIDES


class Fleet:
    """The clusters that sloth manages, those stored by `sloth kube clusters add`, and the contexts of the kubeconfig.

    Names are read once: create a Fleet for each command or request.
    """

    def __init__(self, options: Options) -> None:
        self._options = options

    @cached_property
    def vault(self) -> Vault:
        """The stored connections."""
        from sloth.state.connections import vault_in

        return vault_in(data_dir(self._options.state_dir))

    @cached_property
    def managed(self) -> list[str]:
        """Names of the clusters that sloth created. Raises UsageError, StateError."""
        from sloth.runtime.load_spec_and_state import list_cluster_names

        return list_cluster_names(self._options)

    @cached_property
    def stored(self) -> list[str]:
        """Names of the stored connections. Raises StateError."""
        return self.vault.names()

    def store_connection(self, name: str, connection: Connection) -> None:
        """Store the connection encrypted, replacing any with this name, and log the change. Raises UsageError or StateError."""
        with self._log_change("create", name, connection.server):
            self.vault.put(name, connection)

    def forget_connection(self, name: str) -> None:
        """Delete a stored connection, and log the change. Raises UsageError or StateError."""
        with self._log_change("delete", name):
            self.vault.remove(name)

    def _log_change(self, verb: str, name: str, server: str = "") -> AbstractContextManager[object]:
        from sloth.kube.audit.non_api_changes import describe_change, log_change

        change = describe_change(verb, "connections", name, cluster=name, server=server)
        return log_change(data_dir(self._options.state_dir) / "audit", change)

    def list_names(self, kubeconfig: Path | None = None) -> list[str]:
        """List sloth's clusters and the stored connections.

        If there are none, or if `kubeconfig` is given, list the kubeconfig's contexts instead. Raises SlothError.
        """
        known = [] if kubeconfig else [*self.managed, *self.stored]
        return list(dict.fromkeys(known or load(kubeconfig).contexts))

    def select(self, name: str, kubeconfig: Path | None = None) -> Selection:
        """Return the selection for a name that `list_names` has returned. Raises SlothError."""
        if not kubeconfig and (name in self.managed or name in self.stored):
            return Selection(cluster=name)
        return Selection(context=name, kubeconfig=kubeconfig)

    def is_managed(self, selection: Selection) -> bool:
        """Return whether the selection is a cluster that sloth created, not a stored connection or context. Raises SlothError."""
        return not _uses_kubeconfig(selection) and not self._is_stored(selection)

    def _is_stored(self, selection: Selection) -> bool:
        name = selection.cluster
        return bool(name) and not selection.via_ssh and name in self.stored and name not in self.managed

    def resolve(self, selection: Selection, report: Report | None = None) -> Connection:
        """Return the selected cluster's address and credentials.

        A fallback to SSH is reported to `report`, or else to `options.user`. Raises SlothError.
        """
        name, namespace = selection.cluster, selection.namespace
        if _uses_kubeconfig(selection):
            config = load(selection.kubeconfig)
            found = config.connection(selection.context, cluster=name, namespace=namespace, overrides=selection.overrides)
        elif selection.overrides != NO_OVERRIDES:
            summary = "a cluster that sloth knows is reached with its own credentials: a login needs a kubeconfig or --server"
            raise UsageError("kube/which-clusters", summary, hint="add --context NAME or --server URL")
        elif self._is_stored(selection):
            found = self.vault.get(name)
            found = replace(found, name=name, namespace=namespace or found.namespace)
        else:
            from sloth.runtime.connect_kubernetes_client import connection

            found = connection(replace(self._options, cluster=name), via_ssh=selection.via_ssh, namespace=namespace, tell=report)
        return replace(found, patience=selection.timeout or found.patience, acting_as=selection.acting_as or found.acting_as)

    def open_client(
        self,
        selection: Selection,
        report: Report | None = None,
        observers: Sequence[Observer] = (),
        *,
        audit: Observer | None = None,
        **settings: Any,
    ) -> Client:
        """Open a client whose changes go to `audit` or the audit log. `settings` are those of `Client`. Raises SlothError."""
        from sloth.kube.client import Client

        audit = audit or AuditLog(lambda: data_dir(self._options.state_dir) / "audit")
        if selection.timeout:
            settings = {"policy": Policy(attempts=1), **settings}
        connection = self.resolve(selection, report)
        set_audited_cluster(connection.name)
        observers = [audit, *observers, *tracing.list_observers()]
        return Client(connection, cache=lambda: cache_dir() / "kube", observers=observers, **settings)


def _uses_kubeconfig(selection: Selection) -> bool:
    """Return whether the selection refers to a kubeconfig. Raises UsageError if SSH is requested together with a kubeconfig."""
    if selection.context or selection.kubeconfig or "server" in selection.overrides.cluster:
        if selection.via_ssh:
            raise UsageError("kube/via-ssh", "--via-ssh works only for clusters made by sloth", hint="--cluster NAME")
        return True
    return not (selection.cluster or selection.from_spec or selection.via_ssh)
