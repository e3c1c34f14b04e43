"""The API for managed Kubernetes services, which extends `sloth.api.provider` and `sloth.api.cloud`."""

from __future__ import annotations

from sloth.contracts.crossplane import CrossplaneKind, Declared, Output
from sloth.contracts.managed import Managed
from sloth.contracts.managed_helpers import (
    SUPPORT_FIELD,
    api_sources,
    is_private,
    missing_extra,
    not_possible,
    revealed,
    shortened,
    source_problems,
    taint_fields,
    window_problems,
)
from sloth.model.cron import read_recurrence
from sloth.model.maintenance import MaintenanceSpec
from sloth.model.managed import Fee, ManagedPlan, NodePool, Seen, SeenCluster, SeenPool, Token

__all__ = [
    "SUPPORT_FIELD",
    "CrossplaneKind",
    "Declared",
    "Fee",
    "MaintenanceSpec",
    "Managed",
    "ManagedPlan",
    "NodePool",
    "Output",
    "Seen",
    "SeenCluster",
    "SeenPool",
    "Token",
    "api_sources",
    "is_private",
    "missing_extra",
    "not_possible",
    "read_recurrence",
    "revealed",
    "shortened",
    "source_problems",
    "taint_fields",
    "window_problems",
]
