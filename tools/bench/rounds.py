"""What the rounds of `sloth maintain` cost three hosts while there is nothing to do."""

from __future__ import annotations

from tests.realistic_lab.unattended import HOSTS, unattended_hosts

PERIODS = 1


def run() -> dict[str, object]:
    """Create the cluster, measure, and delete it."""
    with unattended_hosts() as hosts:
        hosts.create_cluster()
        hosts.wait_for_rounds(len(HOSTS))  # a node's first round compiles the code
        return {"rounds": hosts.measure_idle(PERIODS)}
