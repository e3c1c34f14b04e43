"""Finds the nodes, keys and upgrades that the running cluster has but the state lacks, without changing anything.

The information comes from witnesses, which are the control-plane nodes whose host keys are in the state. A worker is never a
witness, because the worker could use that role to promote a machine.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Protocol, runtime_checkable

from sloth.cluster.refresh.queries import Answer, AskNodes, Peer, read_peers, read_secret_keys
from sloth.contracts.lifecycle import KeepsSecretKeys
from sloth.errors import raise_all
from sloth.health.nodes import read_readiness
from sloth.health.rule_input_types import UNREACHABLE_CODE, View
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.model import kubernetes_version_rules, secrets_at_rest_key_rotation
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.missed_changes import is_excluded_from_mesh
from sloth.model.node import Lease, Machine
from sloth.model.node_step_types import Script
from sloth.model.plan import MachineRequest
from sloth.phases.check_state_has_encryption_keys import find_unknown_keys
from sloth.phases.collect_health_data import HealthProbe, build_health_view
from sloth.phases.discovery import connect_phases
from sloth.phases.find_machines import list_provider_names
from sloth.runtime.run_context import RunContext


@runtime_checkable
class Adopts(Protocol):
    """An interface for machine providers that keep their own record of resources, which a refresh must update too."""

    def list_unproven(self) -> Sequence[Machine]:
        """List the machines that have the cluster's ID but are omitted from the usual listing because they may be clones."""

    def adopt(self, wanted: Sequence[MachineRequest], names: Collection[str]) -> None:
        """Import the resources of these nodes into the provider state, without changing anything at the provider."""

    def release(self, names: Collection[str]) -> None:
        """Ensure that no resource of these former nodes is deleted."""


