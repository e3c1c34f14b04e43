"""Reads the resource usage of nodes and pods from the metrics API."""

from __future__ import annotations

from sloth.errors import KubernetesError, UsageError
from sloth.kube import ApiError, Client
from sloth.kube.wire import Object
from sloth.kube.workloads.cpu_memory_usage_tables import Usage, node_usage, pod_usage
from sloth.kube.workloads.explain_missing_metrics import explain_missing_metrics


def read_node_usage(client: Client, labels: str = "", *, capacity: bool = False) -> list[Usage]:
    """Return each node's usage, and its allocatable resources or, with `capacity`, its total capacity.

    Raises KubernetesError (no metrics API), ApiError.
    """
    measured = _list_metrics(client, "NodeMetrics", None, labels)
    if not measured:
        _require_measurements(client)
    return node_usage(measured, client.list("nodes", labels=labels), capacity=capacity)


def read_pod_usage(
    client: Client, namespace: str | None = None, labels: str = "", *, fields: str = "", containers: bool = False
) -> list[Usage]:
    """Return the resource usage of each pod, or of each container. Raises KubernetesError (no metrics API), ApiError."""
    measured = _list_metrics(client, "PodMetrics", namespace, labels)
    if not measured:
        _require_measurements(client)
    if fields:  # metrics have no fields of their pods, such as spec.nodeName
        selected = {_pod_key(pod) for pod in client.list("pods", namespace, labels=labels, fields=fields)}
        measured = [metrics for metrics in measured if _pod_key(metrics) in selected]
    return pod_usage(measured, containers=containers)


def _pod_key(item: Object) -> tuple[str, str]:
    return item["metadata"]["namespace"], item["metadata"]["name"]


def _require_measurements(client: Client) -> None:
    """Raise KubernetesError if not even a node has been measured: an empty table would look like an idle cluster."""
    try:
        measured = _list_metrics(client, "NodeMetrics", None, "")
    except ApiError:  # a tenant may not see nodes
        return
    if not measured:
        raise KubernetesError(
            "kube/not-measured",
            "no metrics yet: metrics-server needs two measurements, about 20 s after its start",
            detail="if it has run for longer, it cannot reach the kubelets; its log says why",
            hint="run the same command again in a few seconds",
        )


def _list_metrics(client: Client, kind: str, namespace: str | None, labels: str) -> list[Object]:
    try:
        return client.list(f"metrics.k8s.io/v1beta1/{kind}", namespace, labels=labels)
    except UsageError as error:
        why = error.summary
    except ApiError as error:
        if error.status not in (404, 503):
            raise
        why = error.detail
    install = "install metrics-server: github.com/kubernetes-sigs/metrics-server#installation"
    raise client.run(explain_missing_metrics(why, install))
