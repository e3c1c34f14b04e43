"""Reads the state of a node before it creates or joins a cluster."""

from __future__ import annotations

from sloth.k3s_family.join_load_balancer import AGENT_ADDRESS
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Wait
from sloth.node_setup.admin_kubectl_commands import WHY
from sloth.node_setup.detect_slow_api_server import build_api_state_query
from sloth.node_setup.local_api_load_balancer import API_PORT, BALANCER_CONFIG
from sloth.node_setup.node_artifacts import list_node_artifacts
from sloth.node_setup.port_conflicts import CONTROL_PLANE_PORTS, listeners

# RKE2's supervisor has a port of its own (docs.rke2.io, "Requirements"); behind K3s's, the API server has another.
PORTS = {6443: "the API server", 9345: "the supervisor", **CONTROL_PLANE_PORTS}
_START_SECONDS = 420.0
_SLOWEST_IMPORT = 1_000_000  # bytes of compressed archives in a second


def build_removed_condition(variant: K3sVariant) -> str:
    """Return a read-only shell condition that is true if this control-plane node's etcd member was removed.

    If the node has no local marker of the removal, the other control-plane nodes are asked through the load balancer, and only
    while the local etcd is not ready. `member list` ensures that a quorum agrees on the list of members.
    """
    if variant.tombstone:
        return f"[ -e {variant.tombstone} ]"
    etcd = variant.etcd
    own = f"own=$(sed -n 's/^node-ip: //p' {variant.config})"
    line = rf"s/^ *server [^ ]+ ([^ ]+):{API_PORT}$/https:\/\/\1:{etcd.client_port}/p"
    others = f"others=$(sed -nE '{line}' {BALANCER_CONFIG} | grep -vF \"/$own:\" | sort -u | paste -sd, -)"
    listed = f"listed=$(etcdctl member list -w simple --endpoints=$others {etcd.credentials(seconds=5)} 2>/dev/null)"
    return (
        f"{{ [ -s {etcd.key} ] && ! curl -sf -m 2 http://127.0.0.1:2381/readyz >/dev/null 2>&1 && {own} && {others} && "
        f'[ -n "$own" ] && [ -n "$others" ] && {listed} && [ -n "$listed" ] && '
        f'! echo "$listed" | grep -qF ", https://$own:{etcd.peer_port}, "; }}'
    )


def ask_node_state(node: Node, variant: K3sVariant) -> Ask:
    """Return the step that reads the node's state.

    It prints `member`, `answers` or `slow` (its API server), `left` (incomplete data), `started` (the service of an unfinished
    attempt runs), and `port N NAME PID`.
    """
    answers = f"{build_api_state_query(variant.admin.ask_ready())}; " if node.is_control_plane else ""
    unit = variant.unit(server=node.is_control_plane)
    return Ask(
        title="read the node's state",
        run=f"test -s {variant.note} && ! {build_removed_condition(variant)} && echo member; {answers}"
        f"ls -d {variant.membership} {variant.data}/server/db/etcd/member {variant.data}/agent/*.crt 2>/dev/null | "
        "grep -q . && echo left; "
        f"[ ! -s {variant.note} ] && systemctl is-active {unit} | grep -q ^activ && echo started; "
        f"{listeners(PORTS, own_address=AGENT_ADDRESS)}",
        check=False,
        expected="",
    )


def record_membership(how: str, variant: K3sVariant) -> Do:
    """Record that this node is a member, so that later runs never reset it."""
    note = variant.note
    return Do(
        title="record the membership",
        unless=f"[ -s {note} ]",
        run=f"mkdir -p {note.rpartition('/')[0]} && echo {how} >{note}.new && sync {note}.new && mv {note}.new {note}",
    )


def start_supervisor(node: Node, variant: K3sVariant) -> Do:
    """Start the supervisor without waiting; it retries by itself."""
    unit = variant.unit(server=node.is_control_plane)
    return Do(
        title=f"start {unit}",
        unless=f"systemctl is-active -q {unit}",
        run=f"systemctl reset-failed {unit} 2>/dev/null; systemctl restart --no-block {unit}",
        hint=f"journalctl -u {unit} -n 50",
    )


def build_ready_condition(node: Node, variant: K3sVariant, cni: str = "mesh") -> str:
    """Return a shell condition: the node is Ready and, on a control-plane node, the API responds.

    A `cni` other than the mesh is installed later, so the node may still lack its network plugin.
    """
    unit = variant.unit(server=node.is_control_plane)
    path = "'{.status.conditions[?(@.type==\"Ready\")].status}'"
    own = f"--kubeconfig {variant.kubelet_kubeconfig} --cache-dir /run/sloth/kubectl --request-timeout=3s"
    ready = f'[ "$(kubectl get node {node.name} -o jsonpath={path} {own} 2>/dev/null)" = True ]'
    if cni != "mesh":  # the reason is containerd's, in the kubelet's message
        path = path.replace(".status}", "}")
        ready = (
            f"kubectl get node {node.name} -o jsonpath={path} {own} 2>/dev/null | grep -qE 'KubeletReady|NetworkPluginNotReady'"
        )
    api = f" && {variant.admin.own_api_answers}" if node.is_control_plane else ""
    return f"systemctl is-active -q {unit} && {ready}{api}"


def compute_start_timeout(node: Node, cluster: Cluster, variant: K3sVariant) -> float:
    """Return the time limit of a start that imports the node's images: the kubelet starts after the last archive."""
    folder = f"{variant.data}/agent/images/"
    archives = [each for each in list_node_artifacts(node, cluster) if each.kind == "image" or each.path.startswith(folder)]
    return _START_SECONDS + sum(archive.size for archive in archives) // _SLOWEST_IMPORT


def wait_until_ready(
    node: Node,
    variant: K3sVariant,
    cni: str = "mesh",
    *,
    title: str = "wait until the node is a working member",
    timeout: float = _START_SECONDS,
) -> Wait:
    """Wait until the node is a working member."""
    variant.unit(server=node.is_control_plane)
    return Wait(
        title=title,
        until=build_ready_condition(node, variant, cni),
        timeout=timeout,
        diagnose=WHY,
        hint="sloth up",
    )


def wait_for_interrupted_start(node: Node, variant: K3sVariant, cni: str) -> Wait:
    """Wait for a service that an interrupted run has started. The wait is short, because a broken service is reset afterwards."""
    until = build_ready_condition(node, variant, cni).replace(variant.admin.ask_ready(), variant.admin.ask_ready(seconds="60"))
    return Wait(title="wait for the service of the last run", until=until, timeout=120.0, diagnose=WHY, hint="sloth up")


def start_stopped_member(node: Node, variant: K3sVariant, cni: str) -> Wait:
    """Start the service of a member that does not work. Never touches its data."""
    unit = variant.unit(server=node.is_control_plane)
    return Wait(
        title="wait for the node to be a working member again",
        until=f"systemctl is-active -q {unit} || systemctl start --no-block {unit}; {build_ready_condition(node, variant, cni)}",
        timeout=180.0,
        diagnose=WHY,
        hint=f"journalctl -u {unit} -n 100",
    )
