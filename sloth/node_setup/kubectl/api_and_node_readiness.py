"""Requests to the Kubernetes API from a control-plane node.

`kubectl`, in this package, is the beginning of a shell command as administrator, with its flags, such as
`kubectl --kubeconfig /etc/… --request-timeout=10s` (`sloth.contracts.lifecycle.HasKubectl`). A later flag of the same name wins.
"""

from __future__ import annotations

from collections.abc import Sequence

from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Ask, Result, Script, Step, Wait, run_steps
from sloth.node_setup.kubectl.watch_until_condition import READY, build_watch_condition

KUBELET_PORT = 10250
LONG_TIMEOUT_FLAG = "--request-timeout=60s"  # for requests that may take longer: evictions pass admission webhooks


def wait_for_api(kubectl: str, timeout: float = 60.0) -> Wait:
    """Wait until the API is ready; `timeout` in seconds."""
    return Wait(
        title="wait for the Kubernetes API",
        until=f'[ "$({kubectl} get --raw /readyz 2>/dev/null)" = ok ]',
        timeout=timeout,
        diagnose=f"{kubectl} get --raw '/readyz?verbose' 2>&1 | tail -n 30",
        hint="sloth status",
    )


def wait_for_node_ready(name: str, kubectl: str, timeout: float = 300.0, *, unit: str, boot: str = "") -> Wait:
    """Wait until the node is Ready; `timeout` in seconds. With a boot id, only that boot counts.

    `unit`: the systemd unit of its kubelet.
    """
    get = f"{kubectl} get nodes --field-selector metadata.name={name}"
    test = '$3 == "True"' + (f' && $4 == "{boot}"' if boot else "")
    return Wait(
        title=f"wait until {name} is Ready",
        until=build_watch_condition(get, [name], fields=f"{READY} {{.object.status.nodeInfo.bootID}}", test=test),
        timeout=timeout,
        diagnose=f"{kubectl} describe node {name} 2>&1 | tail -n 30",
        hint=f"sloth ssh {name} -- journalctl -u {unit} -n 50",
    )


def ask_node_readiness(name: str, kubectl: str) -> Ask:
    """Print the node's name and whether it is Ready; nothing if the node is not found."""
    condition = "'{.metadata.name} {.status.conditions[?(@.type==\"Ready\")].status}'"
    return Ask(title=f"read node {name}", run=f"{kubectl} get node {name} --ignore-not-found -o jsonpath={condition}")


def ask_node_liveness(name: str, cluster: Cluster, kubectl: str) -> list[Step]:
    """Return the steps that check the node's Ready condition and whether its kubelet responds."""
    steps: list[Step] = [ask_node_readiness(name, kubectl)]
    for address in list_mesh_addresses(name, cluster):
        # Kubernetes calls a dead node Ready for 40 s; any answer, a refusal too, shows that its kubelet lives.
        ask = f"curl -sk -m 3 -o /dev/null https://{address}:{KUBELET_PORT}/healthz"
        steps.append(Ask(title=f"check whether the kubelet of {name} is alive", run=ask, check=False))
    return steps


def parse_node_liveness(results: Sequence[Result], *, ready: bool = True) -> bool | None:
    """Return whether the kubelet responds and, with `ready`, the node is Ready. Return None if the node is not found."""
    node, *kubelet = results
    if not node.out.strip():
        return None
    return (node.out.endswith(" True") or not ready) and all(answer.ok for answer in kubelet)


def check_node_alive(name: str, cluster: Cluster, kubectl: str, *, ready: bool) -> Script[bool | None]:
    """On a control-plane node: check whether node `name` is alive. None if the node is not found.

    Without `ready`, a NotReady node whose kubelet answers counts as alive: its pods may still run.
    """
    results = yield from run_steps([wait_for_api(kubectl), *ask_node_liveness(name, cluster, kubectl)])
    return parse_node_liveness(results[1:], ready=ready)


def create_node_not_found_error(name: str) -> KubernetesError:
    """The error for a recorded node that is not in Kubernetes."""
    return KubernetesError(
        "node/not-joined",
        f"node {name} not found in Kubernetes: it has not joined, or was deleted",
        where=name,
        hint="sloth up",
    )


def list_mesh_addresses(name: str, cluster: Cluster) -> list[str]:
    """Current and former mesh addresses of a node name."""
    leases = (*cluster.plan.leases, *cluster.plan.remove, *cluster.record.leases)
    return sorted({lease.mesh_address for lease in leases if lease.name == name})
