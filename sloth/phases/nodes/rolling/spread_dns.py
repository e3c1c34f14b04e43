"""Moves one DNS pod if drains have left all DNS pods on a single node, because Kubernetes never moves a pod back."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.contracts.distribution import Distribution
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Do, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.phases.find_control_plane_node import find_working_server, get_kubectl_command

_COLUMNS = '{.metadata.name} {.spec.nodeName} {.status.conditions[?(@.type=="Ready")].status} {.metadata.deletionTimestamp}'
# Prints a pod only if another ready pod would remain.
_CHOOSE = 'NF < 4 && !seen[$2]++ { nodes++ } NF == 3 && $3 == "True" { ready++; pod = $1 } '
_CHOOSE += "END { if (nodes == 1 && ready > 1) print pod }"


@dataclass(frozen=True)
class SpreadDns:
    """A phase that deletes one DNS pod if all share a node. The scheduler prefers a different node for the replacement."""

    distribution: Distribution
    title: str = "Spread DNS"

    def run(self, cluster: Cluster) -> PhaseRun:
        server = find_working_server(cluster)
        if server and len(cluster.answering) > 1:
            yield Each(
                title=self.title,
                scripts={server.name: script_from_steps([move_crowded_pod(get_kubectl_command(self.distribution))])},
            )
        return cluster


def move_crowded_pod(kubectl: str) -> Do:
    """Return the step that moves a DNS pod. The step never fails, because the run's main work is already done."""
    # Filter out finished pods, because the pods that a node's shutdown terminated are still listed.
    kubectl, pods = (
        f"{kubectl} -n kube-system",
        "pods -l k8s-app=kube-dns --field-selector status.phase!=Failed,status.phase!=Succeeded",
    )
    listing = f"{kubectl} --request-timeout=10s get {pods} -o jsonpath='{{range .items[*]}}{_COLUMNS}{{\"\\n\"}}{{end}}'"
    crowded = f"\"$({listing} | awk '{_CHOOSE}')\""
    wait = f"{kubectl} wait {pods} --for=condition=Ready --timeout=60s"
    run = f"{kubectl} delete pod {crowded} --timeout=60s && {wait} || true"
    return Do(title="move a DNS pod to another node", unless=f"[ -z {crowded} ]", run=run, hint="sloth status")
