"""The `azure` provider, which creates virtual machines on Microsoft Azure."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from sloth.api import Abilities, Cloud, ClusterSpec, Found, Limits, Sdk, Secret, Sizing, SlothError, SystemDisk, not_possible

from .login import CLI, CREDENTIALS, MANAGED, build_login_variables, choose_login

_PREMIUM_STORAGE = r"Standard_([DG]S\d.*|[A-Z]+[-\d]+[a-z]*s[a-z]*(_.*)?)"  # machine types whose feature letters include `s`
# In GiB. The Pulumi plugin deallocates a machine to grow a disk to this size, and Azure refuses to grow a disk beyond this size
# on a running machine.
_LARGE_DISK = 4096
_NEEDS_STOP = "Azure needs the machine deallocated; drain the node, enlarge the disk in the portal, then sloth up"


def zone_of(location: str) -> str:
    """Return the zone of a location, such as `2` for `westeurope-2`, or "" if the location has no zone."""
    return location.partition("-")[2]


def _find_volume_obstacle(machine_type: str, present: int, wanted: int) -> str:
    """Return an explanation if resizing the volume would make the Pulumi plugin deallocate the machine, or "" otherwise.

    The rule comes from terraform-provider-azurerm, compute/no_downtime_resize.go.
    """
    is_online = re.fullmatch(_PREMIUM_STORAGE, machine_type, re.IGNORECASE) and not present <= _LARGE_DISK <= wanted
    return "" if is_online else _NEEDS_STOP


class Azure(Cloud):
    """Microsoft Azure: one region, one resource group, one network. Locations are the region or its zones."""

    name = "azure"
    reads_id = True
    sdk = Sdk(module="pulumi_azure", plugin="azure", extra="azure")
    abilities = Abilities(balancer=True, dns=True, volumes=True, private=True, spot=True, several_locations=True, existing=True)
    sizing = Sizing(
        server="size",
        volume="diskSizeGb",
        volume_obstacle=_find_volume_obstacle,
        system_disk=SystemDisk(
            option="diskSize", default=64, minimum=30, maximum=2048, path="osDisk.diskSizeGb", obstacle=_NEEDS_STOP
        ),
    )
    fixed_existing = ("resourceGroup", "network", "subnet")
    role_field = "identity"
    token_addresses = ("169.254.169.254", "168.63.129.16")  # the metadata service, and the host service for the VM agent
    needs_bastion = True
    default_image = "debian-13"
    fallback_images = ("debian-12", "ubuntu-24.04")
    finds_image_ids = True
    limits = Limits(max_volume=65536)  # terraform-provider-azurerm, validate.ManagedDiskSizeGB
    default_network = "10.140.0.0/16"
    names = {"server": (r".{1,64}", "have 64 characters at most"), "volume": (r".{1,80}", "have 80 characters at most")}
    prefixes = (1, 28)  # the network is split into two subnets of at least 8 addresses each
    arm_sizes = r"[A-Za-z]+_[A-Z]+[\d-]+[a-z]*p"
    example = {"size": "Standard_D2s_v5", "location": "westeurope"}
    control_plane_size = "Standard_D2ls_v5"
    similar_sizes = (  # v6 is excluded because its disks need NVMe
        ("Standard_D{}ls_v5", "Standard_D{}lds_v5", "Standard_F{}s_v2"),
        *([f"Standard_{kind}{{}}{series}" for series in ("s_v5", "as_v5", "ds_v5", "ads_v5", "s_v4")] for kind in "DE"),
    )
    sealed = {"azure:compute/linuxVirtualMachine:LinuxVirtualMachine": ("customData",)}
    ssh_keys = {}  # each machine receives the key as text, so there is no key resource
    credentials = CREDENTIALS
    # Registering resource providers is left to the subscription's owner. Nodes need only two, and a role that can register them
    # has too many permissions. The Pulumi plugin rejects these two variables together (terraform-provider-azurerm, provider.go),
    # so any value that the user set for the second variable is cleared.
    settings = {"ARM_RESOURCE_PROVIDER_REGISTRATIONS": "none", "ARM_SKIP_PROVIDER_REGISTRATION": ""}
    former_settings = {
        r"skip_?provider_?registration\W+cannot be set at the same time": {
            "ARM_RESOURCE_PROVIDER_REGISTRATIONS": "",
            "ARM_SKIP_PROVIDER_REGISTRATION": "true",
        }
    }
    power_on, clear = "az vm start --ids {id}", "az resource delete --ids {ids}"
    clinging = frozenset({"azure:core/resourceGroup:ResourceGroup"})  # a group can be deleted only when it is empty
    longest_wait = 90 * 60.0  # the timeout for deleting a resource group (terraform-provider-azurerm, resource_group_resource.go)
    faults = (
        (r"MissingSubscriptionRegistration", "credentials", "az provider register -n Microsoft.Compute, and Microsoft.Network"),
        (r"az login|Azure CLI|AzureCli", "credentials", "az login"),
        (r"AADSTS\d+|AuthorizationFailed|InvalidAuthenticationToken|building account|SubscriptionNotFound", "credentials", ""),
        (r"SkuNotAvailable|AllocationFailed|Overconstrained\w*Allocation|NotAvailableForSubscription", "capacity", ""),
        (r"CannotBeDeleted|NicReservedForAnotherVm|still contains Resources", "in-use", ""),
        (r"AnotherOperation|ConflictError|RetryableError", "in-use", "wait a minute, then run the command again"),
        (r"LocationNotAvailableForResourceType", "not-found", ""),
    )

    def region(self, location: str) -> str:
        """Return the region of a location, such as `westeurope` for `westeurope-2`. A network covers a single region."""
        return location.partition("-")[0]

    def environment(self, spec: ClusterSpec) -> Mapping[str, Secret | str]:
        """Return the variables for logging in with a secret, the Azure CLI, or a federated or managed identity.

        Raises CredentialsError.
        """
        return {**self.settings, **build_login_variables(self.options(spec))}

    def name_login(self, spec: ClusterSpec) -> str:
        """Describe the login method, for display in a plan."""
        return f"the login `{choose_login(self.options(spec))}`"

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Run the common checks, and validate the login method and the resource group of an existing network."""
        return [*super().check(spec), *self._check_group_and_login(spec)]

    def _check_group_and_login(self, spec: ClusterSpec) -> Iterator[SlothError]:
        options = self.options(spec)
        group = options.get("existing", {}).get("resourceGroup", "")
        if group.lower() in (f"{spec.name}-group", f"{spec.name}-nodes"):
            text = f"the existing network is in {group}, which is the name of a resource group that goes with the cluster"
            yield not_possible("spec.providers.azure.existing.resourceGroup", text, "choose another metadata.name")
        in_a_pod = any(each.name == "autoscaler" and each.enabled and each.values.get("image") for each in spec.addons)
        if in_a_pod and options.get("login") in (CLI, MANAGED):
            text = f"the autoscaler's pod cannot use the login `{options['login']}`"
            yield not_possible("spec.providers.azure.login", text, "remove `login`: each environment then chooses its own")

    def addon_facts(self, spec: ClusterSpec, values: Mapping[str, Any]) -> Mapping[str, str]:
        """Return the network names for azure.json. `settings` contains additional JSON members."""
        existing = self.options(spec).get("existing", {})
        settings = {"vnetResourceGroup": existing.get("resourceGroup")}
        if values.get("pool"):
            settings |= {"useManagedIdentityExtension": True, "userAssignedIdentityID": values.get("clientId")}
        return {
            "networkName": existing.get("network", f"{spec.name}-network"),
            "subnetName": existing.get("subnet", f"{spec.name}-subnet"),
            "settings": "".join(f'\n  "{key}": {json.dumps(value)},' for key, value in settings.items() if value),
        }

    def unseen_in(self, group: str, parent: str) -> list[Found]:
        """Return a placeholder for the resources in a resource group that the role cannot see.

        Runs as a query. The AKS plugin also calls this method.
        """
        found: list[Found] = self._part("groups").unseen_in(group, parent)
        return found


PLUGIN = Azure()
