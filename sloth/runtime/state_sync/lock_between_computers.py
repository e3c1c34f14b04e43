"""The lock between computers: a Kubernetes Lease, and a file on each control-plane node for when the API is down."""

from __future__ import annotations

import time

from sloth.node_setup.state_copy import Caller
from sloth.runtime.state_sync.replica_sessions import Servers

RENEWAL = 15.0  # seconds


class NodeLock:
    """The lock that excludes other computers. Each method stores its outcome in the reports of `servers`."""

    def __init__(self, servers: Servers, caller: Caller) -> None:
        self.caller = caller
        self.is_wanted = False
        self.is_lent = False
        self._servers = servers
        self._leased_through = ""
        self._turn = 0
        self._renewed = 0.0  # by the wall clock, which goes on while a laptop sleeps

    @property
    def is_overdue(self) -> bool:
        return abs(time.time() - self._renewed) > 2 * RENEWAL

    def take(self, nodes: list[str]) -> None:
        """Lock the nodes one by one in a fixed order, so that one of two competing computers gets all the locks."""
        self.is_wanted, self._renewed = True, time.time()
        for node in sorted(nodes):
            step = self.caller.call("lock") if self._leased_through else self.caller.call("lock", "take_lease")
            self._servers.call({node: step})
            report = self._servers.reports.get(node)
            if report and report.holder:
                return
            if report and report.has_lease:
                self._leased_through = node

    def renew(self, nodes: list[str]) -> None:
        began, through = time.time(), self._choose_lease_node(nodes)
        call = self.caller.call
        self._servers.call({node: call("lock", "take_lease") if node == through else call("lock") for node in nodes})
        report = self._servers.reports.get(through)
        self._leased_through, self._renewed = through if report and report.has_lease else "", began

    def free(self, nodes: list[str]) -> None:
        """Release the lock on the nodes that respond. On the other nodes, the lock expires."""
        through, call = self._choose_lease_node(nodes), self.caller.call
        self._servers.call({node: call("free_lease", "unlock") if node == through else call("unlock") for node in nodes})

    def lend(self, nodes: list[str]) -> None:
        """Replace the lock with a reservation, which keeps out everybody but the autoscaler."""
        self.is_lent = True
        self.reserve(nodes)
        self.free(nodes)
        self.is_wanted, self._leased_through = False, ""

    def reserve(self, nodes: list[str]) -> None:
        self._servers.call(dict.fromkeys(nodes, self.caller.call("reserve")))

    def end_loan(self, nodes: list[str]) -> None:
        self._servers.call(dict.fromkeys(nodes, self.caller.call("unreserve")))
        self.is_lent = False

    def _choose_lease_node(self, nodes: list[str]) -> str:
        """Return the node through which to access the Lease: the last node that succeeded, or else each node in turn."""
        if self._leased_through in nodes or not nodes:
            return self._leased_through
        self._turn += 1
        return sorted(nodes)[self._turn % len(nodes)]
