"""Which nodes load balancers send traffic to, and the patch that returns a drained node to service.

The rules are those of k8s.io/cloud-provider, controllers/service: a cordoned node stays a target, a labelled one does not.
"""

from __future__ import annotations

from collections.abc import Sequence

from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import is_node_ready
from sloth.kube.workloads.typed_view_base import Map, part, parts
from sloth.model.node import BY_DRAIN, CORDONED_ANNOTATION, NO_BALANCERS_LABEL, TO_BE_DELETED


def get_exclusion_label(node: Map) -> str | None:
    """Return the value of the label that excludes the node from load balancers, or None."""
    return part(part(node, "metadata"), "labels").get(NO_BALANCERS_LABEL)


def is_cordoned(node: Map) -> bool:
    return bool(part(node, "spec").get("unschedulable"))


def can_take_traffic(node: Map) -> bool:
    """Return whether the node is a working target that is not about to be drained itself."""
    is_leaving = is_cordoned(node) or any(taint["key"] == TO_BE_DELETED for taint in parts(part(node, "spec"), "taints"))
    # MetalLB and Azure exclude a node with the label whatever its value, even "false".
    return get_exclusion_label(node) is None and is_node_ready(node) and not is_leaving


def list_addresses(item: Map) -> list[str]:
    """Return the addresses and names of the load balancer of a Service or an Ingress."""
    ingresses = parts(part(part(item, "status"), "loadBalancer"), "ingress")
    return [address for each in ingresses if (address := each.get("ip") or each.get("hostname"))]


def list_external_services(services: Sequence[Map], nodes: Sequence[Map]) -> list[Map]:
    """Return the Services except those that publish only the nodes' own addresses, as K3s' ServiceLB does."""
    own = {each["address"] for node in nodes for each in parts(part(node, "status"), "addresses")}
    return [service for service in services if set(list_addresses(service)) - own]


def list_serving_nodes(slices: Sequence[Map]) -> set[str]:
    """Return the nodes with a ready endpoint in these EndpointSlices."""
    endpoints = [endpoint for each in slices for endpoint in parts(each, "endpoints")]
    return {each.get("nodeName", "") for each in endpoints if part(each, "conditions").get("ready") is not False}


def build_cordon_patch(node: Map, *, on: bool) -> Object:
    """Return the merge patch that cordons or uncordons the node, and removes what an earlier drain has left on it."""
    metadata: Object = {}
    if CORDONED_ANNOTATION in part(part(node, "metadata"), "annotations"):
        metadata["annotations"] = {CORDONED_ANNOTATION: None}
    if get_exclusion_label(node) == BY_DRAIN:
        metadata["labels"] = {NO_BALANCERS_LABEL: None}
    taints = part(node, "spec").get("taints") or []
    kept = [taint for taint in taints if on or taint["key"] != TO_BE_DELETED]  # cluster-autoscaler removes it only at its start
    spec = {"unschedulable": on or None, **({"taints": kept} if kept != taints else {})}
    return {"spec": spec, **({"metadata": metadata} if metadata else {})}