@dataclass(frozen=True, kw_only=True)
class Comparison:
    """The condition of the running cluster, as reported by its known control-plane nodes and its providers."""

    cluster: Cluster
    view: View
    witnesses: Sequence[str]
    peers: Mapping[str, Peer | None]  # None if the witnesses disagree
    machines: Mapping[str, Sequence[Machine]]  # by node: the machines proven to be ours, or else possible clones
    secret_keys: secrets_at_rest_key_rotation.Encryption | None  # set if the API servers have keys that the state lacks

    @property
    def is_control_plane_unreachable(self) -> bool:
        """Return whether the control plane has machines but none of them responds."""
        servers = [lease.name for lease in self.view.servers if lease.name in self.machines]
        return bool(servers) and not any(map(self.view.answered, servers))

    def find_unknown_machines(self) -> dict[str, str]:
        """Find the possibly healthy nodes that run on machines unknown to the state, and map each node to the evidence."""
        ready = read_readiness(self.view)
        found = {}
        for name in dict.fromkeys([*self.view.names, *self.peers]):
            if reason := self._explain_unknown_machine(name, ready):
                found[name] = reason
        return found

    def _explain_unknown_machine(self, name: str, ready: Mapping[str, str]) -> str:
        exists = self.has_created_machine(name) or ready.get(name) == "Ready"
        if name not in self.view.names:
            return "it is in the mesh, but not in the state" if exists else ""
        if self.view.answered(name):
            return ""
        if self.view.fact(name).get(UNREACHABLE_CODE) == "connect/host-key-mismatch":
            return "its host key is not the known one"
        if name in self.machines and name not in self.view.running and name not in self.view.stopped:
            return "its server is not the recorded one"
        peer = self.peers.get(name)
        if exists and peer and peer.public_key != self.cluster.record.node(name).mesh_public_key:
            return "it is unreachable, and has another key in the mesh"
        return ""

    def has_created_machine(self, name: str) -> bool:
        """Return whether a provider lists a machine for the node.

        Existing hosts do not count, because the list of those hosts is only copied from the spec.
        """
        return any(not machine.existing for machine in self.machines.get(name, ()))

    def list_removed_nodes(self) -> list[str]:
        """List the nodes in the state that no longer exist in Kubernetes, in the mesh or at a provider."""
        record = self.cluster.record
        in_kubernetes = read_readiness(self.view)
        if not in_kubernetes or not self.witnesses or self.cluster.spec.mesh.kind == "tailscale":
            return []
        present = {*in_kubernetes, *self.peers, *self.witnesses}
        absent = [name for name in self.view.names if name not in present and not self.has_created_machine(name)]
        # Skip the removals that were started from this state, because `up` will finish them.
        settled = [name for name in absent if not record.node(name).leaving and not is_excluded_from_mesh(record, name)]
        return [name for name in settled if record.node(name).joined]

    def list_readdressed_leases(self) -> list[Lease]:
        """Return the current address allocations of the nodes that received new addresses when they were replaced."""
        moved = []
        for lease in self.view.leases:
            peer = self.peers.get(lease.name)
            if peer and (peer.mesh_address, peer.pod_cidr) != (lease.mesh_address, lease.pod_cidr):
                moved.append(replace(lease, mesh_address=peer.mesh_address, pod_cidr=peer.pod_cidr))
        return moved

    def list_unrecorded_nodes(self) -> list[str]:
        """List the nodes that exist in Kubernetes but not in the state, including nodes that are not in the mesh."""
        return sorted(read_readiness(self.view).keys() - set(self.view.names))

    def find_missed_upgrade(self) -> tuple[str, str] | None:
        """Detect an upgrade that the state has missed, and return the oldest and newest versions that the nodes run.

        The two versions are equal if the upgrade is complete.
        """
        record = self.cluster.record
        known = _sort_versions([record.kubernetes_version, str(record.upgrade.get("to", ""))])
        witnessed = self._list_versions(self.witnesses)
        if not known or not witnessed:
            return None
        if kubernetes_version_rules.parse_version(witnessed[-1]) > kubernetes_version_rules.parse_version(known[-1]):
            oldest = self._list_versions(self.view.names)[0]
            return max(oldest, known[0], key=kubernetes_version_rules.parse_version), witnessed[-1]
        # A witness can lag behind if it was unreachable when an earlier refresh recorded the upgrade.
        is_one_behind = (
            kubernetes_version_rules.parse_version(witnessed[0]) < kubernetes_version_rules.parse_version(known[0])
            and witnessed[-1] == known[-1]
        )
        return (witnessed[0], known[-1]) if is_one_behind else None

    def list_unreachable_members(self) -> list[Lease]:
        """List the joined nodes that have a machine but are unreachable, so that their version cannot be verified."""
        record = self.cluster.record
        members = [name for name, node in record.nodes.items() if node.joined and not node.leaving]
        unreachable = [name for name in members if name in self.machines and not self.view.answered(name)]
        return [
            lease for lease in self.view.leases if lease.name in unreachable and not is_excluded_from_mesh(record, lease.name)
        ]

    def _list_versions(self, names: Iterable[str]) -> list[str]:
        # kubeadm upgrades a node's API server before its kubelet.
        return _sort_versions(self.view.fact(name).get(fact) for name in names for fact in ("kube.version", "kube.server"))

    def describe_gaps(self, *, ignored: Collection[str] = ()) -> list[str]:
        """List the nodes and changes that `up` would disconnect or revert if `up` used this state.

        `ignored` lists nodes that the user has given up.
        """
        lines = [f"{name}: {reason}" for name, reason in self.find_unknown_machines().items() if name not in ignored]
        lines += [f"{lease.name}: its mesh address is now {lease.mesh_address}" for lease in self.list_readdressed_leases()]
        if self.secret_keys:
            lines.append("Secrets are encrypted with a newer key")
        if upgrade := self.find_missed_upgrade():
            lines.append(f"the nodes run Kubernetes {' and '.join(dict.fromkeys(upgrade))}")
        return lines


