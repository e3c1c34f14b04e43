"""Looks up an existing subnet and its secondary ranges."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pulumi_gcp import compute


def get_subnet(existing: Mapping[str, str], region: str) -> Any:
    return compute.get_subnetwork(name=existing["subnet"], region=region, project=existing.get("project"))


def get_range_names(subnet: Any) -> dict[str, str]:
    """Map the CIDR of each secondary range of `subnet` to the range's name."""
    return {each.ip_cidr_range: each.range_name for each in subnet.secondary_ip_ranges}
