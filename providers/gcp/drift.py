"""Drift at Google Cloud: the disks of instances, and firewall rules that were added to the cluster's VPC."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pulumi_gcp import cloudasset, organizations

from sloth.api import CLUSTER_TAG, AddedRule, CloudReader, Corrections, DriftRules, LiveStack

_FIREWALL = "gcp:compute/firewall:Firewall"
_OF_CONTROLLERS = ("k8s-", "k8s2-", "gke-")  # how the names of Kubernetes' own rules begin


def attach_disks(live: LiveStack) -> Corrections:
    """Attach a node's own disks again, and keep those that a CSI driver has attached."""
    corrections = {}
    for server in live.plan.servers:
        if server.name not in live.resources:
            continue
        attached = live.resources[server.name].properties.get("attachedDisks") or []
        sources = {_path(disk["source"]) for disk in attached}
        detached = [disk for disk in live.volumes_of(server) if disk.id not in sources]
        if detached:
            kept = [{"source": disk["source"], "device_name": disk["deviceName"], "mode": disk.get("mode")} for disk in attached]
            added = [{"source": disk.id, "device_name": disk.properties["name"]} for disk in detached]
            corrections[server.name] = {"attached_disks": kept + added}
    return corrections


def list_rules() -> list[str]:
    """List the project's firewall rules, without those of sloth and Kubernetes. The index is some minutes behind."""
    scope = f"projects/{organizations.get_client_config().project}"
    hits = cloudasset.get_search_all_resources(scope=scope, asset_types=["compute.googleapis.com/Firewall"]).results
    paths = [_path(hit.name) for hit in hits or () if CLUSTER_TAG not in (hit.description or "")]
    return [path for path in paths if not path.rpartition("/")[2].startswith(_OF_CONTROLLERS)]


def find_added_rules(live: LiveStack, reader: CloudReader) -> list[AddedRule]:
    """Read the listed rules, because the index does not tell their network."""
    network = live.resources.get("network")
    if network is None:
        return []
    own = {resource.id for resource in live.resources.values()}
    node_tags = {tag for resource in live.resources.values() for tag in resource.properties.get("tags") or ()}
    rules = reader.read(_FIREWALL, [path for path in live.answer if path not in own])
    return [
        AddedRule(token=_FIREWALL, id=path, name=rule["name"])
        for path, rule in rules.items()
        if _path(rule["network"]) == network.id and _opens_nodes(rule, node_tags)
    ]


def _opens_nodes(rule: Mapping[str, Any], node_tags: set[str]) -> bool:
    if not rule.get("allows") or rule.get("disabled") or rule.get("direction") == "EGRESS":
        return False
    if rule.get("targetServiceAccounts"):  # nodes have none
        return False
    targets = rule.get("targetTags")
    return not targets or not node_tags.isdisjoint(targets)


def _path(link: str) -> str:
    return link[link.find("projects/") :]


RULES = DriftRules(
    restored=frozenset({"attachedDisks"}), corrections=attach_disks, question=list_rules, added_rules=find_added_rules
)
