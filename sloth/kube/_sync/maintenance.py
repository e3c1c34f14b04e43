# Written by `make sync` from sloth/kube/_async/maintenance.py: change that file.
"""`client.maintenance`: the individual steps of node maintenance, for programs that sequence the steps themselves."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth.kube._sync.control_plane import wait_leaders, wait_ready
from sloth.kube._sync.drain import drain, drain_all, hold
from sloth.kube.workloads.drain_rules import Rules, Say, silent
from sloth.kube.workloads.triage import Triage

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core


class Maintenance:
    """The steps of work on nodes: wait for the control plane, cordon with a reason, drain by rules."""

    def __init__(self, client: Core) -> None:
        self._client = client

    def wait_for_api(self, seconds: float = 60.0) -> None:
        """Wait until the API server is ready. Raises KubernetesError after `seconds`.

        >>> client.maintenance.wait_for_api(10)
        """
        wait_ready(self._client, seconds)

    def wait_for_leaders(self, seconds: float = 60.0) -> None:
        """Wait until scheduler and controller manager have renewed their leases. Raises KubernetesError, ApiError.

        If a lease lasts longer than the usual 15 s, the difference is added to `seconds`.

        >>> client.maintenance.wait_for_leaders(30)
        """
        wait_leaders(self._client, seconds)

    def hold(self, node: str, reason: str) -> bool:
        """Cordon a node and note the reason, unless it is cordoned already. Returns whether that changed it. Raises ApiError.

        >>> client.maintenance.hold("work-1", "upgrade")
        True
        """
        return hold(self._client, node, reason)

    def drain(self, node: str, rules: Rules, *, refused: Say | None = None) -> Triage:
        """Cordon a node and evict its pods. `refused` is told what data goes, and which evictions are refused for now.

        Raises KubernetesError (`kube/would-be-lost`, not done in time), ApiError.

        >>> from sloth.kube.workloads.drain_rules import Rules
        >>> from sloth.kube.workloads.triage import Allow
        >>> len(client.maintenance.drain("work-1", Rules(Allow(unmanaged=True), dry_run=True)).evict)
        1
        """
        return drain(self._client, node, rules, refused=refused)

    def drain_many(self, nodes: Sequence[str], rules: Rules, say: Say = silent) -> list[tuple[str, Triage]]:
        """Check and cordon all nodes, then drain one after the other. `say` gets progress messages. Raises what `drain` does.

        >>> from sloth.kube.workloads.drain_rules import Rules
        >>> from sloth.kube.workloads.triage import Allow
        >>> [node for node, _ in client.maintenance.drain_many(["work-1"], Rules(Allow(unmanaged=True), dry_run=True))]
        ['work-1']
        """
        return drain_all(self._client, nodes, rules, say)
