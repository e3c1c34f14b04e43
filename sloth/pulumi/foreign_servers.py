"""Finds the servers that do not belong to a cluster but are in the cluster's network or behind its firewall."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cloud_plugin_types import Found
from sloth.model.cloud_resource_ownership import get_resource_key
from sloth.pulumi.find_deletion_protections import refuse_after_failed_check
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.workspace import Engine


def list_network_users(cloud: Cloud, engine: Engine, ours: Sequence[Found]) -> list[Found]:
    """List the resources that use the networks and firewalls in `ours`. Raises MachinesError if the cloud cannot report them."""
    find = cloud.drift_rules().obstacles
    try:
        return list(find(ours, PulumiReader(cloud, engine))) if find else []
    except LookupError as error:
        refuse_after_failed_check(
            engine, f"{cloud.name}: cannot tell whether a server of others is in the cluster's network", error
        )
        return []


def select_foreign(users: Sequence[Found], ours: Sequence[Found]) -> list[Found]:
    """Return the `users` that are not in `ours`, without duplicates. A resource without a token is compared by ID alone."""
    own = {*map(get_resource_key, ours), *(("", item.id.lower()) for item in ours)}
    return list({get_resource_key(item): item for item in users if get_resource_key(item) not in own}.values())
