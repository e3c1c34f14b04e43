"""Plans the etcd part of an upgrade, based on the version that each member runs. Contains only pure functions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import ChoosesEtcd, HasEtcd
from sloth.etcd.upgrade_path_rules import (
    IMAGE_FACT,
    find_newest_version,
    find_upgrade_path,
    find_upgrade_problem,
    get_delivered_etcd_version,
    get_required_etcd_version,
    is_older,
    next_minor,
)
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.finding import Finding
from sloth.model.kubernetes_version_rules import list_upgrade_targets, minor, parse_version, sort_newest_first
from sloth.phases.nodes.rolling.build_preflight_findings import build_blocker, build_unknown_finding

MEMBER_FACT = "upgrade.etcd."  # and a member's name: its version, as a fact of the node that was asked
CLEARED = "etcd"  # in `record.upgrade`: the target for which the versions of all members were found right


@dataclass(frozen=True, kw_only=True)
class EtcdPlan:
    """etcd's part of an upgrade."""

    members: Mapping[str, str]  # name -> version; "" = unknown
    target: str = ""  # "" = unknown
    route: tuple[str, ...] = ()  # the versions that members are restarted with, in turn
    findings: tuple[Finding, ...] = ()

    @property
    def text(self) -> str:
        """A summary such as `etcd: 3.6.8 → 3.6.16 → 3.7.0, one member at a time`, or "" if there is no plan."""
        running = ", ".join(reversed(_list_member_versions(self.members)))
        if self.route:
            return f"etcd: {' → '.join([running, *self.route])}, one member at a time"
        return f"etcd stays at {running}" if running and running == self.target else ""

    def as_dict(self) -> dict[str, object]:
        return {"members": dict(self.members), "route": list(self.route), "text": self.text}


def has_versioned_etcd(distribution: Distribution) -> bool:
    """Whether the distribution runs etcd, and its releases name the version."""
    return isinstance(distribution, HasEtcd) and bool(get_required_etcd_version(distribution.needs(distribution.versions()[0])))


def plan_etcd(distribution: Distribution, cluster: Cluster) -> EtcdPlan:
    """Plan the etcd upgrade of an inspected cluster. `cluster.version` is the target version."""
    if not has_versioned_etcd(distribution):
        return EtcdPlan(members={})
    members = {node.name: "" for node in cluster.control_plane}
    for facts in cluster.facts.values():
        members |= facts.below(MEMBER_FACT)
    if cluster.record.upgrade.get(CLEARED) == cluster.version:  # a member may be down because its node is half upgraded
        answering = {name: version for name, version in members.items() if version}
        if answering and isinstance(distribution, ChoosesEtcd):  # a restore on new machines may have come between
            return _plan_standalone_etcd(distribution, cluster, answering)
        return EtcdPlan(members=members)
    silent = [name for name, version in members.items() if not version]
    if silent:
        finding = build_blocker("etcd", f"the version of etcd on {', '.join(silent)} is unknown: no response", "sloth recover")
        return EtcdPlan(members=members, findings=(finding,))
    if isinstance(distribution, ChoosesEtcd):
        return _plan_standalone_etcd(distribution, cluster, members)
    return _plan_bundled_etcd(distribution, cluster, members)


def _plan_standalone_etcd(distribution: Distribution, cluster: Cluster, members: Mapping[str, str]) -> EtcdPlan:
    """Plan for a distribution in which sloth chooses the etcd version.

    sloth keeps an etcd that is newer than the release's, and installs a required patch itself.
    """
    from_source = _is_etcd_built_from_source(cluster)
    released = get_delivered_etcd_version(cluster.delivery) or get_required_etcd_version(
        distribution.needs(cluster.version), from_source=from_source
    )
    target = find_newest_version([released, *members.values()])
    known = [
        get_required_etcd_version(distribution.needs(version), from_source=from_source) for version in distribution.versions()
    ]
    route = find_upgrade_path(members.values(), target, known)
    if route is None:
        finding = build_blocker("etcd", _describe_problem(members, target), "sloth outdated")
        return EtcdPlan(members=members, target=target, findings=(finding,))
    own = {node.name for node in cluster.control_plane}
    strangers = [
        build_blocker("etcd", f"the member {name} runs etcd {version} and is not managed by sloth", "sloth recover")
        for name, version in members.items()
        if name not in own and version != target
    ]
    return EtcdPlan(members=members, target=target, route=tuple(route), findings=tuple(strangers))


