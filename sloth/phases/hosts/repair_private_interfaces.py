"""Repairs private interfaces before the mesh test, which would mistake a missing address for a blocked port."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

from sloth.errors import SlothError, raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Each, PhaseRequest, Say
from sloth.node_setup.private_address import ensure_private_address, lacks_private_address


def repair_private_addresses(cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
    """Configure the private interface on each node that lacks its private address.

    Raises SlothError if a repair fails while there are nodes that still have to join.
    """
    lacking = [node for node in cluster.answering if lacks_private_address(node, cluster.spec, cluster.fact(node.name))]
    if not lacking:
        return
    scripts = {node.name: ensure_private_address(node, cluster.spec) for node in lacking}
    answers = yield Each(title="configure the private interface", scripts=scripts, gather=True)
    failures = [answer for answer in answers.values() if isinstance(answer, Exception)]
    if not all(cluster.record.node(node.name).joined for node in cluster.answering):
        raise_all("nodes lack their private addresses", failures)
    for failure in failures:  # a joined node's broken link must not block the commands that repair a cluster
        yield Say(text=failure.summary if isinstance(failure, SlothError) else str(failure), warning=True)
