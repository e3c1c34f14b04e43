"""Simulates the logs of the demo's containers, and decides which container crashes."""

from __future__ import annotations

from datetime import UTC, datetime

from sloth.demo.kubernetes_object_store import Cluster, Object
from sloth.demo.pod_helpers_and_scheduler import is_ready
from sloth.testing import fake_kube_pod_logs

KEPT_LINES = 300
_LINES = {
    "storefront": (
        "INFO  GET / 200 {ms}ms", "INFO  GET /products/{id} 200 {ms}ms", "INFO  GET /search?q=hammock 200 {ms}ms",
        "INFO  POST /cart 201 {ms}ms", "WARN  no recommendations for this visitor, showing best sellers",
    ),
    "catalog": ("INFO  product {id} read in {ms}ms", "INFO  search gave {ms} results", "DEBUG cache miss for product {id}"),
    "checkout": ("INFO  order {id} placed", "INFO  payment for order {id} confirmed in {ms}ms", "INFO  cart {id} priced"),
    "store": ("INFO  GET / 200 {ms}ms", "INFO  GET /gifts/{id} 200 {ms}ms", "INFO  POST /orders 201 {ms}ms"),
    "worker-mail": ("INFO  sent the receipt for order {id} in {ms}ms",),
    "postgres": ("LOG:  checkpoint complete: wrote {ms} buffers", "LOG:  automatic vacuum of table orders: {id} tuples remain"),
    "valkey": ("* {ms} changes in 60 seconds. Saving...", "* Background saving terminated with success"),
    "traefik": ('"GET /products/{id} HTTP/2.0" 200 storefront {ms}ms', '"POST /api/orders HTTP/2.0" 201 checkout {ms}ms'),
}  # fmt: skip
_CRASH = (
    "INFO  loading the model",
    "ERROR the environment variable MODEL_URL is not set",
    "ERROR set it in the Deployment, for example to s3://shop-models/latest",
    "FATAL cannot start without a model, exiting with code 1",
)


def get_program_name(container: Object) -> str:
    """Return the program name in the container's image, such as `catalog` for `registry.example/shop/catalog:1.2`."""
    return str(container["image"]).rpartition("/")[2].partition(":")[0]


def will_crash(pod: Object) -> bool:
    """Return whether the pod crashes. Only the recommender crashes, until somebody sets its MODEL_URL variable."""
    return any(
        get_program_name(each) == "recommender" and not any(variable["name"] == "MODEL_URL" for variable in each.get("env", ()))
        for each in pod["spec"]["containers"]
    )


def write_startup_logs(cluster: Cluster, pod: Object) -> None:
    """Start a new log for each container of the pod, and write the startup lines."""
    meta = pod["metadata"]
    for each in pod["spec"]["containers"]:
        cluster.logs.pop((meta["namespace"], meta["name"], each["name"], False), None)
        _write_log_lines(cluster, pod, each, f"INFO  starting {each['image']}")
        for port in each.get("ports", ()):
            _write_log_lines(cluster, pod, each, f"INFO  listening on :{port['containerPort']}")


def write_exit_logs(cluster: Cluster, pod: Object) -> None:
    """Write the log lines that the pod's first container prints before it exits."""
    lines = _CRASH if will_crash(pod) else (f"INFO  processed {cluster.chance.randrange(20, 400)} items", "INFO  done")
    _write_log_lines(cluster, pod, pod["spec"]["containers"][0], *lines)


def rotate_logs(cluster: Cluster, pod: Object) -> None:
    """Save the current log of each container as the log of the previous run."""
    for each in pod["spec"]["containers"]:
        key = pod["metadata"]["namespace"], pod["metadata"]["name"], each["name"]
        cluster.logs[*key, True] = list(cluster.logs.get((*key, False), ()))


def write_traffic_logs(cluster: Cluster) -> None:
    """Write the log lines for one second of work in every ready pod."""
    chance = cluster.chance
    for pod in filter(is_ready, cluster.find("Pod")):
        component = (pod["metadata"].get("labels") or {}).get("app.kubernetes.io/component", "")
        for each in pod["spec"]["containers"]:
            lines = _LINES.get(component) or _LINES.get(get_program_name(each))
            if chance.random() < (0.7 if lines else 0.1):
                line = chance.choice(lines or ("INFO  health check passed in {ms}ms",))
                _write_log_lines(cluster, pod, each, line.format(ms=chance.randrange(2, 90), id=chance.randrange(1000, 9999)))


def _write_log_lines(cluster: Cluster, pod: Object, container: Object, *lines: str) -> None:
    namespace, name, at = pod["metadata"]["namespace"], pod["metadata"]["name"], datetime.fromtimestamp(cluster.now, UTC)
    fake_kube_pod_logs.write_log_lines(cluster, name, *lines, namespace=namespace, container=container["name"], at=at)
    del cluster.logs[namespace, name, container["name"], False][:-KEPT_LINES]
