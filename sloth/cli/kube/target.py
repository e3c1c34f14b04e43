"""Which cluster a verb of `sloth kube` works on, and as whom: the options that all verbs share, and the way to a client."""

# Without `from __future__ import annotations`: each command reads the options here, and would compile them from strings.

import os
import threading
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, TypeVar, cast

import msgspec

from sloth.cli.kube.arguments import Option, OptionGroup
from sloth.cli.kube.durations import seconds
from sloth.model.options import Options

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.connection import Connection
    from sloth.kube.telemetry.metrics import Metrics
    from sloth.kube.telemetry.observer import Observer
    from sloth.state.vault import Vault

T = TypeVar("T")
_CLUSTER = "Cluster"
_USER = "Impersonation"
_OTHER = "Other options"


class Once(msgspec.Struct):
    """State that the clusters of one command share: input that is read once, a lock for questions, and request metrics."""

    lock: Any = msgspec.field(default_factory=threading.RLock)
    kept: dict[str, Any] = msgspec.field(default_factory=dict)
    metrics: "Metrics | None" = None


class Clusters(msgspec.Struct, OptionGroup, frozen=True):
    """The clusters of a verb that runs in several: their names, or all."""

    names: Annotated[str, Option("--clusters", metavar="A,B", help="Run in these clusters in parallel.", section=_CLUSTER)] = ""
    every: Annotated[bool, Option("--all-clusters", help="Run in all known clusters in parallel.", section=_CLUSTER)] = False


class Common(msgspec.Struct, OptionGroup, frozen=True):
    """What `sloth kube` has of the common options of all commands."""

    cluster: Annotated[str, Option("--cluster", metavar="NAME", help="A cluster that sloth knows.", section=_CLUSTER)] = ""
    no_color: Annotated[bool, Option("--no-color", help="No colours; so does the variable NO_COLOR.", section=_OTHER)] = False
    debug: Annotated[bool, Option("--debug", help="Show each step, and the traceback of a defect.", section=_OTHER)] = False
    state_dir: Annotated[
        Path | None,
        Option("--state-dir", metavar="FOLDER", help="sloth's data on this machine. Default: $SLOTH_DATA_DIR.", section=_OTHER),
    ] = msgspec.field(default_factory=lambda: Path(os.environ["SLOTH_DATA_DIR"]) if os.environ.get("SLOTH_DATA_DIR") else None)
    state: Annotated[
        str,
        Option(
            "--state",
            metavar="URL",
            help="Shared records of clusters: s3://BUCKET/PREFIX. Default: $SLOTH_STATE.",
            section=_OTHER,
        ),
    ] = msgspec.field(default_factory=lambda: os.environ.get("SLOTH_STATE", ""))


