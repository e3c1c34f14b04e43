"""Warns about workloads whose new pods Pod Security would reject, before hardening and drains, and after a restore."""

from __future__ import annotations

from collections.abc import Collection, Generator
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from sloth.errors import Interrupted, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.hardening_levels import CIS
from sloth.model.node import Node
from sloth.model.phase_and_request_types import PhaseRequest, PhaseRun, Say
from sloth.node_setup.hardening import EXEMPT_NAMESPACES
from sloth.phases.find_control_plane_node import build_api_request, find_working_server

if TYPE_CHECKING:
    from sloth.kube import Client

REFUSED = "Pod Security will refuse new pods of"


@dataclass(frozen=True)
class WarnRefusedWorkloads:
    """A phase that warns, after a restore, about workloads whose new pods Pod Security would reject.

    A restore brings back the old namespace labels, but not the old hardening level.
    """

    title: str = "Pod Security"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield from warn_refused_workloads(find_working_server(cluster), cluster)
        return cluster


def warn_refused_workloads(
    server: Node | None, cluster: Cluster, *, draining: Collection[str] = ()
) -> Generator[PhaseRequest, Any, None]:
    """Warn about each workload whose pods would be rejected. `draining` limits this to the pods on the nodes being drained."""
    if cluster.direct is None and (server is None or cluster.record.kubeconfig is None):
        return
    from sloth.kube.pod_security_violations import (
        ENFORCE,
        find_violating_workloads,
    )  # imported late, so that a run without changes stays fast

    def find(client: Client, _say: object) -> dict[str, list[str]]:
        if cluster.record.hardening == CIS:
            return find_violating_workloads(client, EXEMPT_NAMESPACES, nodes=draining)
        return find_violating_workloads(client, (), default="privileged", nodes=draining)

    # Use the same servers as the drain, so that both share one connection.
    staying = replace(cluster, nodes=tuple(node for node in cluster.nodes if node.name not in draining))
    try:
        refused = yield build_api_request("find workloads that Pod Security would refuse", server, staying, find, changes=False)
    except Interrupted:
        raise
    except SlothError as error:  # a failed check for warnings must not block a repair
        yield Say(text=f"cannot tell which pods Pod Security will refuse: {error.summary}", warning=True)
        return
    consequence = "; its evicted pods do not come back" if draining else ""
    for name, fields in refused.items():
        yield Say(text=f"{REFUSED} {name}: {', '.join(fields)}{consequence}", warning=True)
    if refused:
        yield Say(text=f"correct these fields, or label their namespaces {ENFORCE}=baseline (or privileged)", warning=True)
