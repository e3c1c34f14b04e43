"""Finds the pods of the ingress controller, and reads Traefik's counters."""

from __future__ import annotations

import gzip
import re
import time
from collections import Counter, defaultdict
from dataclasses import dataclass
from datetime import datetime
from http.client import HTTPException
from typing import TYPE_CHECKING

from sloth.applications.render_site_ingress import TRAEFIK
from sloth.errors import ConnectError
from sloth.health.applications.http_probe import SECONDS, HttpExchange
from sloth.health.system_pods import NAMESPACE
from sloth.kube.workloads.typed_view_base import Map, number, part, parts, text
from sloth.model.exclude_from_audit_log import mark_as_probes
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client

# By ingress class: the pods of sloth's addon, and of the charts that K3s and RKE2 bundle.
_SELECTORS = {
    TRAEFIK: ("app=traefik", "app.kubernetes.io/name in (traefik,rke2-traefik)"),
    "nginx": ("app.kubernetes.io/name=rke2-ingress-nginx",),
}
_SAMPLE = re.compile(r'^traefik_service_requests_total\{code="(\d+)".*,service="([^"]+)@kubernetes".*\} (\S+)$', re.MULTILINE)
Statuses = dict[str, Counter[int]]  # Traefik's name of a Service -> HTTP status -> requests


@dataclass(frozen=True, kw_only=True)
class IngressPod:
    """One pod of an ingress controller."""

    name: str
    is_ready: bool
    run: str  # changes whenever its counters start again
    created: int  # Unix seconds
    started: int  # when this run began
    https_port: int
    metrics_port: int  # 0 if it has no counters that sloth reads


def list_ingress_pods(client: Client, ingress_class: str) -> list[IngressPod]:
    """List the pods that serve a class, the oldest first; none for an unknown controller. Raises SlothError."""
    for selector in _SELECTORS.get(ingress_class, ()):
        pods = [_describe_pod(pod, ingress_class) for pod in client.list("pods", NAMESPACE, labels=selector)]
        if serving := [pod for pod in pods if pod.https_port]:
            return sorted(serving, key=lambda pod: (pod.created, pod.name))
    return []


def is_foreign_class(client: Client, ingress_class: str) -> bool:
    """Return whether an ingress class without pods belongs to a controller other than the cluster's own. Raises SlothError."""
    return ingress_class not in _SELECTORS or (ingress_class != TRAEFIK and bool(list_ingress_pods(client, TRAEFIK)))


def _describe_pod(pod: Map, ingress_class: str) -> IngressPod:
    meta, status = pod["metadata"], part(pod, "status")
    ports = {text(port, "name"): port["containerPort"] for each in pod["spec"]["containers"] for port in parts(each, "ports")}
    restarts = sum(number(each, "restartCount") for each in parts(status, "containerStatuses"))
    is_ready = any((each["type"], each["status"]) == ("Ready", "True") for each in parts(status, "conditions"))
    starts = [text(part(part(each, "state"), "running"), "startedAt") for each in parts(status, "containerStatuses")]
    return IngressPod(
        name=meta["name"],
        is_ready=is_ready and "deletionTimestamp" not in meta,
        run=f"{meta['uid'][-8:]}-{restarts}",
        created=int(datetime.fromisoformat(meta["creationTimestamp"]).timestamp()),
        started=int(datetime.fromisoformat(min(filter(None, starts), default=meta["creationTimestamp"])).timestamp()),
        https_port=ports.get("websecure", ports.get("https", 0)),
        metrics_port=ports.get("metrics", ports.get("admin", 0)) if ingress_class == TRAEFIK else 0,
    )


def read_status_counts(client: Client, pod: IngressPod) -> Statuses | None:
    """Count the requests by Service and HTTP status since the pod started; None if its metrics are off. Raises SlothError."""
    try:
        with mark_as_probes(), client.dial(pod.name, pod.metrics_port, NAMESPACE) as tunnel:
            response = HttpExchange(tunnel, time.monotonic() + stretched(SECONDS)).get("localhost", "/metrics")
            body = response.read()
        page = gzip.decompress(body) if response.getheader("Content-Encoding") == "gzip" else body
    except (OSError, HTTPException) as error:
        summary = f"{pod.name} did not send its counters ({type(error).__name__})"
        raise ConnectError("kube/stream-cut", summary, hint="sloth health") from error
    if response.status != 200:
        return None
    statuses: Statuses = defaultdict(Counter)
    for status, service, count in _SAMPLE.findall(page.decode(errors="replace")):
        statuses[service][int(status)] += int(float(count))
    return statuses