class KubeTarget(msgspec.Struct, frozen=True):
    """The cluster that a command works on, and as whom. `label`: the name of the cluster, if there are several.

    `patience`: seconds after which a request fails without a retry; 0: the client's defaults.
    """

    options: Options
    namespace: Annotated[
        str, Option("--namespace", "-n", metavar="NAME", help="Namespace. Default: that of the context.", section=_CLUSTER)
    ] = ""
    context: Annotated[str, Option("--context", metavar="NAME", help="Context of the kubeconfig.", section=_CLUSTER)] = ""
    kubeconfig: Annotated[
        Path | None, Option("--kubeconfig", help="Kubeconfig file. Default: $KUBECONFIG, else ~/.kube/config.", section=_CLUSTER)
    ] = None
    via_ssh: Annotated[bool, Option("--via-ssh", help="Reach the API through SSH to the cluster's nodes.", section=_CLUSTER)] = (
        False
    )
    user: Annotated[str, Option("--as", metavar="USER", help="Impersonate this user.", section=_USER)] = ""
    groups: Annotated[
        list[str] | None, Option("--as-group", metavar="GROUP", help="Impersonate this group; repeatable.", section=_USER)
    ] = None
    as_uid: Annotated[str, Option("--as-uid", metavar="UID", help="Impersonate this UID.", section=_USER)] = ""
    as_extra: Annotated[
        list[str] | None,
        Option("--as-user-extra", metavar="KEY=VALUE", help="Extra field of the impersonated user; repeatable.", section=_USER),
    ] = None
    patience: Annotated[
        float,
        Option(
            "--request-timeout", read=seconds, metavar="TIME", help="Give up on a request after this time: 10s.", section=_OTHER
        ),
    ] = 0
    metrics: Annotated[
        Path | None, Option("--metrics", help="Write request metrics to this file (Prometheus format).", section=_OTHER)
    ] = None
    label: str = ""
    once: Once = msgspec.field(default_factory=Once)

    def connection(self) -> "Connection":
        """By --kubeconfig or --context, else a cluster made by sloth, else the current context. Raises SlothError."""
        from sloth.kube.kubeconfig import load

        connection = None
        if self.via_ssh or self.options.cluster or Path("sloth.yaml").is_file():
            connection = self._of_sloth()
        if connection is None:
            connection = load(self.kubeconfig).connection(self.context, namespace=self.namespace)
        if self.patience:
            connection = replace(connection, patience=self.patience)
        if self.user:
            from sloth.kube.connection import Impersonation

            extra = _extra(self.as_extra or ())
            connection = replace(connection, acting_as=Impersonation(self.user, tuple(self.groups or ()), self.as_uid, extra))
        return connection

    def _of_sloth(self) -> "Connection | None":
        """That of a cluster that sloth made or stored; None if the kubeconfig counts. Raises SlothError."""
        if not self._is_ours():
            return None
        stored = self._stored() if self.options.cluster and not self.via_ssh else None
        if stored:
            return stored
        from sloth.runtime.api_access import connection

        return connection(self.options, via_ssh=self.via_ssh, namespace=self.namespace, tell=self.say)

    def _stored(self) -> "Connection | None":
        """The connection stored under the name of `--cluster`, unless sloth made a cluster of that name. Raises StateError."""
        from sloth.runtime.spec import known_clusters

        name, stored = self.options.cluster, vault(self.options)
        if name not in stored.names() or name in self.shared("known clusters", lambda: known_clusters(self.options)):
            return None
        found = stored.get(name)
        return replace(found, name=name, namespace=self.namespace or found.namespace)

    def _is_ours(self) -> bool:
        """Whether a cluster that sloth made is meant, whose nodes it can log in to. Raises UsageError."""
        from sloth.errors import UsageError

        if self.context or self.kubeconfig:
            if self.via_ssh:
                raise UsageError("kube/via-ssh", "--via-ssh works only for clusters made by sloth", hint="--cluster NAME")
            return False
        return bool(self.via_ssh or self.options.cluster or Path("sloth.yaml").is_file())

    def made_by_sloth(self) -> bool:
        """Whether `sloth status` knows this cluster. Raises SlothError."""
        return self._is_ours() and not (self.options.cluster and not self.via_ssh and self._stored())

    def client(self, **settings: Any) -> "Client":
        """A client with these settings, its discoveries kept in the cache folder. Raises SlothError."""
        from sloth.kube.audit.log import AuditLog
        from sloth.kube.client import Client

        audit = AuditLog(self._audit_folder)
        observers: list[Observer] = [audit, self.once.metrics] if self.once.metrics else [audit]
        if self.patience:
            from sloth.kube.retry import Policy

            settings = {"policy": Policy(attempts=1), **settings}
        return Client(self.connection(), cache=_kinds_folder, observers=observers, **settings)

    def _audit_folder(self) -> Path:
        from sloth.files.paths import data_dir

        return data_dir(self.options.state_dir) / "audit"

    def say(self, text: str) -> None:
        """Print progress on stderr, with the cluster's name if there are several."""
        from sloth.model.words import printable
        from sloth.runtime.prompts import say

        text = printable(text, lines=True)
        with self.once.lock:
            say("\n".join(f"{self.label}: {line}" for line in text.split("\n")) if self.label else text)

    def confirm(self, question: str, shown: str = "") -> None:
        """Ask for confirmation, one cluster after the other. `shown` is printed before. Raises UsageError."""
        from sloth.runtime.confirmation import confirm

        with self.once.lock:
            if shown:
                self.say(shown)
            confirm(self.options.user, f"{self.label}: {question}" if self.label else question)

    def shared(self, name: str, make: Callable[[], T]) -> T:
        """A value that all clusters share, made by the first one: stdin can be read only once."""
        with self.once.lock:
            if name not in self.once.kept:
                self.once.kept[name] = make()
            return cast(T, self.once.kept[name])


def _kinds_folder() -> Path:
    from sloth.files.paths import cache_dir

    return cache_dir() / "kube"


def _extra(given: Sequence[str]) -> tuple[tuple[str, tuple[str, ...]], ...]:
    from sloth.errors import UsageError

    found: dict[str, list[str]] = {}
    for each in given:
        key, sign, value = each.partition("=")
        if not sign or not key:
            raise UsageError("kube/as-extra", f"`{each}` is not KEY=VALUE", hint="--as-user-extra example.org/reason=drill")
        found.setdefault(key, []).append(value)
    return tuple((key, tuple(values)) for key, values in found.items())


def vault(options: Options) -> "Vault":
    """Clusters that sloth did not make, as `sloth kube clusters add` stored them for this user."""
    from sloth.runtime.spec import data_root
    from sloth.state.connections import vault_in

    return vault_in(data_root(options))
