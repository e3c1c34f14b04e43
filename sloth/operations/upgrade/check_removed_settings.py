"""Finds the settings with which a component of the target version does not start, or behaves differently."""

from __future__ import annotations

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.finding import Finding
from sloth.model.kubernetes_version_rules import format_minor_version, minor
from sloth.phases.nodes.rolling.build_preflight_findings import build_blocker, build_warning
from sloth.versions.removed_settings import Settings, find_upgrade_blockers, get_spec_settings

_UNLIMITED_EVENTS = (1, 37)  # CHANGELOG-1.37.md


def check_removed_settings(cluster: Cluster, etcd: str) -> list[Finding]:
    """Check the settings in the spec and on the nodes against `cluster.version` and the etcd version `etcd`.

    Nodes restart with new programs before they get new settings, so removing a setting from the spec is not enough.
    """
    running, target = cluster.record.kubernetes_version, cluster.version
    wanted = get_spec_settings(cluster.spec)
    refused = list(find_upgrade_blockers(wanted, running, target, etcd))
    found = [build_blocker("settings", text, f"remove it, then {advise_applying_spec_first(running)}") for text in refused]
    if not cluster.record.upgrade:  # meanwhile `up` applies no settings
        left = [
            text for text in find_upgrade_blockers(_read_applied_settings(cluster), running, target, etcd) if text not in refused
        ]
        found += [build_blocker("settings", f"{text}; nodes still have it", advise_applying_spec_first(running)) for text in left]
    if minor(running) < _UNLIMITED_EVENTS <= minor(target):
        found += [
            build_warning("settings", f"{field}.eventRecordQPS: 0 means no limit from 1.37 on", "set it to 50 to keep the limit")
            for field, kubelet in wanted.kubelets.items()
            if kubelet.get("eventRecordQPS") == 0
        ]
    return found


def advise_applying_spec_first(running: str) -> str:
    """Return the hint for applying the spec before the upgrade: `up` refuses a raised version."""
    return f'run `sloth up` with spec.kubernetes.version "{format_minor_version(running)}"'


def _read_applied_settings(cluster: Cluster) -> Settings:
    """Read the spec of the last `up`, and the flags in etcd's manifests."""
    spec = cluster.record.document.get("spec") or {}
    kubernetes = spec.get("kubernetes") or {}
    parts = ("apiServer", "controllerManager", "scheduler", "etcd")
    args = {part: dict((kubernetes.get(part) or {}).get("args") or {}) for part in parts}
    for facts in cluster.facts.values():
        args["etcd"] |= {flag.lstrip("-").partition("=")[0]: "" for flag in facts.get("kube.flags.etcd").split()}
    pools = {f"spec.pools[{pool.get('name')}].kubelet": pool.get("kubelet") or {} for pool in spec.get("pools") or ()}
    kubelet = (kubernetes.get("kubelet") or {}).get("config") or {}
    return Settings(args, {"spec.kubernetes.kubelet.config": kubelet, **pools})
