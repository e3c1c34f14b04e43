"""Phase: rotate the key for Secrets at rest if the distribution manages its keys."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.certificates.renew_control_plane_phase import require_healthy_control_plane
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import EncryptsSecrets, HasEtcd, RotatesSecretKeys
from sloth.errors import UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Each, PhaseRun, Say
from sloth.phases.kubernetes.etcd_quorum_guard import find_other_server, guard_restart, save_snapshot

_RESUME_COMMAND = "sloth certs rotate --encryption-key"


@dataclass(frozen=True)
class RotateDistributionKeys:
    """A phase that has the distribution rotate its key for Secrets. Does nothing if the state has the keys (`EncryptSecrets`).

    All servers must be reachable to get the new key.
    """

    distribution: Distribution
    title: str = "Rotate the key of Secrets"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Start each stage on one server, then restart all servers one after the other. Raises UsageError, KubernetesError."""
        distribution = self.distribution
        if isinstance(distribution, EncryptsSecrets):
            return cluster
        if not isinstance(distribution, RotatesSecretKeys) or not cluster.spec.kubernetes.encryption:
            why = (
                "does not support changing their key"
                if cluster.spec.kubernetes.encryption
                else "does not encrypt Secrets in this cluster"
            )
            raise UsageError(
                "certs/not-supported",
                f"distribution {distribution.name} {why}",
                hint=f"change it as described in the documentation of {distribution.name}",
            )
        require_healthy_control_plane(cluster, "cannot change the key of Secrets")
        first = cluster.control_plane[0]
        if isinstance(distribution, HasEtcd):
            yield from save_snapshot(distribution.etcd_access(), first, "before-new-key")
        more: bool | None = True
        while more:
            stage = distribution.rotate_secret_key(first, cluster)
            more = (yield Each(title=f"rotate the keys on {first.name}", scripts={first.name: stage}))[first.name]
            for node in cluster.control_plane:
                yield from guard_restart(distribution, cluster, find_other_server(node, cluster), node, then=_RESUME_COMMAND)
                yield Each(title=f"restart {node.name}", scripts={node.name: distribution.take_secret_key(node, cluster)})
                cluster = replace(cluster, changed=cluster.changed | {node.name})
            yield Each(
                title="check that all control-plane nodes have the same keys",
                scripts={first.name: distribution.await_secret_key(first, cluster)},
            )
        yield Say(text="all Secrets are now encrypted with a new key")
        return cluster
