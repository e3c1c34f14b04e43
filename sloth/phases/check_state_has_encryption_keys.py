"""Rejects a state that lacks a key with which an API server encrypts Secrets.

Applying such a state would make Secrets unreadable.
"""

from __future__ import annotations

from sloth.errors import StateError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.lost_node_hints import REFRESH
from sloth.model.secrets_at_rest_key_rotation import list_unknown_keys, parse

KEYS_FACT = "kube.secret_keys"  # reported by distributions whose keys sloth writes; K3s and RKE2 manage their own


def find_unknown_keys(cluster: Cluster) -> dict[str, list[str]]:
    """Map each control-plane node that has encryption keys missing from the state to the names of those keys."""
    found = {}
    for name, fact in cluster.facts.items():
        if fact.get("kube.state") == "joined" and fact.get(KEYS_FACT):
            found[name] = list_unknown_keys(fact.get(KEYS_FACT), parse(cluster.record.encryption))
    return {name: keys for name, keys in found.items() if keys}


def refuse_unknown_keys(cluster: Cluster) -> None:
    """Raise StateError `encryption/unknown-key` if an API server has a key that the state lacks."""
    lines = [f"{name} has {', '.join(keys)}" for name, keys in find_unknown_keys(cluster).items()]
    if lines:
        raise StateError(
            "encryption/unknown-key",
            f"the state of {cluster.spec.name} lacks a key with which the cluster encrypts Secrets",
            detail="\n".join([*lines, "this state may be an older copy; to apply it would make Secrets unreadable"]),
            hint=REFRESH,
        )
