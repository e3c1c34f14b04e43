"""Implements `sloth kube cluster-info`, which many scripts use to check that a cluster responds."""

from __future__ import annotations

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import verb
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome
from sloth.model.text_formatting import make_printable


@verb("cluster-info", "sloth kube cluster-info", many=True)
def cluster_info(target: KubeTarget) -> Outcome:
    """Show the addresses of the API server and of the cluster's own services."""
    with target.client() as client:
        services = client.list("services", target.namespace or "kube-system", labels="kubernetes.io/cluster-service=true")
        server = client.connection.server
    lines = [f"Kubernetes control plane is running at {server}"]
    for each in services:
        name = each["metadata"]["labels"].get("kubernetes.io/name") or each["metadata"]["name"]
        lines.append(make_printable(f"{name} is running at {_format_service_url(server, each)}"))
    return Outcome("KubeClusterInfo", text="\n".join(lines))


def _format_service_url(server: str, service: Object) -> str:
    """Return a Service's URL at its load balancer, or else through the API server's proxy (kubectl: pkg/cmd/clusterinfo)."""
    meta, ports = service["metadata"], service["spec"].get("ports") or [{}]
    if balancers := ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress"):
        host = balancers[0].get("ip") or balancers[0].get("hostname")
        return " ".join(f"http://{host}:{port.get('port')}" for port in ports)
    name = f"{meta['name']}:{ports[0].get('name', '')}"
    name = f"https:{name}" if ports[0].get("name") == "https" or ports[0].get("port") == 443 else name.rstrip(":")
    return f"{server}/api/v1/namespaces/{meta['namespace']}/services/{name}/proxy"
