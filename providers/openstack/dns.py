"""Declares the API's DNS name in Designate, which refuses to create an existing record set. The SDK cannot list record sets."""

from __future__ import annotations

from pulumi_openstack import dns

from sloth.api import NamePlan


def records(plan: NamePlan) -> None:
    """Declare one record set per name and type, with the cluster's tag as its description."""
    zone = dns.get_dns_zone(name=f"{plan.zone}.").id
    for entry in plan.entries():
        about = {"type": entry.type, "ttl": plan.ttl, "records": [*entry.written], "description": plan.mark}
        dns.RecordSet(entry.part, zone_id=zone, name=f"{entry.name}.", **about)
