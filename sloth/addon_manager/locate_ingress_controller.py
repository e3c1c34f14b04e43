"""Determines whether a cluster has an ingress controller, and at which address the controller is reached."""

from __future__ import annotations

from ipaddress import ip_address
from typing import Any

from sloth import registry
from sloth.addon_manager.choose_nodes_for_dns_records import choose_ingress_node, choose_ingress_nodes, rank_lifetime
from sloth.addon_manager.definition import load_addon_for_spec
from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.model.bundled_components import INGRESS, INGRESS_PORTS, format_entry_point_name, has_bundled_ingress
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.persistent_public_ip_tags import KEEP_ADDRESSES
from sloth.model.spec import AddonSpec, ClusterSpec, PoolSpec


def has_ingress(spec: ClusterSpec) -> bool:
    """Return whether the spec has an ingress addon, or the distribution includes a controller that is not disabled."""
    named = [load_addon_for_spec(addon_spec) for addon_spec in spec.addons if addon_spec.enabled]
    return has_bundled_ingress(spec) or any(INGRESS in declared.provides for declared in named)


def has_own_ingress(spec: ClusterSpec) -> bool:
    """Return whether sloth's Traefik or the distribution's controller should be running."""
    return has_bundled_ingress(spec) or any(
        _is_enabled_catalogue_addon(entry) and entry.name == "traefik" for entry in spec.addons
    )


def list_ingress_addons(spec: ClusterSpec) -> list[str]:
    """Name the ingress controllers that the spec installs from the catalogue."""
    return [
        entry.name
        for entry in spec.addons
        if _is_enabled_catalogue_addon(entry) and INGRESS in load_addon_for_spec(entry).provides
    ]


def _is_enabled_catalogue_addon(entry: AddonSpec) -> bool:
    return entry.enabled and not entry.external


def _has_balancer(entry: AddonSpec) -> bool:
    return bool(entry.values.get("loadBalancer"))


def publishes_balancer_address(entry: AddonSpec) -> bool:
    """Return whether an ingress controller gives Ingresses the address of its load balancer."""
    return _has_balancer(entry) and not entry.values.get("address")


def list_ingress_with_balancer(spec: ClusterSpec) -> list[AddonSpec]:
    """Return the ingress controllers that sloth installs with a Service of type LoadBalancer, which has the addon's name."""
    asking = [entry for entry in spec.addons if _is_enabled_catalogue_addon(entry) and _has_balancer(entry)]
    return [
        entry
        for entry in asking
        if INGRESS in load_addon_for_spec(entry).provides and not load_addon_for_spec(entry).is_included_in(spec)
    ]


def closed_ingress_warning(spec: ClusterSpec) -> str:
    """Return a warning if the ingress controller listens on cloud machines whose firewall opens neither of its ports."""
    if registry.managed(spec.kubernetes.distribution):
        return ""
    if _opens_ingress_ports(spec):
        return ""
    controller, pools = _find_listening_pools(spec)
    public = [pool for pool in pools if pool.options.get("public") is not False]
    clouds = sorted({pool.provider for pool in public if find_cloud(pool.provider)})
    if not clouds:
        return ""
    advice = f"set spec.access.ports: {list(INGRESS_PORTS)}"
    return f"{controller} cannot be reached from outside at {' and '.join(clouds)}, because the firewall is closed: {advice}"


def _opens_ingress_ports(spec: ClusterSpec) -> bool:
    return any(opened.protocol == "tcp" and opened.port in INGRESS_PORTS for opened in spec.access.ports)


def needs_host_ports(spec: ClusterSpec) -> bool:
    """Return whether visitors may come to the nodes' own ports 80 and 443, and not only through the controller's Service."""
    if not any(entry.name == "traefik" and publishes_balancer_address(entry) for entry in spec.addons):
        return True
    # Only at a cloud does the spec say whether the ports are closed.
    return _opens_ingress_ports(spec) or not all(find_cloud(pool.provider) for pool in spec.pools)


