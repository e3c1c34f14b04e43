"""Phase: read the state of nodes and workloads from Kubernetes, before and after an upgrade."""

from __future__ import annotations

from collections.abc import Generator
from dataclasses import dataclass, replace
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasEtcd, HasKubectl, Upgrades
from sloth.errors import KubernetesError, UsageError
from sloth.etcd.connection_settings import SNAPSHOTS
from sloth.etcd.member_and_snapshot_steps import query_members
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.lost_node_hints import REPLACING_DELETES
from sloth.model.node import Lease, Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Script, Wait, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun
from sloth.node_setup.node_artifacts import with_images_on_all_nodes
from sloth.operations.upgrade.etcd_plan import MEMBER_FACT, has_versioned_etcd
from sloth.operations.upgrade.inspect import Inspection, build_inspection_query, parse_inspection
from sloth.phases.completion_marker import digest_steps
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.nodes.temporary_drain import find_idle_budgets, find_missing_replicas
from sloth.phases.prepare_hosts_for_kubernetes import STAMP, with_inventory_steps

INSPECTION_FACT = "upgrade.look"  # fact of the control-plane node that was asked
IDLE_BUDGETS = "upgrade.idle-budgets"  # another one
MISSING_COPIES = "upgrade.missing-copies"


@dataclass(frozen=True)
class InspectCluster:
    """A phase that inspects the cluster with one query to Kubernetes and one to etcd, whatever the cluster's size."""

    distribution: Distribution
    title: str = "Check versions and workloads"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Query the cluster, and save the response as a fact of the responding node, for `read_inspection`."""
        server = require_working_server(cluster)
        answers = yield Each(title=self.title, scripts={server.name: query_cluster_state(self.distribution, cluster)})
        fact = cluster.fact(server.name)
        members = yield from read_etcd_versions(self.distribution, cluster)
        versions = {MEMBER_FACT + name: version for name, version in members.items()}
        idle = yield from find_idle_budgets(parse_node_response(answers[server.name], server.name).exhausted, server, cluster)
        found = {INSPECTION_FACT: answers[server.name], IDLE_BUDGETS: " ".join(idle)}
        found[MISSING_COPIES] = "\n".join((yield from find_missing_replicas(server, cluster)))
        answered = Facts(values={**fact.values, **versions, **found}, asked_at=fact.asked_at)
        return replace(cluster, facts={**cluster.facts, server.name: answered})


def read_etcd_versions(distribution: Distribution, cluster: Cluster) -> Generator[PhaseRequest, Any, dict[str, str]]:
    """Return each etcd member's version, or "" for an unreachable member. The result is empty if the cluster has no etcd."""
    if not isinstance(distribution, HasEtcd) or not has_versioned_etcd(distribution):
        return {}
    server = require_working_server(cluster)
    script = query_members(distribution.etcd_access(), server, cluster)
    answers = yield Each(title="read the versions of etcd", scripts={server.name: script})
    unknown = {node.name: "" for node in cluster.control_plane}
    return unknown | {member.label: member.version for member in answers[server.name]}


def require_working_server(cluster: Cluster) -> Node:
    """A working control-plane node. Raises KubernetesError."""
    server = find_working_server(cluster)
    if server is None:
        raise KubernetesError(
            "upgrade/no-server",
            f"{cluster.spec.name} has no working control-plane node: nothing to upgrade",
            hint="sloth status",
        )
    return server


def query_cluster_state(distribution: Distribution, cluster: Cluster) -> Script[str]:
    """Run the inspection query on a control-plane node, and return the raw output."""
    command = require_kubectl(distribution)
    addresses = [node.mesh_address for node in cluster.control_plane]
    results = yield from run_steps(
        [
            # A run that was cut off may have left an API server that is just starting.
            Wait(title="wait for the Kubernetes API", until=f"{command} get --raw /readyz >/dev/null 2>&1", hint="sloth status"),
            Ask(title="read versions and workloads", run=build_inspection_query(command, addresses, SNAPSHOTS), timeout=120.0),
        ]
    )
    return results[1].out


def read_inspection(cluster: Cluster) -> Inspection:
    """The result of the phase `InspectCluster`. Raises KubernetesError if the answer is incomplete."""
    for node in cluster.control_plane:
        text = cluster.fact(node.name).get(INSPECTION_FACT)
        if text:
            idle, missing = (cluster.fact(node.name).get(key) for key in (IDLE_BUDGETS, MISSING_COPIES))
            return replace(
                parse_node_response(text, node.name),
                idle_budgets=frozenset(idle.split()),
                missing_copies=tuple(missing.splitlines()),
            )
    raise KubernetesError("upgrade/no-answer", "no response from Kubernetes", hint="sloth status")


def parse_node_response(text: str, name: str) -> Inspection:
    """Parse the answer of node `name`. Raises KubernetesError."""
    try:
        return parse_inspection(text)
    except ValueError as error:
        raise KubernetesError(
            "upgrade/no-answer",
            f"{name} did not report the state of the cluster: {error}",
            detail=text[-800:],
            where=name,
            hint="sloth status",
        ) from None


def is_node_upgraded(node: Node, cluster: Cluster, distribution: Distribution) -> bool:
    """Whether the node is completely upgraded: prepared for `cluster.version`, running it, and schedulable."""
    there = cluster.at(node.name)
    variants = (list(distribution.prepare(node, each)) for each in (there, with_images_on_all_nodes(there)))
    digests = (digest_steps(with_inventory_steps(distribution, node, cluster, steps)) for steps in variants)
    return is_running_target_version(node.lease, cluster) and any(
        cluster.fact(node.name).stamped(STAMP, each) for each in digests
    )


def is_running_target_version(lease: Lease, cluster: Cluster) -> bool:
    """Whether the node runs `cluster.version`, and is ready and not drained."""
    view = read_inspection(cluster)
    known = view.nodes.get(lease.name)
    return (
        known is not None
        and known.version == cluster.version
        and known.ready
        and not known.drained
        and (lease.role != "control-plane" or view.servers.get(lease.mesh_address) == cluster.version)
    )


def require_kubectl(distribution: Distribution) -> str:
    """Return the kubectl command for a control-plane node. Raises UsageError if the distribution has none."""
    if isinstance(distribution, HasKubectl):
        return distribution.kubectl()
    raise build_unsupported_error(distribution)


def require_upgrades(distribution: Distribution) -> Upgrades:
    """The distribution's upgrade support. Raises UsageError if it has none."""
    if isinstance(distribution, Upgrades):
        return distribution
    raise build_unsupported_error(distribution)


def build_unsupported_error(distribution: Distribution) -> UsageError:
    """Return the error for a distribution that does not support in-place upgrades."""
    return UsageError(
        "upgrade/not-supported",
        f"sloth cannot upgrade distribution {distribution.name}",
        detail=REPLACING_DELETES,
        hint="fill in `sloth nodes replace NODE`",
    )