def _is_etcd_built_from_source(cluster: Cluster) -> bool:
    """Return whether the target's etcd is built from source. A plan has no artifacts, but only built images have a `v` tag."""
    for artifact in cluster.delivery.artifacts:
        if artifact.name == "etcd":
            return artifact.origin == "source"
    if cluster.spec.artifacts.source in ("build", "upstream"):
        return cluster.spec.artifacts.source == "build"
    return any(":v" in facts.get(IMAGE_FACT) for facts in cluster.facts.values())


def _plan_bundled_etcd(distribution: Distribution, cluster: Cluster, members: Mapping[str, str]) -> EtcdPlan:
    """Plan for a distribution whose releases bundle etcd, so that only another release can resolve a version conflict."""
    bundled = {version: get_required_etcd_version(distribution.needs(version)) for version in distribution.versions()}
    target = bundled.get(cluster.version, "")
    assumed = target or _guess_bundled_etcd_version(bundled, cluster, find_newest_version(members.values()))
    route = find_upgrade_path(members.values(), assumed) if assumed else None
    if route is not None and target:
        return EtcdPlan(members=members, target=target, route=tuple(route))
    unlisted = f"the etcd of {cluster.version} is unknown to this sloth"
    if route is not None:
        finding = build_unknown_finding("etcd", unlisted, "nothing: sloth checks it after each control-plane node")
        return EtcdPlan(members=members, findings=(finding,))
    problem = _describe_problem(members, assumed) if assumed else "it may be older than the members'"
    text = problem if target else f"{unlisted}: {problem}"
    return EtcdPlan(
        members=members,
        target=target,
        findings=(build_blocker("etcd", text, _suggest_compatible_release(bundled, cluster, members)),),
    )


def _guess_bundled_etcd_version(bundled: Mapping[str, str], cluster: Cluster, running: str) -> str:
    """Estimate the etcd version in an unlisted release, or return "" if the release may have any older etcd.

    Within a Kubernetes minor version, the etcd version never decreases, and the latest patches have the latest etcd.
    """
    if minor(cluster.version) == minor(cluster.record.kubernetes_version):
        return running
    siblings = [version for version in sort_newest_first(bundled) if minor(version) == minor(cluster.version)]
    if not siblings:
        return next_minor(running)
    before = [version for version in siblings if parse_version(version) < parse_version(cluster.version)]
    if not before:
        oldest = bundled[siblings[-1]]
        return oldest if minor(oldest) > minor(running) else ""
    at_least = bundled[before[0]]
    is_latest = before == siblings and minor(at_least) == minor(running)
    return find_newest_version([at_least, running]) if is_latest else at_least


def _suggest_compatible_release(bundled: Mapping[str, str], cluster: Cluster, members: Mapping[str, str]) -> str:
    """Return the command for the newest release that etcd allows, up to the target's minor version."""
    for version in list_upgrade_targets(cluster.record.kubernetes_version, bundled):
        if minor(version) <= minor(cluster.version) and find_upgrade_path(members.values(), bundled[version]) is not None:
            return f"sloth upgrade apply --to {version.removeprefix('v')}"
    return "sloth outdated"


def _describe_problem(members: Mapping[str, str], target: str) -> str:
    stuck = next(version for version in _list_member_versions(members) if find_upgrade_problem(version, target))
    names = ", ".join(name for name, version in members.items() if version == stuck)
    return f"etcd {stuck} runs on {names}: {find_upgrade_problem(stuck, target)}"


def _list_member_versions(members: Mapping[str, str]) -> list[str]:
    return sort_newest_first(filter(None, members.values()))


def list_outdated_members(members: Mapping[str, str], version: str) -> list[str]:
    """List the members that are not known to run this version or a newer one."""
    return [name for name, running in members.items() if not running or is_older(running, version)]
