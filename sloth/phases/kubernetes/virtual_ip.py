"""Sets up, updates or removes the API's virtual IP on the control-plane nodes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from ipaddress import IPv4Address

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import AsksReady
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.virtual_ip import INSTALLED, VirtualIpFacts
from sloth.node_setup.admin_kubectl_commands import build_anonymous_readyz_command
from sloth.node_setup.track_and_undo_host_changes import add_paths_to_inventory, list_written_paths
from sloth.node_setup.virtual_ip import READY_SECONDS, Router, install_keepalived_steps, remove_virtual_ip_step, wait_for_holder
from sloth.phases.completion_marker import FOLDER, digest_steps, with_stamp
from sloth.phases.machines.publish_api_dns_name import Dns
from sloth.phases.unreachable import NEW_VIRTUAL_IP, postpone_until_servers_return
from sloth.phases.virtual_ip_check import is_installed, read_virtual_ip_facts, refuse_unusable_virtual_ip

_STAMP = "virtual-ip"
_ROUTER_IDS = 255


@dataclass(frozen=True)
class VirtualIp:
    """A phase that manages the virtual IP. It runs once the API server certificates include the address.

    The nodes themselves never use the virtual IP.
    """

    distribution: Distribution
    title: str = "Virtual IP"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Make the virtual IP match the spec. Raises ConfigError for an unusable address, or StepError if no node takes it."""
        wanted = cluster.spec.kubernetes.virtual_ip
        if cluster.silent_servers:  # each router's configuration depends on the facts of all the others
            installed = {facts.installed for facts in read_virtual_ip_facts(cluster).values()}
            is_current = installed == {wanted.address if wanted else ""}
            return cluster if is_current else postpone_until_servers_return(cluster, NEW_VIRTUAL_IP)
        if wanted is None:
            return (yield from self._remove(cluster))
        refuse_unusable_virtual_ip(cluster)
        is_new = not is_installed(cluster)
        cluster = yield from self._install(cluster, wanted.address)
        if is_new:  # until now, the API's DNS name has pointed to the nodes
            cluster = yield from Dns().run(cluster)
        return cluster

    def _install(self, cluster: Cluster, address: str) -> PhaseRun:
        seen = read_virtual_ip_facts(cluster)
        scripts = {}
        for name, changes in plan_steps(self.distribution, cluster).items():
            paths = list_written_paths(changes)
            steps = [*add_paths_to_inventory(_STAMP, cluster.node(name), paths), *changes]
            # Do not use `Facts.stamped`, because the other nodes must learn about a new peer even with `--target`.
            is_current = cluster.fact(name).get(f"stamp.{_STAMP}") == f"{digest_steps(steps)} ok"
            if not (is_current and seen[name].runs and seen[name].is_loaded):
                scripts[name] = script_from_steps(with_stamp(_STAMP, steps, paths))
        if scripts:
            yield Each(title="set up keepalived", scripts=scripts)
        if scripts or sum(facts.holds for facts in seen.values()) != 1:
            macs = {mac for facts in seen.values() for mac in facts.macs}
            waits = {
                node.name: script_from_steps(wait_for_holder(node, address, macs)) for node in cluster.answering_control_plane
            }
            yield Each(title=f"wait for {address}", scripts=waits)
        updated = {name: replace(cluster.fact(name), values={**cluster.fact(name).values, INSTALLED: address}) for name in seen}
        return replace(cluster, facts={**cluster.facts, **updated}, changed=cluster.changed | frozenset(scripts))

    def _remove(self, cluster: Cluster) -> PhaseRun:
        scripts = {name: script_from_steps(steps) for name, steps in plan_steps(self.distribution, cluster).items()}
        if scripts:
            yield Each(title="remove the virtual IP", scripts=scripts)
        return replace(cluster, changed=cluster.changed | frozenset(scripts))


def plan_steps(distribution: Distribution, cluster: Cluster) -> dict[str, list[Step]]:
    """Return each control-plane node's steps to install the virtual IP, or to remove it if the spec no longer has one."""
    wanted = cluster.spec.kubernetes.virtual_ip
    seen = read_virtual_ip_facts(cluster)
    if wanted is None:
        return {
            name: [remove_virtual_ip_step(f"{FOLDER}/{_STAMP}")]
            for name, facts in seen.items()
            if facts.installed or facts.is_stamped
        }
    if isinstance(distribution, AsksReady):
        ask_ready = distribution.ask_ready(READY_SECONDS)
    else:
        ask_ready = build_anonymous_readyz_command(seconds=READY_SECONDS)
    return {name: install_keepalived_steps(router, ask_ready) for name, router in plan_routers(wanted.address, seen).items()}


def plan_routers(address: str, seen: Mapping[str, VirtualIpFacts]) -> dict[str, Router]:
    """Give each node its peers and a unique priority, so that two nodes do not take over at the same moment."""
    router_id = _choose_router_id(address, {taken for facts in seen.values() for taken in facts.router_ids})
    names = sorted(seen)
    return {
        name: Router(
            address=address,
            interface=seen[name].interface,
            source=seen[name].source,
            peers=tuple(seen[peer].source for peer in names if peer != name),
            router_id=router_id,
            priority=250 - rank * (200 // len(names)),
        )
        for rank, name in enumerate(names)
    }


def _choose_router_id(address: str, taken: set[int]) -> int:
    """Choose a router ID that no keepalived on these hosts uses. Other machines never receive the unicast packets."""
    candidates = [(int(IPv4Address(address)) + offset) % _ROUTER_IDS + 1 for offset in range(_ROUTER_IDS)]
    return next((candidate for candidate in candidates if candidate not in taken), candidates[0])
