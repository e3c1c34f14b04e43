"""Finds joined nodes whose Node object was deleted. A kubelet registers its node only when the kubelet starts."""

from __future__ import annotations

from collections.abc import Mapping

from sloth.model.node_inspection_facts import Facts
from sloth.model.saved_cluster_state import Record

# The server units of K3s and RKE2 are missing on purpose: their etcd member is removed with the Node, so they must join again.
_REGISTERING_UNITS = ("kubelet", "k3s-agent", "rke2-agent")


def list_unregistered_nodes(record: Record, facts: Mapping[str, Facts]) -> list[str]:
    """List the joined nodes that have no Node object. The list is empty if no control-plane node could list the Nodes."""
    lists = [fact.get("kube.nodes") for fact in facts.values() if "kube.nodes" in fact.values]
    known = {word.rpartition(":")[0] for listed in lists for word in listed.split()}
    members = [name for name, fact in facts.items() if fact.get("kube.state") == "joined" and not fact.is_untouched]
    return [name for name in members if lists and name not in known and not record.node(name).leaving]


def find_registering_unit(fact: Facts) -> str:
    """Return the systemd unit whose restart registers the node again, or "" if a restart is not enough."""
    return next((unit for unit in _REGISTERING_UNITS if fact.get(f"unit.{unit}")), "")
