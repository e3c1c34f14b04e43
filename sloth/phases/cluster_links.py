"""Reads the clusters that the spec links to, sets up links and mesh clients on the nodes, and adds the links to CoreDNS."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from sloth import registry
from sloth.contracts.distribution import Distribution
from sloth.errors import ConfigError, ManyErrors, SlothError
from sloth.mesh import client_and_link_setup_steps
from sloth.mesh.link_dns import DNS_OBJECTS, ZONE, DnsObject, render_server_blocks
from sloth.mesh.linked_cluster_addressing import Link, check_links, list_active_links, read_linked_clusters
from sloth.mesh.wireguard_client_config import check_clients
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.detect_nftables_bypass import KEEP_FILTER, list_limited_clients, may_bypass_nftables
from sloth.model.linked_cluster import LinkedCluster
from sloth.model.node import Machine, Node
from sloth.model.node_step_types import Do, Step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, Say, SurveyMachines, UpdateRecord
from sloth.model.spec import ClusterSpec, LinkSpec
from sloth.node_setup.track_and_undo_host_changes import add_paths_to_inventory, list_written_paths
from sloth.phases.completion_marker import FOLDER, digest_steps, with_stamp
from sloth.phases.find_control_plane_node import build_api_request, find_working_server
from sloth.phases.find_machines import list_provider_names
from sloth.phases.mesh.check_linked_cluster_routes import warn_about_unroutable_pairs
from sloth.phases.mesh.track_pending_revocations import record_revoked_access

if TYPE_CHECKING:
    from sloth.kube import Client

STAMP = "guests"  # a node with this completion marker, valid or not, may have links or clients


@dataclass(frozen=True)
class ReadLinks:
    """A phase that reads the clusters that the spec links to.

    It runs before machines are created, because overlapping address ranges cannot be changed afterwards.
    """

    read: Callable[[LinkSpec], LinkedCluster | None]  # returns None if the cluster does not exist
    title: str = "Linked clusters"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Save the current details of the linked clusters, for later phases and for the autoscaler. Raises ConfigError."""
        check_clients(cluster.spec, cluster.record)
        known = read_linked_clusters(cluster.record)
        for link in cluster.spec.mesh.links:
            name = link.cluster
            try:
                found = self.read(link)
            except (SlothError, ManyErrors) as error:
                if link.file and isinstance(error, ConfigError):
                    raise
                yield Say(text=f"cannot read cluster {name}, so its link stays as it is: {error}", warning=True)
                continue
            if found:
                known[name] = found
            elif name in known:
                known[name] = replace(known[name], nodes=())
            if not found or not found.nodes:
                yield Say(text=f"cluster {name} does not exist: run `sloth up` again when it does, to link it", warning=True)
        links = tuple(each.as_dict() for each in known.values())
        if links:
            spec = cluster.spec
            networks = [text for name in list_provider_names(cluster) for text in registry.provider(name).networks(spec).values()]
            hosts: list[Machine] = []
            for provider in dict.fromkeys(pool.provider for pool in spec.pools if pool.hosts):
                hosts += yield SurveyMachines(provider=provider)
            check_links(spec, cluster.record, list_active_links(spec, replace(cluster.record, links=links)), networks, hosts)
        if links == cluster.record.links:
            return cluster
        return replace(cluster, record=(yield UpdateRecord(change=lambda record: replace(record, links=links))))


