"""Phases: ensure that a restore never opens a snapshot, or a surviving node's data, with an older etcd version."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.backup.manifest import Manifest
from sloth.cluster.select_versions_during_upgrade import find_etcd_downgrades, refuse_downgrade
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError, UsageError
from sloth.etcd.upgrade_path_rules import (
    etcd_version,
    find_newest_version,
    find_snapshot_problem,
    get_delivered_etcd_version,
    get_required_etcd_version,
    is_older,
)
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.kubernetes_version_rules import (
    format_minor_version,
    is_minor_version,
    matches_requested_version,
    minor,
    sort_newest_first,
)
from sloth.model.node_step_types import Ask, Script, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun, Say
from sloth.phases.fetch_running_etcd_version import fetch_etcd, without_baked_artifacts
from sloth.phases.find_control_plane_node import require_working_server


class NewerRelease(KubernetesError):
    """The control plane is down, and has a newer release than the state says."""

    release = ""


@dataclass(frozen=True)
class ChooseEtcdVersion:
    """A phase that chooses an etcd that can open the data. It runs before the nodes are prepared for a restore."""

    distribution: Distribution
    manifest: Manifest | None  # None = the data of a surviving node
    title: str = "Version of etcd"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Choose and fetch etcd. Raises UsageError `backup/etcd-version`, KubernetesError `upgrade/newer-node`."""
        written_by = etcd_version(self.manifest.etcd) if self.manifest else ""
        delivered = get_delivered_etcd_version(cluster.delivery)
        if delivered:
            etcd = find_newest_version([delivered, written_by])
        else:
            cluster = yield from self._choose_release(cluster, written_by)
            etcd = self._get_bundled_etcd(cluster.at(cluster.control_plane[0].name).version)
        if self.manifest and etcd:
            _refuse_incompatible_etcd(self.manifest, etcd, self._build_upgrade_hint(self.manifest, cluster))
            if etcd != written_by or delivered not in ("", etcd):
                yield Say(text=f"{self.manifest.name} is from etcd {written_by}; the cluster will run {etcd}")
        return (yield from fetch_etcd(cluster, {cluster.version: etcd}))

    def _choose_release(self, cluster: Cluster, written_by: str) -> PhaseRun:
        """Use an unfinished upgrade's target version for the control-plane nodes if the data needs that version's etcd.

        This is the case if the target version's etcd has written the snapshot or a node's data.
        """
        target = str(cluster.record.upgrade.get("to", ""))
        if target and get_required_etcd_version(self.distribution.needs(target)):
            old, new = self._get_bundled_etcd(cluster.version), self._get_bundled_etcd(target)
            has_run = target in find_etcd_downgrades(cluster).values() and (not new or new != old)
            has_written = bool(written_by) and is_older(
                get_required_etcd_version(self.distribution.needs(cluster.version)), written_by
            )
            if has_run or has_written:
                yield Say(text=f"control planes get {target}, the target of the unfinished upgrade: etcd cannot go back")
                nodes = tuple(without_baked_artifacts(node) if node.is_control_plane else node for node in cluster.nodes)
                cluster = replace(cluster, nodes=nodes, versions={node.name: target for node in cluster.control_plane})
        if self.manifest is None and not target:
            refuse_downgrade(cluster, hint="sloth backup restore")
        # Only a working cluster can catch up by an upgrade. For one that is down, the restore is the last way.
        if not target and any(facts.get("kube.api") == "ok" for facts in cluster.facts.values()):
            refuse_downgrade(cluster)
        if not target:
            _refuse_unasked_downgrade(cluster)
        for name, version in find_etcd_downgrades(cluster).items():
            yield Say(text=f"{name} goes back from {version} to {cluster.at(name).version}", warning=True)
        return cluster

    def _get_bundled_etcd(self, version: str) -> str:
        """Return the etcd version of a listed release, or "": backups of other releases are checked by Kubernetes version."""
        return get_required_etcd_version(self.distribution.needs(version)) if version in self.distribution.versions() else ""

    def _build_upgrade_hint(self, manifest: Manifest, cluster: Cluster) -> str:
        written_by = etcd_version(manifest.etcd)
        for version in reversed(self.distribution.versions()) if written_by else ():
            if minor(version) > minor(cluster.version) and not find_snapshot_problem(written_by, self._get_bundled_etcd(version)):
                if cluster.record.founded:
                    return f"sloth upgrade apply --to {format_minor_version(version)}"
                wanted_minor = format_minor_version(version)
                return f'set spec.kubernetes.version to "{wanted_minor}", then `sloth backup restore {manifest.name}`'
        return "sloth backup list"


@dataclass(frozen=True)
class CheckSnapshotVersion:
    """A phase that checks etcd's version before a verification, so that a snapshot that is just too new is not called damaged."""

    distribution: Distribution
    manifest: Manifest
    title: str = "Version of etcd"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Check that the node's etcd can open the snapshot. Raises UsageError `backup/etcd-version`."""
        if get_required_etcd_version(self.distribution.needs(cluster.version)):
            server = require_working_server(cluster)
            answers = yield Each(title=self.title, scripts={server.name: _read_etcdutl_version()})
            hint = "sloth upgrade apply --resume" if cluster.record.upgrade else "sloth backup list"
            _refuse_incompatible_etcd(self.manifest, answers[server.name], hint)
        return cluster


def _refuse_unasked_downgrade(cluster: Cluster) -> None:
    """Raise NewerRelease for newer nodes, unless the spec names exactly the older release."""
    newer = find_etcd_downgrades(cluster)
    if not newer:
        return
    latest = sort_newest_first(newer.values())[0]
    asked = cluster.spec.kubernetes.version
    if (
        not is_minor_version(asked)
        and matches_requested_version(asked, cluster.version)
        and not matches_requested_version(asked, latest)
    ):
        return
    error = NewerRelease(
        "upgrade/newer-node",
        f"the control plane has {latest}, but the state has {cluster.version}: it would be downgraded, with its etcd",
        detail=f"no data was changed; to go back on purpose, set spec.kubernetes.version to {cluster.version.removeprefix('v')}",
        hint=f'set spec.kubernetes.version to "{format_minor_version(latest)}", then run the same command again',
    )
    error.release = latest
    raise error


def _read_etcdutl_version() -> Script[str]:
    result = yield from run_step(Ask(title="read the version of etcdutl", run="etcdutl version"))
    return etcd_version(result.out.partition("\n")[0])  # `etcdutl version: 3.6.8`


def _refuse_incompatible_etcd(manifest: Manifest, etcd: str, hint: str) -> None:
    written_by = etcd_version(manifest.etcd)
    problem = find_snapshot_problem(written_by, etcd) if written_by and etcd else "a version is unknown"
    if problem:
        raise UsageError(
            "backup/etcd-version",
            f"the cluster's etcd cannot open {manifest.name}: {problem}",
            detail=f"backup: etcd {written_by or 'unknown'}; cluster: etcd {etcd or 'unknown'}; no data was changed",
            hint=hint,
        )
