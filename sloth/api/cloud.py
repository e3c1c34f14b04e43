"""The API for cloud plugins, which extends `sloth.api.provider` with the cloud interface, data types and Pulumi helpers."""

from __future__ import annotations

from sloth.addon_manager.locate_ingress_controller import list_keeping_pools
from sloth.clouds.user_data import host_key
from sloth.contracts.assume_aws_roles import replace_aws_profile
from sloth.contracts.aws_session import open_aws_session
from sloth.contracts.cloud_plugin_base import Abilities, Cloud, Sdk, Shared
from sloth.contracts.look_up_cloud_credentials import Credential, log_in
from sloth.contracts.pulumi_output_helpers import fitting, number, user_data
from sloth.contracts.validate_cloud_limits import Limits
from sloth.model.api_dns_record_types import Listed, NamePlan
from sloth.model.cloud_plugin_types import (
    ANYWHERE,
    CLUSTER_TAG,
    FOREIGN_ID,
    ID_TAG,
    NODE_TAG,
    Catalogue,
    CloudPlan,
    FirewallRule,
    Found,
    NatRoute,
    PrivateLink,
    PublicAddress,
    Quota,
    ServerPlan,
    Size,
    Volume,
    Wanted,
    hardware,
    id_among,
    image_for,
)
from sloth.model.disk_sizes import Sizing, SystemDisk
from sloth.model.kubelet_credential_provider import CREDENTIAL_PROVIDERS, CredentialProvider
from sloth.model.persistent_public_ip_tags import AddressRules, is_kept

__all__ = [
    "ANYWHERE",
    "CLUSTER_TAG",
    "CREDENTIAL_PROVIDERS",
    "FOREIGN_ID",
    "ID_TAG",
    "NODE_TAG",
    "Abilities",
    "AddressRules",
    "Catalogue",
    "Cloud",
    "CloudPlan",
    "Credential",
    "CredentialProvider",
    "FirewallRule",
    "Found",
    "Limits",
    "Listed",
    "NamePlan",
    "NatRoute",
    "PrivateLink",
    "PublicAddress",
    "Quota",
    "Sdk",
    "ServerPlan",
    "Shared",
    "Size",
    "Sizing",
    "SystemDisk",
    "Volume",
    "Wanted",
    "fitting",
    "hardware",
    "host_key",
    "id_among",
    "image_for",
    "is_kept",
    "list_keeping_pools",
    "log_in",
    "number",
    "open_aws_session",
    "replace_aws_profile",
    "user_data",
]
