"""Checks whether a cluster that sloth manages enforces NetworkPolicies."""

from __future__ import annotations

from sloth.addon_manager.distribution_components import enforces_policies
from sloth.config.load import load_recorded_spec
from sloth.model.bundled_components import NETWORK_POLICY
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.runtime.connect_kubernetes_client import load_admin_kubeconfig


def is_enforcing(record: Record) -> bool | None:
    """Return whether the cluster enforces NetworkPolicies, or None if the pod network is unknown. Raises ConfigError."""
    return enforces_policies(load_recorded_spec(record.document).spec, record.addons)


def explain_unenforced(options: Options) -> str:
    """Return a message if the cluster does not enforce NetworkPolicies, or else "". Raises SlothError."""
    record, _ = load_admin_kubeconfig(options)
    if is_enforcing(record) is not False:
        return ""
    return (
        f"sloth has installed nothing in {record.cluster} that enforces NetworkPolicies.\n"
        f"add `{NETWORK_POLICY}` to spec.addons, then run: sloth addons apply {NETWORK_POLICY}"
    )
