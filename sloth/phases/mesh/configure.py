"""Sets up the WireGuard mesh between all nodes, and tests it with full-size packets before Kubernetes is installed."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from sloth.mesh.incremental_peer_changes import (
    PeerChanges,
    build_inputs_fact,
    find_peer_changes,
    group_outdated_nodes,
    read_view_digest,
)
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.mesh.invitations.invited_host_ssh_access import find_route_to_waiting_host
from sloth.mesh.private_routes import leave_private_routes
from sloth.mesh.render_wireguard_config import OVERHEAD, MeshView, choose_mtu, files_digest, peer_files, render_node_settings
from sloth.mesh.routes import choose_relays, has_private_address
from sloth.mesh.wireguard_setup_steps import (
    UNCHANGED,
    apply_if_cut_off,
    apply_peers,
    edit_peers,
    find_outdated_peer_files,
    managed_files,
    parse_peers,
    read_peer_digests,
    read_public_key,
    replace_all_peers,
    setup_steps,
    stop_awaiting_cut,
    update_peer_files,
)
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.missed_changes import is_excluded_from_mesh
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Put, Script, Step, run_step, run_steps, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.progress_event_types import Activity
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.phases.completion_marker import digest_steps, with_stamp
from sloth.phases.hosts.proxy_and_cas import update_proxy_and_cas
from sloth.phases.hosts.record_changes_for_undo import take_inventory
from sloth.phases.hosts.repair_private_interfaces import repair_private_addresses
from sloth.phases.mesh.check import check_mesh_pairs, find_small_mtu_paths, report_relayed_pairs, require_connected
from sloth.phases.mesh.join_or_leave_tailscale import join_tailnet, leave_tailnet
from sloth.phases.mesh.trusted import update_trusted_neighbours

STAMP = "mesh"
# The maximum number of mesh tests. The test is repeated after lowering the MTUs of direct paths, and then of relayed paths.
_MAX_MESH_TESTS = 3
# Maps a node to the steps that update its peers, if the node was queried. Otherwise, the value holds the changes that were
# derived from another node with the same mesh configuration.
_Known = Mapping[str, PeerChanges | list[Step]]


@dataclass(frozen=True)
class Mesh:
    """A phase that sets up the mesh. Nodes with a correct mesh configuration are not touched.

    Adding or removing a node changes one small file on every other node. Regardless of the cluster's size, a new node needs three
    round trips (key, peers, test), and so does a node that gets a new peer (read, write, test).
    """

    title: str = "Mesh"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield from repair_private_addresses(cluster)
        if cluster.spec.mesh.kind == "tailscale":
            cluster = yield from update_trusted_neighbours(cluster, build_mesh_view(cluster))
            return (yield from join_tailnet(cluster))
        if any(fact.get("tailnet.mode") for fact in cluster.facts.values()):
            return (yield from leave_tailnet(cluster, self._configure_wireguard))
        return (yield from self._configure_wireguard(cluster))

    def _configure_wireguard(self, cluster: Cluster) -> PhaseRun:
        """Generate missing keys, update peers, then test every new pair."""
        cluster = with_resolved_mtu(cluster)
        cluster, made = yield from self.set_up_nodes(cluster)
        cluster = yield from _choose_and_save_relays(cluster)
        # Do this before testing the tunnels, so that a failing pair cannot leave a network trusted.
        cluster = yield from update_trusted_neighbours(cluster, build_mesh_view(cluster))
        return (yield from update_and_test_peers(cluster, cluster.answering, made))

    def set_up_nodes(self, cluster: Cluster) -> Generator[PhaseRequest, Any, tuple[Cluster, frozenset[str]]]:
        """Install the tools, key, script and unit if the completion marker is outdated. Each node reports its own public key."""
        yield from take_inventory(cluster)
        yield from update_proxy_and_cas(cluster)
        keys = {node.name: cluster.fact(node.name).get("mesh.public_key") for node in cluster.answering}
        view, scripts = build_mesh_view(cluster), {}
        for node in cluster.answering:
            steps = list_setup_steps(node, view)
            if not keys[node.name] or not cluster.fact(node.name).stamped(STAMP, digest_steps(steps)):
                steps = with_stamp(STAMP, steps, managed_files(view.layout))
                scripts[node.name] = _set_up_and_read_key(node.name, [*steps, read_public_key(node.name, view.layout)])
        keys |= yield Each(title="set up the mesh", scripts=scripts)
        if any(cluster.record.node(name).mesh_public_key != key for name, key in keys.items()):
            cluster = replace(cluster, record=(yield UpdateRecord(change=lambda record: _with_mesh_keys(record, keys))))
        return cluster, frozenset(scripts)


def list_setup_steps(node: Node, view: MeshView) -> list[Step]:
    """List the mesh setup steps of a node that do not depend on its peers."""
    return setup_steps(render_node_settings(node, view), view.layout, prefers_private=has_private_address(node.machine))


def build_mesh_view(cluster: Cluster) -> MeshView:
    """Collect all inputs for the peer files from the current state and spec."""
    mesh = cluster.spec.mesh
    keys = {node.name: cluster.record.node(node.name).mesh_public_key for node in cluster.nodes}
    keys |= {name: "" for name in keys if is_excluded_from_mesh(cluster.record, name)}
    return MeshView(
        nodes=cluster.nodes,
        keys=keys,
        seed=cluster.record.mesh_seed or Secret(""),
        port=mesh.port,
        mtu=mesh.mtu or 1420,
        layout=layout_of(cluster.record),
        ranges=(mesh.cidr, cluster.spec.network.pods),
        relays=cluster.record.mesh_relays,
        narrow=cluster.record.mesh_mtus,
        rotations={node.name: cluster.record.node(node.name).mesh_rotations for node in cluster.nodes},
    )


def _choose_and_save_relays(cluster: Cluster) -> PhaseRun:
    before = cluster.record.mesh_relays
    relays = choose_relays(cluster.nodes, cluster.spec.mesh.relays, before, cluster.facts)
    known = {name for node in cluster.nodes for name in (node.name, node.lease.pool)}
    if missing := [name for name in cluster.spec.mesh.relays or () if name not in known]:
        yield Say(text=f"spec.mesh.relays has no effect for {', '.join(missing)}: there is no such node", warning=True)
    if relays == before:
        return cluster
    yield Say(text=Activity(f"relays for pairs without a direct way: {', '.join(relays) or 'none'}"))
    return replace(cluster, record=(yield UpdateRecord(change=lambda record: replace(record, mesh_relays=relays))))


def update_and_test_peers(
    cluster: Cluster, nodes: Sequence[Node], made: Collection[str] = (), matters: Callable[[tuple[str, str]], bool] = bool
) -> PhaseRun:
    """Update the peers of `nodes`, test the new pairs, and save the paths that have a small MTU.

    `made` lists the nodes that were set up in this run. Raises ConnectError for each failed pair that `matters`. A pair with an
    unreachable node never matters.
    """
    matters = partial(_is_required_pair, cluster, matters)
    view = build_mesh_view(cluster)
    known = yield from _predict_peer_changes(cluster, nodes, view)
    outdated = {*made, *known}
    stale = [node for node in nodes if node.name in outdated or not is_mesh_current(node, view, cluster.fact(node.name))]
    for attempt in range(1, _MAX_MESH_TESTS + 1):
        grown = yield from _update_peers_on_nodes(cluster, stale, view, known)
        yield from _leave_private_addresses(cluster, stale, view)
        cluster = replace(cluster, changed=cluster.changed | {node.name for node in stale})
        reports = yield from check_mesh_pairs(cluster, nodes, view, grown, matters)
        found = find_small_mtu_paths(reports)
        if not found or attempt == _MAX_MESH_TESTS:
            break
        cluster = yield from _save_reduced_mtus(cluster, found)
        view, stale, known = build_mesh_view(cluster), list(nodes), {}
    require_connected(view, reports, matters)
    yield from report_relayed_pairs(view, reports)
    return cluster


def _is_required_pair(cluster: Cluster, matters: Callable[[tuple[str, str]], bool], pair: tuple[str, str]) -> bool:
    return all(map(cluster.answers, pair)) and matters(pair)


def _leave_private_addresses(cluster: Cluster, nodes: Sequence[Node], view: MeshView) -> Generator[PhaseRequest, Any, None]:
    """Switch pairs of nodes from private addresses that the mesh no longer uses to their other addresses.

    Both nodes must have their new peer files first, or the service that watches the mesh would switch the pair back.
    """
    steps = {node.name: leave_private_routes(node, view, cluster.fact(node.name)) for node in nodes}
    scripts = {name: script_from_steps(step) for name, step in steps.items() if step}
    if scripts:
        yield Each(title="leave the private network", scripts=scripts)


def _predict_peer_changes(cluster: Cluster, nodes: Sequence[Node], view: MeshView) -> Generator[PhaseRequest, Any, _Known]:
    """Determine how the nodes' peer files must change, without querying every node.

    Nodes that last received the same mesh configuration form a group. One node per group is queried, and the changes for the
    others are derived from its response.
    """
    notes = {node.name: cluster.fact(node.name).get("mesh.inputs") for node in nodes}
    groups = {group.nodes[0].name: group for group in group_outdated_nodes(view, notes) if len(group.nodes) > 1}
    groups = {name: group for name, group in groups.items() if not is_mesh_current(group.nodes[0], view, cluster.fact(name))}
    if not groups:
        return {}
    scripts = {name: run_step(read_peer_digests(view.layout, unless=cluster.fact(name).get("mesh.files"))) for name in groups}
    results = yield Each(title="list peers", scripts=scripts)
    known: dict[str, PeerChanges | list[Step]] = {}
    for name, group in groups.items():
        have = parse_peers(results[name].out)
        known[name] = update_peer_files(peer_files(group.nodes[0], view), have, view.layout)
        if results[name].out.startswith(UNCHANGED) and (changes := find_peer_changes(view, group, have)):
            known |= {node.name: changes for node in group.nodes[1:]}
    return known


def _save_reduced_mtus(cluster: Cluster, found: Mapping[str, int]) -> PhaseRun:
    for pair, mtu in found.items():
        yield Say(text=f"the path between {pair.replace('|', ' and ')} is narrow: its MTU is now {mtu}")
    mtus = {**cluster.record.mesh_mtus, **found}
    return replace(cluster, record=(yield UpdateRecord(change=lambda record: replace(record, mesh_mtus=mtus))))


def _update_peers_on_nodes(
    cluster: Cluster, nodes: Sequence[Node], view: MeshView, known: _Known
) -> Generator[PhaseRequest, Any, frozenset[str]]:
    """Update the peers on these nodes, and return the nodes that got a new peer.

    A node with a new key applies the key before its peers do, and holds back its packets in the meantime. In the opposite order,
    the packets would be lost.
    """
    first = {node.name for node in nodes if cluster.fact(node.name).get("mesh.public_key") not in ("", view.keys[node.name])}
    notes = {node.name: build_inputs_fact(node, view, cluster.fact(node.name).get("mesh.inputs")) for node in nodes}
    applies = {name: apply_peers(view.layout, note) for name, note in notes.items()}
    guards = _build_session_guard_steps(cluster, nodes)

    def list_last_steps(name: str) -> list[Step]:
        if name in guards:
            return [guards[name]]
        return [] if first or guards else [applies[name]]

    scripts = {
        node.name: _update_peers(node, view, cluster.fact(node.name), known.get(node.name), list_last_steps(node.name))
        for node in nodes
    }
    grown: Mapping[str, bool] = yield Each(title="update peers", scripts=scripts)
    if guards:
        # Apply on all nodes together, relays first, because a node that has cut its own session responds only once its relay has
        # also applied the change.
        direct = {name: script_from_steps(applies[name]) for name in scripts if name not in guards}
        guarded = {name: script_from_steps([stop_awaiting_cut(), applies[name]]) for name in guards}
        yield Each(title="apply the peers", scripts=direct | guarded)
    elif first:
        # Update relayed peers last, because a handshake that a relay cannot forward yet is retried only after 5 seconds.
        last = {name for name in scripts if first & cluster.fact(name).below("mesh.relay.").keys()} - first
        for names in filter(None, (first, scripts.keys() - first - last, last)):
            yield Each(title="change to the new key", scripts={name: script_from_steps(applies[name]) for name in sorted(names)})
    return frozenset(first.union(name for name, more in grown.items() if more))


def _build_session_guard_steps(cluster: Cluster, nodes: Sequence[Node]) -> dict[str, Step]:
    """Map each node that sloth reaches through the mesh to the step that keeps it reachable across a mesh change."""
    addresses = {lease.name: lease.mesh_address for lease in cluster.record.leases}
    relays = {node.name: cluster.fact(node.name).through for node in nodes if not find_route_to_waiting_host(cluster, node.name)}
    return {name: apply_if_cut_off(addresses[relay]) for name, relay in relays.items() if relay in addresses}


def with_resolved_mtu(cluster: Cluster) -> Cluster:
    """Resolve `spec.mesh.mtu: auto` to a single MTU that fits every node's link. The pod network also uses this value."""
    values = (cluster.fact(node.name).values for node in cluster.nodes)
    links = [int(value) for facts in values for key, value in facts.items() if key.startswith("link.") and value.isdigit()]
    if cluster.silent_members:  # an unreachable node may have the smallest MTU, so do not raise the current MTU
        in_use = [int(mtu) for fact in cluster.facts.values() if (mtu := fact.get("mesh.mtu")).isdigit()]
        links += [mtu + OVERHEAD for mtu in in_use]
    wanted = 0 if cluster.auto_mtu else cluster.spec.mesh.mtu
    mesh = replace(cluster.spec.mesh, mtu=choose_mtu(wanted, links))
    return replace(cluster, spec=replace(cluster.spec, mesh=mesh), auto_mtu=not wanted)


