"""Defines the options that all `sloth kube` subcommands share, which select the cluster and the user."""

# Without `from __future__ import annotations`: each command reads the options here, and would compile them from strings.

import os
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, TypeVar, cast

import msgspec

from sloth.cli.kube.declare_subcommands import Option, OptionGroup
from sloth.cli.kube.durations import parse_seconds
from sloth.errors import UsageError
from sloth.kube.connection import Connection, Impersonation
from sloth.kube.kubeconfig import Overrides
from sloth.model.common_command_options import Options
from sloth.model.text_formatting import make_printable
from sloth.runtime.confirmation import confirm
from sloth.runtime.find_spec_files import is_cluster_selected
from sloth.runtime.list_and_connect_clusters import Fleet, Selection
from sloth.runtime.terminal_prompts_and_progress import say

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.losses import Loss
    from sloth.kube.telemetry.metrics import Metrics
    from sloth.kube.telemetry.observer import Observer

T = TypeVar("T")
_CLUSTER = "Cluster"
_USER = "Impersonation"
_LOGIN = "Login, instead of the kubeconfig's"
_OTHER = "Other options"
_REQUEST_LEVEL = 6  # as in kubectl


class Once(msgspec.Struct):
    """State that the clusters of one command share: input that is read once, a lock for questions, metrics and warnings."""

    lock: Any = msgspec.field(default_factory=threading.RLock)
    kept: dict[str, Any] = msgspec.field(default_factory=dict)
    metrics: "Metrics | None" = None
    warnings: set[str] = msgspec.field(default_factory=set)
    command_line: str = ""


class Clusters(msgspec.Struct, OptionGroup, frozen=True):
    """The options that select several clusters for a subcommand, by name or all of them."""

    names: Annotated[str, Option("--clusters", metavar="A,B", help="Run in these clusters in parallel.", section=_CLUSTER)] = ""
    every: Annotated[bool, Option("--all-clusters", help="Run in all known clusters in parallel.", section=_CLUSTER)] = False


class Common(msgspec.Struct, OptionGroup, frozen=True):
    """The common options of all sloth commands that `sloth kube` also supports."""

    cluster: Annotated[str, Option("--cluster", metavar="NAME", help="A cluster that sloth knows.", section=_CLUSTER)] = ""
    env: Annotated[str, Option("--env", metavar="ENV", help="The cluster of the overlay sloth.d/ENV.yaml.", section=_CLUSTER)] = (
        ""
    )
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
            help="Shared state of clusters: s3://BUCKET/PREFIX. Default: $SLOTH_STATE.",
            section=_OTHER,
        ),
    ] = msgspec.field(default_factory=lambda: os.environ.get("SLOTH_STATE", ""))


class Login(msgspec.Struct, OptionGroup, frozen=True):
    """Address and credentials on the command line, as pipelines give them."""

    server: Annotated[str, Option("--server", "-s", metavar="URL", help="Address of the API server.", section=_LOGIN)] = ""
    user: Annotated[str, Option("--user", metavar="NAME", help="This user of the kubeconfig.", section=_LOGIN)] = ""
    token: Annotated[str, Option("--token", help="Bearer token. Others can see it in the process list.", section=_LOGIN)] = ""
    authority: Annotated[
        str, Option("--certificate-authority", metavar="FILE", help="CA certificate of the server (PEM).", section=_LOGIN)
    ] = ""
    certificate: Annotated[str, Option("--client-certificate", metavar="FILE", help="Certificate (PEM).", section=_LOGIN)] = ""
    key: Annotated[str, Option("--client-key", metavar="FILE", help="Its private key (PEM).", section=_LOGIN)] = ""
    insecure: Annotated[
        bool | None, Option("--insecure-skip-tls-verify", help="Do not check the server's certificate.", section=_LOGIN)
    ] = None
    tls_name: Annotated[
        str, Option("--tls-server-name", metavar="NAME", help="The name in the server's certificate.", section=_LOGIN)
    ] = ""
    proxy: Annotated[str, Option("--proxy-url", metavar="URL", help="Proxy for requests to the server.", section=_LOGIN)] = ""
    username: Annotated[str, Option("--username", hidden=True, section=_LOGIN)] = ""
    password: Annotated[str, Option("--password", hidden=True, section=_LOGIN)] = ""

    def overrides(self) -> Overrides:
        """Convert the login options to overrides for the fields of a kubeconfig. Raises UsageError."""
        if self.insecure and self.authority:
            summary = "use --certificate-authority or --insecure-skip-tls-verify, not both"
            raise UsageError("kube/target", summary, hint="leave --insecure-skip-tls-verify out")
        cluster = {"server": self.server, "certificate-authority": self.authority, "tls-server-name": self.tls_name}
        cluster["proxy-url"] = self.proxy
        user = {"token": self.token, "client-certificate": self.certificate, "client-key": self.key}
        user |= {"username": self.username, "password": self.password}
        insecure = {} if self.insecure is None else {"insecure-skip-tls-verify": self.insecure}
        cluster, user = ({key: value for key, value in each.items() if value} for each in (cluster, user))
        return Overrides({**cluster, **insecure}, user, self.user)


