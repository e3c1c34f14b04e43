"""Phases: rotate join tokens, the mesh key of one node, and the cluster's SSH key."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import RevokesTokens
from sloth.errors import UsageError
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.model.autoscaler_server_placement import has_sloth_on_nodes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.assign_node_names_and_addresses import MakeKey
from sloth.phases.build_ssh_logins import LoginFor
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.maintenance.install import MAINTENANCE_KEY_NAME, AdmitRounds
from sloth.phases.mesh.configure import Mesh
from sloth.phases.mesh.key import new_key_step, without_mesh_stamp
from sloth.phases.rotate_ssh_keys import (
    add_key,
    check_logins,
    list_clouds_without_rotation,
    list_key_holders,
    remove_old_keys,
    with_next_key,
    with_rotation_ended,
)


@dataclass(frozen=True)
class RevokeTokens:
    """Revoke all existing join tokens. sloth creates a new token for each run that needs a token."""

    distribution: Distribution
    title: str = "Revoke join tokens"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Revoke the whole cluster's join tokens on one control-plane node."""
        if not isinstance(self.distribution, RevokesTokens):
            raise UsageError(
                "certs/not-supported",
                f"distribution {self.distribution.name} does not support revoking join tokens",
                hint=f"revoke them as described in the documentation of {self.distribution.name}",
            )
        server = find_working_server(cluster)
        if server is not None:
            yield Each(title=self.title, scripts={server.name: self.distribution.revoke_tokens(server, cluster)})
            cluster = replace(cluster, changed=cluster.changed | {server.name})
        return cluster


@dataclass(frozen=True)
class RotateMeshKey:
    """Replace one node's WireGuard key and the preshared keys for its peers. Only that node's connections pause briefly.

    The node generates the key; then the mesh phase distributes the public key and tests every pair of nodes. After an
    interruption, the mesh phase of the next `sloth up` completes the rotation, because that phase reads the keys from the nodes.
    """

    name: str
    title: str = "Rotate a mesh key"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Rotate the node's key, unless the node is not running."""
        if self.name not in cluster.facts:
            return cluster
        script = script_from_steps(new_key_step(layout_of(cluster.record)))
        yield Each(title=f"generate a new mesh key on {self.name}", scripts={self.name: script})
        return (yield from Mesh().run(without_mesh_stamp(cluster, self.name)))


@dataclass(frozen=True)
class RotateSshKey:
    """Add a new key on every reachable node, record it, then remove the old key, so that every node stays accessible.

    The record has both keys, so the next run continues after an interruption. `up` catches up the nodes that were away.
    """

    make_key: MakeKey
    login_for: LoginFor
    title: str = "Rotate the SSH key"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Replace the cluster's key on machines that sloth created or invited, and the maintenance runs' key on all nodes."""
        holders = list_key_holders(cluster)
        _refuse_unsupported_clouds(cluster.record)
        nodes = [node for node in cluster.nodes if node.name in holders and node.name in cluster.facts]
        away = [name for name in holders if name not in cluster.facts]
        if not cluster.record.ssh_old_public:
            cluster = yield from self._generate_next_key(cluster)
            yield from add_key([node.name for node in nodes], cluster.record.ssh_next_public)
            # Before the record gives up the old key, which no rollback brings back.
            yield from check_logins(nodes, replace(cluster, record=with_next_key(cluster.record, away)), self.login_for)
            cluster = replace(cluster, record=(yield UpdateRecord(change=lambda record: self._switch_keys(record, away))))
        if has_sloth_on_nodes(cluster.spec):
            cluster = yield from AdmitRounds().run(cluster)
            cluster = cluster.with_waiting("the new key of the rounds", cluster.silent_members)
        cluster = yield from remove_old_keys(nodes, cluster, self.login_for)
        return replace(cluster, record=(yield UpdateRecord(change=lambda record: with_rotation_ended(record, away))))

    def _switch_keys(self, record: Record, away: list[str]) -> Record:
        if record.round_key:
            private, public = self.make_key(MAINTENANCE_KEY_NAME)
            record = replace(record, round_key=private, round_public_key=public)
        return with_next_key(record, away)

    def _generate_next_key(self, cluster: Cluster) -> PhaseRun:
        if cluster.record.ssh_next is None:
            private, public = self.make_key(f"sloth-{cluster.spec.name}")
            change = lambda record: replace(record, ssh_next=private, ssh_next_public=public)  # noqa: E731
            cluster = replace(cluster, record=(yield UpdateRecord(change=change)))
        return cluster


def _refuse_unsupported_clouds(record: Record) -> None:
    """Refuse the rotation if a cloud's plugin does not declare how the SSH key is changed.

    Otherwise every later `sloth up` might try to replace that cloud's machines.
    """
    clouds = list_clouds_without_rotation(record.leases)
    if clouds:
        raise UsageError(
            "certs/ssh-key-at-cloud",
            f"cannot change the SSH key of machines at {', '.join(clouds)}",
            detail="the cloud's plugin does not declare `ssh_keys`; nothing was changed",
            hint="sloth explain certs/ssh-key-at-cloud",
        )
