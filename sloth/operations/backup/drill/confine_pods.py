"""Phase: keep the backup's pods from escaping the drill cluster, before any pod can start.

The drill cluster's scheduler and controller manager have no permission to read their leader election leases. Both therefore stay
idle until this phase grants the permission, after the admission policy is in force.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, field
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.errors import MachinesError
from sloth.kube import ApiError, Client
from sloth.kube.workloads.typed_view_base import part, text
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.timeout_factor import stretched
from sloth.operations.backup.drill.container_escape_policy import POLICY, PROBE, build_policy, explain_escape_risk, is_host_path
from sloth.operations.backup.drill.drill_spec import LEASE_NAMESPACE
from sloth.operations.backup.drill.result import Check
from sloth.phases.drain import with_kubeconfig
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.restart_pods_using_pvc import has_ended

_POLICY_TIMEOUT = 60.0  # until the API server has loaded the policy
_RBAC = "rbac.authorization.k8s.io"
_WAITING = ("system:kube-scheduler", "system:kube-controller-manager")
_NONEXISTENT_CLAIM = {"namespace": POLICY, "name": "held-back"}  # a claim that does not exist


@dataclass
class ConfinePods:
    """A phase that confines pods. It fills `host_claims`, and `held` with the backup's pending pods that may not get a node."""

    distribution: Distribution
    node: str
    host_claims: set[str] = field(default_factory=set)
    held: list[Check] = field(default_factory=list)
    title: str = "Confine pods"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Confine the pods through the Kubernetes API. Raises MachinesError."""
        yield (
            yield from with_kubeconfig(build_api_request("confine pods", None, cluster, self.confine), self.distribution, cluster)
        )
        return cluster

    def confine(self, client: Client, _say: object = None) -> bool:
        """Enforce the admission policy, then let pods start. Raises MachinesError: a failure says nothing about the backup."""
        client.maintenance.wait_for_api()
        try:
            self._reserve_host_paths(client)
            for item in build_policy(self.host_claims):
                client.apply(item, force=True)
            _await_policy(client)
            self._delete_waiting_pods(client)
            for item in _build_lease_permissions():
                client.apply(item, force=True)
        except ApiError as error:
            raise _not_confined_error(f"{error.summary}\n{error.detail}".strip()) from error
        return True

    def _reserve_host_paths(self, client: Client) -> None:
        """Record the PVCs that have host-path volumes, and keep any further PVC from binding to such a volume."""
        volumes = {item["metadata"]["name"]: item for item in client.each("persistentvolumes") if is_host_path(item)}
        for name, volume in volumes.items():
            if claim := volume["spec"].get("claimRef"):
                self.host_claims.add(f"{claim.get('namespace')}/{claim.get('name')}")
            else:
                client.patch("persistentvolumes", name, {"spec": {"claimRef": _NONEXISTENT_CLAIM}})

    def _delete_waiting_pods(self, client: Client) -> None:
        """Delete the pending pods that could escape, because the policy checks only new pods.

        Pods that are bound to the real cluster's nodes never start here.
        """
        for pod in client.list("pods", "*"):
            meta, node = pod["metadata"], text(part(pod, "spec"), "nodeName")
            name = f"{meta['namespace']}/{meta['name']}"
            if node == self.node and "kubernetes.io/config.mirror" not in part(meta, "annotations"):
                raise _not_confined_error(f"pod {name} was started too early")
            reason = "" if node or has_ended(pod) else explain_escape_risk({**pod, "kind": "Pod"}, self.host_claims)
            if reason:
                client.delete("pods", meta["name"], meta["namespace"], grace=0)
                self.held.append(Check("pod", name, "not-drilled", reason))


def _await_policy(client: Client) -> None:
    deadline = time.monotonic() + stretched(_POLICY_TIMEOUT)
    while True:
        answer = "the API server accepts what the policy refuses"
        try:
            client.create(_build_rbac("Role", PROBE), dry_run=True)
        except ApiError as error:
            answer = f"{error.summary}\n{error.detail}"
        if f"'{POLICY}'" in answer:
            return
        if time.monotonic() > deadline:
            raise _not_confined_error(answer)
        time.sleep(0.2)


def _build_lease_permissions() -> list[dict[str, Any]]:
    rule = {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["get", "create", "update"]}
    subjects = [{"apiGroup": _RBAC, "kind": "User", "name": name} for name in _WAITING]
    role = {"apiGroup": _RBAC, "kind": "Role", "name": POLICY}
    return [_build_rbac("Role", POLICY, rules=[rule]), _build_rbac("RoleBinding", POLICY, subjects=subjects, roleRef=role)]


def _build_rbac(kind: str, name: str, **fields: object) -> dict[str, Any]:
    return {"apiVersion": f"{_RBAC}/v1", "kind": kind, "metadata": {"namespace": LEASE_NAMESPACE, "name": name}, **fields}


def _not_confined_error(evidence: str) -> MachinesError:
    summary = "the drill cannot keep the backup's pods inside the copy"
    return MachinesError("backup/drill-not-confined", summary, detail=evidence, hint="sloth explain backup/drill-not-confined")
