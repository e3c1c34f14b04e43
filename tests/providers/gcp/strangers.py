"""What the project holds before sloth comes, and must hold unchanged afterwards."""

from tests.providers.gcp.compute import REGION, ROOT

DOMAIN = "example.com"
ZONE = f"{ROOT}/zones/{REGION}-b"


def add_strangers(api, cluster):
    """Add another tool's cluster of the same name, another cluster of sloth's, a grant, and zones that are in use."""
    _add_cluster(api.compute, cluster, {"goog-k8s-cluster-name": cluster}, "")
    labels = {"sloth-cluster": f"{cluster}-2", "sloth-node": "work-1"}
    _add_cluster(api.compute, f"{cluster}-2", labels, f"sloth:cluster={cluster}-2")
    account = api.iam.create_account(f"{cluster}-2-nodes", {"displayName": f"sloth:cluster={cluster}-2"})
    api.iam.grant("roles/container.defaultNodeServiceAccount", f"serviceAccount:{account['email']}")
    for visibility, host in (("private", "api"), ("public", "www")):
        zone = api.dns.create_zone(DOMAIN, visibility)
        api.dns.change(zone, [{"name": f"{host}.{DOMAIN}.", "type": "A", "ttl": 60, "rrdatas": ["203.0.113.1"]}])


def add_open_rule(compute, name, network):
    """Add a firewall rule that admits everybody to SSH. Return its path."""
    path = f"{ROOT}/global/firewalls/{name}"
    allowed = [{"IPProtocol": "tcp", "ports": ["22"]}]
    compute.create(path, {"network": network, "priority": 1000, "sourceRanges": ["0.0.0.0/0"], "allowed": allowed})
    return path


def add_ingress(compute, name, network, subnet):
    """Add what GKE's controller creates in a network for an Ingress."""
    add_open_rule(compute, f"k8s-fw-l7--{name}", network)
    group = {"network": network, "subnetwork": subnet, "networkEndpointType": "GCE_VM_IP_PORT", "size": 0}
    compute.create(f"{ZONE}/networkEndpointGroups/k8s1-{name}", group)


def _add_cluster(compute, name, labels, description):
    network = f"{ROOT}/global/networks/{name}"
    subnet = f"{ROOT}/regions/{REGION}/subnetworks/{name}"
    compute.create(network, {"description": description})
    compute.create(subnet, {"description": description, "network": network, "ipCidrRange": "10.9.0.0/24"})
    add_open_rule(compute, f"{name}-open", network)
    add_ingress(compute, name, network, subnet)
    compute.create(f"{ROOT}/regions/{REGION}/addresses/{name}-node", {"labels": labels})
    compute.create(f"{ZONE}/disks/{name}-data", {"labels": labels, "sizeGb": "50"})
    boot = {"boot": True, "initializeParams": {"diskSizeGb": 10, "diskType": f"{ZONE}/diskTypes/pd-balanced"}}
    compute.create(
        f"{ZONE}/instances/{name}-node", {"labels": labels, "disks": [boot], "networkInterfaces": [{"subnetwork": subnet}]}
    )
