"""Decides what an upgrade does with etcd, by the version that each member runs. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import ChoosesEtcd, HasEtcd
from sloth.etcd.versions import IMAGE_FACT, delivered_etcd, find_route, is_older, move_problem, needed_etcd, newest, next_minor
from sloth.model.cluster import Cluster
from sloth.model.finding import Finding
from sloth.model.versions import minor, newest_first, parse, reachable
from sloth.phases.rolling.finding import blocks, unknown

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
        running = ", ".join(reversed(_versions(self.members)))
        if self.route:
            return f"etcd: {' → '.join([running, *self.route])}, one member at a time"
        return f"etcd stays at {running}" if running and running == self.target else ""

    def as_dict(self) -> dict[str, object]:
        return {"members": dict(self.members), "route": list(self.route), "text": self.text}


def has_versioned_etcd(distribution: Distribution) -> bool:
    """Whether the distribution runs etcd, and its releases name the version."""
    return isinstance(distribution, HasEtcd) and bool(needed_etcd(distribution.needs(distribution.versions()[0])))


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
            return _plan_images(distribution, cluster, answering)
        return EtcdPlan(members=members)
    silent = [name for name, version in members.items() if not version]
    if silent:
        finding = blocks("etcd", f"the version of etcd on {', '.join(silent)} is unknown: no response", "sloth recover")
        return EtcdPlan(members=members, findings=(finding,))
    if isinstance(distribution, ChoosesEtcd):
        return _plan_images(distribution, cluster, members)
    return _plan_bundled(distribution, cluster, members)


def _plan_images(distribution: Distribution, cluster: Cluster, members: Mapping[str, str]) -> EtcdPlan:
    """Plan for a distribution in which sloth chooses the etcd version.

    sloth keeps an etcd that is newer than the release's, and installs a required patch itself.
    """
    from_source = _is_from_source(cluster)
    released = delivered_etcd(cluster.delivery) or needed_etcd(distribution.needs(cluster.version), from_source=from_source)
    target = newest([released, *members.values()])
    known = [needed_etcd(distribution.needs(version), from_source=from_source) for version in distribution.versions()]
    route = find_route(members.values(), target, known)
    if route is None:
        finding = blocks("etcd", _describe_problem(members, target), "sloth outdated")
        return EtcdPlan(members=members, target=target, findings=(finding,))
    own = {node.name for node in cluster.control_plane}
    strangers = [
        blocks("etcd", f"the member {name} runs etcd {version} and is not managed by sloth", "sloth recover")
        for name, version in members.items()
        if name not in own and version != target
    ]
    return EtcdPlan(members=members, target=target, route=tuple(route), findings=tuple(strangers))


def _is_from_source(cluster: Cluster) -> bool:
    """Return whether the target's etcd is built from source. A plan has no artifacts, but only built images have a `v` tag."""
    for artifact in cluster.delivery.artifacts:
        if artifact.name == "etcd":
            return artifact.origin == "source"
    if cluster.spec.artifacts.source in ("build", "upstream"):
        return cluster.spec.artifacts.source == "build"
    return any(":v" in facts.get(IMAGE_FACT) for facts in cluster.facts.values())


def _plan_bundled(distribution: Distribution, cluster: Cluster, members: Mapping[str, str]) -> EtcdPlan:
    """Plan for a distribution whose releases bundle etcd, so that only another release can resolve a version conflict."""
    bundled = {version: needed_etcd(distribution.needs(version)) for version in distribution.versions()}
    target = bundled.get(cluster.version, "")
    assumed = target or _worst_case(bundled, cluster, newest(members.values()))
    route = find_route(members.values(), assumed) if assumed else None
    if route is not None and target:
        return EtcdPlan(members=members, target=target, route=tuple(route))
    unlisted = f"the etcd of {cluster.version} is unknown to this sloth"
    if route is not None:
        finding = unknown("etcd", unlisted, "nothing: sloth checks it after each control-plane node")
        return EtcdPlan(members=members, findings=(finding,))
    problem = _describe_problem(members, assumed) if assumed else "it may be older than the members'"
    text = problem if target else f"{unlisted}: {problem}"
    return EtcdPlan(members=members, target=target, findings=(blocks("etcd", text, _other_release(bundled, cluster, members)),))


def _worst_case(bundled: Mapping[str, str], cluster: Cluster, running: str) -> str:
    """Return the etcd to expect of a release that is not listed; "" if it can be any older one.

    Within a Kubernetes minor, etcd only rises, and the latest patches have the latest etcd.
    """
    if minor(cluster.version) == minor(cluster.record.kubernetes_version):
        return running
    siblings = [version for version in newest_first(bundled) if minor(version) == minor(cluster.version)]
    if not siblings:
        return next_minor(running)
    before = [version for version in siblings if parse(version) < parse(cluster.version)]
    if not before:
        oldest = bundled[siblings[-1]]
        return oldest if minor(oldest) > minor(running) else ""
    at_least = bundled[before[0]]
    is_latest = before == siblings and minor(at_least) == minor(running)
    return newest([at_least, running]) if is_latest else at_least


def _other_release(bundled: Mapping[str, str], cluster: Cluster, members: Mapping[str, str]) -> str:
    """Return the command for the newest release that etcd allows, up to the target's minor version."""
    for version in reachable(cluster.record.kubernetes_version, bundled):
        if minor(version) <= minor(cluster.version) and find_route(members.values(), bundled[version]) is not None:
            return f"sloth upgrade apply --to {version.removeprefix('v')}"
    return "sloth outdated"


def _describe_problem(members: Mapping[str, str], target: str) -> str:
    stuck = next(version for version in _versions(members) if move_problem(version, target))
    names = ", ".join(name for name, version in members.items() if version == stuck)
    return f"etcd {stuck} runs on {names}: {move_problem(stuck, target)}"


def _versions(members: Mapping[str, str]) -> list[str]:
    return newest_first(filter(None, members.values()))


def behind(members: Mapping[str, str], version: str) -> list[str]:
    """List the members that are not known to run this version or a newer one."""
    return [name for name, running in members.items() if not running or is_older(running, version)]
