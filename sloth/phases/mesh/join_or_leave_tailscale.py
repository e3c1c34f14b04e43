"""Implements the mesh phase for `spec.mesh.kind: tailscale`, and the migration between Tailscale and WireGuard.

A running cluster moves its traffic only after every pair has passed the test on the new mesh, and the old mesh is removed only
after every node has moved. Each node stores its own mode, so the next run can resume an interrupted migration in either
direction.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Collection, Generator, Sequence
from dataclasses import replace
from typing import Any

from sloth.mesh import wireguard_setup_steps as wireguard
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.mesh.tailscale import node_steps
from sloth.mesh.tailscale.parse_tailnet_status import find_unrouted_nodes, is_carrying_traffic, is_logged_in, read_peers
from sloth.mesh.tailscale.route_conflicts import ask_for_routes, refuse_covering_routes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Do, Script, Step, run_step, run_steps, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.phases.completion_marker import FOLDER, digest_steps, with_stamp
from sloth.phases.hosts.proxy_and_cas import update_proxy_and_cas
from sloth.phases.hosts.record_changes_for_undo import take_inventory
from sloth.phases.mesh.tailnet_check import check_tailnet, raise_tailnet_problems, refuse_unusable_login

STAMP = "tailnet"
Requests = Generator[PhaseRequest, Any, None]


def join_tailnet(cluster: Cluster) -> PhaseRun:
    """Join all nodes to the tailnet, and remove WireGuard from the nodes that have it."""
    facts = {node.name: cluster.fact(node.name) for node in cluster.answering}
    old = [name for name, fact in facts.items() if fact.get("mesh.files") or fact.get("mesh.public_key")]
    trial = bool(old) and not any(map(is_carrying_traffic, facts.values()))
    if not any(fact.get("tailnet.mode") for fact in facts.values()):
        yield Say(text=f"the tailnet's policy must contain: {json.dumps(node_steps.build_required_policy(cluster.spec))}")
    joined = yield from _join_nodes(cluster, cluster.answering, "standby" if trial else "on")
    if trial:
        yield from check_tailnet(cluster, old, among=old)
        yield _run_on_each_node("move to Tailscale", facts, node_steps.set_mode("on"))
    doubtful = [name for name, fact in facts.items() if name in joined or _has_failing_peer(fact)]
    yield from check_tailnet(cluster, {name for name in doubtful if not (trial and name in old)}, among=facts)
    yield _run_on_each_node("remove WireGuard", old, _remove_wireguard(cluster.record))
    if any(node.mesh_public_key for node in cluster.record.nodes.values()):
        cluster = replace(cluster, record=(yield UpdateRecord(change=_without_wireguard)))
    return replace(cluster, changed=cluster.changed | {*joined, *old})


def add_to_tailnet(cluster: Cluster, new: Collection[str]) -> Requests:
    """Join the `new` nodes to the tailnet. The other reachable nodes only receive the new nodes' names."""
    text = node_steps.render_peers_file(cluster)
    others = [name for name in cluster.facts if name not in new and not _has_peers(cluster.fact(name), text)]
    yield from _join_nodes(cluster, [node for node in cluster.nodes if node.name in new], "on")
    yield _run_on_each_node("update peers", others, node_steps.put_peers(text))
    yield from check_tailnet(cluster, new, among=cluster.facts)


def leave_tailnet(cluster: Cluster, set_up_wireguard: Callable[[Cluster], PhaseRun]) -> PhaseRun:
    """Set up WireGuard alongside Tailscale, move the traffic to WireGuard, and then leave the tailnet."""
    names = [node.name for node in cluster.nodes if cluster.fact(node.name).get("tailnet.mode")]
    yield _run_on_each_node(
        "prepare for WireGuard", [x for x in names if is_carrying_traffic(cluster.fact(x))], node_steps.set_mode("handover")
    )
    cluster = yield from set_up_wireguard(cluster)
    yield _run_on_each_node("move to WireGuard", names, node_steps.set_mode("standby"))
    yield _run_on_each_node("leave the tailnet", names, node_steps.leave_tailnet())
    yield _build_delete_devices_notice(cluster, names)
    return replace(cluster, changed=cluster.changed | set(names))


def report_leftover_devices(cluster: Cluster, leases: Sequence[Lease]) -> Requests:
    """Tell the user to delete these nodes' devices from the tailnet.

    A deleted machine cannot log out, and sloth has no permissions on the coordination server.
    """
    if cluster.spec.mesh.kind == "tailscale" and leases:
        yield _build_delete_devices_notice(cluster, [lease.name for lease in leases])


def _build_delete_devices_notice(cluster: Cluster, names: Sequence[str]) -> Say:
    devices = ", ".join(node_steps.device_name(cluster.spec, name) for name in names)
    return Say(text=f"if the tailnet still lists these devices, delete them there: {devices}")


