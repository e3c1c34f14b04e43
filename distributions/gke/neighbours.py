"""Declares the firewall rules that protect the nodes from other hosts in an existing VPC."""

from __future__ import annotations

from typing import Any

import pulumi
from pulumi_gcp import compute

from sloth.api import ANYWHERE, CLUSTER_TAG, ManagedPlan

_PROBERS = ["35.191.0.0/16", "130.211.0.0/22", "209.85.152.0/22", "209.85.204.0/22"]  # Google's health checks and proxies
_NODE_PORTS = "30000-32767"
_EVERYTHING = [{"protocol": "all"}]
_AFTER_GKE = 1001  # its controllers write their rules with the priorities 999 and 1000


def node_tags(plan: ManagedPlan) -> list[str]:
    """List the network tags of the nodes. The tag contains the cluster's id, so that no other host has the tag by chance."""
    return [f"sloth-{plan.cluster_id or plan.cluster}"]


def declare_firewall_rules(plan: ManagedPlan, network: str) -> list[pulumi.Resource]:
    """Declare the firewall rules that block outside traffic to the nodes.

    Pods, SSH, the kubelet and NodePorts are blocked ahead of the network's own rules, and all other traffic after GKE's rules.

    The control plane needs no rule: it comes through the Konnectivity agents, which are pods.
    """
    closed = [{"protocol": "tcp", "ports": ["22", "10250", "10255", _NODE_PORTS]}, {"protocol": "udp", "ports": [_NODE_PORTS]}]
    to_pods = {"destination_ranges": [plan.pods]}  # packets of passthrough load balancers keep the balancer's address
    rules: dict[str, dict[str, Any]] = {
        "inside": {"priority": 0, "allows": _EVERYTHING, "source_tags": node_tags(plan), "source_ranges": [plan.pods]},
        "probe": {"priority": 0, "allows": [{"protocol": "tcp", "ports": [_NODE_PORTS]}], "source_ranges": _PROBERS},
        "probe-pods": {"priority": 0, "allows": [{"protocol": "tcp"}], "source_ranges": _PROBERS, **to_pods},
        "deny-pods": {"priority": 1, "denies": _EVERYTHING, "source_ranges": [ANYWHERE[0]], **to_pods},
        "deny": {"priority": 1, "denies": closed, "source_ranges": [ANYWHERE[0]]},
        "deny-rest": {"priority": _AFTER_GKE, "denies": _EVERYTHING, "source_ranges": [ANYWHERE[0]]},
    }
    owner = {"description": f"{CLUSTER_TAG}={plan.cluster}", "project": plan.existing.get("project")}
    return [
        compute.Firewall(**plan.called(part), network=network, target_tags=node_tags(plan), **owner, **fields)
        for part, fields in rules.items()
    ]
