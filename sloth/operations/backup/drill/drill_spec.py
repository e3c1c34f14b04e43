"""Builds the spec of a drill cluster: one isolated local node, with the settings that the backup's data needs.

Only explicitly named fields are copied. Fields that affect outside systems, such as backups, DNS, links or commands for hosts,
are therefore never copied.
"""

from __future__ import annotations

import secrets
from pathlib import Path
from typing import TYPE_CHECKING, Any

from sloth.model.spec import ClusterSpec

if TYPE_CHECKING:
    from sloth.config.load import Loaded

PROVIDER = "local"
LEASE_NAMESPACE = "kube-public"  # it always exists, and the control plane may read no lease in it: see `confine`
_MAX_PODS = 250  # the node's pod network is a /24
_API_FLAGS = ("feature-gates", "runtime-config", "service-node-port-range")  # they decide which stored objects are valid


def build_minimal_spec(name: str) -> dict[str, Any]:
    """Return the smallest spec of a drill cluster, which is enough to delete that cluster."""
    # No pod of the backup may name the node: it would start without the scheduler.
    pool = {"name": f"drill-{secrets.token_hex(4)}", "role": "control-plane", "provider": PROVIDER, "count": 1}
    spec = {"providers": {PROVIDER: {"isolated": True}}, "pools": [pool]}
    return {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": name}, "spec": spec}


def build_drill_spec(name: str, source: Loaded, mebibytes: int, certificate: Path) -> dict[str, Any]:
    """Return the spec of a copy of `source` that may use `mebibytes` of memory, and allows only clients with `certificate`."""
    spec = source.spec
    document = build_minimal_spec(name)
    document["spec"]["providers"][PROVIDER]["entryCertificate"] = str(certificate)
    document["spec"]["pools"][0] |= {"memory": f"{mebibytes}Mi", "labels": _merge_labels(spec)}
    document["spec"] |= {
        "kubernetes": _build_kubernetes_section(source),
        "mesh": {"cidr": spec.mesh.cidr} if spec.mesh.kind == "wireguard" else {},
        "network": {"pods": spec.network.pods, "services": spec.network.services, "dnsDomain": spec.network.dns_domain},
        "artifacts": dict(source.raw["spec"].get("artifacts", {})),
    }
    return document


def _build_kubernetes_section(source: Loaded) -> dict[str, Any]:
    given = source.spec.kubernetes
    flags = given.args.get("apiServer", {})
    section = {
        "distribution": given.distribution,
        "encryption": {"enabled": given.encryption},
        "kubelet": {"config": {"maxPods": _MAX_PODS}},
        "apiServer": {"args": {flag: flags[flag] for flag in _API_FLAGS if flag in flags}},
        **{part: {"args": _delay_leader_election_args(part)} for part in ("scheduler", "controllerManager")},
        # This machine gets the node's artifacts from them.
        "registries": {"mirrors": {registry: list(mirrors) for registry, mirrors in given.registries.items()}},
    }
    if not source.omits_version:
        section["version"] = given.version
    if given.options.get("disable"):
        section["disable"] = list(given.options["disable"])
    return section


def _delay_leader_election_args(part: str) -> dict[str, str]:
    lease = f"sloth-drill-{part.lower()}"
    return {"leader-elect": "true", "leader-elect-resource-namespace": LEASE_NAMESPACE, "leader-elect-resource-name": lease}


def _merge_labels(spec: ClusterSpec) -> dict[str, str]:
    """Merge the labels of all pools, so that the node matches the pods' selectors. In a conflict, the first worker pool wins."""
    labels = dict(spec.labels)
    for pool in reversed(sorted(spec.pools, key=lambda pool: pool.role != "worker")):
        labels |= pool.labels
    return labels
