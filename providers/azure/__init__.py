"""Provider `azure`: virtual machines at Microsoft Azure."""

from __future__ import annotations

from sloth.api import Abilities, Cloud, Credential, Found, Limits, Sdk


def zone_of(location: str) -> str:
    """`westeurope-2` -> `2`; "" without a zone."""
    return location.partition("-")[2]


class Azure(Cloud):
    """Microsoft Azure: one region, one resource group, one network. Locations are the region or its zones."""

    name = "azure"
    reads_id = True
    sdk = Sdk(module="pulumi_azure", plugin="azure", extra="azure")
    abilities = Abilities(balancer=True, dns=True, volumes=True, private=True, spot=True, several_locations=True)
    default_image = "debian-13"
    fallback_images = ("debian-12", "ubuntu-24.04")
    finds_image_ids = True
    limits = Limits(max_volume=65536)  # terraform-provider-azurerm, validate.ManagedDiskSizeGB
    default_network = "10.140.0.0/16"
    names = {"server": (r".{1,64}", "have 64 characters at most"), "volume": (r".{1,80}", "have 80 characters at most")}
    prefixes = (1, 28)  # it is cut into two subnets, which have at least 8 addresses each
    arm_sizes = r"[A-Za-z]+_[A-Z]+[\d-]+[a-z]*p"
    example = {"size": "Standard_D2s_v5", "location": "westeurope"}
    sealed = {"azure:compute/linuxVirtualMachine:LinuxVirtualMachine": ("customData",)}
    credentials = (
        Credential("ARM_CLIENT_ID", "clientId", "Application id of the service principal", secret=False),
        Credential("ARM_CLIENT_SECRET", "clientSecret", "Password of the service principal"),
        Credential("ARM_TENANT_ID", "tenantId", "Id of the Entra tenant", secret=False),
        Credential("ARM_SUBSCRIPTION_ID", "subscriptionId", "Id of the subscription", secret=False, account=True),
    )
    credentials_hint = "create them with az ad sp create-for-rbac and export them: docs/clouds/azure.md"
    # Registering namespaces is for the subscription's owner: nodes need two, and a role that may do it may do too much.
    # The provider refuses both variables together (terraform-provider-azurerm, provider.go), so the user's own is emptied.
    settings = {"ARM_RESOURCE_PROVIDER_REGISTRATIONS": "none", "ARM_SKIP_PROVIDER_REGISTRATION": ""}
    former_settings = {
        r"skip_?provider_?registration\W+cannot be set at the same time": {
            "ARM_RESOURCE_PROVIDER_REGISTRATIONS": "",
            "ARM_SKIP_PROVIDER_REGISTRATION": "true",
        }
    }
    power_on, clear = "az vm start --ids {id}", "az resource delete --ids {ids}"
    clinging = frozenset({"azure:core/resourceGroup:ResourceGroup"})  # not deleted while anything is in it
    longest_wait = 90 * 60.0  # the deletion of a resource group (terraform-provider-azurerm, resource_group_resource.go)
    faults = (
        (r"MissingSubscriptionRegistration", "credentials", "az provider register -n Microsoft.Compute, and Microsoft.Network"),
        (r"AADSTS\d+|AuthorizationFailed|InvalidAuthenticationToken|building account|SubscriptionNotFound", "credentials", ""),
        (r"SkuNotAvailable|AllocationFailed|Overconstrained\w*Allocation|NotAvailableForSubscription", "capacity", ""),
        (r"CannotBeDeleted|NicReservedForAnotherVm|still contains Resources", "in-use", ""),
        (r"AnotherOperation|ConflictError|RetryableError", "in-use", "wait a minute, then run the command again"),
        (r"LocationNotAvailableForResourceType", "not-found", ""),
    )

    def region(self, location: str) -> str:
        """A network is in one region: `westeurope-2` -> `westeurope`."""
        return location.partition("-")[0]

    def unseen_in(self, group: str, parent: str) -> list[Found]:
        """Return a placeholder for what the role cannot see in a resource group. A question; AKS asks it too."""
        found: list[Found] = self._part("groups").unseen_in(group, parent)
        return found


PLUGIN = Azure()