def _with_mesh_keys(record: Record, keys: Mapping[str, str]) -> Record:
    changes = {}
    for name, key in keys.items():
        known = record.node(name)
        rotations = known.mesh_rotations + (known.mesh_public_key not in ("", key))
        changes[name] = {"mesh_public_key": key, "mesh_rotations": rotations}
    return record.with_nodes(changes)


def _set_up_and_read_key(name: str, steps: list[Any]) -> Script[str]:
    results = yield from run_steps(steps)
    return results[-1].out.strip()


def is_mesh_current(node: Node, view: MeshView, fact: Facts) -> bool:
    """Return whether the node's mesh configuration matches the state and the spec."""
    if fact.get("mesh.applied") != "ok" or fact.get("mesh.watcher") == "stopped":
        return False
    if read_view_digest(fact.get("mesh.inputs")) == view.digest:
        return True
    return fact.get("mesh.files") == files_digest(render_node_settings(node, view), peer_files(node, view))


def _update_peers(
    node: Node, view: MeshView, fact: Facts, known: PeerChanges | list[Step] | None, then: Sequence[Step]
) -> Script[bool]:
    """Write the node's peers, and run the steps in `then`. Return whether there is a new peer, which needs to be tested."""
    steps = known if isinstance(known, list) else (yield from _compare_peers(node, view, fact.get("mesh.files"), known))
    yield from script_from_steps([*steps, *then])
    return any(isinstance(step, Put) for step in steps)


def _compare_peers(node: Node, view: MeshView, files: str, changes: PeerChanges | None) -> Script[list[Step]]:
    """Return the steps that correct the node's peers. `files` is the node's `mesh.files` fact."""
    if not files:
        return replace_all_peers(lambda: peer_files(node, view), view.layout)
    # Query the node again, so that a file that was edited after the inspection is not recorded as up to date.
    doubtful = changes.doubtful if changes else ()
    result = yield from run_step(read_peer_digests(view.layout, unless=files if changes else "", only=doubtful))
    have = parse_peers(result.out)
    if changes and result.out.startswith(UNCHANGED):
        return edit_peers(find_outdated_peer_files(peer_files(node, view, changes.others), have), changes.gone, view.layout)
    return update_peer_files(peer_files(node, view), have, view.layout)
