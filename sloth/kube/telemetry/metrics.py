"""Counters and latency histograms of requests, by verb and kind, for Prometheus.

Names of objects and namespaces are no labels: the number of series is bounded by what a program does, not by what is in the
cluster.
"""

from __future__ import annotations

import threading
from functools import partial
from typing import Any

from prometheus_client import CONTENT_TYPE_PLAIN_0_0_4, CollectorRegistry, Counter, Gauge, Histogram, generate_latest

from sloth.kube.telemetry.observer import About, Begun, Outcome

BUCKETS = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0)  # seconds
CONTENT_TYPE = CONTENT_TYPE_PLAIN_0_0_4
MOST = 5_000  # series of one metric; what would be one more is counted under kind `other`
_LABELS = ("cluster", "verb", "kind")


class Metrics:
    """An observer that counts requests. One instance may serve all clients of a process; `text` returns the scrape output."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._series: set[tuple[str, ...]] = set()
        self._registry = CollectorRegistry()
        shared: dict[str, Any] = {"namespace": "sloth_kube", "registry": self._registry}
        self._requests = Counter("requests", "Requests by status or error code.", (*_LABELS, "code"), **shared)
        self._repeats = Counter("request_repeats", "Attempts after the first.", _LABELS, **shared)
        self._waited = Counter("request_waited_seconds", "Pauses for the rate limit and between attempts.", _LABELS, **shared)
        self._open = Gauge("requests_open", "Requests without a response yet.", _LABELS, **shared)
        self._latency = Histogram("request_seconds", "Time until the response, with pauses.", _LABELS, buckets=BUCKETS, **shared)

    def waits(self, about: About) -> bool:
        """Return False, because this observer never blocks."""
        return False

    def begin(self, about: About) -> Begun:
        """Count the request as in progress."""
        subject = about.subject
        labels = (about.connection.name or about.connection.server, subject.verb, subject.kind or "none")
        with self._lock:
            if labels not in self._series and len(self._series) >= MOST:
                labels = (*labels[:2], "other")
            self._series.add(labels)
        self._open.labels(*labels).inc()
        return Begun(partial(self._end, labels))

    def _end(self, labels: tuple[str, ...], outcome: Outcome) -> None:
        self._open.labels(*labels).dec()
        self._requests.labels(*labels, outcome.word).inc()
        self._latency.labels(*labels).observe(outcome.seconds)
        if outcome.attempts > 1:
            self._repeats.labels(*labels).inc(outcome.attempts - 1)
        if outcome.waited > 0:
            self._waited.labels(*labels).inc(outcome.waited)

    def flush(self) -> None:
        """Do nothing, because nothing is buffered."""

    def text(self) -> str:
        """Return all metrics in Prometheus' text format."""
        return generate_latest(self._registry).decode()
