"""Declares the API's DNS name in Azure DNS. Azure refuses to create an existing record set, so no listing is needed."""

from __future__ import annotations

from typing import Any

from pulumi_azure import dns

from sloth.api import CLUSTER_TAG, NamePlan, owning

_CLASSES: dict[str, Any] = {"A": dns.ARecord, "AAAA": dns.AaaaRecord, "CNAME": dns.CNameRecord, "TXT": dns.TxtRecord}


def records(plan: NamePlan) -> None:
    """Declare one record set per name and type, in the zone's resource group and with the cluster's tag."""
    zone = dns.get_zone(name=plan.zone)
    there = {"zone_name": zone.name, "resource_group_name": zone.resource_group_name, "tags": {CLUSTER_TAG: plan.cluster}}
    for entry in plan.entries():
        special: Any = {"TXT": {"records": [{"value": value} for value in entry.values]}, "CNAME": {"record": entry.values[0]}}
        content = special.get(entry.type, {"records": [*entry.values]})
        record = _CLASSES[entry.type](entry.part, name=entry.label, ttl=plan.ttl, **there, **content)
        owning(record, needed=["targetResourceId"])  # it would take the place of the addresses