class KubeTarget(msgspec.Struct, frozen=True):
    """The cluster that a command works on, and the user as whom the command acts.

    `label` is the cluster's name if the command runs in several clusters. `patience` is the number of seconds after which a
    request fails without a retry, or 0 for the client's defaults.
    """

    options: Options
    namespace: Annotated[
        str, Option("--namespace", "-n", metavar="NAME", help="Namespace. Default: that of the context.", section=_CLUSTER)
    ] = ""
    context: Annotated[str, Option("--context", metavar="NAME", help="Context of the kubeconfig.", section=_CLUSTER)] = ""
    kubeconfig: Annotated[
        Path | None,
        Option(
            "--kubeconfig",
            read=lambda text: Path(text) if text else None,
            help="Kubeconfig file. Default: $KUBECONFIG, else ~/.kube/config.",
            section=_CLUSTER,
        ),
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
            "--request-timeout",
            read=parse_seconds,
            metavar="TIME",
            help="Give up on a request after this time: 10s.",
            section=_OTHER,
        ),
    ] = 0
    metrics: Annotated[
        Path | None, Option("--metrics", help="Write request metrics to this file (Prometheus format).", section=_OTHER)
    ] = None
    verbosity: Annotated[int, Option("--v", "-v", metavar="LEVEL", help="From 6 on: show each request.", section=_OTHER)] = 0
    strict_warnings: Annotated[
        bool, Option("--warnings-as-errors", help="Exit 15 at the end if the server has warned.", section=_OTHER)
    ] = False
    login: Login = Login()
    label: str = ""
    once: Once = msgspec.field(default_factory=Once)

    @property
    def fleet(self) -> Fleet:
        """The user's clusters."""
        return self.shared("fleet", lambda: Fleet(self.options))

    def selection(self) -> Selection:
        """The cluster and user that the options select. Raises UsageError."""
        if self.options.env and (self.context or self.kubeconfig or self.login.server):
            summary = "--env selects a cluster by its spec, so it cannot be combined with --context, --kubeconfig or --server"
            raise UsageError("kube/which-clusters", summary, hint="use only one of these options")
        acting_as = None
        if not self.user and (self.groups or self.as_uid or self.as_extra):
            summary = "--as-group, --as-uid and --as-user-extra need --as: without it you would act with your own permissions"
            raise UsageError("kube/as-extra", summary, hint="add --as USER")
        if self.user:
            acting_as = Impersonation(self.user, tuple(self.groups or ()), self.as_uid, _parse_user_extra(self.as_extra or ()))
        is_named = self.options.cluster or self.context or self.kubeconfig or self.login.server or self.via_ssh
        return Selection(
            cluster=self.options.cluster,
            context=self.context,
            kubeconfig=self.kubeconfig,
            from_spec=not is_named and is_cluster_selected(self.options),
            namespace=self.namespace,
            via_ssh=self.via_ssh,
            acting_as=acting_as,
            timeout=self.patience,
            overrides=self.login.overrides(),
        )

    def connection(self) -> Connection:
        """Address and credentials of the selected cluster. Raises SlothError."""
        return self.fleet.resolve(self.selection(), self.say)

    def is_managed_by_sloth(self) -> bool:
        """Whether `sloth status` knows this cluster. Raises SlothError."""
        return self.fleet.is_managed(self.selection())

    def client(self, *, warns: bool = True, **settings: Any) -> "Client":
        """Open an audited client with these settings. Raises SlothError.

        Before each request, the client warns about any loss that the request causes. A subcommand that lists all losses itself
        before asking for confirmation sets `warns` to False.
        """
        observers: list[Observer] = [self.once.metrics] if self.once.metrics else []
        if self.verbosity >= _REQUEST_LEVEL:
            from sloth.cli.kube.request_log import RequestLog

            observers.append(RequestLog(self.say))
        client = self.fleet.open_client(self.selection(), self.say, observers, on_warning=self._warn, **settings)
        if warns:
            client.on_loss = self.warn_of_loss
        return client

    def warn_of_loss(self, loss: "Loss") -> None:
        """Warn about a loss on stderr, once. --warnings-as-errors ignores this warning, because the server did not send it."""
        self.shared(f"loss {self.label} {loss.text}", lambda: self.say(f"Warning: {loss.text}"))

    def _warn(self, text: str) -> None:
        with self.once.lock:
            if (line := f"{self.label}: {text}" if self.label else text) not in self.once.warnings:
                self.once.warnings.add(line)
                self.say(f"Warning: {text}")

    def say(self, text: str) -> None:
        """Print progress on stderr, with the cluster's name if there are several."""
        text = make_printable(text, lines=True)
        with self.once.lock:
            say("\n".join(f"{self.label}: {line}" for line in text.split("\n")) if self.label else text)

    def confirm(self, question: str, shown: str = "") -> None:
        """Ask for confirmation, one cluster after the other. `shown` is printed before. Raises UsageError."""
        with self.once.lock:
            if shown:
                self.say(shown)
            confirm(self.options.user, f"{self.label}: {question}" if self.label else question)

    def shared(self, name: str, make: Callable[[], T]) -> T:
        """Return a value that all clusters share, and call `make` only the first time.

        For example, stdin can be read only once.
        """
        with self.once.lock:
            if name not in self.once.kept:
                self.once.kept[name] = make()
            return cast(T, self.once.kept[name])


def _parse_user_extra(given: Sequence[str]) -> tuple[tuple[str, tuple[str, ...]], ...]:
    found: dict[str, list[str]] = {}
    for each in given:
        key, sign, value = each.partition("=")
        if not sign or not key:
            raise UsageError("kube/as-extra", f"`{each}` is not KEY=VALUE", hint="--as-user-extra example.org/reason=drill")
        found.setdefault(key, []).append(value)
    return tuple((key, tuple(values)) for key, values in found.items())
