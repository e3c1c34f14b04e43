"""Verifies a machine that was created after the state was saved, and adds the machine to the state as a node.

The machine must present a host key that the user has supplied, or that a witness (a known control-plane node) has read through
the mesh. sloth does not log in to any other machine.
"""

from __future__ import annotations

from dataclasses import replace

from sloth.cluster.refresh.compare_state_with_cluster import Comparison, run_on_witnesses
from sloth.cluster.refresh.queries import AskNodes, Peer, read_identity, scan_host_keys
from sloth.errors import StateError
from sloth.mesh.addressing import free_mesh_addresses, free_pod_cidrs
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.model.created_resources import read_created_resources, with_created_resources
from sloth.model.lost_node_hints import REFRESH
from sloth.model.missed_changes import SSH_KEY
from sloth.model.node import Lease, Login, Machine, Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.model.spec import ClusterSpec, PoolSpec
from sloth.phases.machines.create import build_node
from sloth.runtime.run_context import RunContext
from sloth.ssh.keys import fingerprint

NOT_ACCEPTED = "state/node-not-accepted"
_SSHD_PORT = 22  # the SSH port inside a machine that sloth created
_LOGIN_TIMEOUT = 15.0  # seconds


def accept_node(context: RunContext, found: Comparison, name: str, stated_key: str) -> Record:
    """Verify the identity of a node's machine, and return the state with the node's current keys and addresses.

    Raises a StateError that suggests a fix, or another SlothError.
    """
    lease = _find_lease(found, name)
    machine = _find_machine(found, name)
    node = build_node(lease, machine, found.cluster.spec)
    login = replace(context.login(node), patience=_LOGIN_TIMEOUT)
    if not machine.existing:  # an existing host's key is in the spec or in known_hosts
        keys = (stated_key,) if stated_key else _scan_keys_via_witnesses(context, found, name, _SSHD_PORT)
        if not keys:
            raise _host_key_needed_error(name, "no known control-plane node reaches it through the mesh")
        login = replace(login, host_keys=keys, key=context.record.ssh_key)
    known = context.record.node(name)
    phase = _read_node_identity(context, found, node, login)
    if name in phase.errors and known.ssh_key and not machine.existing:  # the machine may have missed an SSH key rotation
        phase = _read_node_identity(context, found, node, replace(login, key=known.ssh_key))
    elif not machine.existing:
        known = replace(known, ssh_key=None)
    if error := phase.errors.get(name):
        raise _login_failure_error(context, found, machine, login, error.summary)
    host_keys, facts = phase.answers[name]
    mesh_key = facts.get("mesh.public_key")
    is_joined = facts.get("kube.state") == "joined"
    peer = found.peers.get(name)
    is_member = mesh_key == peer.public_key if peer else is_joined
    if not is_member or not (host_keys or machine.existing):
        raise _not_accepted_error(name, "its machine is not the member that the cluster has", f"sloth explain {NOT_ACCEPTED}")
    if known.mesh_public_key != mesh_key:
        missed = {what: value for what, value in known.missed.items() if what == SSH_KEY}
        known = NodeRecord(mesh_public_key=mesh_key, architecture=facts.get("arch"), ssh_key=known.ssh_key, missed=missed)
    known = replace(known, host_keys=() if machine.existing else host_keys, boot_key=None, boot_public_key="")
    record = _with_node(context.record, lease, replace(known, joined=known.joined or is_joined))
    return _resolve_address_conflicts(lease, record, found.cluster.spec)


def _read_node_identity(
    context: RunContext, found: Comparison, node: Node, login: Login
) -> AskNodes[tuple[tuple[str, ...], Facts]]:
    script = read_identity(node, found.cluster, context.tools.distribution)
    phase = AskNodes(f"Identify {node.name}", (login,), {node.name: script})
    context.attempt([phase], context.cluster(as_recorded=True))
    return phase


def _find_lease(found: Comparison, name: str) -> Lease:
    """Return the node's saved address allocation, or build one for a node that was added later.

    The spec must have room for an added node, because `up` would otherwise remove a node.
    """
    if recorded := next((lease for lease in found.view.leases if lease.name == name), None):
        return recorded
    spec = found.cluster.spec
    peer = found.peers[name]
    pool = _find_pool(spec, name)
    if peer is None:
        raise _not_accepted_error(name, "the control-plane nodes disagree about it", f"sloth explain {NOT_ACCEPTED}")
    if pool is None:
        raise _not_accepted_error(name, "the spec lacks it", f"add the pool or the host of {name} to the spec, then `{REFRESH}`")
    count = sum(_find_pool(spec, each) is pool for each in {*found.view.names, *found.find_unknown_machines()})
    if not pool.hosts and count > pool.most:
        field = "autoscale.max" if pool.autoscale else "count"
        hint = f"set `{field}` of pool {pool.name} to {count}, then `{REFRESH}`"
        raise _not_accepted_error(name, f"its pool has {count} nodes, and the spec allows {pool.most}", hint)
    return _make_lease(name, pool, peer)


