"""Removes a drained node from Kubernetes, then from etcd. Refuses if etcd would lose quorum.

The same for every distribution that has an administrator's kubectl (`api.py`) and etcd on control-plane nodes.
"""

from __future__ import annotations

from sloth.errors import KubernetesError
from sloth.etcd.access import EtcdAccess, addresses
from sloth.etcd.members import Member, find_member
from sloth.etcd.quorum import check_removal, refusal
from sloth.etcd.steps import ask_members, members_of, remove_member
from sloth.model.cluster import Cluster
from sloth.model.node import Node
from sloth.model.step import Do, Retry, Script, Step, run_steps
from sloth.node_setup.kubectl.api import PATIENT, addresses_of, ask_node, wait_api

# A control-plane node of K3s or RKE2 is gone when one of their controllers has taken its etcd member out (its finalizer is
# wrangler.cattle.io/managed-etcd-controller, k3s-io/k3s pkg/etcd/member_controller.go), which takes its time on a busy machine.
_SLOWLY = Retry(attempts=3, reason="waiting for a finalizer of the node")


def leave(server: Node, name: str, cluster: Cluster, *, kubectl: str, etcd: EtcdAccess | None) -> Script[None]:
    """On `server`: remove the drained node `name` from Kubernetes and etcd, if it is still there.

    Finds the etcd member by its address, even if the node never started. Raises KubernetesError.
    """
    if name == server.name:
        raise KubernetesError(
            "node/evicts-itself", f"{name} cannot remove itself from the cluster", where=name, hint="sloth status"
        )
    own = addresses_of(name, cluster)
    there, members = yield from _read_membership(server, name, cluster, kubectl, etcd)
    leaving = find_member(members, [etcd.peer(address) for address in own]) if etcd else None
    if leaving:
        verdict = check_removal(members, [leaving])
        if not verdict.allowed:
            raise refusal(verdict, [name], members)
    last: list[Step] = []
    if there:
        delete = f"{kubectl} delete node {name} --ignore-not-found --timeout=50s {PATIENT}"
        last.append(Do(title=f"delete node {name}", run=delete, retry=_SLOWLY, hint="sloth status"))
    if leaving and etcd:  # after the node: its API server fails as soon as its etcd is out, and might be the one that is asked
        others = [address for address in addresses(cluster) if address not in own]
        last += [remove_member(etcd, leaving, others), wait_api(kubectl, 120.0)]
    if last:
        yield last


def _read_membership(
    server: Node, name: str, cluster: Cluster, kubectl: str, etcd: EtcdAccess | None
) -> Script[tuple[bool, list[Member]]]:
    """Whether the node exists in Kubernetes, and etcd's members. One round trip."""
    known = addresses(cluster)
    if known.keys().isdisjoint(addresses_of(name, cluster)):  # a worker
        etcd = None
    asked = ask_members(etcd, server.mesh_address, known) if etcd else []
    _, *rest, node = yield from run_steps([wait_api(kubectl), *asked, ask_node(name, kubectl)])
    return bool(node.out.strip()), members_of(rest, etcd, known) if etcd else []
