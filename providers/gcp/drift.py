"""Drift at Google Cloud: the disks of instances, and what was added to the cluster's VPC and load balancer."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from pulumi_gcp import cloudasset, organizations

from sloth.api import CLUSTER_TAG, AddedRule, Addition, CloudReader, Corrections, DriftRules, Found, LiveStack

from .disks import grow_boot_disk
from .firewall import DENY
from .metadata import find_added_keys
from .protected import PROTECTIONS
from .questions import find_other_instances

_FIREWALL = "gcp:compute/firewall:Firewall"
_ROUTE = "gcp:compute/route:Route"
_LISTENER = "gcp:compute/forwardingRule:ForwardingRule"
_GOOGLE_ROUTE_PREFIXES = ("default-route-", "peering-route-")  # how the names of generated routes begin
_KUBERNETES_PREFIXES = ("k8s-", "k8s2-", "gke-")  # how the names of Kubernetes' own rules begin


def attach_disks(live: LiveStack) -> Corrections:
    """Return the corrections that reattach each node's own disks and keep the disks that a CSI driver has attached."""
    corrections = {}
    for server in live.plan.servers:
        if server.name not in live.resources:
            continue
        attached = live.resources[server.name].properties.get("attachedDisks") or []
        sources = {_link_to_path(disk["source"]) for disk in attached}
        detached = [disk for disk in live.volumes_of(server) if disk.id not in sources]
        if detached:
            kept = [{"source": disk["source"], "device_name": disk["deviceName"], "mode": disk.get("mode")} for disk in attached]
            added = [{"source": disk.id, "device_name": disk.properties["name"]} for disk in detached]
            corrections[server.name] = {"attached_disks": kept + added}
    return corrections


def list_rules_and_routes() -> dict[str, str]:
    """List the project's rules and routes with descriptions, except generated ones. The asset index lags by some minutes."""
    scope = f"projects/{organizations.get_client_config().project}"
    types = [f"compute.googleapis.com/{kind}" for kind in ("Firewall", "ForwardingRule", "Route")]
    return {
        _link_to_path(hit.name): hit.description or ""
        for hit in cloudasset.get_search_all_resources(scope=scope, asset_types=types).results or ()
        if not hit.name.rpartition("/")[2].startswith((*_KUBERNETES_PREFIXES, *_GOOGLE_ROUTE_PREFIXES))
    }


def find_added_rules(live: LiveStack, reader: CloudReader) -> list[AddedRule | Addition]:
    """Find added firewall rules that allow traffic to nodes. Each rule is read, because the asset index omits its network."""
    network = live.resources.get("network")
    if network is None:
        return list(_find_overriding_rules(live, reader))
    node_tags = _node_tags(live)
    added: list[AddedRule | Addition] = []
    for path, rule in reader.read(_FIREWALL, _select_unmanaged_paths(live, "/global/firewalls/")).items():
        if _link_to_path(rule["network"]) != network.id or not _allows_traffic_to_nodes(rule, live):
            continue
        # One with sloth's description is a copy, or from an interrupted run.
        may_serve_others = rule.get("targetServiceAccounts") or not node_tags.issuperset(rule.get("targetTags") or ())
        if CLUSTER_TAG in live.answer[path] or may_serve_others:
            added.append(Addition("firewall", rule["name"]))
        else:
            added.append(AddedRule(token=_FIREWALL, id=path, name=rule["name"]))
    return added


def _find_overriding_rules(live: LiveStack, reader: CloudReader) -> Iterator[Addition]:
    """Find the rules of an existing VPC that override sloth's deny rule. They belong to the VPC's owner and are never deleted."""
    networks = {_link_to_path(own.properties["network"]) for own in live.of_kind("Firewall")}
    if not live.plan.existing or "spread" not in live.resources:  # the first stack has the rules
        return
    for rule in reader.read(_FIREWALL, _select_unmanaged_paths(live, "/global/firewalls/")).values():
        is_here = _link_to_path(rule["network"]) in networks
        if is_here and (rule.get("priority") or 0) < DENY and _allows_traffic_to_nodes(rule, live):
            yield Addition("firewall", rule["name"])


def find_additions(live: LiveStack, reader: CloudReader) -> Iterator[Addition]:
    """Find further forwarding rules of the load balancer, and routes that apply to nodes."""
    for service in live.of_kind("RegionBackendService"):
        region = service.id.partition("/backendServices/")[0]
        for rule in reader.read(_LISTENER, _select_unmanaged_paths(live, f"{region}/forwardingRules/")).values():
            if _link_to_path(rule.get("backendService") or "") == service.id:
                yield Addition("listener", rule["name"])
    for network in live.of_kind("Network"):
        for route in reader.read(_ROUTE, _select_unmanaged_paths(live, "/global/routes/")).values():
            applies = not route.get("tags") or _node_tags(live).intersection(route["tags"])
            if applies and _link_to_path(route["network"]) == network.id:
                yield Addition("route", f"{route['name']} to {route['destRange']}", is_drift=False)


def _select_unmanaged_paths(live: LiveStack, collection: str) -> list[str]:
    """Select the resources in `collection` that are in no stack of this cluster and are not tagged by another cluster."""
    own = {resource.id for resource in live.resources.values()}
    mark = f"{CLUSTER_TAG}={live.plan.cluster}"
    return [
        path
        for path, description in live.answer.items()
        if collection in path and path not in own and (mark in description or CLUSTER_TAG not in description)
    ]


def _node_tags(live: LiveStack) -> set[str]:
    return {tag for resource in live.resources.values() for tag in resource.properties.get("tags") or ()}


def _allows_traffic_to_nodes(rule: Mapping[str, Any], live: LiveStack) -> bool:
    if not rule.get("allows") or rule.get("disabled") or rule.get("direction") == "EGRESS":
        return False
    if accounts := rule.get("targetServiceAccounts"):
        return any(server.identity in accounts for server in live.plan.servers)
    targets = rule.get("targetTags")
    return not targets or not _node_tags(live).isdisjoint(targets)


def _link_to_path(link: str) -> str:
    return link[link.find("projects/") :]


def list_network_users(ours: Sequence[Found], reader: CloudReader) -> list[Found]:
    """List the other instances in the cluster's own subnet."""
    if not any(item.kind == "subnet" for item in ours):
        return []
    return list(reader.ask(lambda: find_other_instances(ours)))


RULES = DriftRules(
    # A change from 0.0.0.0/0 to a single source keeps both (hashicorp/terraform-provider-google#16213).
    updated_partly=frozenset({_FIREWALL}),
    holder="users",
    corrections=attach_disks,
    question=list_rules_and_routes,
    added_keys=find_added_keys,
    added_rules=find_added_rules,
    additions=find_additions,
    protections=PROTECTIONS,
    grow_system_disk=grow_boot_disk,
    obstacles=list_network_users,
)
