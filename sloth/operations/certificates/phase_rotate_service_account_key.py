"""Phase: replace the key that signs the tokens of service accounts, so that all older tokens are rejected.

The state has only the new key. The rotation's progress is read from the control-plane nodes, because a restore between two runs
can return the nodes to the old key.
"""

from __future__ import annotations

import time
from collections.abc import Generator
from dataclasses import dataclass, replace
from typing import Any

from sloth.certificates.distribution_protocols import SealsTokenKeys
from sloth.certificates.renew_control_plane_phase import require_healthy_control_plane
from sloth.certificates.renew_pod_tokens_on_node import renew_pod_tokens, require_token_key_rotation
from sloth.certificates.service_account_key_type import TokenKeys
from sloth.contracts.distribution import Distribution
from sloth.model import missed_changes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.secret import Secret
from sloth.operations.certificates.generate_keys import create_service_account_key, derive_public_key
from sloth.phases.find_control_plane_node import require_working_server
from sloth.phases.kubernetes.etcd_quorum_guard import find_other_server, guard_restart
from sloth.phases.nodes.apply_missed_changes import record_missed_change
from sloth.phases.nodes.rolling.batch import pause_between_batches

_RESUME_COMMAND = "sloth certs rotate --service-account-key"
_REREAD = 60  # seconds for which a client keeps its token file's content (kubernetes/client-go, transport/token_source.go)


@dataclass(frozen=True)
class RotateTokenKey:
    """A phase that replaces the service account key.

    All API servers trust the new key before any signs with it, and pods have new tokens before the old key is removed.
    """

    distribution: Distribution
    title: str = "Rotate the service account key"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Rotate the key.

        Raises UsageError if the distribution cannot, KubernetesError while a control-plane node is unhealthy.
        """
        require_healthy_control_plane(cluster, "cannot replace the service account key")
        found = yield from self._read_keys(cluster)
        key = _choose_key(cluster.record.service_account_key, found)
        cluster = yield from _record_pending_key(key, cluster)
        only_new = frozenset({derive_public_key(key)})
        is_dropping = any(keys.trusted == only_new for keys in found.values())
        if not is_dropping:
            both = only_new.union(*(keys.trusted for keys in found.values()))
            if len(found) > 1:
                cluster = yield from self._apply("trust", both, None, cluster)
            cluster = yield from self._apply("sign", both, key, cluster)
            cluster = yield from self._renew_tokens(cluster)
        cluster = yield from self._apply("drop", only_new, key, cluster)
        return (yield from _record_pending_key(None, cluster))

    def _read_keys(self, cluster: Cluster) -> Generator[PhaseRequest, Any, dict[str, TokenKeys]]:
        plugin = require_token_key_rotation(self.distribution)
        scripts = {node.name: plugin.read_token_keys() for node in cluster.control_plane}
        found: dict[str, TokenKeys] = yield Each(title="read the service account keys", scripts=scripts)
        return found

    def _apply(self, stage: str, trusted: frozenset[str], key: Secret | None, cluster: Cluster) -> PhaseRun:
        """Give the `trusted` keys and the signing `key` to each control-plane node in turn.

        Without `key`, each signs as before.
        """
        plugin = require_token_key_rotation(self.distribution)
        found = yield from self._read_keys(cluster)
        for node in cluster.control_plane:
            signer = derive_public_key(key) if key else found[node.name].signer
            if found[node.name] == TokenKeys(trusted=trusted, signer=signer):
                continue
            yield from guard_restart(self.distribution, cluster, find_other_server(node, cluster), node, then=_RESUME_COMMAND)
            yield Each(title=f"{stage}: {node.name}", scripts={node.name: plugin.apply_token_keys(node, trusted, key)})
            cluster = replace(cluster, changed=cluster.changed | {node.name})
        return cluster

    def _renew_tokens(self, cluster: Cluster) -> PhaseRun:
        server = require_working_server(cluster)
        cluster = yield from record_missed_change(cluster, missed_changes.POD_TOKENS)
        script = require_token_key_rotation(self.distribution).renew_token_secrets()
        answers = yield Each(title="renew the tokens in Secrets", scripts={server.name: script})
        for line in answers[server.name]:
            yield Say(text=line, warning=True)
        for node in cluster.answering:
            if cluster.fact(node.name).get("kube.state") != "joined":
                continue
            if node.is_control_plane and isinstance(self.distribution, SealsTokenKeys):  # its supervisor also runs etcd
                yield from guard_restart(self.distribution, cluster, find_other_server(node, cluster), node, then=_RESUME_COMMAND)
            cluster = yield from renew_pod_tokens(self.distribution, node, server, cluster, waits=True)
        yield from pause_between_batches(server, _REREAD)
        return cluster


def _choose_key(pending: Secret | None, found: dict[str, TokenKeys]) -> Secret:
    """Return the pending key if a server may have it, or else a new key.

    A copied state may have a key that was since replaced.
    """
    if pending and any(derive_public_key(pending) in keys.trusted or not keys.is_loaded for keys in found.values()):
        return pending
    return create_service_account_key()


def _record_pending_key(key: Secret | None, cluster: Cluster) -> PhaseRun:
    record = yield UpdateRecord(change=lambda record: record.with_rotation(time.time(), service_account_key=key))
    return replace(cluster, record=record)
