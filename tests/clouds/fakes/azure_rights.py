"""Actions that the Azure plugin's requests take.

Which requests it makes: hashicorp/terraform-provider-azurerm, internal/services. What each takes: learn.microsoft.com/azure/
role-based-access-control/permissions. A change is asked after until it is done, each service at an address of its own.
"""

from __future__ import annotations

_N, _C = "azure:network/", "azure:compute/"
_NETWORK = ("Microsoft.Network/locations/operations/read", "Microsoft.Network/locations/operationResults/read")
_MACHINES = ("Microsoft.Compute/locations/operations/read",)
# That of disks is another one: it is among the rights that learn.microsoft.com/azure/aks/concepts-identity lists for Azure disks.
_DISKS = ("Microsoft.Compute/locations/diskOperations/read",)
_KINDS = {  # token -> resource type, and what a change is asked after by
    "azure:core/resourceGroup:ResourceGroup": (
        "Microsoft.Resources/subscriptions/resourceGroups", ("Microsoft.Resources/subscriptions/operationresults/read",)
    ),
    f"{_N}virtualNetwork:VirtualNetwork": ("Microsoft.Network/virtualNetworks", _NETWORK),
    f"{_N}subnet:Subnet": ("Microsoft.Network/virtualNetworks/subnets", _NETWORK),
    f"{_N}networkSecurityGroup:NetworkSecurityGroup": ("Microsoft.Network/networkSecurityGroups", _NETWORK),
    f"{_N}subnetNetworkSecurityGroupAssociation:SubnetNetworkSecurityGroupAssociation": (
        "Microsoft.Network/virtualNetworks/subnets", ("Microsoft.Network/networkSecurityGroups/join/action", *_NETWORK)
    ),
    f"{_N}publicIp:PublicIp": ("Microsoft.Network/publicIPAddresses", _NETWORK),
    f"{_N}natGateway:NatGateway": ("Microsoft.Network/natGateways", _NETWORK),
    f"{_N}natGatewayPublicIpAssociation:NatGatewayPublicIpAssociation": (
        "Microsoft.Network/natGateways", ("Microsoft.Network/publicIPAddresses/join/action", *_NETWORK)
    ),
    f"{_N}subnetNatGatewayAssociation:SubnetNatGatewayAssociation": (
        "Microsoft.Network/virtualNetworks/subnets", ("Microsoft.Network/natGateways/join/action", *_NETWORK)
    ),
    f"{_N}networkInterface:NetworkInterface": (
        "Microsoft.Network/networkInterfaces",
        ("Microsoft.Network/virtualNetworks/subnets/join/action", "Microsoft.Network/publicIPAddresses/join/action", *_NETWORK),
    ),
    f"{_C}availabilitySet:AvailabilitySet": ("Microsoft.Compute/availabilitySets", ()),
    f"{_C}managedDisk:ManagedDisk": ("Microsoft.Compute/disks", _DISKS),
    # With a machine goes its system disk, by a request of its own (linux_virtual_machine_resource.go, DeleteOSDiskOnDeletion).
    f"{_C}linuxVirtualMachine:LinuxVirtualMachine": (
        "Microsoft.Compute/virtualMachines",
        ("Microsoft.Network/networkInterfaces/join/action", "Microsoft.Compute/disks/read", "Microsoft.Compute/disks/write",
         "Microsoft.Compute/disks/delete", *_DISKS, *_MACHINES),
    ),
    f"{_C}dataDiskAttachment:DataDiskAttachment": (
        "Microsoft.Compute/virtualMachines", ("Microsoft.Compute/disks/read", *_MACHINES)
    ),
    "azure:lb/loadBalancer:LoadBalancer": (
        "Microsoft.Network/loadBalancers", ("Microsoft.Network/publicIPAddresses/join/action", *_NETWORK)
    ),
    "azure:lb/backendAddressPool:BackendAddressPool": ("Microsoft.Network/loadBalancers", _NETWORK),
    "azure:lb/backendAddressPoolAddress:BackendAddressPoolAddress": (
        "Microsoft.Network/loadBalancers/backendAddressPools",
        ("Microsoft.Network/virtualNetworks/joinLoadBalancer/action", *_NETWORK),
    ),
    "azure:lb/probe:Probe": ("Microsoft.Network/loadBalancers", _NETWORK),
    "azure:lb/rule:Rule": ("Microsoft.Network/loadBalancers", _NETWORK),
}  # fmt: skip

RIGHTS = {
    f"{method} {token}": (f"{kind}/{verb}", *(also if method != "Read" else ()))
    for token, (kind, also) in _KINDS.items()
    for method, verb in {"Create": "write", "Read": "read", "Update": "write", "Delete": "delete"}.items()
} | {
    "azure:lb/getBackendAddressPool:getBackendAddressPool": ("Microsoft.Network/loadBalancers/backendAddressPools/read",),
    "azure:core/getResources:getResources": ("Microsoft.Resources/subscriptions/resources/read",),
    "azure:core/getResourceGroup:getResourceGroup": ("Microsoft.Resources/subscriptions/resourceGroups/read",),
    "azure:core/getLocation:getLocation": ("Microsoft.Resources/subscriptions/locations/read",),
    "azure:network/getVirtualNetwork:getVirtualNetwork": ("Microsoft.Network/virtualNetworks/read",),
    "azure:compute/getVirtualMachine:getVirtualMachine": (
        "Microsoft.Compute/virtualMachines/read", "Microsoft.Compute/virtualMachines/instanceView/read",
        "Microsoft.Network/networkInterfaces/read", "Microsoft.Network/publicIPAddresses/read",
    ),
    "azure:compute/getPlatformImage:getPlatformImage": (
        "Microsoft.Compute/locations/publishers/artifacttypes/offers/skus/versions/read",
    ),
}  # fmt: skip
