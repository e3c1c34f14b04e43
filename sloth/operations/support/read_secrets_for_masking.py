"""Reads the cluster's Secrets, so that a support file can mask their values in logs and events."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from sloth.kube import EVERYWHERE, Client, Resource
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Api, PhaseRun
from sloth.model.redaction import NO_RELEASES, SecretValues

_SECRETS = Resource("", "v1", "secrets", "Secret")


@dataclass
class ReadSecrets:
    """A phase that reads the cluster's Secrets into `values`, through the control-plane nodes listed in `reached`."""

    values: SecretValues = field(default_factory=SecretValues)
    reached: set[str] = field(default_factory=set)
    title: str = "Read Secrets"
    done: bool = False

    def run(self, cluster: Cluster) -> PhaseRun:
        servers = tuple(node for node in cluster.control_plane if node.name in self.reached)
        if servers:
            yield Api(title="read Secrets, to mask them", node="", servers=servers, work=self._read, changes=False)
        return cluster

    def _read(self, client: Client, _say: Callable[[str], None]) -> None:
        for secret in client.each(_SECRETS, EVERYWHERE, fields=NO_RELEASES):
            self.values.add(secret.get("data") or {})
        self.done = True