def is_on_tailnet(cluster: Cluster) -> bool:
    """Return whether the cluster uses Tailscale. The state is consulted too, because the spec may be ahead of the cluster."""
    recorded = cluster.record.document.get("spec", {}).get("mesh", {}).get("kind")
    has_keys = any(node.mesh_public_key for node in cluster.record.nodes.values())
    return "tailscale" in (recorded, cluster.spec.mesh.kind) and not has_keys


def find_drift(node: Node, cluster: Cluster) -> str:
    """Describe how the node's Tailscale login, routes, rules or peers have drifted, or return "" if they have not.

    The files that `host.setup_steps` writes are not checked here.
    """
    fact = cluster.fact(node.name)
    if not _is_joined(fact, "on"):
        return "its login, routes or rules differ from the spec"
    return "" if _has_peers(fact, node_steps.render_peers_file(cluster)) else "its peers differ from the state"


def _join_nodes(cluster: Cluster, nodes: Sequence[Node], mode: node_steps.Mode) -> Generator[PhaseRequest, Any, set[str]]:
    """Join the nodes to the tailnet, and return the nodes that needed more than an update of their peer list."""
    yield from take_inventory(replace(cluster, nodes=tuple(nodes)))
    yield from update_proxy_and_cas(replace(cluster, nodes=tuple(nodes)))
    text = node_steps.render_peers_file(cluster)
    scripts, others, unrouted = {}, [], find_unrouted_nodes(cluster.facts.values())
    for node in nodes:
        fact, steps = cluster.fact(node.name), node_steps.setup_steps(node, cluster.spec)
        if is_logged_in(fact):
            refuse_unusable_login(node, fact, cluster.spec)  # check before the node's settings point to another server
        dropped = node.name in unrouted and _is_cut_off(fact)
        if dropped or not (fact.stamped(STAMP, digest_steps(steps)) and _is_joined(fact, mode)):
            stamped = [
                *node_steps.install_steps(node, cluster),
                node_steps.put_peers(text),
                *with_stamp(STAMP, steps, node_steps.MANAGED_FILES),
            ]
            scripts[node.name] = _join_node(node, cluster, [*stamped, *[node_steps.restart_daemon()] * dropped], mode)
        elif not _has_peers(fact, text):
            others.append(node.name)
    raise_tailnet_problems(cluster, (yield Each(title="join the tailnet", scripts=scripts)))
    yield _run_on_each_node("update peers", others, node_steps.put_peers(text))
    return set(scripts)


def _join_node(node: Node, cluster: Cluster, steps: list[Step], mode: node_steps.Mode) -> Script[Facts]:
    yield from _check_routes(node)  # refuse a host that is already logged in before changing it
    yield from run_steps(steps)
    result = yield from run_step(node_steps.read_tailnet_state())
    fact, key = Facts.parse(result.out), cluster.spec.mesh.tailscale.auth_key
    if fact.values or not result.predicted:
        refuse_unusable_login(node, fact, cluster.spec)
    login = (
        []
        if is_logged_in(fact) or not key
        else [node_steps.login(Secret("") if result.predicted and not fact.values else key.value)]
    )
    yield from run_steps([node_steps.set_mode(mode), *login])
    yield from _check_routes(node)
    result = yield from run_step(node_steps.advertise_routes(node))
    return Facts.parse(result.out)


def _check_routes(node: Node) -> Script[None]:
    result = yield from run_step(ask_for_routes(node))
    refuse_covering_routes(node, result.out)


def _is_joined(fact: Facts, mode: node_steps.Mode) -> bool:
    return (fact.get("tailnet.state"), fact.get("tailnet.applied"), fact.get("tailnet.mode")) == ("Running", "ok", mode)


def _has_peers(fact: Facts, text: str) -> bool:
    return fact.get("tailnet.peers") == hashlib.sha256(text.encode()).hexdigest()


def _is_cut_off(fact: Facts) -> bool:
    """Return whether Tailscale is running but reaches no peer, in which case a restart does no harm."""
    return fact.get("tailnet.state") == "Running" and all(peer.verdict != "ok" for peer in read_peers(fact).values())


def _has_failing_peer(fact: Facts) -> bool:
    return any(peer.verdict != "ok" for peer in read_peers(fact).values())


def _run_on_each_node(title: str, names: Collection[str], step: Step) -> Each:
    return Each(title=title, scripts={name: script_from_steps(step) for name in names})


def _remove_wireguard(record: Record) -> Do:
    layout = layout_of(record)
    # The script is removed last.
    paths = " ".join(path for path in reversed(wireguard.host_paths(layout)) if path != "/run/sloth")
    run = f"{wireguard.stop_mesh(layout).run}; systemctl disable -q sloth-mesh; rm -rf {FOLDER}/mesh /run/sloth/mesh.* {paths}"
    return Do(title="remove the WireGuard interface and its keys", run=run)


def _without_wireguard(record: Record) -> Record:
    nodes = {name: replace(node, mesh_public_key="") for name, node in record.nodes.items()}
    return replace(record, mesh_relays=(), mesh_mtus={}, nodes=nodes)
