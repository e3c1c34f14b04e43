"""Which cluster a verb of `sloth kube` works on, and as whom: the options that all verbs share."""

# Without `from __future__ import annotations`: each command reads the options here, and would compile them from strings.

import os
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, TypeVar, cast

import msgspec

from sloth.cli.kube.arguments import Option, OptionGroup
from sloth.cli.kube.durations import seconds
from sloth.errors import UsageError
from sloth.kube.connection import Connection, Impersonation
from sloth.model.options import Options
from sloth.model.words import printable
from sloth.runtime.clusters import Fleet, Selection
from sloth.runtime.confirmation import confirm
from sloth.runtime.prompts import say

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.telemetry.metrics import Metrics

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

    @property
    def fleet(self) -> Fleet:
        """The user's clusters."""
        return self.shared("fleet", lambda: Fleet(self.options))

    def selection(self) -> Selection:
        """The cluster and user that the options select. Raises UsageError."""
        acting_as = None
        if self.user:
            acting_as = Impersonation(self.user, tuple(self.groups or ()), self.as_uid, _extra(self.as_extra or ()))
        return Selection(
            cluster=self.options.cluster,
            context=self.context,
            kubeconfig=self.kubeconfig,
            from_spec=Path("sloth.yaml").is_file(),
            namespace=self.namespace,
            via_ssh=self.via_ssh,
            acting_as=acting_as,
            timeout=self.patience,
        )

    def connection(self) -> Connection:
        """Address and credentials of the selected cluster. Raises SlothError."""
        return self.fleet.resolve(self.selection(), self.say)

    def made_by_sloth(self) -> bool:
        """Whether `sloth status` knows this cluster. Raises SlothError."""
        return self.fleet.is_managed(self.selection())

    def client(self, **settings: Any) -> "Client":
        """An audited client with these settings. Raises SlothError."""
        return self.fleet.open_client(self.selection(), self.say, [self.once.metrics] if self.once.metrics else [], **settings)

    def say(self, text: str) -> None:
        """Print progress on stderr, with the cluster's name if there are several."""
        text = printable(text, lines=True)
        with self.once.lock:
            say("\n".join(f"{self.label}: {line}" for line in text.split("\n")) if self.label else text)

    def confirm(self, question: str, shown: str = "") -> None:
        """Ask for confirmation, one cluster after the other. `shown` is printed before. Raises UsageError."""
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


def _extra(given: Sequence[str]) -> tuple[tuple[str, tuple[str, ...]], ...]:
    found: dict[str, list[str]] = {}
    for each in given:
        key, sign, value = each.partition("=")
        if not sign or not key:
            raise UsageError("kube/as-extra", f"`{each}` is not KEY=VALUE", hint="--as-user-extra example.org/reason=drill")
        found.setdefault(key, []).append(value)
    return tuple((key, tuple(values)) for key, values in found.items())
