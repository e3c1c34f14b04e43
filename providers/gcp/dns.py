"""Declares the API's DNS name in Google Cloud DNS. Record sets have no labels."""

from __future__ import annotations

from collections.abc import Iterator

from pulumi_gcp import dns

from sloth.api import Listed, NamePlan, owning


def records(plan: NamePlan) -> None:
    """Declare one record set per name and type."""
    zone = _find_managed_zone(plan)
    for entry in plan.entries():
        about = {"type": entry.type, "ttl": plan.ttl, "rrdatas": [*entry.written]}
        record = dns.RecordSet(entry.part, managed_zone=zone, name=f"{entry.name}.", **about)
        owning(record, needed=["routingPolicy"])  # it would take the place of the addresses


def listed(plan: NamePlan) -> Iterator[Listed]:
    """List all existing record sets for the two DNS names in `plan`."""
    zone = _find_managed_zone(plan)
    for name in plan.names:
        for item in dns.get_record_sets(managed_zone=zone, name=f"{name}.").rrsets:
            ident = f"{zone}/{item.name}/{item.type}"
            yield plan.listed(item.type, item.name, item.rrdatas, "gcp:dns/recordSet:RecordSet", ident)


def _find_managed_zone(plan: NamePlan) -> str:
    """Return the name of the managed zone, which differs from the zone's DNS name. Raises LookupError."""
    for zone in dns.get_managed_zones().managed_zones:
        if zone.dns_name == f"{plan.zone}." and zone.visibility == "public":
            return str(zone.name)
    raise LookupError(f"the public zone {plan.zone} was not found")
