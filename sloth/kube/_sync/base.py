# Written by `make sync` from sloth/kube/_async/base.py: change that file.
"""One connection to a cluster: it sends requests, and knows the server's kinds."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from copy import copy
from dataclasses import replace
from functools import cached_property, partial
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Self, TypeVar

import msgspec

from sloth.errors import UsageError
from sloth.kube._sync.transport import Transport
from sloth.kube.builtin_kinds import BY_NAME
from sloth.kube.connection import Connection
from sloth.kube.resource import Resource
from sloth.kube.response_cache import SNAPSHOT
from sloth.kube.retry import DEFAULT, Policy
from sloth.kube.threads import sleep, together
from sloth.kube.wire import Answer, Object, Pause, Request, document

if TYPE_CHECKING:
    from sloth.kube._sync.kinds import Folder, Kinds
    from sloth.kube.generator_calls import Call, Calls, KindCalls
    from sloth.kube.losses import Loss
    from sloth.kube.protobuf.negotiation import Negotiation
    from sloth.kube.telemetry.observer import Observer

T = TypeVar("T")
_REMEMBERED_WARNINGS = 1000


def log_warning(text: str) -> None:
    """Log to `sloth.kube`. Without a configuration of `logging`, that is stderr."""
    import logging

    logging.getLogger("sloth.kube").warning("Warning: %s", text)


def _negotiation() -> Negotiation:
    try:
        from sloth.kube.protobuf.negotiation import Negotiation
    except ImportError as error:
        from sloth.install_hints import suggest_extra_install

        raise UsageError(
            "kube/no-protobuf", "`protobuf=True` needs the extra `protobuf`", hint=suggest_extra_install("protobuf")
        ) from error
    return Negotiation()


class Base:
    """A connection to one cluster as one user."""

    def __init__(
        self,
        connection: Connection,
        *,
        policy: Policy = DEFAULT,
        rate: float = 100.0,
        burst: int = 200,
        cache: Folder | None = None,
        manager: str = "sloth",
        observers: Sequence[Observer] = (),
        share_reads: bool = False,
        http2: bool = False,
        protobuf: bool = False,
        dry_run: bool = False,
        on_warning: Callable[[str], None] | None = log_warning,
    ) -> None:
        self.connection, self.namespace, self.manager = connection, connection.namespace, manager
        self.strict = True  # whether the server refuses fields that it does not know, or drops them
        self.transport = Transport(connection, policy, rate, burst, observers, share_reads=share_reads, http2=http2)
        self._dry_run, self.plan = dry_run, ""  # digest of the plan that requests belong to
        self._cache, self._limits = cache, (rate, burst)
        self.overrules_own_updates = False  # whether plans overrule what `scale`, `patch` and the like have set
        self.warn_of_unknown_fields = True  # if they are dropped
        self.on_loss: Callable[[Loss], None] | None = None  # told before each request what it destroys
        self._on_warning, self._warned = on_warning, set[str]()
        self._protobuf = _negotiation() if protobuf else None
        self._timed_transports: dict[float, Transport] = {}

    @classmethod
    def from_kubeconfig(cls, path: Path | str | None = None, context: str = "", **settings: Any) -> Self:
        """Read a kubeconfig: `path`, the files in KUBECONFIG, or ~/.kube/config. Raises UsageError, KubernetesError.

        >>> with Client.from_kubeconfig() as client:
        ...     len(client.list("pods"))
        1
        """
        from sloth.kube.kubeconfig import load

        return cls(load(Path(path).expanduser() if path else None).connection(context), **settings)

    @classmethod
    def in_cluster(cls, **settings: Any) -> Self:
        """Use the service account of the pod in which this process runs. Raises UsageError.

        >>> Client.in_cluster()
        Traceback (most recent call last):
        UsageError: this process does not run in a pod with a service account
        """
        from sloth.kube.in_cluster import in_cluster

        return cls(in_cluster(), **settings)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self.close()

    def close(self) -> None:
        """Close every connection.

        >>> client.close()
        """
        for transport in (self.transport, *self._timed_transports.values()):
            transport.close()

    def with_timeout(self, seconds: float) -> Self:
        """A client that sends each request once, and raises ConnectError after so many seconds without an answer.

        >>> len(client.with_timeout(5).list("pods"))
        1
        """
        found = self.part_of(self.plan)
        if seconds not in self._timed_transports:
            connection, once = (
                replace(self.connection, patience=seconds),
                msgspec.structs.replace(self.transport.policy, attempts=1),
            )
            self._timed_transports[seconds] = Transport(connection, once, *self._limits, self.transport.observers)
        found.transport = self._timed_transports[seconds]
        return found

    def with_warnings(self, on_warning: Callable[[str], None]) -> Self:
        """A client on the same connections that passes the server's warnings to this function, also those seen before.

        >>> warnings = []
        >>> len(client.with_warnings(warnings.append).list("pods")), warnings
        (1, [])
        """
        found = self.part_of(self.plan)
        found._on_warning, found._warned = on_warning, set()
        return found

    def _warn(self, text: str) -> None:
        """Pass a warning to `on_warning`, once for each text."""
        if self._on_warning and text not in self._warned:
            if len(self._warned) >= _REMEMBERED_WARNINGS:
                self._warned.clear()
            self._warned.add(text)
            self._on_warning(text)

    def part_of(self, plan: str) -> Self:
        """A client on the same connections whose requests carry the digest of a plan in the audit log.

        >>> client.part_of("0123abcd").cordon("work-1")
        True
        """
        found = copy(self)
        found.__dict__["_known"] = self._known
        found.plan = plan
        return found

    def send(self, request: Request) -> Answer:
        """Send any request. Returns the answer, whatever its status.

        >>> from sloth.kube.wire import Request
        >>> client.send(Request("GET", "/readyz")).status
        200
        """
        if self.on_loss and request.method != "GET":
            for loss in self._find_losses(request):
                self.on_loss(loss)
        if self._dry_run:
            from sloth.kube.dry_run import as_dry_run

            request = as_dry_run(request)
        snapshot = SNAPSHOT.get()
        answer = snapshot.find(self.transport, request) if snapshot else None
        if answer is None:
            answer = self._fetch(request)
            if snapshot:
                snapshot.keep(self.transport, request, answer)
        if "warning" in answer.headers:
            from sloth.kube.server_warnings import parse_warnings

            for text in parse_warnings(answer.headers["warning"]):
                self._warn(text)
        return answer

    def _fetch(self, request: Request) -> Answer:
        answer = None
        if self._protobuf and (preferred := self._protobuf.prefer(request)) is not request:
            answer = self._protobuf.as_json(request, self.transport.answer(preferred, self.plan))
        return answer or self.transport.answer(request, self.plan)

    def _find_losses(self, request: Request) -> tuple[Loss, ...]:
        from sloth.kube.losses.find_api_request_losses import find_request_losses

        quiet = self.part_of(self.plan)
        quiet.on_loss = None  # its dry run would be judged in turn
        return quiet.run(find_request_losses(request))

    def send_all(self, requests: Sequence[Request]) -> list[Answer]:
        """Send several requests in parallel. Returns their answers in the same order.

        >>> from sloth.kube.wire import Request
        >>> [answer.status for answer in client.send_all([Request("GET", "/readyz"), Request("GET", "/none")])]
        [200, 404]
        """
        return together([partial(self.send, request) for request in requests])

    def ask(self, request: Request) -> Object:
        """Send a request, and return the object that the server answers with.

        >>> from sloth.kube.wire import Request
        >>> client.ask(Request("GET", "/api/v1/namespaces/default"))["kind"]
        'Namespace'
        """
        return document(self.send(request), request)

    def version(self) -> Object:
        """The version of the server: `gitVersion`, `major`, `minor`, `platform` and more.

        >>> client.version()["gitVersion"].startswith("v1.")
        True
        """
        return self.ask(Request("GET", "/version", what="get /version"))

    def resource(self, kind: str | Resource) -> Resource:
        """Find a kind by any name that kubectl accepts. Raises UsageError if the server does not have it.

        >>> client.resource("deploy").full_name
        'deployments.apps'
        """
        if isinstance(kind, Resource):
            return kind
        return BY_NAME.get(kind.lower()) or self._known.find(kind)

    @cached_property
    def _known(self) -> Kinds:
        from sloth.kube._sync.kinds import Kinds

        return Kinds(self.send_all, self._cache, self.connection)

    def resources(self, *, fresh: bool = True) -> tuple[Resource, ...]:
        """All kinds of the server. Without `fresh`, an earlier answer may be used.

        >>> "deployments.apps" in {resource.full_name for resource in client.resources()}
        True
        """
        return self._known.all(fresh=fresh)

    def category(self, name: str) -> list[Resource]:
        """The kinds of a category such as `all`; an empty list if there is no such category.

        >>> [resource.plural for resource in client.category("all")][:3]
        ['pods', 'replicationcontrollers', 'services']
        """
        return self._known.category(name)

    def place(self, resource: Resource, namespace: str | None = None) -> str:
        """The namespace to use: the client's own unless another one is given; empty for kinds without namespaces.

        >>> client.place(client.resource("pods")), client.place(client.resource("nodes"))
        ('default', '')
        """
        return "" if not resource.namespaced else (namespace or self.namespace)

    @property
    def api(self) -> Calls:
        """The client's methods as calls for `run`.

        >>> client.run(client.api.get("configmaps", "greeting"))["data"]
        {'text': 'hello'}
        """
        from sloth.kube.generator_calls import Calls

        return Calls(self)

    @property
    def kinds(self) -> KindCalls:
        """Calls that find kinds.

        >>> client.run(client.kinds.find("po")).plural
        'pods'
        """
        from sloth.kube.generator_calls import KindCalls

        return KindCalls()

    def run(self, call: Call[T], plan: str = "") -> T:
        """Run a generator that yields requests and receives their answers. `plan`: digest of a plan, for the audit log.

        >>> from sloth.kube.wire import Request
        >>> def ready():
        ...     answer = yield Request("GET", "/readyz")
        ...     return answer.status == 200
        >>> client.run(ready())
        True
        """
        client = self.part_of(plan) if plan else self
        try:
            wanted = next(call)
            while True:
                try:
                    result = client._result(wanted)
                except Exception as error:
                    wanted = call.throw(error)
                else:
                    wanted = call.send(result)
        except StopIteration as done:
            value: T = done.value
            return value

    def _result(self, wanted: Any) -> Any:
        if isinstance(wanted, Request):
            return self.send(wanted)
        if isinstance(wanted, tuple):
            return self.send_all(wanted)
        if isinstance(wanted, Pause):
            return sleep(wanted.seconds)
        return wanted.work(self)
