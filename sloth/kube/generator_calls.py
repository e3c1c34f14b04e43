"""Calls: generators that yield requests, for `client.run`, and the client's own methods in that form.

    def ready():
        answer = yield Request("GET", "/readyz")
        return answer.status == 200

A call yields a Request (and receives its Answer), a tuple of several (a list of answers), or a Pause (None). A new program calls
the client's methods instead.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable
from dataclasses import dataclass
from typing import Any, TypeAlias, TypeVar

from sloth.kube.builtin_kinds import BUILTIN
from sloth.kube.resource import match
from sloth.kube.selectors_patches_and_pages import named, resolve_single_namespace
from sloth.kube.wire import Answer, Object, Request, document

T = TypeVar("T")
Call: TypeAlias = Generator[Any, Any, T]


@dataclass(frozen=True, slots=True)
class DeferredCall:
    """A function that `client.run` calls with the client."""

    work: Callable[[Any], Any]


def defer_to_client(work: Callable[[Any], Any]) -> Call[Any]:
    """Return a call that runs `work` with the client."""
    return (yield DeferredCall(work))


def request_response(request: Request) -> Call[Answer]:
    """Return a call that sends one request and returns the response, whatever its status."""
    answer: Answer = yield request
    return answer


def request_object(request: Request) -> Call[Object]:
    """Return a call that sends one request and returns the object in the response. Raises ApiError, KubernetesError."""
    return document((yield from request_response(request)), request)


class Calls:
    """`client.api`: offers each method of the client as a call. Attributes set on this object are set on the client."""

    def __init__(self, client: Any) -> None:
        self.__dict__["_client"] = client

    def __getattr__(self, name: str) -> Any:
        found = getattr(self._client, name)
        if name == "place" or not callable(found):
            return found
        return lambda *words, **settings: defer_to_client(lambda client: getattr(client, name)(*words, **settings))

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._client, name, value)

    @property
    def kinds(self) -> KindCalls:
        """Calls that find kinds."""
        return KindCalls()

    def log_request(self, pod: str, namespace: str | None = None, query: Iterable[tuple[str, str]] = ()) -> Call[Request]:
        """The request for a pod's log, for `client.open`."""
        pods = match(BUILTIN, "pods")
        assert pods  # noqa: S101  it is built in
        pod_namespace = resolve_single_namespace(self._client, pods, namespace)
        yield from ()
        return Request(
            "GET", pods.path(pod_namespace, named(pod), "log"), tuple(query), what=pods.words("log of", pod_namespace, pod)
        )


class KindCalls:
    """`client.kinds`: offers `client.resource` and the related methods as calls."""

    def find(self, name: Any) -> Call[Any]:
        """Return `client.resource` as a call."""
        return defer_to_client(lambda client: client.resource(name))

    def of(self, api_version: str, kind: str) -> Call[Any]:
        """The resource of an object's apiVersion and kind."""
        return self.find(f"{api_version}/{kind}")

    def category(self, name: str) -> Call[Any]:
        """Return `client.category` as a call."""
        return defer_to_client(lambda client: client.category(name))

    def all(self, *, fresh: bool = False) -> Call[Any]:
        """Return `client.resources` as a call."""
        return defer_to_client(lambda client: client.resources(fresh=fresh))
