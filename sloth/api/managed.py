"""The API for managed Kubernetes services, which extends `sloth.api.provider` and `sloth.api.cloud`."""

from __future__ import annotations

from sloth.contracts.crossplane_export_protocol import CrossplaneKind, Declared, Output
from sloth.contracts.managed_service_helpers import (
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
from sloth.contracts.managed_service_plugin_base import Managed
from sloth.model.cron_to_systemd_calendar import read_recurrence
from sloth.model.maintenance_settings import MaintenanceSpec
from sloth.model.managed_cluster_types import Fee, ManagedPlan, NodePool, Seen, SeenCluster, SeenPool, Token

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