def _sort_versions(texts: Iterable[str]) -> list[str]:
    """Sort the exact versions among these texts, oldest first."""
    parsed = {}
    for text in texts:
        with suppress(ValueError):  # an unreachable node or a corrupt binary reports no version
            parsed[kubernetes_version_rules.parse_version(text)] = text
    return [parsed[numbers] for numbers in sorted(parsed)]


def compare_state_with_cluster(context: RunContext) -> Comparison:
    """Inspect the running cluster, so that the caller can find out whether the saved state is outdated.

    The result contains the nodes' health, the mesh peers that the control plane knows, the machines at the providers, and any
    Secret encryption keys that the state lacks. Only nodes that accept the SSH keys in the state are queried, and nothing is
    changed. Raises SlothError.
    """
    distribution = context.tools.distribution
    phases = [*connect_phases(context.tools), HealthProbe(distribution, api=False)]
    cluster = context.attempt(phases, context.cluster(as_recorded=True))
    witnesses = [node.name for node in cluster.control_plane if cluster.fact(node.name).get("kube.state") == "joined"]
    peers: dict[str, Peer | None] = {}
    if cluster.spec.mesh.kind != "tailscale":
        for answer in run_on_witnesses(context, cluster, witnesses, lambda: read_peers(layout_of(cluster.record))):
            for name, peer in answer.items():
                peers[name] = peer if peers.get(name, peer) == peer else None
    return Comparison(
        cluster=cluster,
        view=build_health_view(cluster, distribution, 0.0),
        witnesses=witnesses,
        peers=peers,
        machines=_list_machines(context, cluster),
        secret_keys=_find_newer_secret_keys(context, cluster, witnesses),
    )


def run_on_witnesses(
    context: RunContext, cluster: Cluster, names: Sequence[str], make_script: Callable[[], Script[Answer]]
) -> list[Answer]:
    """Run a script on each witness (a known control-plane node) and return the results. Raises SlothError if any fails."""
    if not names:
        return []
    logins = tuple(context.login(cluster.node(name), cluster) for name in names)
    phase = AskNodes("Ask the control plane", logins, {name: make_script() for name in names})
    context.run([phase], replace(cluster, record=context.record))
    raise_all(phase.title, list(phase.errors.values()))
    return list(phase.answers.values())


def _list_machines(context: RunContext, cluster: Cluster) -> dict[str, list[Machine]]:
    own: dict[str, list[Machine]] = {}
    unproven: dict[str, list[Machine]] = {}
    for machines in map(context.machines, list_provider_names(cluster)):
        own |= {machine.name: [machine] for machine in machines.survey()}
        for machine in machines.list_unproven() if isinstance(machines, Adopts) else ():
            unproven.setdefault(machine.name, []).append(machine)
    return unproven | own


def _find_newer_secret_keys(
    context: RunContext, cluster: Cluster, witnesses: Sequence[str]
) -> secrets_at_rest_key_rotation.Encryption | None:
    """Return the Secret encryption keys if the API servers have keys that the state lacks.

    If the state did not learn those keys, `up` would overwrite the keys and make the Secrets permanently unreadable.
    """
    distribution = context.tools.distribution
    if not isinstance(distribution, KeepsSecretKeys):
        return None
    unknown = find_unknown_keys(cluster)
    encrypting = [name for name in witnesses if name in unknown or cluster.fact(name).get("kube.encryption")]
    found = run_on_witnesses(context, cluster, encrypting, lambda: read_secret_keys(distribution))
    recorded = secrets_at_rest_key_rotation.parse(cluster.record.encryption) or secrets_at_rest_key_rotation.Encryption()
    newest = max(found, key=lambda each: (each.serial, len(each.keys)), default=recorded)
    if newest.serial <= recorded.serial:
        merged = recorded
        for server in found:
            merged = secrets_at_rest_key_rotation.merge_server_keys(server, merged)
        return merged if unknown and merged.keys != recorded.keys else None
    name = f"key{newest.serial}"
    is_finished = newest.providers == (name, secrets_at_rest_key_rotation.IDENTITY)
    return newest if is_finished else replace(newest, target=name)
