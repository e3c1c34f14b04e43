"""Manages the encryption of Secrets at rest. One phase saves the configuration in the state, and another applies it.

A key rotation has several stages. Each stage is saved in the state before any node receives it, and is applied only once every
API server runs with the previous stage. This lets the next run resume after an interruption.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import EncryptsSecrets
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.missed_changes import is_excluded_from_mesh
from sloth.model.node import Lease, Node
from sloth.model.phase_and_request_types import Each, PhaseRun, Say, UpdateRecord
from sloth.model.secret import Secret
from sloth.model.secrets_at_rest_key_rotation import (
    IDENTITY,
    Encryption,
    advance_rotation,
    create_initial_encryption,
    parse,
    start_key_rotation,
    start_rotation_to_plaintext,
)
from sloth.phases.kubernetes.immutable_fields import refuse_switched_encryption
from sloth.phases.unreachable import postpone_until_servers_return

_NEW_KEYS = "the change of the encryption of Secrets"


@dataclass(frozen=True)
class EncryptionKey:
    """A phase that saves the encryption settings in the state.

    A new cluster is encrypted from the start, and a cluster that already has data goes through a key rotation.
    """

    distribution: Distribution
    make_seed: Callable[[], Secret]
    renew: bool = False  # rotate to a new key regardless of the spec
    found_only: bool = False  # configure only a new cluster, and leave a cluster with data unchanged
    title: str = "Encryption key"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Update the encryption settings in the state to match the spec. An unfinished rotation is completed first."""
        if not isinstance(self.distribution, EncryptsSecrets):
            refuse_switched_encryption(cluster)
            return cluster
        if self.found_only and has_etcd_data(cluster):
            return cluster
        now = parse(cluster.record.encryption)
        wanted = self._choose_settings(now, cluster)
        if self.renew:
            _refuse_if_servers_absent(cluster)  # check before the state gets a key that no server would receive
        if wanted is not None and wanted != now and cluster.silent_servers:
            return postpone_until_servers_return(cluster, _NEW_KEYS)
        if wanted is not None and wanted != now:
            kept = wanted.dump()
            cluster = replace(cluster, record=(yield UpdateRecord(change=lambda record: replace(record, encryption=kept))))
        return cluster

    def _choose_settings(self, now: Encryption | None, cluster: Cluster) -> Encryption | None:
        asked = cluster.spec.kubernetes.encryption or self.renew
        if now is None:
            if not asked:
                return None
            return (
                start_key_rotation(Encryption(), self.make_seed())
                if has_etcd_data(cluster)
                else create_initial_encryption(self.make_seed())
            )
        if self.renew or (asked and not now.on):
            return start_key_rotation(now, self.make_seed()) if now.settled else now
        return now if asked else start_rotation_to_plaintext(now)


def has_etcd_data(cluster: Cluster) -> bool:
    """Return whether an API server may have written data, including a server that started but is not in the state."""
    seen = {cluster.fact(node.name).get("kube.state") for node in cluster.control_plane}
    return cluster.record.founded or not seen.isdisjoint({"joined", "broken"})


@dataclass(frozen=True)
class EncryptSecrets:
    """A phase that applies the saved encryption settings to each API server in turn, and completes any key rotation."""

    distribution: Distribution
    title: str = "Secrets at rest"
    restored: bool = False  # set after a restore, when nodes that are not in the spec are no longer members

    def run(self, cluster: Cluster) -> PhaseRun:
        """Apply the settings, unless every API server already uses them."""
        now = parse(cluster.record.encryption)
        if now is None or not isinstance(self.distribution, EncryptsSecrets):
            return cluster
        if now.settled and all(self._has_current_settings(node, cluster) for node in cluster.control_plane):
            return cluster
        if cluster.silent_servers:
            return postpone_until_servers_return(cluster, _NEW_KEYS)
        _refuse_if_servers_absent(cluster, cluster.plan.remove if self.restored else ())
        if not now.settled and now.providers[0] != now.target and len(cluster.control_plane) == 1:
            now = advance_rotation(now)  # a single API server can read its own writes, so no other server needs the key first
            cluster = yield from _save_encryption_stage(cluster, now)
        turning = not now.settled
        while True:
            yield from self._apply(cluster, everywhere=turning)
            if now.settled:
                return replace(cluster, changed=cluster.changed | {cluster.answering_control_plane[0].name})
            if now.must_rewrite:
                server = cluster.answering_control_plane[0]
                yield Each(title="rewrite all Secrets", scripts={server.name: self.distribution.rewrite_secrets(server, cluster)})
                now = advance_rotation(now)  # the Secrets are rewritten, and the next stage needs a different configuration
            now = advance_rotation(now)
            cluster = yield from _save_encryption_stage(cluster, now)

    def _has_current_settings(self, node: Node, cluster: Cluster) -> bool:
        assert isinstance(self.distribution, EncryptsSecrets)  # noqa: S101  `run` looks first
        fact = cluster.fact(node.name)
        # A node that had no API server when it was inspected has since started with the settings from the state.
        return not fact.get("kube.api") or self.distribution.encryption_applied(fact, cluster)

    def _apply(self, cluster: Cluster, *, everywhere: bool) -> PhaseRun:
        assert isinstance(self.distribution, EncryptsSecrets)  # noqa: S101  `run` looks first
        for node in cluster.answering_control_plane:
            if everywhere or not self._has_current_settings(node, cluster):
                own = cluster.at(node.name)  # during an upgrade, the API servers have different versions
                yield Each(title=f"configure {node.name}", scripts={node.name: self.distribution.apply_encryption(node, own)})
        return cluster


def _save_encryption_stage(cluster: Cluster, now: Encryption) -> PhaseRun:
    if now.settled:
        word = "stored as plain text" if now.providers[0] == IDENTITY else f"encrypted with {now.providers[0]} only"
        yield Say(text=f"all Secrets are now {word}")
    kept = now.dump()
    return replace(cluster, record=(yield UpdateRecord(change=lambda record: replace(record, encryption=kept))))


def _refuse_if_servers_absent(cluster: Cluster, former: Collection[Lease] = ()) -> None:
    """Refuse to change keys while a control-plane node is absent, because it could not read data written with a new key."""
    here = {node.name for node in cluster.control_plane}
    leases = [lease.name for lease in cluster.record.leases if lease.role == "control-plane" and lease not in former]
    # A node that has not joined yet receives the keys when it joins.
    leases = [name for name in leases if cluster.answers(name) or cluster.record.node(name).joined]
    absent = [
        name
        for name in leases
        if name not in here or not cluster.fact(name).values or is_excluded_from_mesh(cluster.record, name)
    ]
    if absent:
        raise KubernetesError(
            "encryption/servers-absent",
            f"cannot change the keys of Secrets while control-plane nodes are unreachable: {', '.join(absent)}",
            detail="an API server without a key cannot read what the others write with it",
            hint="sloth health",
        )
