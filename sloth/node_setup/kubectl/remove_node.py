"""Removes a drained node from Kubernetes and from etcd. Refuses if etcd would lose quorum.

The same for every distribution that has an administrator's kubectl (`api_and_node_readiness.py`) and etcd on control planes.
"""

from __future__ import annotations

from sloth.errors import KubernetesError
from sloth.etcd.connection_settings import EtcdAccess, map_member_addresses
from sloth.etcd.member_and_snapshot_steps import build_member_queries, parse_member_results, remove_member
from sloth.etcd.parse_member_list import Member, find_member
from sloth.etcd.quorum import build_quorum_error, check_removal, check_temporary_stop
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Retry, Script, Step, Wait, run_steps
from sloth.node_setup.kubectl.api_and_node_readiness import (
    LONG_TIMEOUT_FLAG,
    ask_node_readiness,
    list_mesh_addresses,
    wait_for_api,
)


def leave(server: Node, name: str, cluster: Cluster, *, kubectl: str, etcd: EtcdAccess | None) -> Script[None]:
    """On `server`: remove the drained node `name` from Kubernetes and etcd, if it is still there.

    Finds the etcd member by its address, even if the node never started. Raises KubernetesError.
    """
    if name == server.name:
        raise KubernetesError(
            "node/evicts-itself", f"{name} cannot remove itself from the cluster", where=name, hint="sloth status"
        )
    own = list_mesh_addresses(name, cluster)
    there, members = yield from _read_membership(server, name, cluster, kubectl, etcd)
    leaving = find_member(members, [etcd.peer(address) for address in own]) if etcd else None
    if leaving:
        verdict = check_removal(members, [leaving])
        if not verdict.allowed:
            raise build_quorum_error(verdict, [name], members)
    last = _delete_node_steps(name, kubectl) if there else []
    if leaving and etcd:
        others = [address for address in map_member_addresses(cluster) if address not in own]
        removal: list[Step] = [remove_member(etcd, leaving, others), wait_for_api(kubectl, 120.0)]
        if etcd.stops_with_node and not check_temporary_stop(members, [leaving]).allowed:
            last = [*removal, *last]  # the member must still run, because its own removal needs its vote
        else:
            last += removal  # the node's API server fails without its member, and might be the one that deletes the node
    if last:
        yield last


def _delete_node_steps(name: str, kubectl: str) -> list[Step]:
    """Return the steps that delete the Node object and poll until it is gone.

    K3s and RKE2 hold a node by a finalizer until its etcd member is removed (k3s-io/k3s pkg/etcd/member_controller.go).

    That ends the node's API server. If kubectl's own wait watches there, it misses the deletion and hangs for minutes, while
    workers that use this server turn NotReady. So the wait polls.
    """
    read = f"{kubectl} get node {name} --ignore-not-found -o jsonpath"
    return [
        Do(
            title=f"delete node {name}",
            run=f"{kubectl} delete node {name} --ignore-not-found --wait=false {LONG_TIMEOUT_FLAG}",
            retry=Retry(attempts=3, reason="the API server may be busy"),
            hint="sloth status",
        ),
        Wait(
            title=f"wait until node {name} is deleted",
            until=f"""since=$({read}='{{.metadata.deletionTimestamp}}' 2>/dev/null) && [ -z "$since" ]""",
            timeout=180.0,
            diagnose=f"{read}='finalizers: {{.metadata.finalizers}}' 2>&1",
            hint="sloth status",
        ),
    ]


def _read_membership(
    server: Node, name: str, cluster: Cluster, kubectl: str, etcd: EtcdAccess | None
) -> Script[tuple[bool, list[Member]]]:
    """Whether the node exists in Kubernetes, and etcd's members. One round trip."""
    known = map_member_addresses(cluster)
    if known.keys().isdisjoint(list_mesh_addresses(name, cluster)):  # a worker
        etcd = None
    asked = build_member_queries(etcd, server.mesh_address, known) if etcd else []
    _, *rest, node = yield from run_steps([wait_for_api(kubectl), *asked, ask_node_readiness(name, kubectl)])
    return bool(node.out.strip()), parse_member_results(rest, etcd, known) if etcd else []
