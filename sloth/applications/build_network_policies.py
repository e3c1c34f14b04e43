"""Builds the NetworkPolicies of isolated applications, and the parts that tenants and `sloth micro` use too."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from ipaddress import ip_network

from sloth.addon_manager.manifest_source_protocols import Object

ALLOW_WITH = "sloth.dev/allow-with"  # annotation of an entry's policy: the path of the value that allows further sources
_CALLERS = "sloth.dev/callers"  # annotation of an entry's policy: the namespaces whose entries name its Service
_NAME = "kubernetes.io/metadata.name"
# The namespace, label and values of the pods that forward requests: those of sloth's addons, and those that K3s and RKE2 include.
_INGRESS_PODS = (
    ("kube-system", "app", ["traefik"]),
    ("kube-system", "app.kubernetes.io/name", ["rke2-ingress-nginx", "rke2-traefik", "traefik"]),
    ("envoy-gateway-system", "app.kubernetes.io/name", ["envoy"]),
)


def build_namespace_peer(namespace: str, labels: Mapping[str, str] | None = None) -> Object:
    """Return the peer for the pods of a namespace. A peer always names the namespace, because anybody can label a pod."""
    pods = {"podSelector": {"matchLabels": dict(labels)}} if labels else {}
    return {"namespaceSelector": {"matchLabels": {_NAME: namespace}}, **pods}


def build_prometheus_peer() -> Object:
    """Return the peer for the Prometheus of the addon `monitoring`."""
    return build_namespace_peer("monitoring", {"app": "prometheus"})


def build_ingress_peers() -> list[Object]:
    """Return the peers for the ingress controllers that sloth or the distribution installs."""
    return [
        {**build_namespace_peer(name), "podSelector": {"matchExpressions": [{"key": label, "operator": "In", "values": values}]}}
        for name, label, values in _INGRESS_PODS
    ]


def build_allowlist_spec(labels: Mapping[str, str], rules: Sequence[Object]) -> Object:
    """Return the spec of a NetworkPolicy under which the pods with these labels accept only what the rules allow."""
    return {"podSelector": {"matchLabels": dict(labels)}, "policyTypes": ["Ingress"], "ingress": list(rules)}


def render_policy(
    name: str, namespace: str, labels: Mapping[str, str], allowed: Sequence[str], *, value: str, peers: Sequence[Object] = ()
) -> Object:
    """Return the policy that isolates the pods with these labels.

    `allowed` lists the namespaces and CIDRs from the entry's value, whose path is `value`.
    """
    sources = [{"podSelector": {}}, *peers, build_prometheus_peer(), *map(_build_source_peer, allowed)]
    meta = {"name": name, "namespace": namespace, "labels": dict(labels), "annotations": {ALLOW_WITH: value}}
    spec = build_allowlist_spec(labels, [{"from": sources}])
    return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": meta, "spec": spec}


def denies_egress(policy: Object) -> bool:
    """Return whether this is the policy with which a tenant's namespace blocks the connections of all its pods."""
    spec = policy["spec"]
    return (
        policy["metadata"]["name"] == "default-deny" and not spec.get("podSelector") and "Egress" in spec.get("policyTypes", ())
    )


def is_isolation_policy(item: Object) -> bool:
    """Return whether the object is the policy of an isolated entry."""
    return item["kind"] == "NetworkPolicy" and ALLOW_WITH in (item["metadata"].get("annotations") or {})


def read_caller_namespaces(policy: Object | None) -> set[str]:
    """Return the namespaces that a policy allows because their entries in the spec refer to the isolated Service."""
    annotations = (policy["metadata"].get("annotations") or {}) if policy else {}
    return set(annotations.get(_CALLERS, "").split())


def with_callers(policy: Object, callers: Collection[str]) -> Object:
    """Return the policy with these callers in place of its present callers."""
    rules = [rule for rule in policy["spec"].get("ingress", ()) if rule != _build_namespaces_rule(read_caller_namespaces(policy))]
    annotations = {key: value for key, value in policy["metadata"]["annotations"].items() if key != _CALLERS}
    if callers:  # a rule without sources would allow everybody
        rules.append(_build_namespaces_rule(callers))
        annotations[_CALLERS] = " ".join(sorted(callers))
    return {
        **policy,
        "metadata": {**policy["metadata"], "annotations": annotations},
        "spec": {**policy["spec"], "ingress": rules},
    }


def list_allowed_namespaces(policy: Object) -> set[str]:
    """List the other namespaces from which a policy allows all pods."""
    peers = (peer for rule in policy["spec"].get("ingress") or () for peer in rule.get("from") or ())
    selectors = (peer["namespaceSelector"] for peer in peers if peer.keys() == {"namespaceSelector"})
    return {name for selector in selectors if (name := selector.get("matchLabels", {}).get(_NAME))}


def _build_namespaces_rule(names: Collection[str]) -> Object:
    return {"from": [build_namespace_peer(name) for name in sorted(names)]}


def _build_source_peer(source: str) -> Object:
    return {"ipBlock": {"cidr": str(ip_network(source, strict=False))}} if "/" in source else build_namespace_peer(source)
