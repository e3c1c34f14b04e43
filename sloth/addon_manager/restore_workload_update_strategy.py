"""Restores a workload's update strategy after someone has changed the strategy by hand.

Manifests often set `rollingUpdate` and omit `type`. Applying such a manifest keeps a `type` that someone else has set, and the
API server rejects `rollingUpdate` together with `Recreate` or `OnDelete`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from sloth.errors import SlothError

_FIELDS = {"Deployment": "strategy", "DaemonSet": "updateStrategy", "StatefulSet": "updateStrategy"}


def is_strategy_rejected(problems: Sequence[SlothError]) -> bool:
    return any(each.code == "kube/invalid" and "trategy.rollingUpdate" in each.detail for each in problems)


def with_strategy_type(item: dict[str, Any]) -> dict[str, Any]:
    """Return the workload with the strategy type `RollingUpdate` if the strategy sets `rollingUpdate` but no type."""
    field = _FIELDS.get(item["kind"]) if item["apiVersion"] == "apps/v1" else None
    strategy = item.get("spec", {}).get(field) if field else None
    if not strategy or not strategy.get("rollingUpdate"):
        return item
    return {**item, "spec": {**item["spec"], field: {"type": "RollingUpdate", **strategy}}}
