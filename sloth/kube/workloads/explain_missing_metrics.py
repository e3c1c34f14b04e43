"""Explains why the metrics API did not respond."""

from __future__ import annotations

from sloth.errors import KubernetesError
from sloth.kube.generator_calls import Call, request_response
from sloth.kube.wire import Request


def explain_missing_metrics(detail: str, install: str) -> Call[KubernetesError]:
    """Return the error for an unavailable metrics API. `install` is the hint for when metrics-server is not installed."""
    # Discovery leaves out a group whose server is down. Its own path, which every user may read, then answers 503.
    answer = yield from request_response(Request("GET", "/apis/metrics.k8s.io/v1beta1", what="get the metrics API"))
    if answer.status in (403, 404):
        summary, hint = "the metrics API is not available: is metrics-server installed?", install
    else:
        summary = "the metrics API is installed, but its server does not respond"
        hint = "sloth kube describe apiservice v1beta1.metrics.k8s.io"
    return KubernetesError("kube/no-metrics", summary, detail=detail, hint=hint)