def with_surge_rollout(item: dict[str, Any]) -> dict[str, Any]:
    """Let a DaemonSet start a new pod before stopping the old pod.

    The DaemonSet stays unchanged if both pods would need the same port on the node, or if a patch has set the update strategy.
    """
    if item["kind"] != "DaemonSet":
        return item
    from sloth.kube.workloads.typed_view_base import part, parts  # `sloth validate` does without the client

    spec = part(item, "spec")
    pod = part(part(spec, "template"), "spec")
    ports = [port for container in parts(pod, "containers") for port in parts(container, "ports")]
    if "updateStrategy" in spec or pod.get("hostNetwork") or any(port.get("hostPort") for port in ports):
        return item
    return {**item, "spec": {**spec, "updateStrategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}}}


def _find_listening_pools(spec: ClusterSpec) -> tuple[str, list[PoolSpec]]:
    """Return the ingress controller's name, and the pools whose node addresses reach the controller.

    The list of pools is empty if the controller is behind a load balancer.
    """
    enabled = [(addon_spec, load_addon_for_spec(addon_spec)) for addon_spec in spec.addons if addon_spec.enabled]
    pools = [pool for pool in spec.pools if pool.count or pool.autoscale]
    if has_bundled_ingress(spec):
        distribution = spec.kubernetes.distribution
        # K3s' Traefik has a Service of type LoadBalancer, which an addon may serve. RKE2's controllers use the nodes' ports.
        balanced = distribution == "k3s" and any("load-balancer" in declared.provides for _, declared in enabled)
        return f"the ingress controller of {distribution}", [] if balanced else pools
    for addon_spec, declared in enabled:
        values = addon_spec.values
        if INGRESS in declared.provides and not _has_balancer(addon_spec) and not values.get("address"):
            selector = values.get("nodes", {})
            selected = [pool for pool in pools if selector.items() <= {**pool.labels, "sloth.dev/pool": pool.name}.items()]
            workers = [pool for pool in selected if pool.role == "worker"]
            return f"addon {addon_spec.name}", workers or selected
    return "", []


def build_ingress_facts(addon_spec: AddonSpec, cluster: Cluster) -> dict[str, str]:
    """Return the values of `${cluster.ingress.NAME}` in manifests.

    One of `ip`, `hostname` and `service` gives the address for the status of Ingresses.
    """
    addon, values = load_addon_for_spec(addon_spec), addon_spec.values
    if INGRESS not in addon.provides:
        return {}
    if publishes_balancer_address(addon_spec):
        return {"ingress.service": f"{addon.namespace}/{addon.name}"}
    node = choose_ingress_node(cluster, values.get("nodes", {}))
    address = values.get("address") or (node.machine.address if node else "")
    try:
        return {"ingress.ip": str(ip_address(address))}
    except ValueError:
        return {"ingress.hostname": address.lower()}


def build_tcp_port_facts(spec: ClusterSpec, proxy_network: str = "") -> dict[str, list[Any]]:
    """Return the values of `${cluster.tcp.NAME}` in Traefik's manifests: the list entries for its additional TCP ports."""
    numbers = next((entry.values.get("tcpPorts", ()) for entry in spec.addons if entry.name == "traefik"), ())
    ports = {format_entry_point_name(port): port for port in numbers}
    arguments = [f"--entryPoints.{name}.address=:{port}" for name, port in ports.items()]
    if proxy_network:  # the balancer sends the header on all its ports
        arguments += [f"--entryPoints.{name}.proxyProtocol.trustedIPs={proxy_network}" for name in ports]
    if ports:  # else sites are served there too, and Traefik waits for the client to speak first
        arguments += ["--entryPoints.web.asDefault=true", "--entryPoints.websecure.asDefault=true"]
    on_host = bool(ports) and needs_host_ports(spec)
    return {
        "tcp.arguments": arguments,
        "tcp.containerPorts": [
            {"name": name, "containerPort": port} | ({"hostPort": port} if on_host else {}) for name, port in ports.items()
        ],
        "tcp.servicePorts": [{"name": name, "port": port, "targetPort": name} for name, port in ports.items()],
        "tcp.policyPorts": [{"protocol": "TCP", "port": port} for port in numbers],
    }


def publishes_node_address(spec: ClusterSpec) -> bool:
    """Return whether an ingress controller gives Ingresses the address of a node that sloth has chosen."""
    return any(not entry.values.get("address") for entry in _list_ingress_without_balancer(spec))


def _list_ingress_without_balancer(spec: ClusterSpec) -> list[AddonSpec]:
    entries = [entry for entry in spec.addons if entry.enabled and not publishes_balancer_address(entry)]
    return [
        entry
        for entry in entries
        if INGRESS in load_addon_for_spec(entry).provides and not load_addon_for_spec(entry).is_included_in(spec)
    ]


def _list_dns_record_pools(spec: ClusterSpec) -> list[PoolSpec]:
    """Return the pools from which the address for DNS records is chosen."""
    # The distribution's controller is installed even if the cluster has no use for it.
    is_unused = has_bundled_ingress(spec) and not any(entry.values.get("domain") for entry in spec.addons)
    return [] if is_unused or registry.managed(spec.kubernetes.distribution) else _find_listening_pools(spec)[1]


def find_address_pool(spec: ClusterSpec) -> PoolSpec | None:
    """Return the pool that `choose_ingress_node` prefers, or None if the sites are reached through a load balancer."""

    def rank(pool: PoolSpec) -> tuple[bool, ...]:
        return pool.role != "worker", bool(pool.taints), pool.options.get("public") is False, *rank_lifetime(pool)

    return min(_list_dns_record_pools(spec), key=rank, default=None)


def list_keeping_pools(spec: ClusterSpec, provider: str) -> list[str]:
    """List the provider's pools that keep their public addresses.

    A pool's own option takes precedence. Without the option, a pool keeps its addresses if visitors connect to these addresses.
    """
    cloud = find_cloud(provider)
    serving = _list_dns_record_pools(spec) if cloud and cloud.abilities.addresses and _opens_ingress_ports(spec) else []
    pools = [pool for pool in spec.pools if pool.provider == provider and pool.options.get("public") is not False]
    return [pool.name for pool in pools if pool.options.get(KEEP_ADDRESSES, pool in serving)]


def find_address_node(cluster: Cluster) -> str:
    """Return the node whose address is recommended for DNS records, or "". The autoscaler never removes this node."""
    values = next((entry.values for entry in _list_ingress_without_balancer(cluster.spec)), {})
    if address := values.get("address"):
        return next((node.name for node in cluster.nodes if node.machine.address == address), "")
    node = choose_ingress_node(cluster, values.get("nodes", {})) if _list_dns_record_pools(cluster.spec) else None
    return node.name if node else ""


def list_site_addresses(cluster: Cluster) -> list[str]:
    """List the nodes' addresses for DNS records, beginning with the one that Ingresses show. Empty if sloth chooses no node."""
    values = next((entry.values for entry in _list_ingress_without_balancer(cluster.spec)), {})
    nodes = choose_ingress_nodes(cluster, values.get("nodes", {})) if publishes_node_address(cluster.spec) else []
    return [node.machine.address.lower() for node in nodes]


def list_dns_targets(entry: AddonSpec, cluster: Cluster) -> list[str]:
    """List the IP addresses that external-dns should publish for a site, or none if the status of its Ingress is enough."""
    has_publisher = any(each.name == "external-dns" and each.enabled for each in cluster.spec.addons)
    if not (has_publisher and entry.values.get("ingressClass", "traefik") == "traefik"):
        return []
    try:
        found = [ip_address(address) for address in list_site_addresses(cluster)]
    except ValueError:  # a name can have only one CNAME record
        return []
    alike = [str(address) for address in found if address.is_global == found[0].is_global]
    return alike if len(alike) > 1 else []


def list_transient_addresses(cluster: Cluster) -> dict[str, str]:
    """Map the address of each node that the autoscaler may remove to the name of that node."""
    pools = {pool.name for pool in cluster.spec.pools if pool.autoscale}
    kept = find_address_node(cluster) if pools else ""
    return {node.machine.address: node.name for node in cluster.nodes if node.lease.pool in pools and node.name != kept}


def short_lived_address_warning(spec: ClusterSpec) -> str:
    """Return a warning if no node that runs the ingress controller is certain to keep its address."""
    pool = find_address_pool(spec)
    if pool and pool.options.get("spot"):
        problem, advice = "has spot machines", "add a pool without `spot`"
    elif pool and pool.autoscale and not pool.autoscale.min:
        problem, advice = "can be empty", "set its `autoscale.min` to 1"
    else:
        return ""
    return f"no address lasts for a DNS record, because pool {pool.name} {problem}: {advice}, or use a load balancer"