@dataclass(frozen=True)
class SetUpLinksAndClients:
    """A phase that sets up links and mesh clients on the nodes. It does nothing in clusters that never had either."""

    title: str = "Links and clients"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Update the nodes whose completion marker is outdated or whose service has stopped."""
        links, scripts = list_active_links(cluster.spec, cluster.record), {}
        for node in cluster.answering:
            fact = cluster.fact(node.name)
            if files := client_and_link_setup_steps.render_guest_files(node, cluster, links):
                steps = client_and_link_setup_steps.install_steps(files)
                stopped = fact.get(f"stamp.{STAMP}") and fact.get("guests.applied") != "ok"
                if stopped or not fact.stamped(STAMP, digest_steps(steps)):
                    scripts[node.name] = script_from_steps(_with_completion_marker(node, steps))
            elif fact.get(f"stamp.{STAMP}"):
                scripts[node.name] = script_from_steps(
                    [client_and_link_setup_steps.removal_step(), Do(title=f"remove stamp {STAMP}", run=f"rm -f {FOLDER}/{STAMP}")]
                )
        if scripts:
            yield Say(text=_describe_allowed_guests(cluster.spec, links))
            yield Each(title=self.title, scripts=scripts)
        if text := _describe_ebpf_bypass(cluster):
            yield Say(text=text, warning=True)
        yield from warn_about_unroutable_pairs(cluster, links)
        return (yield from record_revoked_access(replace(cluster, changed=cluster.changed | frozenset(scripts))))


def _describe_ebpf_bypass(cluster: Cluster) -> str:
    """Describe how eBPF routing affects the clients with a limited `reach`, or return "" if it does not affect them."""
    if list_limited_clients(cluster.spec) and may_bypass_nftables(cluster.spec):
        return f"clients may reach pods and Services whatever their `reach` is: eBPF routing bypasses it; {KEEP_FILTER}"
    if nodes := [node.name for node in cluster.answering if cluster.fact(node.name).get("guests.bypassed")]:
        return f"clients with a limited `reach` are shut out of {', '.join(nodes)} until Cilium there has the spec's routing"
    return ""


def _describe_allowed_guests(spec: ClusterSpec, links: Sequence[Link]) -> str:
    """Describe who will be allowed into the mesh. A plan must show this, and the steps list only file names."""
    clients = [f"client {client.name} ({', '.join(client.reach)})" for client in spec.mesh.clients]
    names = [*(f"cluster {link.name}" for link in links), *clients]
    return f"the mesh will let in {', '.join(names) or 'only its nodes'}"


def _with_completion_marker(node: Node, steps: list[Step]) -> list[Step]:
    """Add a completion marker to the steps.

    The steps first invalidate the old marker instead of removing it, so that the links and clients of an interrupted run are
    still found.
    """
    _, *rest = with_stamp(STAMP, steps, list_written_paths(steps))
    begin = Do(title=f"begin {STAMP}", run=f"mkdir -p -m 0700 {FOLDER} && echo unfinished >{FOLDER}/{STAMP}")
    return [*add_paths_to_inventory(STAMP, node, [client_and_link_setup_steps.FOLDER, *list_written_paths(steps)]), begin, *rest]


@dataclass(frozen=True)
class ConfigureLinkDns:
    """A phase that configures CoreDNS to resolve the Services of linked clusters.

    A link that was removed from the spec stays in the state until its DNS names are deleted.
    """

    distribution: Distribution
    title: str = "Names of linked Services"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Update the CoreDNS configuration.

        The configuration is compared on every run, because distributions and their upgrades also write the CoreDNS objects.
        """
        server = find_working_server(cluster)
        if not cluster.record.links or server is None:
            return cluster
        blocks = render_server_blocks(cluster.spec, list_active_links(cluster.spec, cluster.record))
        target = DNS_OBJECTS[self.distribution.coredns]
        title = f"{'serve' if blocks else 'stop serving'} {ZONE}: {target.kind} {target.name}"
        work = partial(write_coredns_blocks, target, blocks)
        if (yield build_api_request(title, server, cluster, work, awaits=server.name in cluster.fresh)):
            cluster = replace(cluster, changed=cluster.changed | {server.name})
        wanted = {link.cluster for link in cluster.spec.mesh.links}
        kept = tuple(each for each in cluster.record.links if each["name"] in wanted)
        if kept == cluster.record.links:
            return cluster
        return replace(cluster, record=(yield UpdateRecord(change=lambda record: replace(record, links=kept))))


def write_coredns_blocks(target: DnsObject, blocks: str, client: Client, say: Callable[[str], None]) -> bool:
    """Write the server blocks to the CoreDNS object, and return whether the object changed.

    CoreDNS reloads the configuration by itself, and keeps the old configuration if the new one is invalid.
    """
    namespace = "kube-system"
    found = client.list(target.kind, namespace, fields=f"metadata.name={target.name}")
    empty = {"apiVersion": target.api_version, "kind": target.kind, "metadata": {"name": target.name, "namespace": namespace}}
    item = {**empty, **next(iter(found), {})}
    old = item.get(target.field) or {}
    new = target.edit(old, blocks)
    if new == old:
        if blocks and not new:
            say(f"{namespace} has no {target.kind} {target.name}: {ZONE} is not served")
        return False
    if not new:
        client.delete(target.kind, target.name, namespace, version=item["metadata"]["resourceVersion"])
    else:
        (client.replace if found else client.create)({**item, target.field: new})
    say("CoreDNS takes up to two minutes to follow")
    return True
