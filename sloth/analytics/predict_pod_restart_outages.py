"""Predicts which workloads are down while their controllers replace all their pods.

Sources: kubernetes.io, "Deployments" (Strategy), "StatefulSets" (Update strategies), "Perform a Rolling Update on a DaemonSet".
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping

from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import number, part
from sloth.model.predicted_outage_types import Downtime, Outages, sort_downtimes

_WEB_PORTS = frozenset({80, 443})


def predict_restart_outages(workloads: Mapping[str, Iterable[Object]]) -> Outages:
    """Predict the outages that restarting `workloads` causes. The keys are `Deployment`, `StatefulSet` or `DaemonSet`."""
    found = [
        Downtime(kind=kind, namespace=item["metadata"]["namespace"], name=item["metadata"]["name"], fate="restarts", why=why)
        for kind, items in workloads.items()
        for item in items
        if (why := _find_downtime_reason(kind, item))
    ]
    return Outages(workloads=sort_downtimes(found))


def list_interrupted_sites(restarted: Iterable[Object], services: Iterable[Object], ingresses: Iterable[Object]) -> list[str]:
    """List the hosts of the Ingresses whose pods, or whose ingress controller, are down. Each workload must have its `kind`."""
    down = [item for item in restarted if _find_downtime_reason(item["kind"], item)]
    failing = [service for service in services if any(_service_selects_workload(service, item) for item in down)]
    public = [service for service in failing if service["spec"].get("type") in ("LoadBalancer", "NodePort")]
    ports = {port["port"] for service in public for port in service["spec"].get("ports", ())}
    is_controller_down = not _WEB_PORTS.isdisjoint(ports.union(*map(_list_host_ports, down)))
    names = {(service["metadata"]["namespace"], service["metadata"]["name"]) for service in failing}
    hosts = set()
    for ingress in ingresses:
        spec, namespace = part(ingress, "spec"), ingress["metadata"]["namespace"]
        for rule in spec.get("rules") or [{}]:
            backends = [part(spec, "defaultBackend"), *(path["backend"] for path in part(rule, "http").get("paths", ()))]
            if is_controller_down or any((namespace, part(each, "service").get("name")) in names for each in backends):
                hosts.add(rule.get("host") or f"Ingress {namespace}/{ingress['metadata']['name']}")
    return sorted(hosts)


def _service_selects_workload(service: Object, workload: Object) -> bool:
    selector, labels = part(service["spec"], "selector"), part(part(workload["spec"]["template"], "metadata"), "labels")
    is_neighbour = service["metadata"]["namespace"] == workload["metadata"]["namespace"]
    return is_neighbour and bool(selector) and selector.items() <= labels.items()


def _list_host_ports(item: Object) -> list[int]:
    """List the ports that clients reach at a node's address. On the host's network, other ports are mostly for metrics."""
    pod = part(part(part(item, "spec"), "template"), "spec")
    ports = [port for container in pod.get("containers", ()) for port in container.get("ports") or ()]
    if pod.get("hostNetwork"):
        return sorted(_WEB_PORTS.intersection(port["containerPort"] for port in ports))
    return sorted({port["hostPort"] for port in ports if port.get("hostPort")})


def _find_downtime_reason(kind: str, item: Object) -> str:
    """Return why the workload does not respond for a while during a restart, or "" if it stays available."""
    spec, status = part(item, "spec"), part(item, "status")
    strategy = part(spec, "strategy") or part(spec, "updateStrategy")
    rolling = part(strategy, "rollingUpdate")
    is_running = number(status, "readyReplicas") or number(status, "numberReady")
    if not is_running or spec.get("paused") or strategy.get("type") == "OnDelete" or rolling.get("partition"):
        return ""
    if strategy.get("type") == "Recreate":
        return "its strategy is Recreate"
    wanted = number(status, "desiredNumberScheduled") if kind == "DaemonSet" else spec.get("replicas", 1)
    is_deployment = kind == "Deployment"
    surge = math.ceil(_resolve_pod_count(rolling.get("maxSurge", "25%" if is_deployment else 0), wanted))
    share = _resolve_pod_count(rolling.get("maxUnavailable", "25%" if is_deployment else 1), wanted)
    unavailable = math.floor(share) if is_deployment else math.ceil(share)
    if max(unavailable, 0 if surge else 1) < wanted:
        ports = ", ".join(map(str, _list_host_ports(item)))
        return ports and f"a node does not respond on its host ports ({ports}) until the new pod is ready"
    return "its only pod ends before the new one is ready" if wanted == 1 else "its strategy lets all pods end at once"


def _resolve_pod_count(amount: int | str, pods: int) -> float:
    return int(amount.removesuffix("%")) * pods / 100 if isinstance(amount, str) else amount
