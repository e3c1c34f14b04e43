"""Implements an informer: a watch in its own thread keeps a local store current and notifies any number of subscribers."""

from __future__ import annotations

import threading
from collections.abc import Mapping
from types import TracebackType

from sloth.errors import SlothError
from sloth.kube._sync.client import Client
from sloth.kube._sync.transport import Body
from sloth.kube.informer_store import Indexer, Store, Subscription, build_informer_error, build_not_synced_error
from sloth.kube.resource import Resource
from sloth.kube.selectors_patches_and_pages import Select, Selector
from sloth.kube.threads import STOP, Stopped
from sloth.kube.watch import Event, Watch

QUEUE = 10_000  # objects with a waiting change, for each subscriber
BATCH = 0.05  # seconds


class Informer:
    """Watches objects in a thread and caches them in `store`. Use it as a context manager; `synced` waits for the first list.

    >>> with Informer(client, "pods", "*", indexers={"node": lambda pod: [pod["spec"].get("nodeName", "")]}) as pods:
    ...     pods.synced(30)
    ...     [pod["metadata"]["name"] for pod in pods.store.by("node", "work-1")]
    ['web-0']

    A failure that going on cannot mend (not allowed, no such kind) ends it; `synced` and `failure` give it.

    While events come one by one in quick succession, it takes those of `batch` seconds together: waking up costs more than an
    event does. Events that come seldom, and many that wait already, are not held up. 0 switches that off.
    """

    def __init__(
        self,
        client: Client,
        kind: str | Resource,
        namespace: str | None = None,
        *,
        labels: Selector = "",
        fields: Selector = "",
        indexers: Mapping[str, Indexer] | None = None,
        batch: float = BATCH,
    ) -> None:
        self.store = Store(indexers)
        self.failure: SlothError | None = None
        self._client, self._kind, self._namespace, self._select = client, kind, namespace, Select(labels, fields)
        self._batch = batch
        self._stop = threading.Event()
        self._first = threading.Event()
        self._lock = threading.Lock()
        self._subscribers: list[Subscription] = []
        self._body: Body | None = None
        self._thread = threading.Thread(target=self._run_watch, name=f"informer {kind}", daemon=True)

    def __enter__(self) -> Informer:
        self._thread.start()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self.stop()

    def stop(self) -> None:
        """End the watch, wait for its thread, and close every subscription.

        >>> with Informer(client, "pods") as pods:
        ...     pods.stop()
        """
        with self._lock:
            self._stop.set()
            body = self._body
        if body:
            body()
        self._thread.join()

    def synced(self, timeout: float) -> None:
        """Wait until the store holds the first list. `timeout` in seconds. Raises what ended the watch, and ConnectError.

        >>> with Informer(client, "pods") as pods:
        ...     pods.synced(30)
        ...     len(pods.store)
        1
        """
        done = self._first.wait(timeout)
        if self.failure:
            raise self.failure
        if not done:
            raise build_not_synced_error(self._kind, timeout)

    def subscribe(self, limit: int = QUEUE) -> Subscription:
        """Subscribe to all stored objects as ADDED, then to every change. `limit` caps the objects with a queued change.

        >>> with Informer(client, "pods") as pods:
        ...     for event in pods.subscribe():
        ...         print(event.type, event.object["metadata"]["name"])
        ...         break
        ADDED web-0
        """
        made = Subscription(limit)
        with self._lock:
            for item in self.store.all():
                made.put(Event("ADDED", item))
            self._subscribers.append(made)
            if self._stop.is_set():
                made.close()
        return made

    def _run_watch(self) -> None:
        STOP.set(self._stop)
        try:
            resource = self._client.resource(self._kind)
            scope = self._client.place(resource, self._namespace)
            machine = Watch(resource, scope, self._select, self._client.transport.policy)
            for event in self._client.follow(machine, self._stop, self._on_stream_opened):
                self._dispatch_event(event)
        except Stopped:
            return
        except BaseException as error:
            self.failure = build_informer_error(self._kind, error)
        finally:
            self._first.set()
            with self._lock:
                self._stop.set()
                for each in self._subscribers:
                    each.close()

    def _on_stream_opened(self, body: Body) -> None:
        """Mark the first list as loaded when the watch stream opens, and keep the stream so that `stop` can end it."""
        self._first.set()
        body.stream.gather(self._batch, self._stop.wait)
        with self._lock:
            self._body = body
            late = self._stop.is_set()
        if late:
            body()

    def _dispatch_event(self, event: Event) -> None:
        with self._lock:
            self.store.apply(event)
            for each in self._subscribers:
                each.put(event)
