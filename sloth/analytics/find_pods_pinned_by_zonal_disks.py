"""Finds pods that cannot follow their pool into another zone, because a cloud disk stays in its zone."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace

from sloth.analytics.node_and_pod_model import Node, Pod
from sloth.kube.workloads.typed_view_base import Map, parts
from sloth.model.match_affinity_and_taints import list_untolerated_taints, selects_node
from sloth.model.predicted_outage_types import StrandedDisk

CONDITION_TAINT_PREFIX = "node.kubernetes.io/"  # taints that follow from a node's state
_ZONE, _REGION = "topology.kubernetes.io/zone", "topology.kubernetes.io/region"


def list_stranded_disks(pods: Iterable[Pod], nodes: Collection[Node]) -> list[StrandedDisk]:
    """List the zonal disks of `pods` that none of `nodes` could attach for their pod."""
    stranded = []
    for pod in pods:
        for claim, selector in pod.volumes.items():
            terms = [_list_zone_rules(term) for term in parts(selector, "nodeSelectorTerms")]
            if (
                terms
                and all(terms)
                and not any(_is_in_zone(node, rules) for node in _list_eligible_nodes(pod, nodes) for rules in terms)
            ):
                zones = sorted({zone for rules in terms for rule in rules for zone in rule["values"]})
                stranded.append(StrandedDisk(namespace=pod.namespace, pod=pod.name, node=pod.node, claim=claim, zones=zones))
    return stranded


def relabel_for_location(node: Node, location: str) -> Node:
    """Return the node with the labels that it would have in that location; "" changes nothing."""
    if not location or location in node.places:
        return node
    zone, region = node.labels.get(_ZONE, ""), node.labels.get(_REGION, "")
    # AWS's eu-central-1a and OpenStack's nova are zones within a region, but Hetzner's fsn1 is a region itself.
    keeps_region = region != zone and (location.startswith(region) or not zone.startswith(region))
    moved = [key for key, value in node.labels.items() if _is_zone_label(key) and not (keeps_region and value == region)]
    return replace(node, labels={**node.labels, **dict.fromkeys([*moved, _ZONE], location)})


def _list_eligible_nodes(pod: Pod, nodes: Collection[Node]) -> list[Node]:
    """List the nodes that could run the pod. Cordons and a lack of capacity are temporary, so they are ignored."""
    # If the pod selects no node at all, its disk is not what keeps it down.
    selected = [node for node in nodes if selects_node(pod.spec, node.name, node.labels)] or nodes
    return [
        node
        for node in selected
        if node.ready
        and all(taint["key"].startswith(CONDITION_TAINT_PREFIX) for taint in list_untolerated_taints(pod.spec, node.taints))
    ]


def _list_zone_rules(term: Map) -> list[Map]:
    rules = [rule for rule in parts(term, "matchExpressions") if _is_zone_label(rule["key"]) and rule["operator"] == "In"]
    return [rule for rule in rules if "" not in rule["values"]]  # Azure writes "" for a disk without a zone


def _is_zone_label(label: str) -> bool:
    # Each driver has its own: `topology.gke.io/zone`, `csi.hetzner.cloud/location`, DigitalOcean's `region`.
    return label.rpartition("/")[2] in ("zone", "location", "region")


def _is_in_zone(node: Node, rules: Iterable[Map]) -> bool:
    # A new node gets the driver's label only when the driver has started there.
    return all({node.labels.get(rule["key"]), *node.places}.intersection(rule["values"]) for rule in rules)