def _make_lease(name: str, pool: PoolSpec, peer: Peer) -> Lease:
    return Lease(
        name=name,
        pool=pool.name,
        role=pool.role,
        provider=pool.provider,
        mesh_address=peer.mesh_address,
        pod_cidr=peer.pod_cidr,
        ordinal=0 if pool.hosts else int(name.rpartition("-")[2]),
    )


def _find_pool(spec: ClusterSpec, name: str) -> PoolSpec | None:
    prefix, _, number = name.rpartition("-")
    for pool in spec.pools:
        is_numbered = not pool.hosts and pool.name == prefix and number.isdecimal()
        if is_numbered or any(f"{pool.name}-{host.name}" == name for host in pool.hosts):
            return pool
    return None


def _find_machine(found: Comparison, name: str) -> Machine:
    machines = found.machines.get(name, ())
    if len(machines) != 1:  # a cloned disk has the same keys, so several machines are ambiguous
        raise _not_accepted_error(name, f"its provider lists {len(machines)} machines for it", f"sloth explain {NOT_ACCEPTED}")
    if not machines[0].running:
        raise _not_accepted_error(name, "its machine is stopped", f"start the machine at its provider, then `{REFRESH}`")
    return machines[0]


def _scan_keys_via_witnesses(context: RunContext, found: Comparison, name: str, port: int) -> tuple[str, ...]:
    """Return the host keys that are reported by every witness that can reach the node."""
    peer = found.peers.get(name)
    if peer is None:
        return ()
    layout = layout_of(context.record)
    answers = run_on_witnesses(context, found.cluster, found.witnesses, lambda: scan_host_keys(layout, peer.mesh_address, port))
    seen = [set(keys) for keys in answers if keys]
    return tuple(sorted(set.intersection(*seen))) if seen else ()


def _with_node(record: Record, lease: Lease, known: NodeRecord) -> Record:
    originals = read_created_resources(record, lease.provider)
    if lease.name in originals.nodes:  # the saved resources belong to the node's previous server
        record = with_created_resources(record, lease.provider, replace(originals, nodes=originals.nodes - {lease.name}))
    leases = record.leases if lease in record.leases else (*record.leases, lease)
    return replace(record, leases=leases, nodes={**record.nodes, lease.name: known})


def _resolve_address_conflicts(accepted: Lease, record: Record, spec: ClusterSpec) -> Record:
    """Give new addresses to any nodes that have not joined and whose addresses conflict with the accepted node.

    A refused run may have allocated those addresses from the outdated state. Changing them is safe, because the nodes are not in
    the mesh yet.
    """
    addresses = free_mesh_addresses(spec.mesh.cidr, (lease.mesh_address for lease in record.leases))
    pods = free_pod_cidrs(spec.network.pods, (lease.pod_cidr for lease in record.leases))

    def move(lease: Lease) -> Lease:
        collides = lease.mesh_address == accepted.mesh_address or lease.pod_cidr == accepted.pod_cidr
        known = record.node(lease.name)
        if not collides or known.joined or known.mesh_public_key:
            return lease
        address, pod_cidr = next(addresses, ""), next(pods, "")
        if not (address and pod_cidr):
            raise _not_accepted_error(
                accepted.name, f"{lease.name} has its addresses, and none are free", f"sloth explain {NOT_ACCEPTED}"
            )
        return replace(lease, mesh_address=address, pod_cidr=pod_cidr)

    return replace(record, leases=tuple(map(move, record.leases)))


def _login_failure_error(context: RunContext, found: Comparison, machine: Machine, login: Login, cause: str) -> StateError:
    name = machine.name
    reason = cause.removeprefix(f"{name}: ")
    if not machine.existing:
        return _not_accepted_error(name, reason, f"sloth explain {NOT_ACCEPTED}")
    keys = _scan_keys_via_witnesses(context, found, name, login.port)
    key = fingerprint(keys[-1]) if keys else "the fingerprint on its console"
    return _not_accepted_error(
        name, reason, f"check the `address` of {name} in the spec, set its `hostKey` to {key}, then `{REFRESH}`"
    )


def _host_key_needed_error(name: str, reason: str) -> StateError:
    error = _not_accepted_error(name, reason, f"fill in `{REFRESH} --host-key {name}=FINGERPRINT`")
    error.detail = "read the fingerprint on the machine's console: ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub"
    return error


def _not_accepted_error(name: str, reason: str, hint: str) -> StateError:
    return StateError("state/node-not-accepted", f"{name} was left as it is: {reason}", where=name, hint=hint)
