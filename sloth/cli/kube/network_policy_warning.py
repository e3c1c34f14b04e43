"""Warns when an applied NetworkPolicy has no effect, because no addon of the cluster enforces network policies."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from sloth.cli.kube.cluster_and_user_options import KubeTarget
    from sloth.kube.applying.plan_types import Plan


def warn_unenforced_policies(target: KubeTarget, plan: Plan) -> None:
    """Warn once if the plan creates NetworkPolicies that nothing enforces, in a cluster that sloth created. Raises SlothError."""
    new = any(each.action == "create" and each.entry.kind == "NetworkPolicy" for each in plan.changes)
    if not new or not target.is_managed_by_sloth():
        return
    from sloth.runtime.check_network_policy_enforced import explain_unenforced

    if text := explain_unenforced(target.options):
        target.say(text)
