"""Reads the administrator's kubeconfig from a node, renames its entries after the cluster, and saves it in the state."""

from __future__ import annotations

from collections.abc import Callable, Generator
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from sloth.addon_manager.locate_ingress_controller import has_ingress
from sloth.certificates.distribution_protocols import SignsAdministrators
from sloth.certificates.node_certificate_file_type import RENEWAL_DAYS
from sloth.contracts.distribution import Distribution
from sloth.contracts.kubernetes_api_protocol import SERVER_NAME, expires_within, with_expiry
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.mesh.routes import bracket_ipv6
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.phase_and_request_types import BalanceApi, Each, PhaseRequest, PhaseRun, UpdateRecord
from sloth.model.secret import Secret
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.machines.publish_api_dns_name import published_names
from sloth.phases.unreachable import NEW_SETTINGS, NEW_VIRTUAL_IP, is_change_postponed

API_PORT = 6443


@dataclass(frozen=True)
class Kubeconfig:
    """A phase that saves the kubeconfig in the state, with the address at which this computer reaches the API."""

    distribution: Distribution
    title: str = "Kubeconfig"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Ask the provider for the API's address. Read the kubeconfig if it is missing, expires soon or has another address."""
        server = find_working_server(cluster)
        if server is None:
            return cluster
        targets = tuple(node.name for node in cluster.control_plane)
        ingress_nodes = tuple(node.name for node in cluster.nodes) if has_ingress(cluster.spec) else ()
        mesh = {node.name: node.mesh_address for node in cluster.nodes}
        balanced: str = yield BalanceApi(provider=server.lease.provider, targets=targets, ingress=ingress_nodes, forward=mesh)
        virtual_ip = cluster.spec.kubernetes.virtual_ip
        address = virtual_ip.address if virtual_ip else server.machine.address
        endpoint = (
            _prefer_dns_name(cluster, balanced) or f"{cluster.spec.kubernetes.hostname or bracket_ipv6(address)}:{API_PORT}"
        )
        kept = cluster.record.kubeconfig
        # Keep the old address while a change is postponed, because the API's certificates may still lack the new name, or no node
        # may hold the new virtual IP yet.
        is_early = is_change_postponed(cluster, NEW_SETTINGS) or is_change_postponed(cluster, NEW_VIRTUAL_IP)
        if kept and is_early and not balanced and (virtual_ip or cluster.spec.kubernetes.hostname):
            return replace(cluster, endpoint=read_endpoint(kept.reveal()))
        words = kept.reveal().split() if kept else []
        tls_name = _choose_tls_server_name(cluster, endpoint)
        is_due = kept and expires_within(kept, RENEWAL_DAYS)
        if is_due or f"https://{endpoint}" not in words or (tls_name and tls_name not in words):
            text = yield from _issue_kubeconfig(self.distribution, server, cluster, endpoint)
            record = yield UpdateRecord(change=lambda record: replace(record, kubeconfig=text))
            cluster = replace(cluster, record=record)
        return replace(cluster, endpoint=endpoint)


@dataclass(frozen=True)
class ReadKubeconfig:
    """A phase that updates the administrator's certificate in the saved kubeconfig, and keeps the API's address."""

    distribution: Distribution
    title: str = "Kubeconfig"
    report: Callable[[Secret], None] | None = None  # gets it in place of the state, for a run without the lock

    def run(self, cluster: Cluster) -> PhaseRun:
        """Read the kubeconfig again. If the state has no kubeconfig yet, do nothing and leave the first read to `up`."""
        kept, server = cluster.record.kubeconfig, find_working_server(cluster)
        endpoint = read_endpoint(kept.reveal()) if kept else ""
        if server is None or not endpoint:
            return cluster
        text = yield from _issue_kubeconfig(self.distribution, server, cluster, endpoint)
        if self.report:
            self.report(text)
            return cluster
        return replace(cluster, record=(yield UpdateRecord(change=partial(replace, kubeconfig=text))), endpoint=endpoint)


def _issue_kubeconfig(
    distribution: Distribution, server: Node, cluster: Cluster, endpoint: str
) -> Generator[PhaseRequest, Any, Secret]:
    read = yield Each(title=Kubeconfig.title, scripts={server.name: distribution.kubeconfig(server, cluster)})
    text, end = read[server.name], None
    if isinstance(distribution, SignsAdministrators):
        from sloth.certificates.admin_certificate import issue_admin_kubeconfig  # an idle `up` does not need it

        issued = yield Each(
            title=Kubeconfig.title, scripts={server.name: issue_admin_kubeconfig(text, distribution.client_authority())}
        )
        text, end = issued[server.name]
    text = build_named_kubeconfig(text, cluster.spec.name, endpoint, _choose_tls_server_name(cluster, endpoint))
    return with_expiry(text, end) if end else text


def _prefer_dns_name(cluster: Cluster, balancer: str) -> str:
    """Replace the load balancer's address with the DNS name that sloth has pointed at it, if there is such a name.

    The name is preferred because it stays valid if the load balancer is recreated.
    """
    address, _, port = balancer.rpartition(":")
    name = published_names(cluster).get(cluster.spec.network.dns.provider)
    return f"{name.host}:{port}" if name and address.strip("[]") in name.targets else balancer


def read_endpoint(kubeconfig: str) -> str:
    """Return the `host:port` of the first server in the kubeconfig, or "" if there is none."""
    words = kubeconfig.split()
    return next((word.removeprefix("https://") for word in words if word.startswith("https://")), "")


def _choose_tls_server_name(cluster: Cluster, endpoint: str) -> str:
    """Return the kubeconfig's `tls-server-name`, or "" if none is needed.

    The name is needed behind a cloud's load balancer, whose address is not in the API server's certificate.
    """
    if cluster.spec.kubernetes.load_balancer != "provider":
        return ""
    host = endpoint.rpartition(":")[0].strip("[]")
    if any(host in node.machine.sans for node in cluster.control_plane):
        return ""
    return SERVER_NAME


def build_named_kubeconfig(kubeconfig: Secret, name: str, endpoint: str, tls_name: str = "") -> Secret:
    """Return a kubeconfig for `endpoint` that has one cluster and context called `name`, and one user called `NAME-admin`."""
    import yaml

    document = yaml.safe_load(kubeconfig.reveal()) or {}
    if not document.get("clusters") or not document.get("users"):
        return kubeconfig  # a dry run returns an empty kubeconfig
    cluster = {**document["clusters"][0]["cluster"], "server": f"https://{endpoint}"}
    if tls_name:
        cluster["tls-server-name"] = tls_name
    user = f"{name}-admin"
    return Secret(
        yaml_text(
            {
                "apiVersion": "v1",
                "kind": "Config",
                "clusters": [{"name": name, "cluster": cluster}],
                "users": [{"name": user, "user": document["users"][0]["user"]}],
                "contexts": [{"name": name, "context": {"cluster": name, "user": user}}],
                "current-context": name,
            }
        )
    )
