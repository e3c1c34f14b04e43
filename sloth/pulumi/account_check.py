"""Refuses credentials that belong to a different cloud account than the cluster's machines."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import CredentialsError
from sloth.model.cloud_resource_ownership import get_resource_key
from sloth.model.spec import ClusterSpec
from sloth.pulumi.gather_ownership_evidence import Inventory

ALL_IS_GONE = "SLOTH_ALL_IS_GONE"  # set by a user who knows that the machines were deleted by other hands


def refuse_other_account(cloud: Cloud, spec: ClusterSpec, recorded: Sequence[str], account: str) -> None:
    """Check that the credentials belong to the machines' account. Raises CredentialsError."""
    strange = [known for known in recorded if account and not cloud.same_account(known, account)]
    if strange:
        raise CredentialsError(
            "cloud/other-account",
            f"{cloud.name}: these credentials belong to {account}, but the cluster's machines are in {strange[0]}",
            where=f"spec.providers.{cloud.name}",
            hint=cloud.advise_login(spec, strange[0]),
        )


def refuse_empty_account(spec: ClusterSpec, inventory: Inventory, *, has_accounts: bool, has_had_state: bool) -> None:
    """Refuse credentials that show none of the known machines. This is needed because not every cloud reports the account.

    Raises CredentialsError.
    """
    cloud = inventory.cloud
    known, source = inventory.list_servers_in_state(), "Pulumi's state"
    if not known and not has_accounts:
        known, source = inventory.list_untracked_servers(has_had_state=has_had_state), "the state"
    listed = {get_resource_key(item) for item in inventory.owners().namesakes if item.kind == "server"}
    if known and listed.isdisjoint(inventory.created()):
        advice = cloud.advise_login(spec, "the cluster's own project")
        raise CredentialsError(
            "cloud/nothing-there",
            f"{cloud.name}: these credentials show none of the cluster's {len(known)} machines",
            detail=f"{source} has {', '.join(sorted(known))}; nothing was changed",
            where=f"spec.providers.{cloud.name}",
            hint=f"{advice}; or, if everything was deleted there: {ALL_IS_GONE}=1 sloth up",
        )
