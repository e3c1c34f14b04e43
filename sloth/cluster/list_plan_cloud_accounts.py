"""Determines the cloud accounts that a plan would be applied to."""

from __future__ import annotations

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.up_plan import PlannedAccount
from sloth.phases.find_machines import list_provider_names


def list_accounts(before: Cluster, after: Cluster) -> list[PlannedAccount]:
    """List the cloud accounts that a dry run used.

    The dry run has already queried each cloud, and has rejected any account that differs from the state.
    """
    spec = after.spec
    names = list_provider_names(before)
    if spec.network.dns.provider in registry.names("providers"):
        names.append(spec.network.dns.provider)
    service = registry.managed(spec.kubernetes.distribution)
    accounts = []
    for name in dict.fromkeys(names):
        cloud = registry.provider(name)
        if isinstance(cloud, Cloud):
            account = after.seen.account if service and service.provider == name else _find_recorded_account(name, before, after)
            accounts.append(PlannedAccount(provider=name, account=account, login=cloud.name_login(spec)))
    return accounts


def _find_recorded_account(provider: str, before: Cluster, after: Cluster) -> str:
    """Return the account of the newest machine whose account is saved in the state."""
    placements = {**before.record.placements(provider), **after.record.placements(provider)}
    return next((str(placement["account"]) for placement in reversed(placements.values()) if placement.get("account")), "")
