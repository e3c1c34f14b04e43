"""What others have in the subscription."""

ZONE = "example.com"


def add_strangers(resources):
    """Add a zone with a record, and another tool's cluster whose parts have the names and the tags of ours."""
    resources.add_group("names")
    zone = resources.add("names", "Microsoft.Network/dnsZones", ZONE)
    resources.put(f"{zone}/A/www", {"properties": {"TTL": 300, "ARecords": [{"ipv4Address": "192.0.2.1"}]}})
    resources.add_group("shop")
    for kind, name in {
        "Microsoft.Compute/disks": "shop-work-1-data",
        "Microsoft.Network/loadBalancers": "shop",
        "Microsoft.Network/networkSecurityGroups": "shop-firewall",
        "Microsoft.Network/publicIPAddresses": "shop-balancer-address",
        "Microsoft.Network/virtualNetworks": "shop-network",
    }.items():
        resources.add(
            "shop", kind, name, {"k8s-azure-cluster-name": "shop", "k8s-azure-service": "web/front", "sloth:cluster": "shop"}
        )
