"""Selects each node's Kubernetes version, so that `up` can run during an unfinished upgrade.

Each node is configured for the version that the node already runs or will join with.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.errors import ConfigError, KubernetesError
from sloth.etcd.upgrade_path_rules import IMAGE_FACT
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.kubernetes_version_rules import (
    choose_join_version,
    format_minor_version,
    matches_requested_version,
    parse_version,
    sort_newest_first,
)
from sloth.model.lost_node_hints import REFRESH
from sloth.model.missed_changes import RESTORE
from sloth.model.node import Node
from sloth.model.phase_and_request_types import PhaseRun, Say
from sloth.phases.fetch_running_etcd_version import without_baked_artifacts


@dataclass(frozen=True)
class SelectNodeVersions:
    """A phase that selects each node's version. It never upgrades a node and never downgrades a control plane."""

    title: str = "Versions during an upgrade"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Keep the version of each joined node, and give each new node a version that is compatible with the cluster."""
        if not cluster.record.upgrade:
            refuse_downgrade(cluster)
            _refuse_unrecorded_versions(cluster)
            return cluster
        yield Say(
            text=f"an upgrade to {cluster.record.upgrade['to']} is not finished: sloth upgrade apply --resume", warning=True
        )
        servers = [
            version
            for node in cluster.control_plane
            if cluster.fact(node.name).get("kube.state") == "joined"
            and (version := cluster.fact(node.name).get("kube.server") or cluster.fact(node.name).get("kube.version"))
        ]
        versions = {node.name: _select_node_version(node, cluster, servers) for node in cluster.nodes}
        other = {name: version for name, version in versions.items() if version != cluster.version}
        # The machine images of these nodes contain the artifacts of a different version.
        nodes = tuple(without_baked_artifacts(node) if node.name in other else node for node in cluster.nodes)
        cluster = replace(cluster, nodes=nodes, versions=other)
        refuse_downgrade(cluster)
        _refuse_unrecorded_versions(cluster)
        return cluster


def _refuse_unrecorded_versions(cluster: Cluster) -> None:
    """Refuse to downgrade a node that was unreachable when the state was refreshed.

    Only the version of an API server counts as proof of an upgrade.
    """
    target = str(cluster.record.upgrade.get("to", cluster.version))
    for node in cluster.nodes:
        facts = cluster.fact(node.name)
        if facts.get("kube.state") != "joined" or RESTORE in cluster.record.node(node.name).missed:
            continue
        server = facts.get("kube.server") if node.is_control_plane else ""
        release = server or facts.get("kube.version")
        is_ahead = _is_newer(server, target)
        is_between = _is_newer(release, cluster.at(node.name).version) and _is_newer(target, release)
        if is_ahead or is_between:
            summary = f"{node.name} runs {release}, which the state does not know: it would be downgraded"
            raise KubernetesError("upgrade/newer-node", summary, hint=REFRESH if is_ahead else "sloth upgrade apply --resume")


def _is_newer(version: str, other: str) -> bool:
    try:
        return parse_version(version) > parse_version(other)
    except ValueError:  # a corrupt binary reports no version, and will be replaced
        return False


def _select_node_version(node: Node, cluster: Cluster, servers: list[str]) -> str:
    fact = cluster.fact(node.name)
    has = fact.get("kube.version") if fact.get("kube.state") == "joined" else ""
    if not has and servers:
        has = choose_join_version(node.role, servers)
    return has if has in (cluster.version, *cluster.deliveries) else cluster.version


def find_etcd_downgrades(cluster: Cluster) -> dict[str, str]:
    """Find the control-plane nodes whose etcd would be downgraded, and map each node to the release that it runs.

    This happens if the node's release bundles etcd and is newer than the release that the node would receive.
    """
    found = {}
    for node in cluster.control_plane:
        facts = cluster.fact(node.name)
        release = facts.get("kube.version")
        if facts.get(IMAGE_FACT) or facts.get("kube.state", "none") == "none":
            continue
        if _is_newer(release, cluster.at(node.name).version):
            found[node.name] = release
    return found


def refuse_downgrade(cluster: Cluster, hint: str = "") -> None:
    """Raise KubernetesError if preparing a node would run an older etcd on the node's existing data."""
    newer = find_etcd_downgrades(cluster)
    if not newer:
        return
    latest = sort_newest_first(newer.values())[0]
    target = "--resume" if cluster.record.upgrade else f"--to {latest.removeprefix('v')}"
    raise KubernetesError(
        "upgrade/newer-node",
        f"the control plane runs {latest}, but the state has {cluster.version}: it would be downgraded, with its etcd",
        detail="\n".join(f"{name}: {release}" for name, release in newer.items()),
        hint=hint or f"sloth upgrade apply {target}",
    )


def refuse_version_mismatch(cluster: Cluster) -> None:
    """Raise ConfigError if the spec's version differs from the cluster's version, because `up` never upgrades."""
    record, asked = cluster.record, cluster.spec.kubernetes.version
    runs = record.kubernetes_version
    if (
        not record.founded
        or matches_requested_version(asked, runs)
        or matches_requested_version(asked, str(record.upgrade.get("to", "")))
    ):
        return
    raised = parse_version(f"{asked}.0" if asked.count(".") == 1 else asked) > parse_version(runs)
    hint = (
        "sloth upgrade plan"
        if raised
        else f'set spec.kubernetes.version to "{format_minor_version(runs)}": downgrades are not possible'
    )
    raise ConfigError(
        "upgrade/spec-version",
        (
            f"the spec has Kubernetes {asked}, but {cluster.spec.name} runs {runs}; sloth up does not change versions: "
            "nothing was changed"
        ),
        where="spec.kubernetes.version",
        hint=hint,
    )
